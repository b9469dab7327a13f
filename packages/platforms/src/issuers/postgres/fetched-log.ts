/**
 * A log that arrives late and in overlapping pieces. It counts up to the newest marker in it, and the age of that marker
 * is its delay. So no pass waits for the log, and no timestamp needs to be understood.
 */
import { hash } from 'node:crypto';
import { describeError } from '../../error-text.ts';
import { createLoginParser, type LoggedLogin } from './connection-log.ts';
import type { LogSource } from './log-source.ts';

export type FetchLines = (since: Date) => Promise<readonly string[]>;

/** Allows for clocks that differ, and for lines that arrive after later ones. */
const OVERLAP_MS = 120_000;
const LONGEST_DELAY_MS = 1_200_000;
const MOST_MARKERS = 1_200;
/** Providers throttle requests. A later piece has the same lines. */
const TOLERATED_FAILURES = 2;

type Entry = LoggedLogin & { readonly digest: string };

export function createFetchedLog(server: string, setting: string, fetchLines: FetchLines): LogSource {
  let counted: ReadonlySet<string> | undefined;
  let failures = 0;

  /** Passes on what lies between the markers, and what has arrived late before them. */
  const count = (
    entries: readonly Entry[],
    ranks: ReadonlyMap<string, number>,
    onLogin: (login: LoggedLogin) => void,
  ): void => {
    const isMarker = ({ application }: Entry): boolean => ranks.has(application);
    const start = entries.findIndex(isMarker);
    const covered = entries.slice(0, entries.findLastIndex(isMarker) + 1);
    for (const [index, entry] of covered.entries())
      if (index > start || counted?.has(entry.digest) === false) onLogin(entry);
    // One marker does not show in which direction the piece runs.
    counted = start === covered.length - 1 ? undefined : new Set(covered.map(({ digest }) => digest));
  };

  return {
    async read(cursor, marker, onLogin) {
      const state = cursor.markers?.[server] ?? { awaited: [] };
      cursor.markers = { ...cursor.markers, [server]: state };
      const oldestMs = marker.atMs - LONGEST_DELAY_MS;
      state.awaited = [...state.awaited, marker].filter(({ atMs }) => atMs >= oldestMs).slice(-MOST_MARKERS);
      const markers = state.seen === undefined ? state.awaited : [state.seen, ...state.awaited];
      const sinceMs = Math.max(oldestMs, (markers[0] ?? marker).atMs) - OVERLAP_MS;
      const lines = await fetchLines(new Date(sinceMs)).catch(describeError);
      failures = typeof lines === 'string' ? failures + 1 : 0;

      const ranks = new Map(markers.map(({ name }, rank) => [name, rank]));
      const entries = typeof lines === 'string' ? [] : parseInOrder(lines, ranks);
      const found = new Set(entries.flatMap(({ application }) => ranks.get(application) ?? []));
      const newest = Math.max(...found);
      const seen = markers[newest];
      if (seen !== undefined && seen !== state.seen) {
        if (state.seen === undefined || found.size <= newest) cursor.hasMissed = true;
        count(entries, ranks, onLogin);
        Object.assign(state, { seen, awaited: markers.slice(newest + 1) });
      }

      if (state.seen !== undefined && state.seen.atMs >= oldestMs && failures <= TOLERATED_FAILURES)
        return { delayMs: Math.max(0, marker.atMs - state.seen.atMs) };
      const cause =
        typeof lines === 'string' ? `failed: ${lines}` : 'does not show a recent login by the issuer itself yet';
      return { delayMs: 0, cause: `${setting} ${cause}` };
    },
  };
}

/** Some tools print the newest line first. */
function parseInOrder(lines: readonly string[], ranks: ReadonlyMap<string, number>): Entry[] {
  const entries = parse(lines);
  const order = entries.flatMap(({ application }) => ranks.get(application) ?? []);
  return (order[0] ?? 0) > (order.at(-1) ?? 0) ? parse(lines.toReversed()) : entries;
}

function parse(lines: readonly string[]): Entry[] {
  const parseLine = createLoginParser();
  return lines.flatMap((line) => {
    const login = parseLine(line);
    return login === undefined ? [] : { ...login, digest: hash('sha256', line, 'base64') };
  });
}
