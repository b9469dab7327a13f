/**
 * Decides whether a daemon has a pending edit: a change to one of its files, apart from the secrets in it, that the
 * running daemon has not loaded. A restart for a rotation would put such an edit into effect, so the agent reports it.
 * `watch-edits.ts` reads the files, and calls these pure functions with each snapshot.
 *
 * The files are the unit file with its drop-ins, and the managed files, in which the agent replaces a secret. A "run"
 * is one invocation of the daemon, from its start to its exit.
 */
import type { ByFile, Run } from '@rollcall/restarts/internal/units';

/** A snapshot of a managed file, or of the unit file together with its drop-ins. */
export interface Sighting {
  /** A digest of the content, excluding the locations of secrets. */
  readonly digest: string;
  /** A value that changes with each write to the file. */
  readonly stamp: string;
  readonly modifiedAtMs: number;
  /** For each entry of `token_files`: a value that changes when the daemon reloads the file without a restart. */
  readonly loads: ByFile<string>;
  /** systemd needs a `daemon-reload` to read these files, so a restart does not load their current content. */
  readonly isUnread?: boolean | undefined;
}

/** What the agent remembers about one file from one snapshot to the next. */
export interface Noted extends Pick<Sighting, 'digest' | 'stamp' | 'loads'> {
  readonly invocation: string;
  /** The digest of the content that the daemon has loaded. Absent if the agent has not seen that content. */
  readonly loaded?: string | undefined;
  /** When the agent first saw that the content differs from `loaded`. */
  readonly editedAtMs?: number | undefined;
  /** Whether the content changed within `EARLY_MS` after the start of the current run, and of the previous run. */
  readonly early: readonly [now: boolean, before: boolean];
  /** The hours of the last day in which the content changed, counted from the Unix epoch. */
  readonly hours: readonly number[];
}

export interface Daemon extends Pick<Run, 'invocation'> {
  readonly startedAtMs: number;
}

const HOUR_MS = 3_600_000;
const EARLY_MS = 15_000;
/** A file that changes in this many different hours of a day, more than a working day, is not edited by hand. */
const BUSY_HOURS = 12;

/** Returns the file's record, updated with a new snapshot. `last` is `undefined` for the first snapshot. */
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

/** Returns the digest of the content that the running daemon has loaded, or `undefined` if that is unknown. */
function findLoaded(
  last: Noted | undefined,
  snapshot: Sighting,
  { invocation, startedAtMs }: Daemon,
): string | undefined {
  const { digest, stamp, loads, modifiedAtMs, isUnread } = snapshot;
  if (last?.invocation !== invocation) {
    if (isUnread) return last?.loaded;
    return modifiedAtMs < startedAtMs || digest === last?.digest ? digest : undefined;
  }
  if (Object.entries(loads).some(([name, load]) => (last.loads[name] ?? load) !== load)) return digest;
  // If the digest changes without a write, only the locations of secrets have changed, for example because another
  // secret in the file was connected. That is not an edit.
  return last.stamp === stamp && last.loaded === last.digest ? digest : last.loaded;
}

/**
 * Returns the time since which an edit has been waiting for a restart, or `undefined` if there is no pending edit.
 *
 * The agent cannot see who writes a file. It assumes that the program writes the file itself, and reports no edit, if
 * the file changed right after two consecutive starts, or in at least 12 of the last 24 hours. No restart would ever
 * leave such a file without a pending edit.
 */
export function pendingSince({ editedAtMs, early, hours }: Noted): number | undefined {
  return early.every(Boolean) || hours.length >= BUSY_HOURS ? undefined : editedAtMs;
}
