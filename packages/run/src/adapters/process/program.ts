/** One run of the wrapped program. It stays in the wrapper's process group, so that the terminal and job control work. */
import { type ChildProcess, spawn } from 'node:child_process';
import { constants } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { environmentOf } from '../../credentials/environment.ts';
import { MARK_VARIABLE } from '../../credentials/marks.ts';
import type { RunPlan } from '../../plan.ts';
import type { HeldCredential } from '../files/take-credential.ts';
import { attempt } from '../files/usable-files.ts';
import { type Ending, listDescendants } from './process-tree.ts';

export interface Invocation {
  readonly command: RunPlan['command'];
  /** Besides those of the wrapper and of the credentials. */
  readonly variables: Readonly<Record<string, string>>;
}

const LOOK_MS = 20;

export class Program {
  readonly credentials: readonly HeldCredential[];
  ending: Ending | undefined;
  readonly #child: ChildProcess;
  /** Such as the logger of a start script that has replaced itself with `rollcall run`. */
  readonly #strangers = new Set(listDescendants());

  constructor(
    { command: [file, ...args], variables }: Invocation,
    credentials: readonly HeldCredential[],
    onEnd: () => void,
  ) {
    this.credentials = credentials;
    const env = { ...process.env, ...variables, ...environmentOf(credentials, process.env[MARK_VARIABLE]) };
    for (const { claims } of credentials) claims.setInherited(true);
    this.#child = spawn(file, args, { env, stdio: 'inherit' });
    for (const { claims } of credentials) claims.setInherited(false);
    this.#child.on('error', ({ code }: NodeJS.ErrnoException) => {
      if (this.#child.pid === undefined) this.ending = { status: code === 'ENOENT' ? 127 : 126 };
      onEnd();
    });
    this.#child.once('exit', (status, signal) => {
      this.ending = signal ? { status: 128 + constants.signals[signal], signal } : { status: status ?? 1 };
      onEnd();
    });
  }

  /** `undefined` once it has ended. */
  get pid(): number | undefined {
    return this.ending === undefined ? this.#child.pid : undefined;
  }

  signal(signal: NodeJS.Signals): void {
    if (this.pid !== undefined) this.#child.kill(signal);
  }

  /** Asks the program to end, and then what it has left, such as the daemon below a shell. Kills both after the timeout. */
  async stop(timeoutMs: () => number): Promise<void> {
    const startMs = performance.now();
    const asked = new Set<number>();
    for (;;) {
      const left = this.pid === undefined ? listDescendants().filter((pid) => !this.#strangers.has(pid)) : [this.pid];
      if (left.length === 0) return;
      const isOver = performance.now() - startMs >= timeoutMs();
      for (const pid of left.filter((one) => isOver || !asked.has(one))) {
        asked.add(pid);
        // A process of another user cannot be stopped, and keeps its claim.
        if (attempt(() => process.kill(pid, isOver ? 'SIGKILL' : 'SIGTERM')) === undefined) this.#strangers.add(pid);
      }
      await sleep(LOOK_MS);
    }
  }
}
