/** An operator who rotates the hub's keys, independently of what the other operators do. */
import { createHubKeys } from '@rollcall/hub/parts';
import type { World } from '../world.ts';
import { type Act, if_, operator, perform, pickAct } from './operator.ts';

export function actAsHubKeyOperator(world: World, wanted?: string): void {
  const act = pickAct(world, acts, wanted);
  if (act !== undefined) perform(world, act);
}

/** After a leak, or after a restore of replaced keys. */
export const replacingHubKeys: Act = {
  name: 'hub-key rotate --now',
  // Deliveries in flight are the hardest case, because the old key has signed them.
  weight: ({ snapshot }) =>
    [...snapshot.assignments.values()].some((row) => row.acked_revision !== row.revision) ? 6 : 1,
  perform: async ({ hubKeys, initialHub }, hub) => {
    await createHubKeys(hub, operator);
    await hubKeys.activate(hub, initialHub.offlineHubRoot, true, operator);
  },
};

const acts: readonly Act[] = [
  { name: 'hub-key request', weight: () => 2, perform: (_world, hub) => createHubKeys(hub, operator) },
  {
    name: 'hub-key rotate',
    weight: ({ hub: { hub } }) => if_(hub?.keys.get().pending !== undefined, 10),
    perform: ({ hubKeys, initialHub }, hub) => hubKeys.activate(hub, initialHub.offlineHubRoot, false, operator),
  },
  replacingHubKeys,
];
