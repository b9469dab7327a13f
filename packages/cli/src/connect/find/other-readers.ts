/** Finds the programs that read a managed file, and would keep its old version because nothing restarts them. */

import { composeUnitOf } from '@rollcall/core/internal/units';
import { type AgentSetup, reread } from '../../services/local-agent.ts';
import type { Context } from '../../verb.ts';
import type { ManagedFilePlan } from '../plan/managed-file.ts';
import { readConnections } from '../records/connection.ts';
import { hasReload } from '../records/managed-entries.ts';

/** Daemons under systemd. A file's own reload counts for all of its readers. */
export async function listUnconnectedUnits(
  context: Context,
  given: AgentSetup,
  managed: readonly string[],
): Promise<{ readonly unit: string; readonly path: string }[]> {
  const setup = await reread(context, given);
  const paths = managed.filter((path) => !hasReload(setup, path));
  if (!setup.hasSystemd || paths.length === 0) return [];
  const { findReaders } = await import('@rollcall/agent/internal/readers');
  const connections = await readConnections(context, setup);
  return [...(await findReaders(paths))].flatMap(([path, units]) =>
    units
      .filter((unit) => !connections.some((one) => one.unit === unit && one.needs.includes(path)))
      .map((unit) => ({ unit, path })),
  );
}

/**
 * The Compose services that mount the file by itself, each with all secrets that its connection would have.
 * Such a container sees a replaced file only after a restart.
 */
export async function listUnconnectedServices(
  context: Context,
  given: AgentSetup,
  { path, secrets }: Pick<ManagedFilePlan, 'path' | 'secrets'>,
): Promise<{ readonly unit: string; readonly secrets: string[] }[]> {
  const setup = await reread(context, given);
  if (!setup.hasSystemd || context.io.configFiles.uid !== 0 || hasReload(setup, path)) return [];
  const units = await listMounting(path);
  const connections = units.length > 0 ? await readConnections(context, setup) : [];
  return units.flatMap((unit) => {
    const from = connections.find((one) => one.unit === unit);
    if (from?.needs.includes(path) && secrets.every((secret) => from.secrets.includes(secret))) return [];
    return { unit, secrets: [...new Set([...secrets, ...(from?.secrets ?? [])])] };
  });
}

async function listMounting(path: string): Promise<string[]> {
  const { hasEngine, listContainers } = await import('@rollcall/platforms/internal/docker');
  // The search of a rotation reports an engine that does not answer.
  const containers = hasEngine() ? await listContainers().catch(() => []) : [];
  if (containers.length === 0) return [];
  const { mountsFile } = await import('@rollcall/agent/internal/readers');
  const units = new Set(containers.filter((one) => mountsFile(one, path)).map(composeUnitOf));
  return [...units].filter((unit) => unit !== undefined).sort();
}
