/** The programs that the agent restarts itself: which token files each one reads, when it has its turn, and its state. */
import { hash } from 'node:crypto';
import { DEFAULT_BUDGET, type ProgramState } from '@rollcall/core/internal/run';
import type { ProgramReport, TokenFileConfig } from '@rollcall/protocol';
import { PAUSED_PROGRAM } from '../pauses/paused-state.ts';
import type { AgentState } from '../state/agent-state.ts';
import { isReloadDue, isReloading, type Memory } from './token-file-memory.ts';

export interface Program {
  /** The program's unit or command. It stays on this host, because arguments may contain secrets. */
  readonly key: string;
  /** What the hub calls it. */
  readonly id: string;
  readonly files: readonly Memory[];
}

/** The hub's latest answer. */
export interface Turns {
  /** Token files whose programs may restart now. */
  readonly names: readonly string[];
  /** The part of `names` that restarts even if the drain fails. */
  readonly urgent: readonly string[];
  readonly programs: AgentState['turns'];
}

/** Token files with the same `restart_unit` or the same `restart_command` have one program. */
export function findPrograms(memories: readonly Memory[]): ReadonlyMap<Memory, Program> {
  const programs = new Map<Memory, Program>();
  for (const [key, files] of Map.groupBy(memories, ({ config }) => keyOf(config))) {
    if (key === undefined) continue;
    // A digest of a command would let the hub test guesses of a password in its arguments.
    const source = isUnit(files[0]) ? key : `file ${files.map(({ config }) => config.name).sort()[0]}`;
    const program = { key, id: `restart-${hash('sha256', source).slice(0, 16)}`, files };
    for (const file of files) programs.set(file, program);
  }
  return programs;
}

function keyOf({ reload }: TokenFileConfig): string | undefined {
  if (reload?.restart === undefined) return undefined;
  // For systemctl, `web` and `web.service` are the same unit.
  if (reload.by === 'unit') return `unit ${reload.unit.replace(/\.service$/, '')}`;
  return reload.by === 'command' ? JSON.stringify(reload.command) : undefined;
}

function isUnit(file: Memory | undefined): boolean {
  return file?.config.reload?.by === 'unit';
}

/**
 * The token files that a reload or restart for `file` also serves. A command learns the name of its token file, and may
 * restart something else for each name, so it runs once for each.
 */
export function servedWith(file: Memory, program: Program | undefined): readonly Memory[] {
  return program !== undefined && isUnit(file) ? program.files : [file];
}

/** Whether the hub lets the program restart for this token file now, or has no say in that. */
export function hasTurn({ config, loop }: Memory, { id }: Program, { names, programs }: Turns): boolean {
  // The hub never hears of derived keys. It grants no turn for an emptied file, whose program has a revoked token.
  if (config.secret === 'master' || loop.destination.isEmptied(config) || names.includes(config.name)) return true;
  // A hub from before 0.5 ends a turn only after a probe, which a sender does not have.
  return programs === 'ungranted' ? config.sendOnly === true : programs?.includes(id) === true;
}

export function reportProgram(file: Memory, program: Program, turns: Turns): ProgramReport {
  const { config, status, reload } = file;
  const failure = program.files.find((one) => one.reload.problem && one.status?.state !== 'reloaded')?.reload.problem;
  const isRestarting = program.files.some(
    (one) => isReloading(one) || (isReloadDue(one) && hasTurn(one, program, turns)),
  );
  const state: ProgramState = failure ? 'failed' : isRestarting ? 'restarting' : 'up';
  const isPaused = status?.problem === 'service_paused';
  const hasTimedOut = failure?.problem === 'token_file_reload_timeout';
  return {
    id: program.id,
    service: config.name,
    state: isPaused ? PAUSED_PROGRAM : state,
    isBehind: status?.state === 'unreloaded',
    handover: 'closes',
    budget: config.reload?.restart?.budget ?? DEFAULT_BUDGET,
    ...(config.reload?.restart?.drain !== undefined && { drains: true }),
    ...(reload.restartMs !== undefined && { restartMs: reload.restartMs }),
    ...(failure && { cause: hasTimedOut ? `${failure.cause}: timed out` : failure.cause }),
  };
}
