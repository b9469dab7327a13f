/** Records what a search has covered and what it has left out. */
import { limits } from '@rollcall/core/limits';
import type { CoverageGap } from '@rollcall/core/rotation';
import { searchedEncodings } from '@rollcall/core/search';
import { describePlace, keepGaps, type SearchedToken, type SearchResult } from './search.ts';

type SkipReason = SearchResult['skipped'][number]['reason'];
type GapCode =
  | 'path_missing'
  | 'nothing_searched'
  | 'processes_hidden'
  | 'process_missing'
  | 'mount_skipped'
  | 'path_hidden'
  | 'namespace_empty'
  | 'link_unfinished';

export interface Coverage {
  addPath(path: string): void;
  /** An operator has chosen to search fewer processes, so the others do not count as a gap. */
  narrowProcesses(scope: 'none' | 'tree'): void;
  count(kind: 'files' | 'processes'): void;
  skipHashes(count: number): void;
  skip(place: string, reason: SkipReason): void;
  addGap(code: GapCode, place?: string): void;
  summarize(): Required<Pick<SearchResult, 'unread' | 'skipped' | 'covered' | 'gaps'>>;
}

export function createCoverage(tokens: readonly SearchedToken[]): Coverage {
  const paths = new Set<string>();
  const counts = { files: 0, processes: 0 };
  const gaps = new Map<string, CoverageGap>();
  const listed: Record<SkipReason, SearchResult['skipped']> = { unreadable: [], too_large: [], protected_process: [] };
  let unread = 0;
  let uncheckedHashes = 0;
  let processScope: string | undefined;
  return {
    addPath: (path) => void paths.add(path),
    narrowProcesses(scope) {
      processScope = scope;
    },
    count(kind) {
      counts[kind] += 1;
    },
    skipHashes(count) {
      uncheckedHashes += count;
    },
    skip(place, reason) {
      unread += 1;
      const places = listed[reason];
      if (places.length < limits.skippedPerHost) places.push({ place: describePlace(place, tokens), reason });
    },
    addGap(code, place) {
      gaps.set(`${code} ${place}`, place === undefined ? { code } : { code, place: describePlace(place, tokens) });
    },
    summarize: () => ({
      unread,
      // The hub relies on unreadable paths coming first.
      skipped: [...listed.unreadable, ...listed.too_large, ...listed.protected_process].slice(0, limits.skippedPerHost),
      covered: {
        paths: [...paths].slice(0, limits.coveredPerScan).map((path) => describePlace(path, tokens)),
        encodings: [...searchedEncodings],
        secrets: [...new Set(tokens.map(({ secret }) => secret))],
        ...counts,
        ...(uncheckedHashes > 0 && { uncheckedHashes }),
        ...(processScope !== undefined && { processScope }),
      },
      gaps: keepGaps([...gaps.values()], limits.gapsPerSource),
    }),
  };
}
