/**
 * Runs the commands of a documentation page, as parsed by `documents.ts`, so that tests can check that the page works.
 *
 * The commands run in a temporary directory, and exported variables carry over from one command to the next. `hub
 * start` and `agent start` run in the background, and the next command waits until the process responds. Ports 7400 to
 * 7499 are mapped to free ports, and are mapped back in the output.
 */

import { type ChildProcess, spawn } from 'node:child_process';
import { globSync, mkdirSync, mkdtempSync, readFileSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { readlink } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { AgentStatusAnswer } from '@rollcall/protocol';
import { launcher, root } from './child.ts';
import { type Block, readBlocks, type Step } from './documents.ts';
import { exchange } from './exchange.ts';
import { freePort } from './fleet.ts';
import { checkLogFiles } from './log-files.ts';
import { isAsShown } from './printed.ts';
import { createRecorder } from './recorder.ts';
import { sleep, waitUntil } from './wait-until.ts';

export interface DocumentWorld {
  readonly dir: string;
  /**
   * Runs the block and returns its output, with the ports and the directory that the page shows. Throws on an
   * unexpected exit code.
   */
  readonly run: (block: Block) => Promise<string>;
  /** Stops all hubs and agents, checks their log files for internal errors, and deletes the directory. */
  readonly close: () => Promise<void>;
}

/** The working directory that the pages show. */
const SHOWN_DIR = '/srv/rollcall';
const SHOWN_PORTS = /:(74\d\d)\b/g;
/** The default metrics port may be in use on this machine. */
const ANY_METRICS_PORT = ' --metrics 127.0.0.1:0';
const TIMEOUT_MS = 60_000;
const STEP_MS = 120_000;
const PRIVATE = { mode: 0o600 } as const;

/** Creates an empty temporary directory, and a shell environment in which `rollcall` runs the code under test. */
export async function createDocumentWorld(): Promise<DocumentWorld> {
  const dir = realpathSync(mkdtempSync(join(tmpdir(), 'rc-docs-')));
  const ports = new Map<string, string>();
  const inside = join(dir, '.shell');
  mkdirSync(inside);
  writeFileSync(join(inside, 'rollcall'), launcher, { mode: 0o755 });
  const running = new Map<string, Background>();

  const shell = (command: string): ChildProcess =>
    spawn('/bin/sh', ['-c', `if [ -e .shell/env ]; then . .shell/env; fi\n${command}`], {
      cwd: dir,
      stdio: ['ignore', 'pipe', 'pipe'],
      env: {
        PATH: `${inside}:${process.env['PATH'] ?? ''}`,
        HOME: dir,
        ROLLCALL_SCAN_PROCESSES: String(process.pid),
        NO_COLOR: '1',
      },
    });

  const run = async (command: string): Promise<Ran> =>
    ended(shell(`${command}\nend=$?\nexport -p > .shell/env\nexit $end`));

  /** Replaces the ports and the directory that a page shows with those of this test. */
  const toReal = async (text: string): Promise<string> => {
    for (const [, shown = ''] of text.matchAll(SHOWN_PORTS)) {
      if (!ports.has(shown)) ports.set(shown, String(await freePort()));
    }
    return text.replaceAll(SHOWN_PORTS, (_all, shown: string) => `:${ports.get(shown)}`).replaceAll(SHOWN_DIR, dir);
  };

  /** Reverses `toReal`. */
  const toShown = (text: string): string =>
    [...ports].reduce(
      (shown, [port, real]) => shown.replaceAll(`:${real}`, `:${port}`),
      text.replaceAll(dir, SHOWN_DIR),
    );

  /** Returns the command to run for a step, with real ports and paths, and with a fingerprint in place of `FULL`. */
  const replace = async (step: Step): Promise<string> => {
    const command = (await toReal(step.command)).replace(/^npm start(?: --)?/, () => npmStart());
    if (!/\bFULL\b/.test(command)) return command;
    if (step.fullOf === undefined) throw new Error(`line ${step.line}: FULL needs a "FULL of" mark`);
    const { stdout } = await run(`rollcall agent status --state ${step.fullOf} --json`);
    return command.replaceAll(/\bFULL\b/g, (JSON.parse(stdout) as { fingerprint: string }).fingerprint);
  };

  const runInBackground = async (step: Step, command: string): Promise<void> => {
    const place = /--(?:dir|state) (\S+)/.exec(command)?.[1] ?? '';
    const isHub = command.startsWith('rollcall hub ');
    if (running.has(place)) throw new Error(`line ${step.line}: something runs on ${place} already`);
    const background = createBackground(shell(`exec ${command}${isHub ? ANY_METRICS_PORT : ''}`));
    running.set(place, background);
    const answers = isHub ? () => isHubUp(place) : () => isAgentConnected(place, command.includes(' --join '));
    const story = () => background.stderr().slice(-3_000);
    const what = `line ${step.line}: ${command}`;
    await waitUntil(`${what} answers`, () => background.hasEnded() || answers(), { withinMs: TIMEOUT_MS, story });
    if (background.hasEnded()) throw new Error(`${what} has ended:\n${story()}`);
  };

  const ask = (socket: string, path: string) =>
    exchange({ socket: join(dir, socket) }, { method: 'GET', path }, createRecorder());

  const isHubUp = async (place: string) => (await ask(`${place}/operator.sock`, '/v1/status')).status === 200;

  /**
   * Returns whether the hub has answered the agent and, if the agent is joining, whether it has its certificate. The
   * certificate arrives just after the first heartbeat. A reader types too slowly to notice that, but a test must wait.
   */
  const isAgentConnected = async (place: string, joins: boolean) => {
    const status = (await ask(`${place}/agent.sock`, '/v1/status')).json<AgentStatusAnswer>();
    return status.lastAnswerAt !== null && (!joins || status.certificateExpiresAt !== undefined);
  };

  /**
   * Runs one command and returns its output. Throws on an unexpected exit code. If the step is retried and is expected
   * to fail, `fits` decides whether the output shows the expected failure.
   */
  const runStep = async (step: Step, fits: (printed: string) => boolean = () => true): Promise<string> => {
    const command = await replace(step);
    if (isBackground(command) && step.exit === 0) {
      await runInBackground(step, command);
      return '';
    }
    const isAsWanted = ({ code, both }: Ran) => code === step.exit && (code === 0 || fits(toShown(both)));
    let ran = await run(command);
    for (const end = Date.now() + TIMEOUT_MS; step.isWaitedFor && !isAsWanted(ran) && Date.now() < end; ) {
      await sleep(300);
      ran = await run(command);
    }
    if (ran.code !== step.exit)
      throw new Error(`line ${step.line}: ${command}\nexited with ${ran.code}, not ${step.exit}:\n${ran.both}`);
    return ran.both;
  };

  const stop = async (place: string): Promise<void> => {
    const background = running.get(place);
    if (background === undefined) return stopDetached(join(dir, place, 'agent.pid'));
    running.delete(place);
    await background.stop();
  };

  /** Runs the commands of the sandbox page, so that tests and readers have the same settings. */
  const startSandbox = async (hosts: readonly string[]): Promise<void> => {
    const steps = readBlocks(readFileSync(join(root, 'docs/guides/sandbox.md'), 'utf8')).flatMap(
      (block) => block.steps,
    );
    const addHost = steps.pop() as Step;
    for (const step of steps) await runStep(step);
    await Promise.all(
      hosts.map(async (host) => {
        await runStep({ ...addHost, command: addHost.command.replaceAll('web-1', host) });
        await waitUntil(`${host} has a certificate`, () => isAgentConnected(host, true), { withinMs: TIMEOUT_MS });
      }),
    );
  };

  return {
    dir,
    run: async ({ steps, stops, fleet, file, notRun, printed: shown }) => {
      if (fleet !== undefined) await startSandbox(fleet);
      for (const place of stops) await stop(place);
      if (file !== undefined) writeFileSync(join(dir, file.path), await toReal(file.text), PRIVATE);
      if (notRun !== undefined) return '';
      const printed: string[] = [];
      for (const step of steps) {
        const fits = (last: string) =>
          shown === undefined || isAsShown(shown, [...printed.map(toShown), last].join(''));
        printed.push(await runStep(step, fits));
      }
      return toShown(printed.join('')).trimEnd();
    },
    close: async () => {
      for (const background of running.values()) await background.stop();
      await Promise.all(globSync(join(dir, '*/{hub,agent}.pid')).map(stopDetached));
      checkLogFiles(dir);
      rmSync(dir, { recursive: true, force: true });
    },
  };
}

/** Returns whether the command starts a hub or an agent, and so keeps running until it is stopped. */
export function isBackground(command: string): boolean {
  return /^rollcall (?:hub|agent) start\b(?!.* --help)/.test(command);
}

/** Stops a process that `hub init --start` or `agent join` has left in the background. */
async function stopDetached(pidFile: string): Promise<void> {
  const pid = readFileSync(pidFile, 'utf8').trim();
  // A zombie, or another process that reuses the id, does not have this working directory.
  const isRunning = async () => (await readlink(`/proc/${pid}/cwd`).catch(() => '')) === join(pidFile, '../..');
  if (await isRunning()) process.kill(Number(pid), 'SIGTERM');
  await waitUntil(`the process of ${pidFile} has ended`, async () => !(await isRunning()), { withinMs: TIMEOUT_MS });
}

interface Ran {
  readonly code: number | null;
  readonly stdout: string;
  /** Standard output and error as a terminal shows them. */
  readonly both: string;
}

/** Collects the child's output until it exits. Kills the child if it runs for longer than `STEP_MS`. */
function ended(child: ChildProcess): Promise<Ran> {
  let stdout = '';
  let both = '';
  child.stdout?.on('data', (chunk: Buffer) => {
    stdout += chunk;
    both += chunk;
  });
  child.stderr?.on('data', (chunk: Buffer) => {
    both += chunk;
  });
  const timer = setTimeout(() => child.kill('SIGKILL'), STEP_MS);
  return new Promise((resolve, reject) => {
    child.once('error', reject);
    child.once('close', (code) => {
      clearTimeout(timer);
      resolve({ code, stdout, both });
    });
  });
}

interface Background {
  readonly hasEnded: () => boolean;
  readonly stderr: () => string;
  readonly stop: () => Promise<void>;
}

function createBackground(child: ChildProcess): Background {
  let stderr = '';
  let isOver = false;
  child.stdout?.resume();
  child.stderr?.on('data', (chunk: Buffer) => {
    stderr += chunk;
  });
  const over = new Promise<void>((resolve) => {
    child.once('close', () => {
      isOver = true;
      resolve();
    });
  });
  return {
    hasEnded: () => isOver,
    stderr: () => stderr,
    stop: async () => {
      child.kill('SIGTERM');
      await over;
    },
  };
}

/**
 * Returns the command behind `npm start`. Running it directly skips npm's bootstrap step, which must not reinstall
 * packages during a test.
 */
function npmStart(): string {
  const { scripts } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as {
    scripts: Record<string, string>;
  };
  const [program = '', file = '', ...rest] = (scripts['start'] ?? '').split(' ');
  if (program !== 'node') throw new Error('npm start does not run node');
  return [process.execPath, join(root, file), ...rest].join(' ');
}
