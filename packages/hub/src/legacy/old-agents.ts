/** Agents of the first release cannot read today's responses. The hub refuses their heartbeats, and names their hosts. */

import { RollcallError } from '@rollcall/core/errors';
import type { Sender } from '../access/authentication/authenticate.ts';
import type { HostEntry } from '../fleet/registry/host-entry.ts';
import { listNames } from '../http/list-names.ts';
import type { Caches } from '../hub.ts';
import { inSlices } from '../transactions/in-slices.ts';
import { FIRST_RELEASE } from './first-schema.ts';
import { HEADER_LIMIT, lacksRoom } from './values-in-headers.ts';

/** Throws `agent_too_old`. The mark on the host lasts until its next accepted heartbeat. */
export function refuseOldAgent(sender: Sender, heartbeat: unknown): void {
  const isOld = typeof heartbeat === 'object' && heartbeat !== null && 'wrapKey' in heartbeat;
  // A shared token does not prove which host sent it.
  if (!isOld || sender.authMethod === 'shared-token') return;
  sender.entry.agentVersion = FIRST_RELEASE;
  throw new RollcallError('agent_too_old');
}

export function hasOldAgent({ agentVersion, status }: HostEntry): boolean {
  return agentVersion === FIRST_RELEASE && status === 'active';
}

/** A failed check for `status` and `doctor`, or none. */
export async function checkOldAgents(hub: Caches): Promise<{ name: string; ok: boolean; detail: string }[]> {
  const hosts: string[] = [];
  const full: string[] = [];
  await inSlices(hub.clock, hub.registry.entries(), (entry) => {
    if (hasOldAgent(entry)) hosts.push(entry.id);
    else if (lacksRoom(hub, entry)) full.push(entry.id);
  });
  const findings = [
    hosts.length > 0 &&
      `The agent is too old for this hub on ${listNames(hosts)}. These hosts keep their current tokens, but receive no new ones.`,
    full.length > 0 &&
      `The agent on ${listNames(full)} can hold only ${HEADER_LIMIT}, so the hub does not deliver the remaining secrets.`,
  ].filter((finding) => finding !== false);
  if (findings.length === 0) return [];
  return [
    {
      name: 'old_agents',
      ok: false,
      detail: `${findings.join(' ')} Upgrade Rollcall on these hosts and restart the agent.`,
    },
  ];
}
