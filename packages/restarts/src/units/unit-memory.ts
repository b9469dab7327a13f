/**
 * What the agent remembers about a connected unit, even across its own restart, and the questions that this memory
 * answers, such as whether the unit has loaded a file. A connected unit is a service that the agent restarts after it
 * has changed the secrets in the unit's files. A run is one execution of the unit. A repair is the agent's rewrite of a
 * file that something else has changed. A "holding" is a number for the version, or versions, in a file.
 */
import type { Trait } from '../engine/goal.ts';
import type { Status } from '../engine/observation.ts';
import { failureOf, IDLE, type RestartState } from '../engine/state.ts';
import type { FileStamp, UnitFile } from './unit-facts.ts';

/** A value for each of the unit's files, keyed by the file's name in `token_files`. */
export type ByFile<Value> = Readonly<Record<string, Value>>;
export type Stamps = ByFile<FileStamp>;
export type UnitState = RestartState<Stamps>;

/** What the agent has learned about a unit. It applies to every later run. */
export type UnitTrait =
  | Trait
  /** The program overwrites a file when it stops, so the agent changes its files while it is stopped. */
  | 'savesAtStop'
  /** The unit stays active without a process, but one of its runs had a long-lived process. So every run needs one. */
  | 'hasDaemon';

export interface UnitMemory {
  readonly state: UnitState;
  readonly traits: readonly UnitTrait[];
  /** The files just before the last observation. A run that started since then has read these, or newer content. */
  readonly seen: Stamps;
  /** The daemon or job that runs now. */
  readonly run?: Run | undefined;
  /** The program has exited by itself, outside a restart. */
  readonly isCrashed?: boolean | undefined;
  /**
   * For each file, the newest version of its secret at the time when the daemon exited by itself. Cleared when anyone
   * starts or resets the unit.
   */
  readonly versionsAtExit?: ByFile<number> | undefined;
  /**
   * The state of each tied unit (one that systemd restarts together with this unit) at the last observation. Present
   * while a restart or its failure lasts.
   */
  readonly tiedStates?: Readonly<Record<string, Status['state']>> | undefined;
  /** The trial restarts that the hub has requested to show that the unit can still start, by their ids. */
  readonly trials?: Readonly<Record<string, 'due' | 'passed'>> | undefined;
  /** How long its last restart took. */
  readonly restartMs?: number | undefined;
  /**
   * The times of the restarts in the last hour that only followed the repair of a file. Cleared when someone else
   * starts the unit.
   */
  readonly repairRestartsAtMs?: readonly number[] | undefined;
  /** The versions in the settings of the unit's containers, as of the last time that they matched the files. */
  readonly settings?: ByFile<number> | undefined;
  /** When the agent last requested that a stopped container be recreated, if that has not happened yet. */
  readonly renewedAtMs?: number | undefined;
}

export interface Run {
  readonly invocation: string;
  readonly loaded: Stamps;
  /** The files that this run is known to have loaded at its start, and cannot read again. */
  readonly fixed?: readonly string[] | undefined;
  readonly hasStayedUp: boolean;
  /** The unit is active, but its daemon has exited. */
  readonly isEmpty?: boolean | undefined;
  /** A reload has given this run a new version. */
  readonly hasReloaded?: boolean | undefined;
}

/** The memory of a unit that the agent has not observed yet. */
export const NEW_UNIT: UnitMemory = { state: IDLE, traits: [], seen: {} };

/** After this many restarts within an hour that only followed a repair, further repairs cause no restart. */
export const REPAIR_RESTARTS_PER_HOUR = 3;

/** Returns whether the daemon uses the version that the file contains. */
export function hasLoaded({ run }: UnitMemory, { name, holding, writes }: UnitFile): boolean {
  const loaded = run?.loaded[name];
  if (writes === undefined || loaded?.holding !== holding) return false;
  // If the number of writes differs, the daemon may have read another version between two writes.
  return loaded.writes === writes || run?.fixed?.includes(name) === true;
}

/** Returns whether only a restart can give the unit the wanted version of this file, and a restart would help. */
export function isBehind(memory: UnitMemory, file: UnitFile): boolean {
  if (memory.run === undefined) return failureOf(memory.state) !== undefined || mustStartAgain(memory, file);
  if (file.holding !== file.wanted && !file.isStuck) return true;
  return !hasLoaded(memory, file) && !isRateLimited(memory, file) && !(file.isStuck && file.writes === undefined);
}

/** Returns whether a rotation's deadline has passed, and the daemon may still use the version that is now rejected. */
export function isOverdue(memory: UnitMemory, file: UnitFile): boolean {
  return file.isUrgent && (file.holding !== file.wanted || !hasLoaded(memory, file));
}

/** Returns whether the daemon has exited by itself since the rotation of this secret began. */
export function hasExitedInRotation({ versionsAtExit }: UnitMemory, { name, accepted }: UnitFile): boolean {
  return accepted.length > 1 && versionsAtExit?.[name] === Math.max(...accepted);
}

/**
 * Returns whether a daemon that has exited must be started again for a cutover, in which all hosts switch at once. Many
 * clients exit when their server restarts or rejects them, and a cutover causes both.
 */
function mustStartAgain(memory: UnitMemory, file: UnitFile): boolean {
  return file.isInCutover === true && hasExitedInRotation(memory, file);
}

/**
 * Returns whether the hourly limit prevents a restart that would only follow a repair of this file. The limit does not
 * apply after a deadline.
 */
export function isRateLimited(memory: UnitMemory, file: UnitFile): boolean {
  const isOnlyRepaired = memory.run?.loaded[file.name]?.holding === file.holding && !hasLoaded(memory, file);
  return isOnlyRepaired && !file.isUrgent && (memory.repairRestartsAtMs?.length ?? 0) >= REPAIR_RESTARTS_PER_HOUR;
}

/** Returns the memory with this trait added, or unchanged if `trait` is `undefined` or already present. */
export function withTrait(memory: UnitMemory, trait: UnitTrait | undefined): UnitMemory {
  return trait === undefined || memory.traits.includes(trait)
    ? memory
    : { ...memory, traits: [...memory.traits, trait] };
}

/**
 * Returns the memory without what the agent knew about the current run, because an operator may edit and restart a
 * paused unit. After the pause, the unit has loaded a file only if it started after that file's last change.
 */
export function forgetRun(memory: UnitMemory): UnitMemory {
  return { ...memory, state: IDLE, seen: {}, run: undefined, settings: undefined, versionsAtExit: undefined };
}

/** Returns a record with one value for each file. */
export function byFile<Value>(files: readonly UnitFile[], pick: (file: UnitFile) => Value): ByFile<Value> {
  return Object.fromEntries(files.map((file) => [file.name, pick(file)]));
}

/** Returns the stamp of each file, which identifies its current content. */
export function stampsOf(files: readonly UnitFile[]): Stamps {
  return byFile(files, ({ holding, writes }) => ({ holding, writes }));
}
