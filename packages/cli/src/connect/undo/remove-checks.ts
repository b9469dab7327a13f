/** Removes the checks of a program that is disconnected, and the files that it gets by a reload. */

import type { CheckConfig } from '@rollcall/protocol/internal/checks';
import { secondaryFileOf } from '@rollcall/protocol/internal/managed-files';
import { removeService } from '../../services/change-service.ts';
import { type AgentSetup, reread, tokenFilesOf } from '../../services/local-agent.ts';
import type { Context } from '../../verb.ts';
import { forbidWrites } from '../records/agent-sandbox.ts';
import { readCheckEntries } from '../records/check-entries.ts';
import { readConnections } from '../records/connection.ts';
import { entriesOf } from '../records/managed-entries.ts';

/** Removes the checks of this unit, if one is named, and each check whose token files are all gone. */
export async function removeChecks(context: Context, given: AgentSetup, unit?: string): Promise<void> {
  const setup = await reread(context, given);
  const configured = new Set(tokenFilesOf(setup).flatMap(({ name, path }) => [name, path]));
  for (const { config } of readCheckEntries(setup)) {
    const isOrphan = config.tokenFiles.length > 0 && !config.tokenFiles.some((file) => configured.has(file));
    if (isOrphan || (unit !== undefined && config.unit === unit)) await removeService(context, setup, config.name);
  }
}

/** Stops managing the secrets of these checks in their files, unless another unit needs them. Returns the released paths. */
export async function releaseReloaded(
  context: Context,
  setup: AgentSetup,
  checks: readonly CheckConfig[],
): Promise<string[]> {
  const connections = await readConnections(context, await reread(context, setup));
  const others = readCheckEntries(setup)
    .map(({ config }) => config)
    .filter(({ name }) => checks.every((check) => check.name !== name));
  const entries = checks
    .flatMap(({ tokenFiles, secret }) =>
      tokenFiles.flatMap((path) => entriesOf(setup, path)).filter((one) => one.secret === secret),
    )
    .filter(
      ({ path, secret }) => !connections.some(({ needs, secrets }) => needs.includes(path) && secrets.includes(secret)),
    )
    .filter(({ path, secret }) => !others.some((check) => check.secret === secret && check.tokenFiles.includes(path)));
  for (const entry of entries) {
    await removeService(context, setup, entry.name);
    const isStillManaged = entriesOf(await reread(context, setup), entry.path).length > 0;
    for (const path of [isStillManaged ? [] : entry.path, secondaryFileOf(entry) ?? []].flat())
      await forbidWrites(context, setup, path);
  }
  return entries.map(({ path }) => path);
}
