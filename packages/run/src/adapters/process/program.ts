/** The processes of the wrapped program. They stay in the wrapper's process group, so that the terminal and job control work. */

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
  /** Besides those of the wrapper and of the credentials. */
  readonly variables: Readonly<Record<string, string>>;
  /** Without it, that of the previous process. */
  readonly directory?: string | undefined;
  /** The soft limit. */
  readonly openFiles?: number | undefined;
}

interface Started {
  readonly atMs: number;
  readonly credentials: readonly HeldCredential[];
  readonly marks: string | undefined;
  /** Its descendants, as last seen. Once their parent has ended, the process tree no longer says whose they are. */
  family: ReadonlySet<number>;
  /** `undefined` once it has ended. */
  pid: number | undefined;
}

const POLL_MS = 20;
/** A process this young may have started just after a signal to the whole unit. */
const YOUNG_MS = 250;

export class Program {
  /** By the supervisor's number. There are two while a new process starts beside the old one. */
  readonly #runs = new Map<number, Started>();
  /** Such as the logger of a start script that has replaced itself with `rollcall run`. */
  readonly #strangers = new Set(listDescendants());
  readonly #standIns: readonly StandIn[];
  #survivors: Survivors | undefined;
  #directory: string | undefined;

  constructor(standIns: readonly StandIn[] = []) {
    this.#standIns = standIns;
  }

  start(
    run: number,
    { command, variables, directory, openFiles }: Invocation,
    credentials: readonly HeldCredential[],
    onEnd: (ending: Ending) => void,
  ): void {
    for (const other of this.#runs.values()) this.#findFamily(other);
    const inherited = { ...withVersions(process.env, this.#standIns, credentials), ...variables };
    // An operator may have declared the list since the wrapper started.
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

  /** `undefined` once it has ended. */
  pidOf(run: number): number | undefined {
    return this.#runs.get(run)?.pid;
  }

  signal(run: number, signal: Signal): void {
    const pid = this.pidOf(run);
    if (pid !== undefined) attempt(() => process.kill(pid, signal));
  }

  /** The processes that a signal to the whole unit has reached, if it was sent just now. */
  listReachable(): ReadonlySet<number> {
    const runs = [...this.#runs.values()];
    const young = runs.filter(({ atMs }) => performance.now() - atMs < YOUNG_MS).map(({ pid }) => pid);
    const all = [...listDescendants(), ...runs.flatMap(({ pid }) => pid ?? [])];
    return new Set(all.filter((pid) => !young.includes(pid)));
  }

  reapOrphans(): void {
    reapOrphans(this.#listPids());
    this.#survivors?.poll(this.#listPids());
  }

  /**
   * Asks the process to end, and then treats what it has left by `rules`. Kills both after the timeout.
   * `terminated` resolves to the processes that systemd has asked already.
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
    if (!this.#isAlone(started)) this.#findFamily(started);
    for (;;) {
      for (const pid of await terminated()) asked.add(pid);
      if (started.pid === undefined && others === 'leave') break;
      const left = started.pid === undefined ? this.#findFamily(started) : [started.pid];
      if (left.length === 0) break;
      const isOver = performance.now() - startMs >= timeoutMs() || (started.pid === undefined && others === 'kill');
      for (const pid of left.filter((one) => isOver || !asked.has(one))) {
        asked.add(pid);
        // A process of another user cannot be stopped, and keeps its claim.
        if (attempt(() => process.kill(pid, isOver ? 'SIGKILL' : signal)) === undefined) this.#strangers.add(pid);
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

  /** Whether every descendant of the wrapper belongs to this run. */
  #isAlone(started: Started): boolean {
    return this.#survivors === undefined && [...this.#runs.values()].every((other) => other === started);
  }

  /** Beside other processes, a process must be known as a descendant, or have the marks of this run's tokens. */
  #findFamily(started: Started): number[] {
    const others = [...this.#runs.values()].filter((other) => other !== started);
    const hasOwnMarks = others.every(({ marks }) => marks !== started.marks);
    const isOwn = (pid: number): boolean =>
      this.#isAlone(started) ||
      pid === started.pid ||
      started.family.has(pid) ||
      (hasOwnMarks && readMarks(pid) === started.marks);
    const family = listDescendants(isOwn).filter((pid) => !this.#strangers.has(pid));
    started.family = new Set(family);
    return family;
  }
}

function readMarks(pid: number): string {
  return marksIn(attempt(() => readFileSync(`/proc/${pid}/environ`, 'latin1')) ?? '').join(',');
}
