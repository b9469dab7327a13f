/** Finds the files from which a unit gets its secrets, and plans their places. Changes nothing. */
import { type RunOptions, readSecrets } from '../run/read-options.ts';
import { assertAssigned } from '../run/register.ts';
import type { AgentSetup } from '../services/local-agent.ts';
import {
  assertChoicesUsed,
  type HeldSecret,
  type ManagedFilePlan,
  planManagedFile,
  readHeldSecrets,
  type WantedFile,
} from '../services/managed-files.ts';
import type { Context } from '../verb.ts';
import { type Connection, readConnections } from './drop-in.ts';
import { readEarlierOptions } from './earlier-options.ts';
import { type FileUse, findFiles } from './find-secrets.ts';
import type { KeyOptions } from './guard-keys.ts';
import type { Unit } from './read-unit.ts';

export interface UnitRequest {
  readonly unit: Unit;
  readonly paths: readonly string[];
  readonly options: RunOptions &
    KeyOptions &
    Pick<WantedFile, 'force' | 'place' | 'skip'> & { readonly unwrap?: boolean | undefined };
}

type UnitFile = ManagedFilePlan & FileUse;

export interface UnitSurvey extends UnitRequest {
  /** Of all units. */
  readonly connections: readonly Connection[];
  readonly from: Connection | undefined;
  /** The secrets of this host, and those of them that the command is about. */
  readonly all: readonly HeldSecret[];
  readonly held: readonly HeldSecret[];
  readonly files: readonly UnitFile[];
}

const OF_UNIT_FILE = { settings: { reload_command: ['/bin/systemctl', 'daemon-reload'] } };

export async function surveyUnit(
  context: Context,
  setup: AgentSetup,
  request: UnitRequest,
  find: typeof findFiles = findFiles,
): Promise<UnitSurvey> {
  const { unit, paths } = request;
  const connections = await readConnections(context, setup);
  const from = connections.find((one) => one.unit === unit.id);
  // The flags of a wrapper are replaced as a whole, unless it is about to go.
  const keepsFlags = from !== undefined && (!from.isWrapped || request.options.unwrap);
  const options = { ...(keepsFlags && readEarlierOptions(from)), ...request.options };
  const chosen = options.secret && readSecrets({ ...options, restart: true }).map(({ secret }) => secret);
  for (const secret of chosen ?? []) await assertAssigned(context, setup, secret);
  const all = await readHeldSecrets(context, setup);
  const held = all.filter(({ secret }) => chosen?.includes(secret) ?? true);
  // A file that an earlier command named must not go stale because this one only changes a flag.
  const earlier = from?.needs.filter((one) => one.includes('/')) ?? [];
  const found = await find(context, setup, unit, { given: paths, earlier }, held);
  const { force, place, skip } = options;
  const plans: UnitFile[] = [];
  for (const { path, secrets, pairings, isUnitFile, isLoaded, isCurrent } of found) {
    const file = await planManagedFile(context, setup, {
      path,
      secrets: secrets.length > 0 ? secrets : chosen,
      ...{ force, place, skip, pairings },
      beside: found.flatMap((other) => (other.path === path ? [] : [other.content])),
      ...(isUnitFile && OF_UNIT_FILE),
    });
    plans.push({ ...file, isUnitFile, isLoaded, isCurrent });
  }
  assertChoicesUsed(options, plans);
  return {
    ...request,
    options,
    connections,
    from,
    all,
    held,
    files: plans.filter(({ secrets }) => secrets.length > 0),
  };
}
