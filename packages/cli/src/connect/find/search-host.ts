/** Has the agent search its host for all programs that have a secret. */

import { RollcallError } from '@rollcall/core/errors';
import type { AgentSetup } from '../../services/local-agent.ts';
import type { Context } from '../../verb.ts';
import { type Findings, groupFindings } from './group-findings.ts';
import { readHeldSecrets } from './held-secrets.ts';

export interface HostFindings extends Findings {
  /** Those that keep running with their copy, and are no unit. */
  readonly daemons: readonly { readonly name: string; readonly secret: string }[];
  readonly isComplete: boolean;
}

/** Throws `scan_incomplete` on a host without a secret. */
export async function searchHost(context: Context, setup: AgentSetup): Promise<HostFindings> {
  if ((await readHeldSecrets(context, setup)).length === 0)
    throw new RollcallError('scan_incomplete', {
      hint: 'This host has no secret to search for. On the hub, run `rollcall secret assign NAME HOST`.',
    });
  context.progress('Searching this host.');
  const { copies, isComplete } = await (await import('@rollcall/agent/internal/readers')).askSearch(setup.stateDir);
  const findings = groupFindings(copies);
  return { ...findings, daemons: listDaemons(findings), isComplete };
}

function listDaemons({ others }: Findings): HostFindings['daemons'] {
  const found = others.flatMap(({ secret, readers = [] }) =>
    readers.flatMap(({ kind, name, isUnconnected }) =>
      isUnconnected && kind !== 'unit' && kind !== 'unwrappable' ? { name, secret } : [],
    ),
  );
  return [...new Map(found.map((one) => [one.name, one])).values()];
}
