/** Reads which programs of this host are paused. It needs no running agent. */
import { resolve } from 'node:path';
import { RollcallError } from '@rollcall/core/errors';
import { citeCommand } from '@rollcall/core/internal/fixes';
import { readAgentConfig } from '@rollcall/protocol';
import { pauseKeysOf } from '@rollcall/protocol/internal/checks';
import { isFileArgument } from '../connect/records/unit-names.ts';
import { type AgentSetup, reread, tokenFilesOf } from '../services/local-agent.ts';
import type { Context } from '../verb.ts';
import { type Configured, findProgram } from './find-program.ts';

export interface Pauses {
  /** The name of the paused program, by the path of each marker. */
  readonly markers: ReadonlyMap<string, string>;
  readonly markerOf: (path: string) => string;
  readonly pausedAs: (path: string) => string | undefined;
}

/** Reads the markers in the agent's state directory. */
export async function readPauses({ stateDir }: AgentSetup): Promise<Pauses> {
  const { findPause, markerPathOf, readMarkers, systemFiles } = await import('@rollcall/agent/internal/pauses');
  const markers = await readMarkers(systemFiles, stateDir);
  return {
    markers,
    markerOf: (path) => markerPathOf(stateDir, path),
    pausedAs: (path) => findPause(markers, stateDir, path),
  };
}

/** Returns the token files, units and checks in the agent's configuration. */
export function configuredOf({ main, stateDir, dropIns }: AgentSetup): Configured {
  const { tokenFiles = [], units = [], checks = [] } = readAgentConfig(main, {}, { state: stateDir }, dropIns);
  return { tokenFiles, units, checks };
}

/** Returns the real path if `name` is that of a file, and otherwise `name`. A token file is itself a link, and stays one. */
export async function resolveName({ io }: Context, setup: AgentSetup, name: string): Promise<string> {
  if (!isFileArgument(name)) return name;
  const path = resolve(name);
  return tokenFilesOf(setup).some((one) => one.path === path) ? path : io.configFiles.realPath(path).catch(() => path);
}

/** Throws `service_paused` if one of these units or files belongs to a paused program. */
export async function assertNotPaused(context: Context, setup: AgentSetup, names: readonly string[]): Promise<void> {
  const { markers, pausedAs } = await readPauses(setup);
  if (markers.size === 0) return;
  const configured = configuredOf(setup);
  for (const name of names) {
    const { tokenFiles = [], checkKeys = [] } = findProgram(await resolveName(context, setup, name), configured) ?? {};
    const [program] = [...tokenFiles.map(({ path }) => path), ...checkKeys].flatMap((key) => pausedAs(key) ?? []);
    if (program === undefined) continue;
    const hint = `Run ${citeCommand('service resume', program)}, and repeat the command.`;
    throw new RollcallError('service_paused', { program, hint });
  }
}

/** Deletes the markers of files that are no longer configured, so that a later connection does not begin paused. */
export async function dropUnusedPauses(context: Context, setup: AgentSetup): Promise<void> {
  const { markers, markerOf } = await readPauses(setup);
  if (markers.size === 0) return;
  const { tokenFiles, checks } = configuredOf(await reread(context, setup));
  const used = new Set([...tokenFiles.map(({ path }) => path), ...checks.flatMap(pauseKeysOf)].map(markerOf));
  for (const marker of markers.keys()) if (!used.has(marker)) await context.io.configFiles.remove(marker);
}
