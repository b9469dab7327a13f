/**
 * Pauses and resumes the agent's work on one connected program on this host, so that the agent does not update its
 * files, reload it or restart it. A pause is recorded as marker files. These functions write or delete the markers, and
 * then reload the agent if it is running. The hub is not involved.
 */
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import { fileIdOf } from '@rollcall/core/internal/managed-files';
import type { AgentStatusAnswer } from '@rollcall/protocol';
import { readConnections } from '../connect/records/connection.ts';
import { unitIdOf } from '../connect/records/unit-names.ts';
import { loadAgent } from '../optional-package.ts';
import type { AgentSetup } from '../services/local-agent.ts';
import type { Context } from '../verb.ts';
import { findProgram, type Program } from './find-program.ts';
import { requirePausable } from './guard-pause.ts';
import { configuredOf, readPauses, resolveName } from './read-pauses.ts';

export interface PauseChange {
  readonly name: string;
  /** Whether any marker was written or deleted. */
  readonly changed: boolean;
  readonly files: readonly string[];
  readonly units: readonly string[];
  readonly isAgentRunning: boolean;
}

export type Paused = PauseChange & Pick<Program, 'withFront'>;

const POLL_MS = 200;
/**
 * How long to wait for the agent to finish its current work. A reload and a check each time out after 30 seconds by
 * default.
 */
const FINISH_MS = 45_000;

/**
 * Pauses the program, and resolves once the agent has finished all work on it, or immediately if the agent is stopped.
 * Throws `pause_unknown`, `pause_unsupported` or `pause_agent_too_old` without changing anything. Throws
 * `pause_unconfirmed` if the agent is still busy after `FINISH_MS`. Once written, the markers stay after any error, so
 * that the agent honors them when it next starts.
 */
export async function pauseProgram(context: Context, setup: AgentSetup, given: string): Promise<Paused> {
  const { io } = context;
  const name = await resolveName(context, setup, given);
  const configured = configuredOf(setup);
  const claims = (await import('@rollcall/agent/internal/pauses')).readAllClaims(configured.tokenFiles);
  const isRead = (path: string): boolean => claims.some(({ kind, id }) => kind === 'reads' && id === fileIdOf(path));
  const program = requirePausable(name, findProgram(name, configured), {
    connections: await readConnections(context, setup),
    readFiles: configured.tokenFiles.map(({ path }) => path).filter(isRead),
  });
  const before = await askAgent(context, setup);
  if (before !== undefined && before.canPause !== true) throw new RollcallError('pause_agent_too_old');

  const { markerOf, pausedAs } = await readPauses(setup);
  const added = [...pathsOf(program), ...program.checkKeys].filter((path) => pausedAs(path) === undefined);
  for (const path of added) await io.configFiles.put({ path: markerOf(path), text: `${program.name}\n` });
  const isAgentRunning = await reloadIfRunning(context, setup);
  const endMs = io.clock.monotonic() + FINISH_MS;
  for (let status = await askAgent(context, setup); status !== undefined; status = await askAgent(context, setup)) {
    const busy = listBusy(program, status);
    if (busy.length === 0) break;
    if (io.clock.monotonic() >= endMs) throw new RollcallError('pause_unconfirmed', { busy });
    await io.clock.sleep(POLL_MS);
  }
  return { ...describe(program), changed: added.length > 0, isAgentRunning };
}

/**
 * Resumes the program, and whatever was paused with it. Throws `pause_unknown` if the name is neither connected nor
 * paused.
 */
export async function resumeProgram(context: Context, setup: AgentSetup, given: string): Promise<PauseChange> {
  const name = await resolveName(context, setup, given);
  const configured = configuredOf(setup);
  const { markers, markerOf, pausedAs } = await readPauses(setup);
  // The program may have been removed since, and have left a shared file paused under its name.
  const pausedUnderName = configured.tokenFiles.filter(({ path }) =>
    [name, unitIdOf(name)].includes(pausedAs(path) ?? ''),
  );
  const programs = [name, ...pausedUnderName.map(({ path }) => path)].flatMap(
    (one) => findProgram(one, configured) ?? [],
  );
  const [program] = programs;
  if (program === undefined) throw new RollcallError('pause_unknown');
  const files = [...new Set(programs.flatMap(pathsOf))];
  const checkKeys = new Set(programs.flatMap((one) => one.checkKeys));
  const removed = [...files, ...checkKeys].map(markerOf).filter((marker) => markers.has(marker));
  for (const marker of removed) await context.io.configFiles.remove(marker);
  // Reload even if no marker was removed, because an earlier command may have been interrupted at this point.
  const isAgentRunning = await reloadIfRunning(context, setup);
  const units = [...new Set(programs.flatMap((one) => one.units))];
  return { name: program.name, files, units, changed: removed.length > 0, isAgentRunning };
}

/** Returns the token files and checks of the program that the agent does not report as paused yet. */
function listBusy(program: Program, { tokenFiles = [], services = [] }: AgentStatusAnswer): string[] {
  const paths = pathsOf(program);
  const isBusy = ({ problem }: { readonly problem: string | null }): boolean => problem !== 'service_paused';
  return [
    ...tokenFiles.filter((file) => paths.includes(file.path) && isBusy(file)).map(({ path }) => path),
    ...services.filter((check) => program.checks.includes(check.name) && isBusy(check)).map(({ name }) => name),
  ];
}

function pathsOf({ tokenFiles }: Program): string[] {
  return [...new Set(tokenFiles.map(({ path }) => path))];
}

function describe(program: Program): Pick<Paused, 'name' | 'files' | 'units' | 'withFront'> {
  return { name: program.name, files: pathsOf(program), units: program.units, withFront: program.withFront };
}

/** Returns the agent's status, or `undefined` if it is not running. */
async function askAgent({ io }: Context, { stateDir }: AgentSetup): Promise<AgentStatusAnswer | undefined> {
  return (await loadAgent(io)).readAgentStatus(stateDir).catch(ignoreStopped);
}

/** Makes the agent reload its configuration. Returns `false` if it is not running. */
async function reloadIfRunning({ io }: Context, { stateDir }: AgentSetup): Promise<boolean> {
  return (await (await loadAgent(io)).reloadAgent(stateDir).catch(ignoreStopped)) !== undefined;
}

/** Ignores the error of a stopped agent, and throws any other. An agent that did not respond may still be working. */
function ignoreStopped(error: unknown): undefined {
  if (isRollcallError(error, 'agent_not_running')) return undefined;
  throw error;
}
