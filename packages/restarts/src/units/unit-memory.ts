/** What the agent remembers about a connected unit, also through its own restart, and what follows from that. */
import type { Trait } from '../engine/goal.ts';
import type { Status } from '../engine/observation.ts';
import { failureOf, IDLE, type RestartState } from '../engine/state.ts';
import type { FileStamp, UnitFile } from './unit-facts.ts';

/** By the name of the managed file. */
export type ByFile<Value> = Readonly<Record<string, Value>>;
export type Stamps = ByFile<FileStamp>;
export type UnitState = RestartState<Stamps>;

/** What the agent has learned about a unit. It applies to every later run. */
export type UnitTrait =
  | Trait
  /** It overwrites a file when it stops, so its files change while it is stopped. */
  | 'savesAtStop'
  /** It stays active without a process, and one of its runs has had a lasting process. So each run needs one. */
  | 'hasDaemon';

export interface UnitMemory {
  readonly state: UnitState;
  readonly traits: readonly UnitTrait[];
  /** The files just before the last observation. A run that has begun since then has read at least these. */
  readonly seen: Stamps;
  /** The daemon or job that runs now. */
  readonly run?: Run | undefined;
  /** It has exited by itself, outside a restart. */
  readonly isCrashed?: boolean | undefined;
  /** The newest version of each secret when the daemon exited by itself, until anyone starts or resets it. */
  readonly versionsAtExit?: ByFile<number> | undefined;
  /** The state of each tied unit at the last observation, while a restart or its failure lasts. */
  readonly tiedStates?: Readonly<Record<string, Status['state']>> | undefined;
  /** The trial restarts that the hub has ordered, by their ids. */
  readonly trials?: Readonly<Record<string, 'due' | 'passed'>> | undefined;
  /** How long its last restart took. */
  readonly restartMs?: number | undefined;
  /** The restarts of the last hour that only followed the repair of a file, since anyone else last started the unit. */
  readonly repairRestartsAtMs?: readonly number[] | undefined;
  /** What the settings of its containers contained when they last agreed with the files. */
  readonly settings?: ByFile<number> | undefined;
  /** When the agent last asked to renew a stopped container, which has not happened yet. */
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

export const NEW_UNIT: UnitMemory = { state: IDLE, traits: [], seen: {} };

/** After this many restarts within an hour that only followed a repair, the program keeps running with what it has. */
export const REPAIR_RESTARTS_PER_HOUR = 3;

/** Returns whether the daemon uses the version that the file contains. */
export function hasLoaded({ run }: UnitMemory, { name, holding, writes }: UnitFile): boolean {
  const loaded = run?.loaded[name];
  if (writes === undefined || loaded?.holding !== holding) return false;
  // Otherwise the daemon may have read another version between two writes.
  return loaded.writes === writes || run?.fixed?.includes(name) === true;
}

/** Returns whether only a restart can give the unit the wanted version of this file, and a restart would help. */
export function isBehind(memory: UnitMemory, file: UnitFile): boolean {
  if (memory.run === undefined) return failureOf(memory.state) !== undefined || mustStartAgain(memory, file);
  if (file.holding !== file.wanted && !file.isStuck) return true;
  return !hasLoaded(memory, file) && !isRateLimited(memory, file) && !(file.isStuck && file.writes === undefined);
}

/** Returns whether a deadline has passed, and the daemon may still use the version that it has ended. */
export function isOverdue(memory: UnitMemory, file: UnitFile): boolean {
  return file.isUrgent && (file.holding !== file.wanted || !hasLoaded(memory, file));
}

/** Returns whether the daemon has exited by itself since the rotation of this secret began. */
export function hasExitedInRotation({ versionsAtExit }: UnitMemory, { name, accepted }: UnitFile): boolean {
  return accepted.length > 1 && versionsAtExit?.[name] === Math.max(...accepted);
}

/** Many clients exit when their server restarts or rejects them. A cutover causes both, so it must start them again. */
function mustStartAgain(memory: UnitMemory, file: UnitFile): boolean {
  return file.isInCutover === true && hasExitedInRotation(memory, file);
}

/** Returns whether the unit would restart for a repair of this file, if it had not done so too often. A deadline lifts the limit. */
export function isRateLimited(memory: UnitMemory, file: UnitFile): boolean {
  const isOnlyRepaired = memory.run?.loaded[file.name]?.holding === file.holding && !hasLoaded(memory, file);
  return isOnlyRepaired && !file.isUrgent && (memory.repairRestartsAtMs?.length ?? 0) >= REPAIR_RESTARTS_PER_HOUR;
}

/** Returns the memory with this trait. */
export function withTrait(memory: UnitMemory, trait: UnitTrait | undefined): UnitMemory {
  return trait === undefined || memory.traits.includes(trait)
    ? memory
    : { ...memory, traits: [...memory.traits, trait] };
}

/**
 * Returns the memory without what the agent knew about the current run, because an operator may edit and restart a paused
 * unit. After the pause, the unit has loaded a file only if it started after that file's last change.
 */
export function forgetRun(memory: UnitMemory): UnitMemory {
  return { ...memory, state: IDLE, seen: {}, run: undefined, settings: undefined, versionsAtExit: undefined };
}

/** Returns a record with one value for each file. */
export function byFile<Value>(files: readonly UnitFile[], pick: (file: UnitFile) => Value): ByFile<Value> {
  return Object.fromEntries(files.map((file) => [file.name, pick(file)]));
}

/** Returns what the files contain. */
export function stampsOf(files: readonly UnitFile[]): Stamps {
  return byFile(files, ({ holding, writes }) => ({ holding, writes }));
}
