/**
 * A rotation that the hub reports as verified leaves no connected client rejected by a tested server, and no such server
 * accepts the old version. In two of three seeds, the rotation excludes a host that stays offline and keeps the old version.
 */

import { type Hub, showRotation } from '@rollcall/hub/parts';
import { supervise } from '../acts/faults.ts';
import { operator, perform } from '../acts/operator.ts';
import * as rotations from '../acts/rotations.ts';
import { Violation } from '../engine/scheduler.ts';
import type { InitialHub } from '../init-hub.ts';
import { SECRET } from '../machines/service.ts';
import { type RunResult, runIn } from '../run.ts';
import { tokenToSend } from '../token-ledger.ts';
import type { World } from '../world.ts';
import { scheduleFaults } from './restarts.ts';
import { createWorld, runUntil, setUp, WINDOW_MS } from './scenario.ts';

const POLL_MS = 10_000;
const SECOND_HOST = 'agent-2';
const stories = ['every host is online', 'a client is offline', 'a server is offline'] as const;

export function runVerified(seed: string, initialHub: InitialHub): Promise<RunResult> {
  const world = createWorld(seed, initialHub);
  const story = stories[Number(seed) % stories.length] ?? world.dice.pick(stories);
  return runIn(world, seed, async () => {
    await setUp(world, ['all'], story === 'a client is offline' ? [SECOND_HOST] : []);
    const oldToken = world.snapshot.tokenVersions.get(`${SECRET} 1`)?.text ?? '';
    const exclude = story === 'every host is online' ? [] : [SECOND_HOST];
    if (exclude.length === 0) scheduleFaults(world, WINDOW_MS);
    else world.network.cut(SECOND_HOST, 'out');
    const isVerified = await rotate(world, exclude);
    if (isVerified) assertRotated(world, oldToken);
    world.coverage.note(`${isVerified ? 'verified' : 'not verified'}: ${story}`);
  });
}

/** Advances the rotation whenever nothing blocks it. Returns whether its last status says that it is verified. */
async function rotate(world: World, exclude: readonly string[]): Promise<boolean> {
  let isVerified: boolean | undefined;
  const operate = async (_world: World, hub: Hub): Promise<unknown> => {
    const input = { secret: SECRET, reason: 'planned', exclude, deadlineMs: null, auto: 'to_disable' } as const;
    if (!world.snapshot.tokenRotations.has(SECRET)) return rotations.start(hub, input, operator);
    const { rotation, blockers, verification } = await showRotation(hub, SECRET);
    isVerified ??= verification?.verified;
    const mayAdvance = blockers.length === 0 && rotation.phase !== 'done';
    return mayAdvance ? rotations.advance(hub, SECRET, rotation.phase, operator) : undefined;
  };
  const poll = (): void => {
    if (isVerified !== undefined) return;
    supervise(world);
    perform(world, { name: 'token rotation step', weight: () => 1, perform: operate });
    world.scheduler.after(POLL_MS, 'the operator checks the rotation', poll);
  };
  poll();
  await runUntil(world, 'the rotation has a result', () => isVerified !== undefined);
  return isVerified === true;
}

function assertRotated({ agents }: World, oldToken: string): void {
  for (const { name, service } of agents.values()) {
    if (service === undefined) continue;
    if (service.accepts(oldToken)) throw new Violation('verified', `the service on ${name} accepts the old version`);
    for (const client of agents.values()) {
      if (!service.accepts(tokenToSend(client, SECRET) ?? ''))
        throw new Violation('verified', `the service on ${name} rejects ${client.name}`);
    }
  }
}
