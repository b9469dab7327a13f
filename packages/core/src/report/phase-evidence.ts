/**
 * The format of the evidence that the hub writes to the audit log when a phase of a rotation ends: the open risks, the
 * last uses of the retiring version, the search for its copies, and which verifiers refuse it. It is the member
 * `evidence` of that audit record. `summarize-phase.ts` builds it, and rotation reports are derived from it.
 */

/** A truncated list, so that the size of a record does not depend on the size of the fleet. */
export interface Bounded<Row> {
  readonly rows: readonly Row[];
  readonly omitted: number;
}

/** A set of participants, such as hosts or services. `count` is their number, and `names` lists the first few. */
export interface Group {
  readonly names: readonly string[];
  readonly count: number;
}

/** A blocker or an unverified item that remained when the phase ended, with who accepted it, when and why. */
export interface ItemRow extends Group {
  readonly code: string;
  /** The description as the hub worded it at the time, so that a later release's wording does not change a report. */
  readonly text: string | null;
  /** `accepted`, `accepted_in_advance`, `warned`, `unverified` or `blocker`. */
  readonly state: string;
  readonly by: string | null;
  readonly reason: string | null;
  readonly at: string | null;
}

/** The result of testing whether a group of verifiers refuses the retiring version. */
export interface RefusalRow extends Group {
  /** `refused`, `accepted` or `unknown`. */
  readonly result: string;
  /** `hub` or `agent`. */
  readonly testedBy: string;
  /** When the hub first saw the earliest and the latest member of the group refuse. */
  readonly firstAt: string | null;
  readonly lastAt: string | null;
}

/** A result of the search for copies, at one location (`place`) on a group of hosts. */
export interface FindingRow extends Group {
  readonly place: string;
  /**
   * For a copy: `present`, `gone` or `dismissed`. `unsearched` means that the agent skipped the location, and an
   * operator has dismissed it.
   */
  readonly state: string;
  readonly by: string | null;
  readonly reason: string | null;
}

/** A summary of the agents' search for copies of the retiring version. */
export interface Search {
  /** The number of hosts that should have searched, including those in `unsearched`. */
  readonly hosts: number;
  readonly unsearched: Group;
  /** The number of other active hosts. An agent can search only for a secret that is assigned to its host. */
  readonly unassigned: number;
  /** The hosts on which `scan_processes` turned the search of processes off. */
  readonly processesOff: Group;
  /** The hosts on which `scan_processes` limited the search to one process tree. */
  readonly processesLimited: Group;
  /** Hosts whose search timed out, could not read a path, or found more copies than they listed. */
  readonly incomplete: Group;
  /** How many hosts did not say what they searched. They add nothing to `files`, `processes` and `paths`. */
  readonly undescribed: number;
  readonly files: number;
  readonly processes: number;
  readonly skipped: number;
  readonly paths: Bounded<{ readonly path: string; readonly hosts: number }>;
  readonly findings: Bounded<FindingRow>;
}

/** The last use by one caller. `names` and `count` refer to the verifiers that it called. */
export interface CallerRow extends Group {
  readonly address: string;
  readonly userAgent: string;
  readonly lastAt: string | null;
}

export interface Usage {
  readonly quietWindowMs: number;
  /** The time of the last use, even if its caller is unknown. `null` if no verifier reported a use. */
  readonly lastAt: string | null;
  /** The callers, most recent first. */
  readonly callers: Bounded<CallerRow>;
}

export interface PhaseEvidence {
  /** The version that `refusals`, `search` and `usage` are about: the old one, or the new one during a rollback. */
  readonly version: number;
  readonly items: Bounded<ItemRow>;
  readonly refusals: Bounded<RefusalRow> | null;
  readonly search: Search | null;
  readonly usage: Usage | null;
  /** Evicted hosts that still have the token assigned. They are neither searched nor tested. */
  readonly evicted: Group;
  /** Pool hosts that have left or expired since the start. A host that departs twice counts twice. */
  readonly departed: Group;
}

export const MAX_ROWS = 200;
const MAX_NAMES = 10;

/** Returns the first `most` rows, and the number of rows that were omitted. */
export function bounded<Row>(rows: readonly Row[], most: number = MAX_ROWS): Bounded<Row> {
  return { rows: rows.slice(0, most), omitted: Math.max(0, rows.length - most) };
}

/** Returns the number of distinct names, and the first ten in sorted order. */
export function groupOf(names: readonly string[]): Group {
  const distinct = [...new Set(names)].sort();
  return { names: distinct.slice(0, MAX_NAMES), count: distinct.length };
}

/** Merges entries that differ only in `who` into one row, with a `Group` of their names. */
export function joinAlike<Entry extends { readonly who: string }>(
  entries: readonly Entry[],
): (Omit<Entry, 'who'> & Group)[] {
  const groups = Map.groupBy(entries, (entry) => JSON.stringify({ ...entry, who: '' }));
  return [...groups.values()].map((members) => {
    const { who: _who, ...shared } = members[0] as Entry;
    return { ...shared, ...groupOf(members.map(({ who }) => who)) };
  });
}
