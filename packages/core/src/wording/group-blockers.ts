/** Groups blockers by cause and place. The rarest group comes first, because operators are most likely to overlook it. */
import { needsFix } from '../rotation/model/verdict.ts';
import { isServiceName, type Problem } from './problem.ts';

/** A blocker or an unverified item, as the hub sends it. */
export interface Groupable extends Omit<Problem, 'names'> {
  readonly who: string;
  readonly accepted?: { readonly at: string };
}

/** `at` and `until` are the latest of the group. Only a single process has a `pid`. */
export type Group<Row extends Groupable> = Omit<Row, 'who' | 'others'> & {
  names: string[];
  /** The number of names, which stays when the hub shortens the list. */
  size: number;
  isProcess?: boolean;
  earliestAt?: string;
};

export interface Grouping<Row extends Groupable> {
  readonly add: (row: Row) => void;
  /** The first `most` groups, each with at most as many names. */
  readonly list: (most?: number) => { groups: Group<Row>[]; total: number };
}

interface Tally {
  latest: Groupable;
  earliestAt: string | undefined;
  until: string | undefined;
  rows: number;
  readonly names: Set<string>;
  readonly urgency: number;
  /** Shared by the groups that look alike. */
  readonly alike: { count: number };
}

export function groupBlockers<Row extends Groupable>(rows: readonly Row[]): Group<Row>[] {
  const grouping = createGrouping<Row>();
  for (const row of rows) grouping.add(row);
  return grouping.list().groups;
}

/** Takes one row at a time, so that the hub can answer heartbeats in between. */
export function createGrouping<Row extends Groupable>(): Grouping<Row> {
  const tallies = new Map<string, Tally>();
  const patterns = new Map<string, Tally['alike']>();

  const begin = (key: string, row: Groupable): Tally => {
    const pattern = patternOf(row);
    const alike = patterns.get(pattern) ?? { count: 0 };
    patterns.set(pattern, alike);
    const urgency = row.accepted === undefined && (needsFix(row) || row.stuckSince !== undefined) ? 1 : 0;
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

/** A host has one blocker for all of its copies. An older hub names only the first copy. */
function splitByPlace(row: Groupable): Groupable[] {
  if (row.others === undefined) return [row];
  const { others, more = 0, ...first } = row;
  const { place: _place, pid: _pid, ...shared } = first;
  const unnamed = more > others.length ? [{ ...shared, code: 'many_copies' }] : [];
  return [first, ...others.map((copy) => ({ ...shared, ...copy })), ...unnamed];
}

/** Everything that changes the sentence or its fix, except for times and process ids. */
function keyOf(row: Groupable): string {
  const { who, code, version, address, userAgent, accepted, until, stuckSince } = row;
  const cause = [code, version, accepted?.at, until === undefined, stuckSince === undefined];
  if (address !== undefined) return JSON.stringify([cause, address, userAgent, row.count === undefined]);
  const { problem, tokenFile, place, waitsFor, count, more = 0, pid, at } = row;
  const form = [pid === undefined, at === undefined, isServiceName(who)];
  return JSON.stringify([cause, form, problem, tokenFile, place, waitsFor, count, more]);
}

/** Paths that differ only in a number or in the host's name come from one playbook, so none of them is unusual. */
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
