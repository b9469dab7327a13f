/**
 * Groups the blockers of a rotation by cause and location, so that a problem on many hosts is shown once. It also
 * groups unverified items, which are things that Rollcall cannot observe.
 *
 * Groups that need an operator come first. Within that order the rarest group comes first, because operators are most
 * likely to overlook it.
 */
import { needsFix } from '../rotation/model/verdict.ts';
import { isServiceName, type Problem } from './problem.ts';

/** A blocker or an unverified item, as the hub sends it. */
export interface Groupable extends Omit<Problem, 'names'> {
  readonly who: string;
  readonly accepted?: { readonly at: string };
}

/**
 * The rows that share a cause, with the affected hosts or services in `names`. `at` and `until` are the latest times in
 * the group. `pid` is set only if the group consists of a single row.
 */
export type Group<Row extends Groupable> = Omit<Row, 'who' | 'others'> & {
  names: string[];
  /** The total number of names, even if the hub has shortened the list. */
  size: number;
  isProcess?: boolean;
  earliestAt?: string;
};

/** Builds groups incrementally. */
export interface Grouping<Row extends Groupable> {
  readonly add: (row: Row) => void;
  /** Returns the first `most` groups, each with at most `most` names, and the total number of groups. */
  readonly list: (most?: number) => { groups: Group<Row>[]; total: number };
}

/** What has been collected for one group so far. */
interface Tally {
  latest: Groupable;
  earliestAt: string | undefined;
  until: string | undefined;
  rows: number;
  readonly names: Set<string>;
  /** 1 if the problem needs an operator or is stuck, and has not been accepted. Otherwise 0. */
  readonly urgency: number;
  /** The number of hosts or programs in all groups with the same `patternOf`. Those groups share this object. */
  readonly alike: { count: number };
}

/** Returns all groups of these rows, in display order. */
export function groupBlockers<Row extends Groupable>(rows: readonly Row[]): Group<Row>[] {
  const grouping = createGrouping<Row>();
  for (const row of rows) grouping.add(row);
  return grouping.list().groups;
}

/** Returns an empty grouping. It accepts one row at a time, so that the hub can answer heartbeats in between. */
export function createGrouping<Row extends Groupable>(): Grouping<Row> {
  const tallies = new Map<string, Tally>();
  const patterns = new Map<string, Tally['alike']>();

  const begin = (key: string, row: Groupable): Tally => {
    const pattern = patternOf(row);
    const alike = patterns.get(pattern) ?? { count: 0 };
    patterns.set(pattern, alike);
    const needsAttention = row.accepted === undefined && (needsFix(row) || row.stuckSince !== undefined);
    const urgency = needsAttention ? 1 : 0;
    const tally: Tally = {
      latest: row,
      earliestAt: row.at,
      until: row.until,
      rows: 0,
      names: new Set(),
      urgency,
      alike,
    };
    tallies.set(key, tally);
    return tally;
  };

  const count = (row: Groupable): void => {
    const key = keyOf(row);
    const tally = tallies.get(key) ?? begin(key, row);
    // A caller is one program, however many services it calls.
    if (row.address === undefined ? !tally.names.has(row.who) : tally.rows === 0) tally.alike.count += 1;
    if (isLater(row.at, tally.latest.at)) tally.latest = row;
    if (isLater(tally.earliestAt, row.at)) tally.earliestAt = row.at;
    if (isLater(row.until, tally.until)) tally.until = row.until;
    tally.names.add(row.who);
    tally.rows += 1;
  };

  return {
    add: (row) => splitByPlace(row).forEach(count),
    list: (most = Number.POSITIVE_INFINITY) => ({
      groups: [...tallies.values()]
        .sort((a, b) => b.urgency - a.urgency || a.alike.count - b.alike.count || a.names.size - b.names.size)
        .slice(0, most)
        .map((tally) => toGroup(tally, most) as Group<Row>),
      total: tallies.size,
    }),
  };
}

/**
 * Splits a blocker into one row per copy of the secret, because a host has a single blocker for all its copies. Copies
 * that are counted but not listed become one `many_copies` row. An older hub lists only the first copy.
 */
function splitByPlace(row: Groupable): Groupable[] {
  if (row.others === undefined) return [row];
  const { others, more = 0, ...first } = row;
  const { place: _place, pid: _pid, ...shared } = first;
  const unnamed = more > others.length ? [{ ...shared, code: 'many_copies' }] : [];
  return [first, ...others.map((copy) => ({ ...shared, ...copy })), ...unnamed];
}

/** Returns the key of a row's group: everything that affects its description or fix, except times and process ids. */
function keyOf(row: Groupable): string {
  const { who, code, version, address, userAgent, accepted, until, stuckSince } = row;
  const cause = [code, version, accepted?.at, until === undefined, stuckSince === undefined];
  if (address !== undefined) return JSON.stringify([cause, address, userAgent, row.count === undefined]);
  const { problem, tokenFile, place, waitsFor, count, more = 0, pid, at } = row;
  const form = [pid === undefined, at === undefined, isServiceName(who)];
  return JSON.stringify([cause, form, problem, tokenFile, place, waitsFor, count, more]);
}

/**
 * Returns a key that similar groups share, for judging how rare a group is. Paths that differ only in a number or in
 * the host's name probably come from one playbook, so none of them is unusual.
 */
function patternOf({ who, code, problem, tokenFile, place = '', userAgent }: Groupable): string {
  const path = place.replaceAll(`/${who}`, '/').replaceAll(/\d+/g, '0');
  return JSON.stringify([code, problem, tokenFile, userAgent ?? path]);
}

function isLater(time = '', other = ''): boolean {
  return time > other;
}

function toGroup({ latest, earliestAt, until, rows, names }: Tally, most: number): Group<Groupable> {
  const { who: _who, pid, ...facts } = latest;
  return {
    ...facts,
    ...(pid !== undefined && { isProcess: true, ...(rows === 1 && { pid }) }),
    ...(earliestAt !== undefined && earliestAt !== latest.at && latest.address === undefined && { earliestAt }),
    ...(until !== undefined && { until }),
    names: [...names].slice(0, most),
    size: names.size,
  };
}
