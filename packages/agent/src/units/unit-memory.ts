/** What the agent remembers about a connected unit, also through its own restart. */
import type { Activity, FileStamp, UnitFile } from './unit-facts.ts';

/** By the name of the managed file. */
export type ByFile<Value> = Readonly<Record<string, Value>>;

export interface UnitMemory {
  /** The files just before the last look at the unit. A run that has begun since then has read at least these. */
  readonly seen: ByFile<FileStamp>;
  /** The daemon or job that runs now. */
  readonly run?: Run | undefined;
  readonly restart?: Restart | undefined;
  readonly failure?: Failure | undefined;
  /** It has ended by itself, outside a restart. */
  readonly isCrashed?: boolean | undefined;
  /** Only for a unit that `remainsActive`: one of its runs has had a lasting process, so each run needs one. */
  readonly hasDaemon?: boolean | undefined;
  readonly restartMs?: number | undefined;
  /** A reload has not given it a new version, so later turns restart it at once. */
  readonly ignoresReload?: boolean | undefined;
  /** It has started only with its port closed, so its front no longer holds requests. Some servers first call their port. */
  readonly needsClosedPort?: boolean | undefined;
  /** What the settings of its containers had when they last agreed with the files. */
  readonly settings?: ByFile<number> | undefined;
  /** When the agent last asked to renew a stopped container, which has not happened yet. */
  readonly renewedAtMs?: number | undefined;
}

export interface Run {
  readonly invocation: string;
  readonly loaded: ByFile<FileStamp>;
  readonly hasStayedUp: boolean;
  /** The unit is active, but its daemon has ended. */
  readonly isEmpty?: boolean | undefined;
  /** A reload has given this run a new version. */
  readonly hasReloaded?: boolean | undefined;
}

/** What worked before a restart: what the program did, and the holdings that it had. */
export interface Before {
  readonly activity: Activity;
  readonly holdings: ByFile<number>;
}

/** From the request to systemd until the new run has stayed up or failed. */
export interface Restart {
  readonly from: string;
  /** The new run, once it has been seen. */
  readonly to?: string | undefined;
  readonly before: Before;
  readonly isWayBack: boolean;
  /** Set if systemd only reloads the unit: the file that it should then have loaded. */
  readonly reloads?: ByFile<FileStamp> | undefined;
  /** The machine has booted meanwhile, which starts only a unit that is enabled. */
  readonly isAfterBoot?: boolean | undefined;
  readonly askedAtMs: number;
  readonly readyAtMs?: number | undefined;
}

/** Lasts until the unit has stayed up with the wanted versions, or someone stops it. */
export interface Failure {
  readonly cause: string;
  readonly before: Before;
  /** Changes when there is something else to try. */
  readonly target: string;
  readonly count: number;
  readonly retryAtMs: number;
  /** The files are returning to `before`, and the restart with them has not begun. */
  readonly isReturning: boolean;
  /** The failed restart has left it down, so an inactive unit is not one that a person has stopped. */
  readonly isDown: boolean;
  /** A reload has failed, and the run goes on. So the way back is a reload too. */
  readonly isOfReload?: boolean | undefined;
  /** No version has started while its front held the port, so the next restart is without that. */
  readonly closesPort?: boolean | undefined;
}

export const NEW_UNIT: UnitMemory = { seen: {} };

/** Whether the daemon has started since the file last changed. */
export function hasLoaded({ run }: UnitMemory, { name, holding, writes }: UnitFile): boolean {
  const loaded = run?.loaded[name];
  return writes !== undefined && loaded?.writes === writes && loaded.holding === holding;
}

/** Whether only a restart can give the unit the wanted version of this file, and a restart would help. */
export function isBehind(memory: UnitMemory, file: UnitFile): boolean {
  if (memory.run === undefined) return memory.failure !== undefined;
  if (file.holding !== file.wanted && !file.isStuck) return true;
  // The limit on restarts applies to repairs. A switch or a rollback to another version always gets its restart.
  const isOnlyRepaired = memory.run.loaded[file.name]?.holding === file.holding;
  return !hasLoaded(memory, file) && !(file.isFought && isOnlyRepaired) && !(file.isStuck && file.writes === undefined);
}

/**
 * Returns the memory without what the agent knew about the current run, because an operator may edit and restart a paused
 * unit. After the pause, the unit has loaded a file only if it started after that file's last change.
 */
export function forgetRun(memory: UnitMemory): UnitMemory {
  return { ...memory, seen: {}, run: undefined, restart: undefined, failure: undefined, settings: undefined };
}

/** Monotonic times do not outlast the agent. After a boot, the unit's first run stands for an unfinished restart. */
export function resume(
  { restart, failure, ...rest }: UnitMemory,
  isSameBoot: boolean,
  nowMs: number,
  retryMs: number,
): UnitMemory {
  const afterBoot = isSameBoot ? {} : { isReturning: false, isDown: false };
  return {
    ...rest,
    renewedAtMs: undefined,
    restart: restart && {
      ...restart,
      ...(!isSameBoot && { isAfterBoot: true, to: undefined }),
      askedAtMs: nowMs,
      readyAtMs: undefined,
    },
    failure: failure && { ...failure, retryAtMs: nowMs + retryMs, ...afterBoot },
  };
}
