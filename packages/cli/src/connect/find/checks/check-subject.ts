/**
 * Finds what `rollcall service connect --check` applies to: one secret, the program's files that contain it, and how
 * the program loads them. A check is the operator's command that tests one value of that secret against the server.
 */

import { resolve } from 'node:path';
import type { HeldSecret } from '@rollcall/agent/internal/managed-files';
import { RollcallError } from '@rollcall/core/errors';
import { systemOf } from '@rollcall/core/internal/credentials';
import { isComposeUnit } from '@rollcall/core/internal/units';
import type { CheckConfig } from '@rollcall/protocol/internal/checks';
import { assertAssigned } from '../../../run/register.ts';
import type { AgentSetup } from '../../../services/local-agent.ts';
import { usageError } from '../../../usage-error.ts';
import type { Context } from '../../../verb.ts';
import { readCheckEntries } from '../../records/check-entries.ts';
import { type Connection, readConnections } from '../../records/connection.ts';
import { primaryFileOf } from '../../records/managed-entries.ts';
import { unitIdOf } from '../../records/unit-names.ts';
import { findService } from '../compose/find-service.ts';
import type { Options } from '../find-unit.ts';
import { readHeldSecrets, secretsIn } from '../held-secrets.ts';
import { assertConnectable, readIfFile, readUnit, realPathOf, type Unit } from '../read-unit.ts';
import type { Target } from '../target.ts';
import { type FoundFile, findFiles } from '../unit-files.ts';
import { assertUserFiles, readOwner } from '../user-files.ts';

export type Source = Pick<FoundFile, 'path' | 'content' | 'secrets' | 'isLoaded'>;

export interface CheckSubject {
  /** The unit or Compose service that the command specifies, as its program or in a flag such as `--reload-unit`. */
  readonly unitId: string | undefined;
  /** Set if the program is a systemd unit. */
  readonly unit: Unit | undefined;
  readonly connection: Connection | undefined;
  /** The secret that the check tests. */
  readonly held: HeldSecret;
  /** The program's files with this secret, by their real paths. */
  readonly sources: readonly Source[];
  /** The program's files that contain other secrets. A file can be in both lists. */
  readonly otherSources: readonly Source[];
  /** The check that an earlier command has set for this program and secret. */
  readonly earlier: CheckConfig | undefined;
}

/**
 * Returns the secret and files that the check applies to. Throws `usage` if the program has several secrets and
 * `--secret` selects none, `unit_secret_missing` if it has no secret, and `check_unsupported` for a database login.
 */
export async function findCheckSubject(
  context: Context,
  setup: AgentSetup,
  target: Target,
  options: Options,
): Promise<CheckSubject> {
  const all = await readHeldSecrets(context, setup);
  const { reloadUnit, restartUnit } = options;
  const isUnit = target.unit !== undefined && !isComposeUnit(target.unit);
  const unit = isUnit ? await readUnit(context, target.unit) : undefined;
  if (unit !== undefined) assertConnectable(unit);
  const named = unit?.id ?? target.unit ?? reloadUnit ?? restartUnit;
  const unitId = named && unitIdOf(named);
  const connection = (await readConnections(context, setup)).find((one) => one.unit === unitId);
  const checks = readCheckEntries(setup).map(({ config }) => config);
  const earlier = [
    connection?.needs ?? [],
    checks.flatMap((one) => (unitId && one.unit === unitId ? one.tokenFiles : [])),
  ]
    .flat()
    .filter((need) => need.includes('/'));
  const found = await (unit !== undefined
    ? findFiles(context, setup, unit, { given: target.paths, earlier }, all)
    : target.unit === undefined
      ? readSources(context, unitId, target.paths, all)
      : findService(context, setup, { id: target.unit, paths: target.paths, options }).then(({ sources }) => sources));
  const real = await Promise.all(
    found.map(async (one) => ({ ...one, path: await realPathOf(context, resolve(one.path)) })),
  );
  const sources = real.filter(({ path }) => primaryFileOf(setup, path) === path);
  const held = await chooseSecret(context, setup, { all, sources, options });
  const own = sources.filter(({ secrets }) => secrets.includes(held.secret));
  const isOfProgram = (check: CheckConfig): boolean =>
    check.unit === unitId && (unitId !== undefined || own.some(({ path }) => check.tokenFiles.includes(path)));
  return {
    ...{ unitId, unit, connection, held, sources: own },
    otherSources: sources.filter(({ secrets }) => secrets.some((secret) => secret !== held.secret)),
    earlier: checks.find((check) => check.secret === held.secret && isOfProgram(check)),
  };
}

async function readSources(
  context: Context,
  unit: string | undefined,
  paths: readonly string[],
  all: readonly HeldSecret[],
): Promise<Source[]> {
  await assertUserFiles(unit, paths, paths);
  const owner = await readOwner(unit);
  const read = async (path: string): Promise<Source> => {
    const content = await readIfFile(context, path, owner);
    return { path, content, secrets: secretsIn(content, all), isLoaded: false };
  };
  return Promise.all(paths.map(read));
}

/** Selects the secret to test: the first one in `--secret`, as for `--listen`, or else the only one in the files. */
async function chooseSecret(
  context: Context,
  setup: AgentSetup,
  { all, sources, options }: { all: readonly HeldSecret[]; sources: readonly Source[]; options: Options },
): Promise<HeldSecret> {
  const inFiles = [...new Set(sources.flatMap(({ secrets }) => secrets))];
  const named = options.secret?.[0]?.replace(/^[^=]*=/, '');
  if (named !== undefined) await assertAssigned(context, setup, named);
  else if (inFiles.length > 1)
    throw usageError(
      `the program uses several secrets: ${inFiles.join(', ')}`,
      'List all of them with --secret, starting with the one that --check tests.',
    );
  const held = all.find(({ secret }) => secret === (named ?? inFiles[0]));
  if (held === undefined) throw new RollcallError('unit_secret_missing');
  // The login's issuer would count the check as a caller, and its wrong values as a caller that is locked out.
  if (held.versions.some(({ token }) => systemOf(token) !== undefined))
    throw new RollcallError('check_unsupported', {
      cause: `${held.secret} is a database login`,
      hint: 'Leave out --check. The issuer of a database login tests each version itself.',
    });
  return held;
}
