/** Collects what one search finds, on the host and in a cluster. */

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
  /** The searched processes and containers as they were then, and the searched files of units and cron. */
  readonly visited: {
    readonly processes: RunningProcess[];
    readonly containers: SeenContainer[];
    readonly launchers: Set<string>;
  };
  /** The copies in managed files, which are not reported. */
  readonly inManagedFiles: readonly TokenCopy[];
  /** The option of `visitLayers` that leaves out nothing for which `match` looks. */
  readonly shortest: number | undefined;
  /** Adds the tokens in `piece` to `found`. Returns true once all tokens are found. */
  match(piece: Buffer, found: Set<SearchedToken>): boolean;
  note(found: ReadonlySet<SearchedToken>, where: Pick<TokenCopy, 'place' | 'pid' | 'ports' | 'fileKind'>): void;
  recordHashes(found: readonly FoundHash[]): void;
  totals(isComplete: boolean): Omit<SearchResult, 'copies'>;
}

/** In any encoding. */
export function tokensIn(text: string, match: Findings['match']): Set<SearchedToken> {
  const found = new Set<SearchedToken>();
  visitLayers(Buffer.from(text), (piece) => match(piece, found));
  return found;
}

/** The password of a login may contain any character. Of a leaked version, the host does not know that. */
function isVisibleAscii(token: SearchedToken): token is HeldToken {
  return isHeld(token) && /^[!-~]+$/.test(token.text);
}

export function createFindings(
  tokens: readonly SearchedToken[],
  report: (copy: TokenCopy) => void,
  managed: readonly ManagedFile[] = [],
): Findings {
  const inManagedFiles: TokenCopy[] = [];
  const coverage = createCoverage(tokens);
  const noted = new Map<SearchedToken, Set<string>>(tokens.map((token) => [token, new Set()]));
  const tokenOf = new Map<Buffer, SearchedToken>(
    tokens.filter(isHeld).flatMap((token) => spellingsOf(token.text).map((text) => [Buffer.from(text), token])),
  );
  const findWords = createWordSearch([...tokenOf.keys()]);
  const findLeaked = createLeakSearch(tokens.filter((token) => token.use === 'leaked'));
  let more = 0;
  // The agent cannot replace a leaked version in a managed file, so that is a copy like any other.
  const isManaged = (place: string, token: SearchedToken): boolean =>
    isHeld(token) && managed.some(({ path, secret }) => path === place && secret === token.secret);
  const noteManaged = (copy: TokenCopy): void => {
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
          noteManaged(copy);
          continue;
        }
        const places = noted.get(token) as Set<string>;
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
        // A hash that the agent does not rewrite shows once the host has switched.
        if (token.use === 'sent' && isManaged(place, token)) noteManaged(copy);
        else report({ ...copy, hash, ...(times > 1 && { times }) });
      }
    },
    totals: (isComplete) => ({ ...coverage.summarize(), more, isComplete }),
  };
}
