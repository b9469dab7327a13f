/**
 * Collects the results of one scan for copies of tokens, on the host or in a Kubernetes cluster. The code that reads
 * files, processes and stores passes their content to `match`, and records what it found with `note`.
 *
 * Copies in managed files are kept apart, because the agent updates those files itself. A leaked version is one that
 * the host knows only by a fingerprint from the hub.
 */

import { limits } from '@rollcall/core/limits';
import { createWordSearch, spellingsOf, visitLayers } from '@rollcall/core/search';
import type { SeenContainer } from './containers.ts';
import { type Coverage, createCoverage } from './coverage.ts';
import type { FoundHash } from './hashes.ts';
import { createLeakSearch } from './leaked-tokens.ts';
import type { RunningProcess } from './process-owners.ts';
import {
  describePlace,
  type HeldToken,
  isHeld,
  type ManagedFile,
  type SearchedToken,
  type SearchResult,
  type TokenCopy,
} from './search.ts';

export interface Findings {
  readonly coverage: Coverage;
  /** The processes and containers as they were when searched, and the paths of the searched unit and cron files. */
  readonly visited: {
    readonly processes: RunningProcess[];
    readonly containers: SeenContainer[];
    readonly launchers: Set<string>;
  };
  /** The copies in managed files, which are not reported. */
  readonly inManagedFiles: readonly TokenCopy[];
  /**
   * The length of the shortest token, with which `visitLayers` can skip content that cannot contain one. `undefined` if
   * skipping is unsafe, because a token is leaked or is not all visible ASCII.
   */
  readonly shortest: number | undefined;
  /** Adds the tokens in `piece` to `found`. Returns true once all tokens are found. */
  match(piece: Buffer, found: Set<SearchedToken>): boolean;
  /**
   * Reports a copy of each found token at this location, once per location. Copies beyond `limits.copiesPerHost` for
   * one version are only counted.
   */
  note(found: ReadonlySet<SearchedToken>, where: Pick<TokenCopy, 'place' | 'pid' | 'ports' | 'fileKind'>): void;
  /** Reports the hashes of tokens, once per version and file, up to `limits.copiesPerHost`. */
  recordHashes(found: readonly FoundHash[]): void;
  /** Returns what the search covered, and the number of copies that were only counted. */
  totals(isComplete: boolean): Omit<SearchResult, 'copies'>;
}

/** Returns the tokens that occur in `text`, in plain form or in any encoding that `visitLayers` decodes. */
export function tokensIn(text: string, match: Findings['match']): Set<SearchedToken> {
  const found = new Set<SearchedToken>();
  visitLayers(Buffer.from(text), (piece) => match(piece, found));
  return found;
}

/**
 * Returns whether the token is known to contain only visible ASCII. A login's password may contain any character, and
 * the characters of a leaked version are unknown.
 */
function isVisibleAscii(token: SearchedToken): token is HeldToken {
  return isHeld(token) && /^[!-~]+$/.test(token.text);
}

/**
 * Creates the collector for one search for `tokens`. It calls `report` for each copy, with tokens redacted from its
 * location.
 */
export function createFindings(
  tokens: readonly SearchedToken[],
  report: (copy: TokenCopy) => void,
  managed: readonly ManagedFile[] = [],
): Findings {
  const inManagedFiles: TokenCopy[] = [];
  const coverage = createCoverage(tokens);
  const reportedPlaces = new Map<SearchedToken, Set<string>>(tokens.map((token) => [token, new Set()]));
  const tokenOf = new Map<Buffer, SearchedToken>(
    tokens.filter(isHeld).flatMap((token) => spellingsOf(token.text).map((text) => [Buffer.from(text), token])),
  );
  const findWords = createWordSearch([...tokenOf.keys()]);
  const findLeaked = createLeakSearch(tokens.filter((token) => token.use === 'leaked'));
  let more = 0;
  // The agent cannot replace a leaked version in a managed file, so that is a copy like any other.
  const isManaged = (place: string, token: SearchedToken): boolean =>
    isHeld(token) && managed.some(({ path, secret }) => path === place && secret === token.secret);
  const recordManagedCopy = (copy: TokenCopy): void => {
    const isSame = ({ secret, version, place }: TokenCopy): boolean =>
      secret === copy.secret && version === copy.version && place === copy.place;
    if (!inManagedFiles.some(isSame)) inManagedFiles.push(copy);
  };
  return {
    coverage,
    inManagedFiles,
    shortest: tokens.every(isVisibleAscii) ? Math.min(...tokens.map(({ text }) => text.length)) : undefined,
    visited: { processes: [], containers: [], launchers: new Set() },
    match(piece, found) {
      for (const word of findWords(piece)) found.add(tokenOf.get(word) as SearchedToken);
      for (const token of findLeaked(piece).keys()) found.add(token);
      return found.size === tokens.length;
    },
    note(found, where) {
      const place = describePlace(where.place, tokens);
      const key = `${place} ${where.pid}`;
      for (const token of found) {
        const copy = {
          secret: token.secret,
          version: token.version,
          ...where,
          place,
          ...(isHeld(token) ? token.isLogin && { isLogin: true } : { isLeaked: true }),
        };
        if (where.pid === undefined && isManaged(where.place, token)) {
          recordManagedCopy(copy);
          continue;
        }
        const places = reportedPlaces.get(token) as Set<string>;
        // Several symlinks may point to the same file.
        if (places.has(key)) continue;
        places.add(key);
        if (places.size > limits.copiesPerHost) more += 1;
        else report(copy);
      }
    },
    recordHashes(found) {
      const distinct = Map.groupBy(found, (one) => `${one.token.secret} ${one.token.version} ${one.place}`);
      for (const same of [...distinct.values()].slice(0, limits.copiesPerHost)) {
        const { token, place, hash } = same.at(-1) as FoundHash;
        const times = same.reduce((sum, one) => sum + one.times, 0);
        const copy = { secret: token.secret, version: token.version, place: describePlace(place, tokens) };
        // Only a hash of the version to send counts as managed. A hash that the agent does not rewrite is therefore
        // reported once the host has switched.
        if (token.use === 'sent' && isManaged(place, token)) recordManagedCopy(copy);
        else report({ ...copy, hash, ...(times > 1 && { times }) });
      }
    },
    totals: (isComplete) => ({ ...coverage.summarize(), more, isComplete }),
  };
}
