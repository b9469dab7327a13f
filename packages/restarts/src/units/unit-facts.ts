/**
 * The facts that one observation shows about a connected unit and its files, and how to derive them from systemd. A
 * connected unit is a systemd service or Compose service that the agent restarts after it has changed the secrets in
 * the unit's files. `follow-unit.ts` decides from these facts when to restart it.
 */
import {
  environmentFilesOf,
  isJob,
  type Properties,
  parseTimeLimit,
  startOf,
  unitFilesOf,
} from '@rollcall/core/internal/units';
import type { Status } from '../engine/observation.ts';

export interface UnitFacts extends Status {
  /** The unit is a job, which reads its files at each run and is never restarted. */
  readonly isJob: boolean;
  readonly startedAtMs: number;
  /** How long systemd waits for the unit to stop, capped at a week. */
  readonly stopMs: number;
  readonly canReload?: boolean;
  /** The unit stays `running` after its last process has exited, as the unit of an init script does. */
  readonly remainsActive?: boolean;
  /** The files that the program receives only at its start: unit files and environment files. */
  readonly startFiles?: readonly string[];
  /** This field and the following ones are only for a Compose service. */
  readonly settings?: Settings | undefined;
  readonly obstacle?: Obstacle | undefined;
  /** The variables in which a database of its project has kept a replaced password from its first start. */
  readonly staleVariables?: readonly Readonly<Record<'unit' | 'variable' | 'secret', string>>[] | undefined;
}

/**
 * What a container's settings contain. A container keeps its settings through every restart, and Docker reports them,
 * so the versions in them need not be inferred.
 */
export interface Settings {
  /** The names of the files that reach the container only through its settings, and not through a mount. */
  readonly unmounted: readonly string[];
  /** The names of the files whose current version the settings lack. */
  readonly outdated: readonly string[];
  /** For each file, the versions that were accepted when the settings were last checked, joined with commas. */
  readonly accepted: Readonly<Record<string, string>>;
}

/** Why a restart would change more than secrets, or cannot change them. */
export interface Obstacle {
  readonly problem: 'compose_differs' | 'compose_data_at_risk' | 'compose_unusable' | 'run_daemon_gone';
  readonly cause: string;
}

/** Identifies the content of a file. Two stamps are equal only if the secret's version did not change in between. */
export interface FileStamp {
  /** The version in the file or, for a list of keys, a number that encodes both its versions. */
  readonly holding: number;
  /** How often the agent has written the secret. Absent if a program that starts now may read something else. */
  readonly writes?: number | undefined;
}

/** One secret in one file of the unit. */
export interface UnitFile extends FileStamp {
  /** The name of the file's entry in `token_files`. */
  readonly name: string;
  readonly path: string;
  readonly secret?: string;
  /** The `holding` that the file should have. */
  readonly wanted: number;
  readonly accepted: readonly number[];
  /** The agent cannot write another version to the file now. */
  readonly isStuck: boolean;
  /** The file no longer contains a version that the agent knows. */
  readonly isLost?: boolean | undefined;
  /** A rotation's deadline has passed, so the restart needs no restart slot from the hub. */
  readonly isUrgent: boolean;
  /**
   * Programs are restarting now for a cutover of this secret (all hosts switch at once), or for its rollback. Absent
   * until the hub has answered this agent process.
   */
  readonly isInCutover?: boolean | undefined;
  /** Known only for a file that the agent has not seen with this unit before. */
  readonly modifiedAtMs?: number | undefined;
  /** Whether the file contained this version when it was read, after `UnitFacts`. Absent if it could not be read. */
  readonly isOnDisk?: boolean | undefined;
}

const WEEK_MS = 604_800_000;
const STATES: Readonly<Record<string, UnitFacts['state']>> = {
  active: 'running',
  reloading: 'running',
  refreshing: 'running',
  activating: 'starting',
  deactivating: 'stopping',
  inactive: 'inactive',
};

/** Returns the facts of a unit from the output of `systemctl show`. `uptimeMs` is the kernel's monotonic clock. */
export function factsOf(properties: Properties, nowMs: number, uptimeMs: number): UnitFacts {
  const { ActiveState = '', SubState = '', InvocationID = '', TriggeredBy = '', NRestarts = '0' } = properties;
  const state = SubState.includes('auto-restart') ? 'failed' : (STATES[ActiveState] ?? 'failed');
  const ageOf = (key: string): number => uptimeMs - Number(properties[`${key}TimestampMonotonic`]) / 1_000;
  return {
    state,
    invocation: InvocationID,
    isJob: isJob(properties),
    isOnDemand: /\.(?:socket|path)\b/.test(TriggeredBy),
    mayFinish: properties['Restart'] === 'no' && properties['UnitFileState'] !== 'enabled',
    isQueued: properties['Job'] !== undefined,
    hasCrashed: NRestarts !== '0',
    startedAtMs: startOf(properties, nowMs, uptimeMs),
    runningForMs: state === 'running' ? ageOf('ActiveEnter') : 0,
    hangsForMs: state === 'starting' && properties['TimeoutStartUSec'] === 'infinity' ? ageOf('InactiveExit') : 0,
    stopMs: Math.ceil(Math.min(WEEK_MS, parseTimeLimit(properties['TimeoutStopUSec'] ?? ''))),
    hasReloadFailed: (properties['ReloadResult'] ?? 'success') !== 'success' && !lacksSignalProgram(properties),
    canReload: properties['CanReload'] === 'yes',
    remainsActive: properties['RemainAfterExit'] === 'yes',
    startFiles: [...unitFilesOf(properties), ...environmentFilesOf(properties).map(({ pattern }) => pattern)],
  };
}

/** The exit status with which systemd reports that it could not execute a command. */
const EXEC_FAILED = 203;
/** The start of a command whose program only sends a signal. No unit needs such a program to start. */
const SIGNAL_COMMAND = /^\{ path=(?:\S*\/)?(?:kill|pkill|killall) ; /;

/**
 * Returns whether the last reload failed only because the program that sends its signal is not installed, such as
 * `/bin/kill` on a host without procps. That says nothing about the unit's configuration. If any other program is
 * missing, a restart might fail too.
 */
function lacksSignalProgram({ ExecReload = '', ReloadResult }: Properties): boolean {
  if (ReloadResult !== 'exit-code') return false;
  // Each line looks like `{ path=PROGRAM ; argv[]=… ; status=N }`. The owner of a user unit controls this text, so avoid
  // patterns that backtrack.
  const statusOf = (command: string): number => Number.parseInt(command.slice(command.lastIndexOf('=') + 1), 10);
  const required = ExecReload.split('\n').filter((command) => command.includes(' ; ignore_errors=no ; '));
  // A reload stops at its first failure, so any later status belongs to an earlier reload.
  const failed = required.find((command) => statusOf(command) !== 0);
  return failed !== undefined && statusOf(failed) === EXEC_FAILED && SIGNAL_COMMAND.test(failed);
}
