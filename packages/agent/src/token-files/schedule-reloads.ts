/** Starts reloads and restarts in the background, so that they do not delay other token files, and records their outcomes. */
import { backoffMs } from '@rollcall/core/liveness';
import type { Random } from '@rollcall/core/ports';
import type { ProgramReport } from '@rollcall/protocol';
import { findPrograms, hasTurn, type Program, reportProgram, servedWith, type Turns } from './restarted-programs.ts';
import { type RunReloadPorts, runReload } from './run-reload.ts';
import { keepStoppedDaemons } from './stopped-daemons.ts';
import { isChanging, isReloadDue, type Loop, type Memory } from './token-file-memory.ts';
import type { RecordPorts } from './token-file-record.ts';

export interface Reloads {
  /** Sets the token files of a loop. */
  readonly track: (loop: Loop, memories: readonly Memory[]) => void;
  /** Sets what this host may restart now. Other programs wait for their turn. */
  readonly grant: (names: Turns['names'], urgent?: Turns['urgent'], programs?: Turns['programs']) => void;
  /** A reload needs no turn, so it always has one. */
  readonly hasTurn: (memory: Memory) => boolean;
  /** Whether its reload waits for something other than a backoff. */
  readonly isHeldBack: (memory: Memory) => boolean;
  /** Reloads or restarts the program of this token file, if that is due and allowed. */
  readonly start: (memory: Memory) => void;
  /** Handles the outcome of a reload that has ended. */
  readonly settle: (memory: Memory) => Promise<void>;
  /** `undefined` unless the agent restarts the program of this token file. */
  readonly report: (memory: Memory) => ProgramReport | undefined;
  /** Interrupts reloads, and waits for drains and restarts. */
  readonly finish: () => Promise<void>;
}

export function createReloads(ports: RunReloadPorts & RecordPorts & { readonly random: Random }): Reloads {
  const { clock, log } = ports;
  const loops = new Map<Loop, readonly Memory[]>();
  const running = new Map<Promise<void>, { readonly tokenFile: string; readonly key: string | undefined }>();
  const daemonOf = keepStoppedDaemons(ports);
  const finishing = new AbortController();
  let turns: Turns = { names: [], urgent: [], programs: undefined };
  let programs: ReadonlyMap<Memory, Program> | undefined;

  const allFiles = () => [...loops.values()].flat();
  function programOf(memory: Memory): Program | undefined {
    programs ??= findPrograms(allFiles());
    return programs.get(memory);
  }
  function mayStart(memory: Memory): boolean {
    const program = programOf(memory);
    // A pass may still be at an entry that the configuration has replaced. That entry has no program, and must restart none.
    return program === undefined ? memory.config.reload?.restart === undefined : hasTurn(memory, program, turns);
  }
  const isUrgent = ({ config, loop }: Memory) =>
    turns.urgent.includes(config.name) || loop.destination.isEmptied(config);
  /** The token files that now have the program with this key. The configuration can change during a restart. */
  const filesOf = (key: string | undefined) =>
    key === undefined ? [] : allFiles().filter((file) => programOf(file)?.key === key);

  function isBlocked(memory: Memory): boolean {
    const program = programOf(memory);
    const isRestarting = program !== undefined && [...running.values()].some(({ key }) => key === program.key);
    if (isRestarting || finishing.signal.aborted) return true;
    const served = servedWith(memory, program);
    // News must reach every file first, or the program would restart twice. But a slow store must not delay a revocation.
    const awaited = served.some(isUrgent) ? served.filter(({ loop }) => loop === memory.loop) : served;
    return awaited.some(isChanging);
  }

  function start(memory: Memory): void {
    const program = programOf(memory);
    const served = servedWith(memory, program);
    const due = served.filter((file) => isReloadDue(file) && !isChanging(file));
    if (!due.some((file) => mayStart(file) && clock.monotonic() >= file.reload.retryAtMs) || isBlocked(memory)) return;
    const versions = due.map(({ config, loop, reload }) => {
      reload.runningFor = loop.destination.storedVersion(config);
      return { reload, version: reload.runningFor };
    });
    const affected = () => [...due, ...filesOf(program?.key)];
    const when = { signal: finishing.signal, isUrgent: () => affected().some(isUrgent) };
    const reloading = runReload({ ...ports, daemonOf }, due, when).then(({ failure, tookMs }) => {
      running.delete(reloading);
      for (const { reload, version } of versions) {
        delete reload.runningFor;
        reload.outcome = { version, failure };
      }
      for (const { reload } of failure === undefined ? served : []) {
        delete reload.problem;
        reload.failures = 0;
        if (tookMs !== undefined) reload.restartMs = tookMs;
      }
      for (const { loop } of affected()) loop.wake();
    });
    running.set(reloading, { tokenFile: memory.config.name, key: program?.key });
  }

  async function settle({ config, loop: { destination }, reload }: Memory): Promise<void> {
    if (reload.outcome === undefined) return;
    const { version, failure } = reload.outcome;
    delete reload.outcome;
    if (failure !== undefined) {
      // The agent has interrupted the reload itself, and repeats it after its next start.
      if (finishing.signal.aborted) return;
      reload.problem = failure;
      reload.failures += 1;
      if (failure.problem === 'token_file_reload_timeout') reload.timeouts += 1;
      reload.retryAtMs = clock.monotonic() + backoffMs(reload.failures - 1, ports.random);
      return;
    }
    // A reload counts only for the content that was current when it started.
    if (destination.storedVersion(config) !== version) return;
    await destination.markLoaded(config);
    log.info('reloaded the program that reads a token file', { tokenFile: config.name, by: config.reload?.by });
  }

  return {
    track(loop, memories) {
      loops.set(loop, memories);
      programs = undefined;
    },
    grant(names, urgent = [], granted) {
      const next = { names, urgent, programs: granted };
      if (JSON.stringify(next) === JSON.stringify(turns)) return;
      for (const file of allFiles().filter(programOf)) {
        const { name } = file.config;
        // The backoff of a failing drain must not delay a restart that has become urgent.
        if (urgent.includes(name) && !turns.urgent.includes(name)) file.reload.retryAtMs = 0;
        file.loop.wake();
      }
      turns = next;
    },
    hasTurn: mayStart,
    isHeldBack: (memory) => !mayStart(memory) || isBlocked(memory),
    start,
    settle,
    report(memory) {
      const program = programOf(memory);
      return program && reportProgram(memory, program, turns);
    },
    async finish() {
      for (const { tokenFile, key } of finishing.signal.aborted ? [] : running.values()) {
        if (key !== undefined)
          log.info('the agent waits for a program to finish restarting before the agent exits', { tokenFile });
      }
      finishing.abort();
      await Promise.all(running.keys());
    },
  };
}
