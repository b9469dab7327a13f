/** What one observation shows about a connected unit and its files. */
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
  /** It reads its files at each run, and is never restarted. */
  readonly isJob: boolean;
  readonly startedAtMs: number;
  /** How long systemd waits for it to stop, up to a week. */
  readonly stopMs: number;
  readonly canReload?: boolean;
  /** It stays `running` after its last process has ended, as the unit of an init script does. */
  readonly remainsActive?: boolean;
  /** The files whose content a program gets only at its start. */
  readonly startFiles?: readonly string[];
  /** The rest is only for a Compose service. */
  readonly settings?: Settings | undefined;
  readonly obstacle?: Obstacle | undefined;
  /** The variables in which a database of its project has kept a replaced password from its first start. */
  readonly staleVariables?: readonly Readonly<Record<'unit' | 'variable' | 'secret', string>>[] | undefined;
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
  /** The file no longer contains a version that the agent knows. */
  readonly isLost?: boolean | undefined;
  /** A deadline has passed, so the restart needs no turn. */
  readonly isUrgent: boolean;
  /** A cutover of its secret, or the rollback of one, restarts programs now. Absent until the hub has answered this agent process. */
  readonly isInCutover?: boolean | undefined;
  /** Known only for a file that the agent has not seen with this unit before. */
  readonly modifiedAtMs?: number | undefined;
  /** The file contained this version when it was read after `UnitFacts`. Absent if it could not be read. */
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
    hasReloadFailed: (properties['ReloadResult'] ?? 'success') !== 'success',
    canReload: properties['CanReload'] === 'yes',
    remainsActive: properties['RemainAfterExit'] === 'yes',
    startFiles: [...unitFilesOf(properties), ...environmentFilesOf(properties).map(({ pattern }) => pattern)],
  };
}
