/**
 * Implements `Machine`, the interface through which CLI commands control the local host: systemd units, ports, users
 * and background processes. The interface is documented in `../setup/machine.ts`. Where the hub or the agent cannot run
 * as a systemd unit, setup commands start it as a detached process with a log file and a PID file.
 */

import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { createReadStream, existsSync } from 'node:fs';
import { open, readFile, writeFile } from 'node:fs/promises';
import { isSea } from 'node:sea';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { RollcallError } from '@rollcall/core/errors';
import { storeProviders } from '@rollcall/platforms/internal/stores';
import { readTcpSockets } from '@rollcall/protocol/internal/tcp-sockets';
import type { BackgroundCommand, BackgroundProcess, Machine, UnitCommand } from '../setup/machine.ts';
import { askPort, ownAddresses } from './ask-port.ts';
import { holdInterrupts } from './interrupts.ts';
import { addUser, inspectPort, listOwnConnections, removeUser } from './node-ports.ts';
import { socketsOf } from './unit-sockets.ts';
import { watchOpeners } from './watch-openers.ts';

const run = promisify(execFile);
const SHOWN_LOG_LINES = 10;
const HANDSHAKE_MS = 5_000;
const STOP_POLL_MS = 100;
/**
 * How long to wait for a background process to exit. An agent finishes a program's drain and restart before it stops.
 * The agent's systemd unit allows the same time.
 */
const STOP_MS = 12 * 60_000;
/**
 * The environment variables that a background process inherits. Others are dropped, because the operator's shell may
 * contain a secret, which a scan for copies of that secret would then find in the process.
 */
const INHERITED = /^(?:PATH|HOME|LANG|TZ|TMPDIR|NODE_EXTRA_CA_CERTS|SSL_CERT_\w+|ROLLCALL_\w+)$/;
/** Also inherited: the variables for reaching the HTTPS proxy, and for obtaining the platform's JWT to join with. */
const INHERITED_FOR_JOINING =
  /^(?:(?:HTTPS|NO)_PROXY|(?:https|no)_proxy|ACTIONS_ID_TOKEN_REQUEST_\w+|GCE_METADATA_HOST|AWS_(?:(?:DEFAULT_)?REGION|ENDPOINT_URL\w*|EC2_METADATA_\w+)|AZURE_(?:CLIENT_ID|POD_IDENTITY_AUTHORITY_HOST))$/;

export const nodeMachine: Machine = {
  async hasUnit(unit) {
    // See sd_booted(3).
    if (!existsSync('/run/systemd/system')) return false;
    return (await systemctl(['show', '--property=LoadState'], unit)).trim() !== 'LoadState=not-found';
  },
  systemctl,
  loadSystemd: async () => (await import('@rollcall/agent/internal/units')).systemd,
  runAs,
  holdInterrupts,
  watchOpeners,
  ownCommand: () => [process.execPath, ...ownScript()],
  listenersAt: async (port) => (await readTcpSockets(port)).filter((one) => one.isListening).map((one) => one.address),
  socketsOf,
  ownAddresses,
  askPort,
  async speaksTls({ host, port }) {
    const { tryHandshake } = await import('@rollcall/run/internal/tls');
    return (await tryHandshake({ host, port, text: `${host}:${port}` })) === 'tls';
  },
  async askHandshake({ host, port }, offer) {
    const { askHandshake } = await import('@rollcall/run/internal/tls');
    return askHandshake({ host, port, text: `${host}:${port}` }, offer, HANDSHAKE_MS);
  },
  inspectPort,
  listOwnConnections,
  tryDiversion: async () => (await import('@rollcall/run/internal/divert')).tryDiversion(),
  addUser,
  removeUser,
  startInBackground,
  stopInBackground,
};

/** Returns the arguments that make Node run this CLI again. A single executable application needs none. */
function ownScript(): string[] {
  return isSea() ? [] : [...process.execArgv.filter((flag) => flag !== '--'), '--', process.argv[1] ?? ''];
}

/** Runs `systemctl`, and returns its standard output. Throws `start_failed` on any failure, whatever the action. */
async function systemctl(action: readonly string[], unit?: string): Promise<string> {
  try {
    return (await run('systemctl', ['--no-ask-password', ...action, ...(unit ? [unit] : [])])).stdout;
  } catch (cause) {
    const problems = (cause as Error).message.trim().split('\n');
    throw new RollcallError(
      'start_failed',
      { problems, log: unit ? `journalctl -u ${unit}` : 'journalctl' },
      { cause },
    );
  }
}

/**
 * Runs a shell command with a unit's user and environment. Returns its exit status, or `null` if it could not start or
 * was killed.
 */
async function runAs(command: UnitCommand): Promise<number | null> {
  const { systemd } = await import('@rollcall/agent/internal/units');
  const beside = { ...command, contents: new Map(), isLogged: false };
  return (await systemd.runBeside(beside, new AbortController().signal)) ?? null;
}

/** Starts this CLI with `args` as a detached process, appends its output to `logFile`, and writes `pidFile`. */
async function startInBackground({
  args,
  logFile,
  pidFile,
  environment,
}: BackgroundCommand): Promise<BackgroundProcess> {
  const log = await open(logFile, 'a', 0o600);
  try {
    const { size: start } = await log.stat();
    const env = Object.fromEntries(
      Object.entries(process.env).filter(
        ([name]) =>
          INHERITED.test(name) ||
          INHERITED_FOR_JOINING.test(name) ||
          storeProviders.some(({ variables }) => variables?.test(name)),
      ),
    );
    const child = spawn(process.execPath, [...ownScript(), ...args], {
      detached: true,
      env: { ...env, ...environment },
      stdio: ['ignore', log.fd, log.fd],
    });
    await once(child, 'spawn');
    child.unref();
    await writeFile(pidFile, `${child.pid}\n`, { mode: 0o600 });
    return {
      pid: child.pid as number,
      async outputIfExited() {
        if (child.exitCode === null && child.signalCode === null) return undefined;
        const lines = (await text(createReadStream(logFile, { start }))).trim().split('\n');
        // The final error is plain text, and follows the JSON log.
        return lines.filter((line) => !line.startsWith('{')).slice(-SHOWN_LOG_LINES);
      },
    };
  } finally {
    await log.close();
  }
}

/**
 * Sends SIGTERM to the process in `pidFile` if it still runs with `args`, and waits for it to exit. Returns after
 * `STOP_MS` without an error, even if the process is still running.
 */
async function stopInBackground({ args, pidFile }: BackgroundCommand): Promise<void> {
  const read = (path: string): Promise<string> => readFile(path, 'utf8').catch(() => '');
  const pid = Number(await read(pidFile));
  // Compare the command line, because another program can have this process ID after a reboot.
  const isRunning = async (): Promise<boolean> =>
    (await read(`/proc/${pid}/cmdline`)).endsWith(`\0${args.join('\0')}\0`);
  if (!(await isRunning())) return;
  process.kill(pid);
  for (let waitedMs = 0; waitedMs < STOP_MS && (await isRunning()); waitedMs += STOP_POLL_MS) await sleep(STOP_POLL_MS);
}
