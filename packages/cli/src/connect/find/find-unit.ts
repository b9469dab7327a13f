/**
 * The first step of `rollcall service connect` for a unit. It collects what the plan needs: the unit's existing
 * connection, the secrets of this host that apply to it, and the files that contain them. It changes nothing.
 */

import type { HeldSecret } from '@rollcall/agent/internal/managed-files';
import { RollcallError } from '@rollcall/core/errors';
import { citeCommand } from '@rollcall/core/internal/fixes';
import type { Secondary } from '@rollcall/core/internal/managed-files';
import { printable } from '@rollcall/core/wording';
import { type RunOptions, readSecrets } from '../../run/read-options.ts';
import { assertAssigned } from '../../run/register.ts';
import type { AgentSetup } from '../../services/local-agent.ts';
import type { Context } from '../../verb.ts';
import { listReloadedChecks } from '../records/check-entries.ts';
import { type Connection, readConnections } from '../records/connection.ts';
import { readEarlierOptions } from '../records/earlier-options.ts';
import { primaryFileOf } from '../records/managed-entries.ts';
import { readHeldSecrets } from './held-secrets.ts';
import type { Unit } from './read-unit.ts';
import { type FoundFile, findFiles } from './unit-files.ts';

/** The flags of `service connect` for one program. */
export type Options = RunOptions & {
  readonly allowTrackedFile?: boolean | undefined;
  readonly replaceReload?: boolean | undefined;
  readonly dropTokenCheck?: boolean | undefined;
  readonly discardContainerData?: boolean | undefined;
  readonly place?: readonly string[] | undefined;
  readonly skip?: readonly string[] | undefined;
  readonly dropOldKey?: boolean | undefined;
  readonly unwrap?: boolean | undefined;
  readonly onDemand?: boolean | undefined;
  readonly drain?: string | undefined;
  readonly reloadUnit?: string | undefined;
  readonly reloadPidFile?: string | undefined;
  readonly reloadCommand?: string | undefined;
  readonly restartUnit?: string | undefined;
  readonly check?: string | undefined;
  readonly setCommand?: string | undefined;
  readonly secondary?: string | undefined;
  readonly usageMetric?: string | undefined;
  /** Not a flag: the result of resolving `--secondary` against this program's files. */
  readonly plannedSecondary?: PlannedSecondary | undefined;
};

/** Where a server reads its second accepted token, for the secret whose first token is in the file `path`. */
export interface PlannedSecondary {
  readonly path: string;
  readonly secret: string;
  readonly secondary: Secondary;
}

export interface FoundUnit {
  readonly unit: Unit;
  /** The command's options, merged over those that an earlier command has set. */
  readonly options: Options;
  /** The connections of all units on this host. */
  readonly connections: readonly Connection[];
  /** This unit's existing connection, if any. */
  readonly from: Connection | undefined;
  /** The secrets that `--secret` specifies, or `undefined` without that flag. */
  readonly chosen: readonly string[] | undefined;
  /** All secrets of this host. */
  readonly all: readonly HeldSecret[];
  /** The secrets of this host that the command applies to. */
  readonly held: readonly HeldSecret[];
  /** The files from which the unit receives its secrets. */
  readonly sources: readonly FoundFile[];
  /** The files that contain a secret, but stay unchanged because they may be the program's data. */
  readonly leftOut?: readonly string[];
  /** The managed files from which the unit receives secrets through a reload. Those secrets are not in `held`. */
  readonly reloadedFiles?: readonly string[];
  /** The unit is connected only through checks, as with a set command, and they cover every secret in `chosen`. */
  readonly isOnlyChecked?: boolean;
}

/**
 * Returns the unit with its connection, secrets and files. `paths` are the files that the command lists. A Compose
 * service passes its own `findSources`. Throws if a secret in `--secret` is not assigned to this host, and
 * `unit_file_may_be_data` if the only file with a wanted secret may be the program's data.
 */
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
  // Earlier flags carry over, except those of a wrapper, which each command replaces as a whole unless it has --unwrap.
  const keepsFlags = from !== undefined && (!from.isWrapped || given.unwrap);
  const options = { ...(keepsFlags && readEarlierOptions(from)), ...given };
  const chosen = options.secret && readSecrets({ ...options, restart: true }).map(({ secret }) => secret);
  for (const secret of chosen ?? []) await assertAssigned(context, setup, secret);
  const all = await readHeldSecrets(context, setup);
  const reloaded = listReloadedChecks(setup, unit.id, connections);
  const isReloaded = (secret: string): boolean => reloaded.some((check) => check.secret === secret);
  const held = all.filter(({ secret }) => (chosen?.includes(secret) ?? true) && !isReloaded(secret));
  // Keep the files of an earlier command, so that they are still updated if this command only changes a flag.
  const earlier = from?.needs.filter((one) => one.includes('/')) ?? [];
  const reloadedFiles = reloaded.flatMap(({ tokenFiles }) => tokenFiles);
  const planned = options.plannedSecondary?.secondary;
  const isSecondary = (path: string): boolean =>
    primaryFileOf(setup, path) !== path || (planned?.kind === 'file' && planned.path === path);
  const found = (await findSources(context, setup, unit, { given: paths, earlier }, held)).filter(
    ({ path, secrets }) => !isSecondary(path) && (secrets.length > 0 || !reloadedFiles.includes(path)),
  );
  const sources = found.filter(({ isLeftOut }) => !isLeftOut);
  const leftOut = found.filter(({ isLeftOut }) => isLeftOut);
  const isOnlyChecked = reloaded.length > 0 && from === undefined && (chosen ?? []).every(isReloaded);
  const survey = { unit, options, connections, from, chosen, all, held, sources, reloadedFiles, isOnlyChecked };
  assertOtherSource(survey, leftOut);
  return { ...survey, leftOut: leftOut.map(({ path }) => path) };
}

/** Throws `unit_file_may_be_data` if the program could get a wanted secret only from a file that is left out. */
function assertOtherSource(found: FoundUnit, leftOut: readonly FoundFile[]): void {
  const { unit, options, from, chosen, sources, reloadedFiles = [] } = found;
  const needsNoFile = options.setCommand !== undefined || options.secret?.some((text) => text.includes('='));
  if (needsNoFile || from?.isWrapped || reloadedFiles.length > 0) return;
  const isMissing = (secret: string): boolean =>
    chosen === undefined ? sources.length === 0 : !sources.some(({ secrets }) => secrets.includes(secret));
  const file = leftOut.find(({ secrets }) => secrets.some(isMissing));
  if (file === undefined) return;
  const path = printable(file.path);
  const hint = `If the program reads its settings from that file, specify the file explicitly, along with your other flags: ${citeCommand('service connect', unit.id, path)}.`;
  throw new RollcallError('unit_file_may_be_data', { file: path, hint });
}
