/** Runs the hub or the agent beyond the current command: as the package's unit, or else in the background. */
import { join } from 'node:path';
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import type { Io } from '../ports.ts';
import type { BackgroundCommand, BackgroundProcess, DaemonName } from './machine.ts';
import { readUnitEnvironment } from './proxy-environment.ts';
import { checkSelinux } from './selinux.ts';

const POLL_MS = 200;

export interface DaemonPlace {
  /** The private directory of the daemon, which also gets the log and the pid file. */
  readonly dir: string;
  readonly flags: readonly string[];
  /** Whether the paths are those that the unit uses. */
  readonly isStandard: boolean;
}

export type StartedAs = { readonly unit: string } | { readonly pid: number; readonly log: string };

export interface Daemon {
  /** The file or command that shows the log. */
  readonly log: string;
  start(): Promise<StartedAs>;
  /** Leaves a process alone that was started in another way. */
  stop(): Promise<void>;
  /** Resolves with `false` after the timeout. Throws `start_failed` if the background process exits. */
  waitUntil(isReady: () => Promise<boolean>, timeoutMs: number): Promise<boolean>;
}

export async function findDaemon(io: Io, name: DaemonName, place: DaemonPlace): Promise<Daemon> {
  const { machine, clock } = io;
  const unit = `rollcall-${name}.service`;
  const hasUnit = place.isStandard && (await machine.hasUnit(unit));
  const command: BackgroundCommand = {
    args: [name, 'start', ...place.flags],
    logFile: join(place.dir, `${name}.log`),
    pidFile: join(place.dir, `${name}.pid`),
  };
  const log = hasUnit ? `journalctl -u ${unit}` : command.logFile;
  let child: BackgroundProcess | undefined;
  return {
    log,
    async start() {
      if (hasUnit) {
        await startUnit(io, unit);
        return { unit };
      }
      const environment = place.isStandard ? await readUnitEnvironment(io, name) : {};
      child = await machine.startInBackground({ ...command, environment });
      return { pid: child.pid, log };
    },
    stop: async () => void (await (hasUnit ? machine.systemctl(['stop'], unit) : machine.stopInBackground(command))),
    async waitUntil(isReady, timeoutMs) {
      const endMs = clock.monotonic() + timeoutMs;
      while (!(await isReady())) {
        const problems = await child?.outputIfExited();
        if (problems !== undefined) throw new RollcallError('start_failed', { problems, log });
        if (clock.monotonic() >= endMs) return false;
        await clock.sleep(POLL_MS);
      }
      return true;
    },
  };
}

/** Enables and starts the unit. Throws `start_failed`, which also reports SELinux, because the unit's log shows only a crash. */
async function startUnit(io: Io, unit: string): Promise<void> {
  try {
    await io.machine.systemctl(['enable', '--now'], unit);
  } catch (cause) {
    const [finding] = await checkSelinux(io);
    if (finding === undefined || !isRollcallError(cause, 'start_failed')) throw cause;
    // These are no hint, because `hub init` has its own.
    const details = { ...cause.details, cause: finding.text, fix: `Run \`${finding.remedy}\`.` };
    throw new RollcallError('start_failed', details, { cause });
  }
}

export function startedFields(started: StartedAs | undefined): [string, string][] {
  if (started === undefined) return [];
  if ('unit' in started) return [['runs as', started.unit]];
  return [
    ['runs as', `process ${started.pid}; will not start at boot`],
    ['log', started.log],
  ];
}
