/**
 * Defines the request and the result of a scan, the agent's search for copies of tokens in files, processes and secret
 * stores. It also prepares the result for the hub: `describePlace` removes tokens from the names of locations, and
 * `fitReport` shrinks the report to fit into a heartbeat. The search of the host is in `adapters/scan/search-host.ts`.
 */

import { limits } from '@rollcall/core/limits';
import { type CoverageGap, keepFairly } from '@rollcall/core/rotation';
import { createRedactor, visitLayers } from '@rollcall/core/search';
import type { ScanReport } from '@rollcall/protocol';
import { createLeakSearch, type LeakedToken } from './leaked-tokens.ts';

/** In a truncated report, how many copies each version of a token keeps before any version keeps more. */
const COPIES_PER_VERSION = 4;

export interface SearchRequest extends SearchedPlaces {
  readonly tokens: readonly SearchedToken[];
}

export interface SearchedPlaces {
  readonly paths: readonly string[];
  /** Whether `paths` are the defaults. They then need not exist, and network mounts among them are not searched. */
  readonly isDefault?: boolean;
  /** A number selects that process and its descendants. The default is `all`. */
  readonly processes?: 'all' | 'none' | number | undefined;
  /** Path prefixes of the agent's own files. */
  readonly excluded: readonly string[];
  /**
   * The managed files, by real path. The agent keeps their secret current, and reports separately what it cannot
   * replace.
   */
  readonly managed?: readonly ManagedFile[];
  readonly units?: readonly ConnectedUnit[];
  readonly cluster?: SearchedCluster;
  readonly stores?: readonly SearchedStore[];
}

export interface ManagedFile {
  readonly path: string;
  readonly secret: string;
  /**
   * What the agent reloads or restarts after a change: a unit, or `any` for a signal or command, which may reach any
   * program that reads the file.
   */
  readonly reloads?: string | undefined;
}

/** A unit that the agent restarts when one of these managed files changes. */
export interface ConnectedUnit {
  readonly unit: string;
  readonly files: readonly string[];
  /** The secrets in those files whose change causes a restart. If absent, all do. */
  readonly secrets?: readonly string[];
}

export interface SearchedStore {
  readonly uri: string;
  /** The keys that the agent keeps current. */
  readonly ownKeys?: readonly string[];
  /** For a store that is no longer configured: digests of the tokens that the agent left there. */
  readonly leftDigests?: readonly string[];
}

export interface SearchedCluster {
  readonly namespaces: readonly string[];
  /** The Kubernetes Secrets that the agent writes, by URI, with the keys that its configuration lists. */
  readonly ownSecrets: Readonly<Record<string, readonly string[]>>;
}

/** The paths that are searched by default: where programs and jobs are configured, and where people keep notes. */
export const defaultScanPaths: readonly string[] = [
  '/etc',
  '/var/spool/cron',
  '/run/systemd/system',
  '/usr/lib/systemd/system',
  '/usr/local',
  '/opt',
  '/srv',
  '/root',
  '/home',
];

export type SearchedToken = HeldToken | LeakedToken;

/** A version whose value the host has. */
export interface HeldToken {
  readonly secret: string;
  readonly version: number;
  readonly text: string;
  /** Whether `text` is the password of a credential with several fields. */
  readonly isLogin?: boolean;
  /** `outgoing`: accepted, but the host sends another version. */
  readonly use: 'sent' | 'outgoing' | 'disabled';
}

/** Returns whether the host has the value of this version. */
export function isHeld(token: SearchedToken): token is HeldToken {
  return token.use !== 'leaked';
}

export type SearchResult = Omit<ScanReport, 'id'>;
export type TokenCopy = SearchResult['copies'][number];

export type Search = (request: SearchRequest, signal: AbortSignal) => Promise<SearchResult>;

/** Redacts tokens from a path or process name and shortens it, so that it is safe to send to the hub. */
export function describePlace(text: string, tokens: readonly SearchedToken[]): string {
  const redacted = redactorOf(tokens)(text);
  const characters = [...redacted];
  if (characters.length <= limits.placeCharacters) return redacted;
  const half = Math.floor((limits.placeCharacters - 1) / 2);
  return [...characters.slice(0, half), '…', ...characters.slice(-half)].join('');
}

/**
 * Caches the redactor for each list of tokens. A search describes many locations, and preparing for 1,000 tokens takes
 * far longer than redacting one location.
 */
const redactors = new WeakMap<object, (text: string) => string>();

function redactorOf(tokens: readonly SearchedToken[]): (text: string) => string {
  const redact = redactors.get(tokens) ?? createPlaceRedactor(tokens);
  redactors.set(tokens, redact);
  return redact;
}

/**
 * Returns a function that redacts all tokens, including leaked ones. A leaked token may still work somewhere, so it
 * must not reach the hub in the name of a file.
 */
function createPlaceRedactor(tokens: readonly SearchedToken[]): (text: string) => string {
  const redactHeld = createRedactor(tokens.filter(isHeld).map(({ text }) => text));
  const leaked = tokens.filter((token) => token.use === 'leaked');
  if (leaked.length === 0) return redactHeld;
  const findLeaked = createLeakSearch(leaked);
  return (text) => {
    const found: string[] = [];
    visitLayers(Buffer.from(text), (piece) => {
      found.push(...findLeaked(piece).values());
      return false;
    });
    return createRedactor(found)(redactHeld(text));
  };
}

/**
 * Returns the report, truncated to fit into `maxBytes` as JSON. The details of the coverage may use half of that. If
 * the report is still too large, it drops advice (see `withLessAdvice`), then skipped locations, and then copies. Each
 * version keeps a few copies, and the first copies get the remaining room. Omitted copies are counted in `more`.
 */
export function fitReport(whole: ScanReport, maxBytes: number): ScanReport {
  const report = fitCoverage(whole, maxBytes / 2);
  let { skipped } = report;
  let room = Math.min(report.copies.length, limits.copiesPerHost);
  let fitted = keepCopies(report, room);
  const isTooLarge = () => Buffer.byteLength(JSON.stringify({ ...fitted, skipped })) > maxBytes;
  const shorter = isTooLarge() && withLessAdvice(whole);
  if (shorter) return fitReport(shorter, maxBytes);
  while (skipped.length > 0 && isTooLarge()) skipped = skipped.slice(0, -1);
  while (room > 0 && isTooLarge()) {
    room -= 1;
    fitted = keepCopies(report, room);
  }
  // Without `moreOf`, the hub assumes that every version has more copies.
  const { moreOf: _moreOf, ...smallest } = fitted;
  return { ...(isTooLarge() ? smallest : fitted), skipped };
}

/**
 * Returns the report with less advice, so that advice does not displace copies, or `undefined` if none is left to drop.
 * It first drops the readers (the programs that use a copy), except for one per copy that blocks a rotation. Later
 * calls drop one hash, and then one suspect, but never the last suspect.
 */
function withLessAdvice(report: ScanReport): ScanReport | undefined {
  const { copies, hashes = [], suspects = [] } = report;
  if (copies.some(({ readers }) => readers && (readers.length !== 1 || !readers[0]?.isUnconnected))) {
    const shortened = copies.map(({ readers, ...copy }): TokenCopy => {
      const first = readers?.find(({ isUnconnected }) => isUnconnected);
      return first === undefined ? copy : { ...copy, readers: [first] };
    });
    return { ...report, copies: shortened };
  }
  if (hashes.length > 0) return { ...report, hashes: hashes.slice(0, -1) };
  return suspects.length > 1 ? { ...report, suspects: suspects.slice(0, -1) } : undefined;
}

/**
 * Truncates a list of coverage gaps (what the search could not read) to `room` entries. The last entry counts the gaps
 * that do not fit, so a list never becomes empty.
 */
export function keepGaps(gaps: readonly CoverageGap[], room: number): CoverageGap[] {
  if (gaps.length <= room) return [...gaps];
  const count = gaps.slice(room - 1).reduce((sum, gap) => sum + (gap.count ?? 1), 0);
  return [...gaps.slice(0, room - 1), { code: 'more_gaps', count }];
}

function fitCoverage(report: ScanReport, maxBytes: number): ScanReport {
  const { covered, gaps = [] } = report;
  if (covered === undefined || Buffer.byteLength(JSON.stringify([covered, gaps])) <= maxBytes) return report;
  return { ...report, covered: { ...covered, paths: [] }, gaps: keepGaps(gaps, 1) };
}

/** Keeps at most `room` copies, adds the rest to `more`, and lists the affected versions in `moreOf`. */
function keepCopies(report: ScanReport, room: number): ScanReport {
  const keyOf = ({ secret, version }: TokenCopy) => `${secret} ${version}`;
  const copies = [...keepFairly(report.copies, room, keyOf, COPIES_PER_VERSION)];
  const more = report.more + report.copies.length - copies.length;
  if (more === 0) return report;
  const kept = new Set(copies);
  // The search itself lists at most `copiesPerHost` copies of each version, and only counts the rest.
  const isCut = (found: readonly TokenCopy[]) =>
    found.some((copy) => !kept.has(copy)) || (report.more > 0 && found.length >= limits.copiesPerHost);
  const moreOf = [...Map.groupBy(report.copies, keyOf).values()]
    .filter(isCut)
    .flatMap((found) => found.slice(0, 1).map(({ secret, version }) => ({ secret, version })));
  return { ...report, copies, more, moreOf };
}
