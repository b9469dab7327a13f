/** Runs and echoes `rollcall` commands, and keeps long-running programs in the background. */
import { type ChildProcess, spawn } from 'node:child_process';
import { createWriteStream, mkdirSync, writeFileSync } from 'node:fs';
import { get, type IncomingMessage } from 'node:http';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { text as readText } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import type { RotationStatus } from '@rollcall/protocol';

export interface CommandResult {
  readonly exit: number | null;
  readonly stdout: string;
  /** Standard output and error, interleaved. */
  readonly text: string;
}

/** Without `--`, Node would act on `--env-file` itself. */
const rollcall = ['--', join(import.meta.dirname, '../../packages/cli/bin/rollcall.js')];
export const compileCache: string = join(import.meta.dirname, '../../.bootstrap/compile-cache');
const TIMEOUT_MS = 90_000;
const ATTEMPTS = 3;
const POLL_INTERVAL_MS = 250;

export class Terminal {
  readonly interrupted: Promise<void>;
  isInterrupted = false;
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

  say = (...lines: readonly string[]): void => {
    process.stdout.write(`\n${lines.join('\n')}\n`);
  };

  /** Prints lines without a leading blank line, and with paths relative to the demo's directory. */
  show = (...lines: readonly string[]): void => {
    process.stdout.write(`${lines.join('\n').replaceAll(`${this.#dir}/`, '')}\n`);
  };

  /** Shows a command and what it prints. `>` and a file name at the end redirect the output, as in a shell. */
  type = async (...words: readonly string[]): Promise<CommandResult> => {
    this.say(promptOf(words));
    const [args, file] = words.at(-2) === '>' ? [words.slice(0, -2), words.at(-1)] : [words, undefined];
    const ran = await this.run(...args);
    if (file !== undefined) writeFileSync(join(this.#dir, file), ran.stdout, { mode: 0o600 });
    // With findings, only a script gets an error code after them. A terminal does not show it.
    else this.show((ran.exit === 3 ? ran.stdout || ran.text : ran.text).trimEnd());
    if (ran.exit !== 0 && ran.exit !== 3) throw new Error(`the command exited with ${ran.exit}: ${ran.text}`);
    return ran;
  };

  /** Shows a command that must succeed, but not what it prints. `env` selects the machine of an agent. */
  typeQuietly = async (words: readonly string[], env: NodeJS.ProcessEnv = {}): Promise<void> => {
    this.show(promptOf(words));
    const { exit, text } = await this.#run(words, env);
    if (exit !== 0) throw new Error(`the command exited with ${exit}: ${text}`);
  };

  /** Shows a command and its lines as they appear, and stops it after the first one that matches. */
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

  /** Runs a command without showing it. */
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

  /** Reads from the hub's API. Polling with commands would start a process each time. */
  ask = async <T>(path: string): Promise<T> => {
    const options = { socketPath: join(this.#dir, 'hub/operator.sock'), path: `/v1/${path}`, agent: false };
    for (let attempt = 1; ; attempt += 1) {
      const response = await new Promise<IncomingMessage>((resolve, reject) =>
        get(options, resolve).on('error', reject),
      );
      const body = await readText(response);
      if (body !== '') return JSON.parse(body) as T;
      // Node itself times a request out, with an empty answer, if a busy machine has stalled the hub.
      if (attempt === ATTEMPTS) throw new Error(`the hub answers ${path} with status ${response.statusCode}`);
    }
  };

  async phase(secret: string): Promise<string> {
    return (await this.ask<RotationStatus>(`rotations/${secret}`)).rotation.phase;
  }

  async isBlocked(secret: string): Promise<boolean> {
    return (await this.ask<RotationStatus>(`rotations/${secret}`)).blockers.length > 0;
  }

  untilHubAnswers(): Promise<void> {
    return this.until('the hub answers', () => this.ask('secrets').then(Boolean, () => false));
  }

  /** Keeps a Node program running until `stop`, or until the caller kills it. */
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

  startRollcall(name: string, ...args: readonly string[]): ChildProcess {
    return this.start(name, [...rollcall, ...args]);
  }

  /** Waits until `isDone` returns true. */
  until = async (what: string, isDone: () => Promise<boolean>): Promise<void> => {
    for (const end = Date.now() + TIMEOUT_MS; !(await isDone()); await sleep(POLL_INTERVAL_MS)) {
      if (this.isInterrupted) throw new Error('interrupted');
      if (this.#failure !== undefined) throw new Error(this.#failure);
      if (Date.now() > end) throw new Error(`timeout while waiting until ${what}`);
    }
  };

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
