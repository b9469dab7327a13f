/** Finds everything about a unit that a plan needs: its earlier connection, its secrets, and the files that have them. */

import type { HeldSecret } from '@rollcall/agent/internal/managed-files';
import { type RunOptions, readSecrets } from '../../run/read-options.ts';
import { assertAssigned } from '../../run/register.ts';
import type { AgentSetup } from '../../services/local-agent.ts';
import type { Context } from '../../verb.ts';
import { type Connection, readConnections } from '../records/connection.ts';
import { readEarlierOptions } from '../records/earlier-options.ts';
import { readHeldSecrets } from './held-secrets.ts';
import type { Unit } from './read-unit.ts';
import { type FoundFile, findFiles } from './unit-files.ts';

/** The flags of `service connect` for one program. */
export type Options = RunOptions & {
  readonly force?: boolean | undefined;
  readonly place?: readonly string[] | undefined;
  readonly skip?: readonly string[] | undefined;
  readonly dropOldKey?: boolean | undefined;
  readonly unwrap?: boolean | undefined;
  readonly onDemand?: boolean | undefined;
};

export interface FoundUnit {
  readonly unit: Unit;
  /** Those of the command, and those that an earlier one has set. */
  readonly options: Options;
  /** Of all units. */
  readonly connections: readonly Connection[];
  readonly from: Connection | undefined;
  /** The secrets that `--secret` names. */
  readonly chosen: readonly string[] | undefined;
  /** The secrets of this host, and those of them that the command is about. */
  readonly all: readonly HeldSecret[];
  readonly held: readonly HeldSecret[];
  readonly sources: readonly FoundFile[];
}

/** `paths` are the files that the command names. A Compose service has its own `findSources`. */
export async function findUnit(
  context: Context,
  setup: AgentSetup,
  {
    unit,
    paths,
    options: given,
  }: { readonly unit: Unit; readonly paths: readonly string[]; readonly options: Options },
  findSources: typeof findFiles = findFiles,
): Promise<FoundUnit> {
  const connections = await readConnections(context, setup);
  const from = connections.find((one) => one.unit === unit.id);
  // The flags of a wrapper are replaced as a whole, unless it is about to go.
  const keepsFlags = from !== undefined && (!from.isWrapped || given.unwrap);
  const options = { ...(keepsFlags && readEarlierOptions(from)), ...given };
  const chosen = options.secret && readSecrets({ ...options, restart: true }).map(({ secret }) => secret);
  for (const secret of chosen ?? []) await assertAssigned(context, setup, secret);
  const all = await readHeldSecrets(context, setup);
  const held = all.filter(({ secret }) => chosen?.includes(secret) ?? true);
  // A file that an earlier command named must not go stale because this one only changes a flag.
  const earlier = from?.needs.filter((one) => one.includes('/')) ?? [];
  const sources = await findSources(context, setup, unit, { given: paths, earlier }, held);
  return { unit, options, connections, from, chosen, all, held, sources };
}
