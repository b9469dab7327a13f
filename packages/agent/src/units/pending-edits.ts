/** Decides whether a daemon's next restart would load an edit: content, apart from secrets, that it has not started with. */
import type { ByFile, Run } from '@rollcall/restarts/internal/units';

/** A managed file, or the unit file with its drop-ins, at one look. */
export interface Sighting {
  /** Of the content without the places of secrets. */
  readonly digest: string;
  /** Changes with each write. */
  readonly stamp: string;
  readonly modifiedAtMs: number;
  /** By entry of `token_files`: changes when the daemon loads the file again without a restart. */
  readonly loads: ByFile<string>;
  /** systemd has yet to read these files, so a restart has not proved them. */
  readonly isUnread?: boolean | undefined;
}

export interface Noted extends Pick<Sighting, 'digest' | 'stamp' | 'loads'> {
  readonly invocation: string;
  /** The digest that the daemon has loaded. Absent if the agent has not seen that content. */
  readonly loaded?: string | undefined;
  /** Since when the content has differed from that. */
  readonly editedAtMs?: number | undefined;
  /** The content has changed just after the start of this run, and of the one before. */
  readonly early: readonly [now: boolean, before: boolean];
  /** The hours of the last day in which the content has changed. */
  readonly hours: readonly number[];
}

export interface Daemon extends Pick<Run, 'invocation'> {
  readonly startedAtMs: number;
}

const HOUR_MS = 3_600_000;
const EARLY_MS = 15_000;
/** More than a person's working day. */
const BUSY_HOURS = 12;

export function noteSighting(last: Noted | undefined, seen: Sighting, daemon: Daemon, nowMs: number): Noted {
  const { digest, stamp, loads, modifiedAtMs } = seen;
  const isSameRun = last?.invocation === daemon.invocation;
  const loaded = findLoaded(last, seen, daemon);
  const hasChanged = last !== undefined && last.stamp !== stamp && last.digest !== digest;
  const sinceStartMs = modifiedAtMs - daemon.startedAtMs;
  const isEarly = hasChanged && sinceStartMs >= 0 && sinceStartMs < EARLY_MS;
  const [wasEarly, before] = last?.early ?? [false, false];
  const hour = Math.floor(nowMs / HOUR_MS);
  const isEdited = loaded !== undefined && loaded !== digest;
  return {
    ...{ invocation: daemon.invocation, digest, stamp, loads, loaded },
    editedAtMs: isEdited ? (last?.editedAtMs ?? nowMs) : undefined,
    early: isSameRun ? [wasEarly || isEarly, before] : [isEarly, wasEarly],
    hours: [...new Set([...(last?.hours ?? []), ...(hasChanged ? [hour] : [])])].filter((one) => hour - one < 24),
  };
}

function findLoaded(last: Noted | undefined, seen: Sighting, { invocation, startedAtMs }: Daemon): string | undefined {
  const { digest, stamp, loads, modifiedAtMs, isUnread } = seen;
  if (last?.invocation !== invocation) {
    if (isUnread) return last?.loaded;
    return modifiedAtMs < startedAtMs || digest === last?.digest ? digest : undefined;
  }
  if (Object.entries(loads).some(([name, load]) => (last.loads[name] ?? load) !== load)) return digest;
  // Without a write, only the places have changed, as when a further secret of the file is connected.
  return last.stamp === stamp && last.loaded === last.digest ? digest : last.loaded;
}

/**
 * Since when an edit waits for a restart. The agent cannot see who writes a file. So it takes one for the program's own
 * if it changes after two starts in a row, or around the clock. No restart would settle such a file.
 */
export function pendingSince({ editedAtMs, early, hours }: Noted): number | undefined {
  return early.every(Boolean) || hours.length >= BUSY_HOURS ? undefined : editedAtMs;
}
