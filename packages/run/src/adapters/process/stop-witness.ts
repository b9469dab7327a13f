/**
 * Finds out whether a stop signal went to the whole unit, as with systemd's default `KillMode`, or only to the wrapper.
 * The signal itself does not say, so an idle shell in the unit reports the ones that it gets.
 */
import { spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Signal } from '../../supervisor/state.ts';

/** How far apart the signal and the shell's report can be on a busy host. */
const APART_MS = 500;
const POLL_MS = 5;

export class StopWitness {
  readonly #heardAtMs = new Map<string, number>();

  /** The shell ignores the signals with the numbers `others`, and ends with the wrapper, which holds its input. */
  constructor(stops: readonly Signal[], others: readonly number[]) {
    const traps = stops.map((name) => `trap 'echo ${name}; again=1' ${`${name}`.replace('SIG', '')}`);
    const loop = 'again=1; while [ "$again" ]; do again=; read line; done';
    const script = [`trap '' ${others.join(' ')}`, ...traps, loop].join('; ');
    // In its own session, it does not count as a process of the program.
    const shell = spawn('/bin/sh', ['-c', script], { env: {}, detached: true, stdio: ['pipe', 'pipe', 'ignore'] });
    // Without a shell, every signal is passed on.
    shell.on('error', () => undefined);
    createInterface(shell.stdout).on('line', (name) => this.#heardAtMs.set(name, performance.now()));
  }

  /** Call this when the wrapper gets the signal. */
  async hasReachedAll(signal: Signal): Promise<boolean> {
    for (const startMs = performance.now(); performance.now() < startMs + APART_MS; await sleep(POLL_MS)) {
      const heardAtMs = this.#heardAtMs.get(`${signal}`);
      if (this.#heardAtMs.delete(`${signal}`) && heardAtMs !== undefined && heardAtMs > startMs - APART_MS) return true;
    }
    return false;
  }
}
