/**
 * Starts, signals and stops the processes of the program under the wrapper (the `rollcall run` process). They stay in
 * the wrapper's process group, so that the terminal and job control work.
 *
 * A "run" is one start of the program, with its descendants. A "claim" is a file lock that the processes inherit, and
 * that tells the agent which version of a secret they use. A "mark" identifies that version in their environment.
 */

import { spawn } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { constants } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { fillArguments } from '../../credentials/arguments.ts';
import { environmentOf } from '../../credentials/environment.ts';
import { withVersions } from '../../credentials/inherited.ts';
import { MARK_VARIABLE, marksIn } from '../../credentials/marks.ts';
import type { RunPlan, StandIn } from '../../plan.ts';
import type { Ending, Signal } from '../../supervisor/state.ts';
import { DEFAULT_STOP, type StopRules } from '../../supervisor/unit-settings.ts';
import { keepListedKeys } from '../files/keep-listed-keys.ts';
import type { HeldCredential } from '../files/take-credential.ts';
import { attempt } from '../files/usable-files.ts';
import { withOpenFiles } from './open-files.ts';
import { listDescendants, reapOrphans } from './process-tree.ts';
import { Survivors } from './survivors.ts';

export interface Invocation {
  readonly command: RunPlan['command'];
  /** Environment variables in addition to the wrapper's own and those of the credentials. */
  readonly variables: Readonly<Record<string, string>>;
  /** The working directory. Defaults to that of the previous process. */
  readonly directory?: string | undefined;
  /** The soft limit on open files. */
  readonly openFiles?: number | undefined;
}

interface Started {
  readonly atMs: number;
  readonly credentials: readonly HeldCredential[];
  readonly marks: string | undefined;
  /**
   * The run's processes when they were last listed. Once their parent has exited, the process tree no longer shows
   * which run they belong to.
   */
  family: ReadonlySet<number>;
  /** The id of the main process, or `undefined` once it has exited. */
  pid: number | undefined;
}

const POLL_MS = 20;
/** A process that is younger than this may have started just after a signal to the whole unit, and missed it. */
const YOUNG_MS = 250;

/** Tracks the runs of one program. */
export class Program {
  /** The runs, by the supervisor's run id. There are two while a new process starts beside the old one. */
  readonly #runs = new Map<number, Started>();
  /**
   * Descendants that are never stopped: those that cannot be signaled, and those that existed before the first run,
   * such as the logger of a start script that has replaced itself with `rollcall run`.
   */
  readonly #ignoredPids = new Set(listDescendants());
  readonly #standIns: readonly StandIn[];
  #survivors: Survivors | undefined;
  #directory: string | undefined;

  constructor(standIns: readonly StandIn[] = []) {
    this.#standIns = standIns;
  }

  /**
   * Spawns the program with the credentials in its environment, and lets it inherit their claims. Calls `onEnd` when
   * the main process exits. As in a shell, the status is 127 if the program is not found, and 126 if it cannot be
   * executed.
   */
  start(
    run: number,
    { command, variables, directory, openFiles }: Invocation,
    credentials: readonly HeldCredential[],
    onEnd: (ending: Ending) => void,
  ): void {
    // Record the processes of the existing runs in `family`, before the new run's processes appear beside them.
    for (const other of this.#runs.values()) this.#findFamily(other);
    const inherited = { ...withVersions(process.env, this.#standIns, credentials), ...variables };
    // An operator may have declared the secret as a list of keys since the wrapper started.
    const withListed = credentials.map((one) => (one.list ? keepListedKeys(one, inherited) : one));
    const env = { ...inherited, ...environmentOf(withListed, inherited[MARK_VARIABLE]) };
    const [file, ...args] = fillArguments(command, env);
    for (const { claims } of credentials) claims.setInherited(true);
    this.#directory = directory ?? this.#directory;
    const child = withOpenFiles(openFiles, () => spawn(file, args, { env, cwd: this.#directory, stdio: 'inherit' }));
    for (const { claims } of credentials) claims.setInherited(false);
    const started: Started = {
      atMs: performance.now(),
      credentials,
      marks: env[MARK_VARIABLE],
      family: new Set(),
      pid: child.pid,
    };
    this.#runs.set(run, started);
    child.on('error', ({ code }: NodeJS.ErrnoException) => {
      if (child.pid === undefined) onEnd({ status: code === 'ENOENT' ? 127 : 126 });
    });
    child.once('exit', (status, signal) => {
      started.pid = undefined;
      onEnd(signal ? { status: 128 + constants.signals[signal], signal } : { status: status ?? 1 });
    });
  }

  /** Returns the id of the run's main process, or `undefined` if the run is unknown or that process has exited. */
  pidOf(run: number): number | undefined {
    return this.#runs.get(run)?.pid;
  }

  /** Sends a signal to the run's main process, if it is still running. Ignores errors. */
  signal(run: number, signal: Signal): void {
    const pid = this.pidOf(run);
    if (pid !== undefined) attempt(() => process.kill(pid, signal));
  }

  /** Returns the processes that a signal to the whole systemd unit has reached, assuming that it was sent just now. */
  listReachable(): ReadonlySet<number> {
    const runs = [...this.#runs.values()];
    const young = runs.filter(({ atMs }) => performance.now() - atMs < YOUNG_MS).map(({ pid }) => pid);
    const all = [...listDescendants(), ...runs.flatMap(({ pid }) => pid ?? [])];
    return new Set(all.filter((pid) => !young.includes(pid)));
  }

  /** Reaps orphans that have exited, and updates the claims of the processes that have outlived their run. */
  reapOrphans(): void {
    reapOrphans(this.#listPids());
    this.#survivors?.poll(this.#listPids());
  }

  /**
   * Stops a run, and resolves when that is done. Sends `signal` to the main process. Once that has exited, signals,
   * kills or leaves the remaining processes, as `others` specifies. After `timeoutMs`, it sends SIGKILL instead.
   * `terminated` resolves to the processes that systemd has already signaled, which are not asked to stop again.
   *
   * The run's claims are then released, except that with `leave`, `Survivors` keeps them for the remaining processes.
   */
  async stop(
    run: number,
    timeoutMs: () => number,
    terminated: () => Promise<ReadonlySet<number>>,
    { signal, others }: StopRules = DEFAULT_STOP,
  ): Promise<void> {
    const started = this.#runs.get(run);
    if (started === undefined) return;
    const startMs = performance.now();
    const asked = new Set<number>();
    // Record the run's processes in `family` now, while the process tree still links them to the main process.
    if (!this.#isAlone(started)) this.#findFamily(started);
    for (;;) {
      for (const pid of await terminated()) asked.add(pid);
      if (started.pid === undefined && others === 'leave') break;
      const left = started.pid === undefined ? this.#findFamily(started) : [started.pid];
      if (left.length === 0) break;
      const mustKill = performance.now() - startMs >= timeoutMs() || (started.pid === undefined && others === 'kill');
      for (const pid of left.filter((one) => mustKill || !asked.has(one))) {
        asked.add(pid);
        // A process of another user cannot be stopped, and keeps its claim.
        if (attempt(() => process.kill(pid, mustKill ? 'SIGKILL' : signal)) === undefined) this.#ignoredPids.add(pid);
      }
      await sleep(POLL_MS);
    }
    if (!this.#runs.delete(run)) return;
    if (others === 'leave') {
      this.#survivors ??= new Survivors();
      this.#survivors.adopt(started.credentials, this.#listPids());
    } else for (const { claims } of started.credentials) claims.close();
  }

  #listPids(): number[] {
    return [...this.#runs.values()].flatMap(({ pid }) => pid ?? []);
  }

  /** Returns whether this is the only run, so that every descendant of the wrapper belongs to it. */
  #isAlone(started: Started): boolean {
    return this.#survivors === undefined && [...this.#runs.values()].every((other) => other === started);
  }

  /**
   * Returns the run's live processes, and remembers them. If the run is not the only one, a process counts only if it
   * descends from a known process of the run, or has marks in its environment that only this run uses.
   */
  #findFamily(started: Started): number[] {
    const others = [...this.#runs.values()].filter((other) => other !== started);
    const hasOwnMarks = others.every(({ marks }) => marks !== started.marks);
    const isOwn = (pid: number): boolean =>
      this.#isAlone(started) ||
      pid === started.pid ||
      started.family.has(pid) ||
      (hasOwnMarks && readMarks(pid) === started.marks);
    const family = listDescendants(isOwn).filter((pid) => !this.#ignoredPids.has(pid));
    started.family = new Set(family);
    return family;
  }
}

function readMarks(pid: number): string {
  return marksIn(attempt(() => readFileSync(`/proc/${pid}/environ`, 'latin1')) ?? '').join(',');
}
