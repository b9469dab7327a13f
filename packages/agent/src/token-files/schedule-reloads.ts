/**
 * Decides when to reload or restart the programs that read token files, which are the directories and stores to which
 * the agent writes secrets. The loops in `run-token-files.ts` call it on each pass. Reloads run in the background, so
 * that they do not delay other token files, and a failed reload is retried with backoff.
 *
 * A restart also needs a restart slot, which is the hub's permission for a program to restart, and which the code calls
 * a "turn". A reload needs no slot.
 */
import { backoffMs } from '@rollcall/core/liveness';
import type { Random } from '@rollcall/core/ports';
import type { ProgramReport } from '@rollcall/protocol';
import { findPrograms, hasTurn, type Program, reportProgram, servedWith, type Turns } from './restarted-programs.ts';
import { type RunReloadPorts, runReload } from './run-reload.ts';
import { keepStoppedDaemons } from './stopped-daemons.ts';
import { isChanging, isReloadDue, type Loop, type Memory } from './token-file-memory.ts';
import type { RecordPorts } from './token-file-record.ts';

export interface Reloads {
  /** Sets the token files that belong to a loop, replacing its earlier list. */
  readonly track: (loop: Loop, memories: readonly Memory[]) => void;
  /**
   * Sets the restart slots from the hub's latest response. `names` lists the token files whose programs may restart,
   * `urgent` those that restart even if their drain fails, and `programs` the slots by program ID.
   */
  readonly grant: (names: Turns['names'], urgent?: Turns['urgent'], programs?: Turns['programs']) => void;
  /** Returns whether the token file's program has a restart slot or needs none. Always `true` for a reload. */
  readonly hasTurn: (memory: Memory) => boolean;
  /** Returns whether the token file's reload must wait for something other than a backoff, such as a restart slot. */
  readonly isHeldBack: (memory: Memory) => boolean;
  /** Starts the reload or restart of this token file's program in the background, if it is due and allowed. */
  readonly start: (memory: Memory) => void;
  /** Handles the outcome of a finished reload, if there is one: schedules a retry, or marks the file as loaded. */
  readonly settle: (memory: Memory) => Promise<void>;
  /** Returns the program's state for a heartbeat, or `undefined` if the agent does not restart this file's program. */
  readonly report: (memory: Memory) => ProgramReport | undefined;
  /** Prevents further reloads, interrupts the running ones, and waits for drains and restarts to finish. */
  readonly finish: () => Promise<void>;
}

/** Creates the reload scheduler that all token file loops of an agent share. */
export function createReloads(ports: RunReloadPorts & RecordPorts & { readonly random: Random }): Reloads {
  const { clock, log } = ports;
  const loops = new Map<Loop, readonly Memory[]>();
  const running = new Map<Promise<void>, { readonly tokenFile: string; readonly key: string | undefined }>();
  const daemonOf = keepStoppedDaemons(ports);
  const finishing = new AbortController();
  let turns: Turns = { names: [], urgent: [], programs: undefined };
  /** The restarted program of each token file, cached until the configuration changes. */
  let programs: ReadonlyMap<Memory, Program> | undefined;

  const allFiles = () => [...loops.values()].flat();
  function programOf(memory: Memory): Program | undefined {
    programs ??= findPrograms(allFiles());
    return programs.get(memory);
  }
  function mayStart(memory: Memory): boolean {
    const program = programOf(memory);
    // A pass may still be processing an entry that a new configuration has replaced. Such an entry has no program, and
    // must not restart anything.
    return program === undefined ? memory.config.reload?.restart === undefined : hasTurn(memory, program, turns);
  }
  const isUrgent = ({ config, loop }: Memory) =>
    turns.urgent.includes(config.name) || loop.destination.isEmptied(config);
  /** Returns the token files of the program with this key, as configured now, which can change during a restart. */
  const filesOf = (key: string | undefined) =>
    key === undefined ? [] : allFiles().filter((file) => programOf(file)?.key === key);

  /**
   * Returns whether the program is already restarting, one of its files is about to change, or the agent is stopping.
   */
  function isBlocked(memory: Memory): boolean {
    const program = programOf(memory);
    const isRestarting = program !== undefined && [...running.values()].some(({ key }) => key === program.key);
    if (isRestarting || finishing.signal.aborted) return true;
    const served = servedWith(memory, program);
    // A change must reach all of the program's files first, or the program would restart twice. An urgent restart waits
    // only for the files of this loop, so that a slow store cannot delay a revocation.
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
