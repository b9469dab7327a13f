/** What the hub knew when a phase ended. It is the member `evidence` in the audit record of that step. */

/** A list that was cut, so that the size of a record does not depend on the size of the fleet. */
export interface Bounded<Row> {
  readonly rows: readonly Row[];
  readonly omitted: number;
}

/** `count` participants, of which `names` has the first few. */
export interface Group {
  readonly names: readonly string[];
  readonly count: number;
}

export interface ItemRow extends Group {
  readonly code: string;
  /** The hub's own sentence, so that the wording of a later release changes no report. */
  readonly text: string | null;
  /** `accepted`, `accepted_in_advance`, `warned`, `unverified` or `blocker`. */
  readonly state: string;
  readonly by: string | null;
  readonly reason: string | null;
  readonly at: string | null;
}

export interface RefusalRow extends Group {
  /** `refused`, `accepted` or `unknown`. */
  readonly result: string;
  /** `hub` or `agent`. */
  readonly testedBy: string;
  /** When the hub first saw the earliest and the latest member of the group refuse. */
  readonly firstAt: string | null;
  readonly lastAt: string | null;
}

export interface FindingRow extends Group {
  readonly place: string;
  /** A copy is `present`, `gone` or `dismissed`. `unsearched`: an operator has dismissed a place that the agent skipped. */
  readonly state: string;
  readonly by: string | null;
  readonly reason: string | null;
}

export interface Search {
  readonly hosts: number;
  readonly unsearched: Group;
  /** How many other active hosts there were. An agent can search only for a secret that is assigned to it. */
  readonly unassigned: number;
  /** Hosts on which `scan_processes` turned the search of processes off, or limited it to one process tree. */
  readonly processesOff: Group;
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

/** The last use by one caller. The group has the verifiers that it called. */
export interface CallerRow extends Group {
  readonly address: string;
  readonly userAgent: string;
  readonly lastAt: string | null;
}

export interface Usage {
  readonly quietWindowMs: number;
  /** Includes uses whose caller is unknown. `null` if no verifier reported a use. */
  readonly lastAt: string | null;
  /** The latest first. */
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

export function bounded<Row>(rows: readonly Row[], most: number = MAX_ROWS): Bounded<Row> {
  return { rows: rows.slice(0, most), omitted: Math.max(0, rows.length - most) };
}

export function groupOf(names: readonly string[]): Group {
  const distinct = [...new Set(names)].sort();
  return { names: distinct.slice(0, MAX_NAMES), count: distinct.length };
}

/** Joins the entries that differ only in `who`. */
export function joinAlike<Entry extends { readonly who: string }>(
  entries: readonly Entry[],
): (Omit<Entry, 'who'> & Group)[] {
  const groups = Map.groupBy(entries, (entry) => JSON.stringify({ ...entry, who: '' }));
  return [...groups.values()].map((members) => {
    const { who: _who, ...shared } = members[0] as Entry;
    return { ...shared, ...groupOf(members.map(({ who }) => who)) };
  });
}
