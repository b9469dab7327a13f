/**
 * The simulated terminal that the examples use. It runs `rollcall` commands and prints them as if a user had typed
 * them, and it keeps long-running programs, such as the hub (the Rollcall server) and its agents, in the background.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { createWriteStream, mkdirSync, writeFileSync } from 'node:fs';
import { get, type IncomingMessage } from 'node:http';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { text as readText } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import type { RotationStatus } from '@rollcall/protocol';

export interface CommandResult {
  /** The exit code, or `null` if a signal killed the command. */
  readonly exit: number | null;
  readonly stdout: string;
  /** Standard output and error, interleaved. */
  readonly text: string;
}

/** Node's arguments for running `rollcall`. Without `--`, Node itself would interpret a command's `--env-file`. */
const rollcall = ['--', join(import.meta.dirname, '../../packages/cli/bin/rollcall.js')];
/** The directory for Node's compile cache, which makes repeated commands start faster. */
export const compileCache: string = join(import.meta.dirname, '../../.bootstrap/compile-cache');
const TIMEOUT_MS = 90_000;
const ATTEMPTS = 3;
const POLL_INTERVAL_MS = 250;

/** Runs commands and programs in an example's directory, against the hub in its subdirectory `hub`. */
export class Terminal {
  /** Resolves when `interrupt` is called. */
  readonly interrupted: Promise<void>;
  isInterrupted = false;
  /** Marks the example as interrupted, as on Ctrl-C, so that waits in `until` throw. It stops no process. */
  interrupt = (): void => undefined;
  readonly #dir: string;
  readonly #env: NodeJS.ProcessEnv;
  readonly #running: ChildProcess[] = [];
  /** Describes the first background program that exited unexpectedly. */
  #failure: string | undefined;

  constructor(dir: string) {
    this.#dir = dir;
    this.#env = {
      PATH: process.env['PATH'],
      HOME: dir,
      ROLLCALL_SCAN_PROCESSES: String(process.pid),
      NO_COLOR: '1',
      NODE_COMPILE_CACHE: compileCache,
      ROLLCALL_HUB: `unix:${dir}/hub/operator.sock`,
    };
    mkdirSync(join(dir, 'logs'));
    this.interrupted = new Promise((resolve) => {
      this.interrupt = () => {
        this.isInterrupted = true;
        resolve();
      };
    });
  }

  /** Prints a blank line, and then the given lines. */
  say = (...lines: readonly string[]): void => {
    process.stdout.write(`\n${lines.join('\n')}\n`);
  };

  /** Prints lines without a leading blank line, and with paths relative to the demo's directory. */
  show = (...lines: readonly string[]): void => {
    process.stdout.write(`${lines.join('\n').replaceAll(`${this.#dir}/`, '')}\n`);
  };

  /**
   * Prints a `rollcall` command, runs it, prints its output, and returns the result. If the last two words are `>` and
   * a file name, standard output is written to that file instead, as in a shell. Throws unless the exit code is 0, or
   * 3, which means that the command ran and reported findings.
   */
  type = async (...words: readonly string[]): Promise<CommandResult> => {
    this.say(promptOf(words));
    const [args, file] = words.at(-2) === '>' ? [words.slice(0, -2), words.at(-1)] : [words, undefined];
    const result = await this.run(...args);
    if (file !== undefined) writeFileSync(join(this.#dir, file), result.stdout, { mode: 0o600 });
    // On exit code 3, omit standard error. It has an error code for scripts, which a real terminal would not show.
    else this.show((result.exit === 3 ? result.stdout || result.text : result.text).trimEnd());
    if (result.exit !== 0 && result.exit !== 3)
      throw new Error(`the command exited with ${result.exit}: ${result.text}`);
    return result;
  };

  /**
   * Prints a `rollcall` command and runs it, without printing its output. Throws unless the exit code is 0. `env` adds
   * environment variables, which can select the simulated machine of an agent.
   */
  typeQuietly = async (words: readonly string[], env: NodeJS.ProcessEnv = {}): Promise<void> => {
    this.show(promptOf(words));
    const { exit, text } = await this.#run(words, env);
    if (exit !== 0) throw new Error(`the command exited with ${exit}: ${text}`);
  };

  /**
   * Prints a `rollcall` command, and prints its output line by line. Kills it after the first line that matches `last`.
   */
  follow = async (words: readonly string[], last: RegExp): Promise<void> => {
    this.show(promptOf(words));
    const child = this.#spawn([...rollcall, ...words]);
    this.#running.push(child);
    let hasMatched = false;
    const showLine = (line: string): void => {
      if (!hasMatched) this.show(line);
      hasMatched ||= last.test(line);
    };
    for (const input of [child.stdout, child.stderr]) if (input) createInterface({ input }).on('line', showLine);
    await this.until(`the command prints ${last}`, async () => hasMatched);
    child.kill();
  };

  /**
   * Runs a `rollcall` command without printing anything, and returns the result. It does not throw if the command
   * fails.
   */
  run = (...args: readonly string[]): Promise<CommandResult> => this.#run(args, {});

  #run(args: readonly string[], env: NodeJS.ProcessEnv): Promise<CommandResult> {
    const child = this.#spawn([...rollcall, ...args], env);
    let text = '';
    let stdout = '';
    child.stdout?.on('data', (chunk: Buffer) => {
      stdout += chunk;
      text += chunk;
    });
    child.stderr?.on('data', (chunk: Buffer) => {
      text += chunk;
    });
    return new Promise((resolve) => child.once('close', (exit) => resolve({ exit, stdout, text })));
  }

  /**
   * Sends `GET /v1/PATH` to the hub's operator socket, and returns the parsed body, even if it is an error response.
   * Throws if the connection fails, or if three responses in a row are empty. Use it for polling, where a command would
   * start a new process each time.
   */
  ask = async <T>(path: string): Promise<T> => {
    const options = { socketPath: join(this.#dir, 'hub/operator.sock'), path: `/v1/${path}`, agent: false };
    for (let attempt = 1; ; attempt += 1) {
      const response = await new Promise<IncomingMessage>((resolve, reject) =>
        get(options, resolve).on('error', reject),
      );
      const body = await readText(response);
      if (body !== '') return JSON.parse(body) as T;
      // If a busy machine stalls the hub, Node's HTTP server times the request out with an empty response.
      if (attempt === ATTEMPTS) throw new Error(`the hub answers ${path} with status ${response.statusCode}`);
    }
  };

  /** Returns the current phase of the secret's rotation. */
  async phase(secret: string): Promise<string> {
    return (await this.ask<RotationStatus>(`rotations/${secret}`)).rotation.phase;
  }

  /** Returns whether any problem currently blocks the secret's rotation. */
  async isBlocked(secret: string): Promise<boolean> {
    return (await this.ask<RotationStatus>(`rotations/${secret}`)).blockers.length > 0;
  }

  /** Waits until the hub answers requests. Throws in the same cases as `until`. */
  untilHubAnswers(): Promise<void> {
    return this.until('the hub answers', () => this.ask('secrets').then(Boolean, () => false));
  }

  /**
   * Starts Node with `args` in the background, and appends its output to `logs/NAME.log`. The program runs until `stop`
   * is called or the caller kills it. If it exits by itself, waits in `until` throw.
   */
  start(name: string, args: readonly string[]): ChildProcess {
    const child = this.#spawn(args);
    const log = createWriteStream(join(this.#dir, 'logs', `${name}.log`), { flags: 'a' });
    child.stdout?.pipe(log, { end: false });
    child.stderr?.pipe(log, { end: false });
    child.once('exit', (code, signal) => {
      if (!child.killed) this.#failure ??= `${name} exited with ${signal ?? `exit code ${code}`}`;
    });
    this.#running.push(child);
    return child;
  }

  /** Like `start`, but for a `rollcall` command. */
  startRollcall(name: string, ...args: readonly string[]): ChildProcess {
    return this.start(name, [...rollcall, ...args]);
  }

  /**
   * Polls until `isDone` returns true. Throws after 90 seconds, if the example is interrupted, or if a background
   * program has exited unexpectedly. `what` describes the condition in the timeout's error message.
   */
  until = async (what: string, isDone: () => Promise<boolean>): Promise<void> => {
    for (const end = Date.now() + TIMEOUT_MS; !(await isDone()); await sleep(POLL_INTERVAL_MS)) {
      if (this.isInterrupted) throw new Error('interrupted');
      if (this.#failure !== undefined) throw new Error(this.#failure);
      if (Date.now() > end) throw new Error(`timeout while waiting until ${what}`);
    }
  };

  /** Sends SIGTERM to all background programs, and waits until they have exited. */
  async stop(): Promise<void> {
    const alive = this.#running.filter(({ exitCode, signalCode }) => exitCode === null && signalCode === null);
    const ended = alive.map((child) => new Promise((resolve) => child.once('exit', resolve)));
    for (const child of alive) child.kill();
    await Promise.all(ended);
  }

  #spawn(args: readonly string[], env: NodeJS.ProcessEnv = {}): ChildProcess {
    return spawn(process.execPath, args, {
      cwd: this.#dir,
      env: { ...this.#env, ...env },
      stdio: ['ignore', 'pipe', 'pipe'],
    });
  }
}

function promptOf(words: readonly string[]): string {
  return `$ rollcall ${words.map((word) => (/[[ ]/.test(word) ? `'${word}'` : word)).join(' ')}`;
}
