/** What the agent knows about a connected unit and its files at one look. */
import {
  environmentFilesOf,
  isJob,
  type Properties,
  parseTimeLimit,
  startOf,
  unitFilesOf,
} from '@rollcall/core/internal/units';

export interface UnitFacts {
  /** `failed` includes the pause before systemd starts a crashed program again. */
  readonly state: 'starting' | 'running' | 'stopping' | 'inactive' | 'failed';
  /** systemd's id of the present or last run. Empty for a unit that it has unloaded. */
  readonly invocation: string;
  readonly isJob: boolean;
  /** A socket or path starts it, so it may end when it is idle. */
  readonly isOnDemand: boolean;
  /** systemd has yet to finish a start, stop or restart. */
  readonly isQueued: boolean;
  /** systemd has started it again after a crash, since the last start by anyone else. */
  readonly hasCrashed: boolean;
  readonly startedAtMs: number;
  readonly runningForMs: number;
  /** How long it has been starting, if systemd sets no limit to that. Otherwise 0. */
  readonly hangsForMs: number;
  /** How long systemd waits for it to stop, up to a week. */
  readonly stopMs: number;
  readonly canReload?: boolean;
  /** It stays `running` after its last process has ended, as the unit of an init script does. */
  readonly remainsActive?: boolean;
  /** The files whose content a program gets only at its start. */
  readonly startFiles?: readonly string[];
  /** The rest is only for a Compose service. */
  readonly hasContainers?: boolean;
  /** Absent without a health check. */
  readonly isHealthy?: boolean;
  readonly settings?: Settings | undefined;
  readonly obstacle?: Obstacle | undefined;
}

/** A container keeps its settings through every restart, and shows them. So they need no inference. */
export interface Settings {
  /** By name: the files that reach it only through its settings, and those whose version the settings lack. */
  readonly unmounted: readonly string[];
  readonly outdated: readonly string[];
  /** By file: the accepted versions at the last check. */
  readonly accepted: Readonly<Record<string, string>>;
}

/** Why a restart would change more than secrets, or cannot change them. */
export interface Obstacle {
  readonly problem: 'compose_differs' | 'compose_data_at_risk' | 'compose_unusable' | 'run_daemon_gone';
  readonly cause: string;
}

/** What shows that a program works, beyond the state of its unit. */
export interface Activity {
  readonly addresses: readonly string[];
  readonly hasProcesses: boolean;
}

/** How a run has ended. */
export interface Ending {
  /** Someone has asked systemd to stop the unit. */
  readonly wasStopped: boolean;
  /** Such as `exited with status 1`. */
  readonly exit: string | undefined;
}

/** Equal at two moments only if the file has had the same version of its secret in between. */
export interface FileStamp {
  readonly holding: number;
  /** How often the agent has written the secret. Absent if a program that starts now may get something else. */
  readonly writes?: number | undefined;
}

/** One secret in one file of the unit. */
export interface UnitFile extends FileStamp {
  /** Of its entry in `token_files`. */
  readonly name: string;
  readonly path: string;
  readonly secret?: string;
  readonly wanted: number;
  readonly accepted: readonly number[];
  /** The file cannot take another version now. */
  readonly isStuck: boolean;
  /** Another tool keeps writing an old version, and each repair would cost a restart. */
  readonly isFought: boolean;
  /** A deadline has passed, so the restart needs no turn. */
  readonly isUrgent: boolean;
  /** Known only for a file that the agent has not seen with this unit before. */
  readonly modifiedAtMs?: number | undefined;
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

export function factsOf(properties: Properties, nowMs: number, uptimeMs: number): UnitFacts {
  const { ActiveState = '', SubState = '', InvocationID = '', TriggeredBy = '', NRestarts = '0' } = properties;
  const state = SubState.includes('auto-restart') ? 'failed' : (STATES[ActiveState] ?? 'failed');
  const ageOf = (key: string): number => uptimeMs - Number(properties[`${key}TimestampMonotonic`]) / 1_000;
  return {
    state,
    invocation: InvocationID,
    isJob: isJob(properties),
    isOnDemand: /\.(?:socket|path)\b/.test(TriggeredBy),
    isQueued: properties['Job'] !== undefined,
    hasCrashed: NRestarts !== '0',
    startedAtMs: startOf(properties, nowMs, uptimeMs),
    runningForMs: state === 'running' ? ageOf('ActiveEnter') : 0,
    hangsForMs: state === 'starting' && properties['TimeoutStartUSec'] === 'infinity' ? ageOf('InactiveExit') : 0,
    stopMs: Math.ceil(Math.min(WEEK_MS, parseTimeLimit(properties['TimeoutStopUSec'] ?? ''))),
    canReload: properties['CanReload'] === 'yes',
    remainsActive: properties['RemainAfterExit'] === 'yes',
    startFiles: [...unitFilesOf(properties), ...environmentFilesOf(properties).map(({ pattern }) => pattern)],
  };
}

export function hasProcess({ state }: UnitFacts): boolean {
  return state !== 'inactive' && state !== 'failed';
}
