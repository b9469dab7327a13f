/** Request and result of a search for copies of tokens. */
import { limits } from '@rollcall/core/limits';
import { createRedactor } from '@rollcall/core/search';
import type { ScanReport } from '@rollcall/protocol';

export interface SearchRequest extends SearchedPlaces {
  readonly tokens: readonly SearchedToken[];
}

export interface SearchedPlaces {
  readonly paths: readonly string[];
  /** Path prefixes of the agent's own files. */
  readonly excluded: readonly string[];
}

/** Where programs and jobs are configured, and where people keep notes. */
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

export interface SearchedToken {
  readonly secret: string;
  readonly version: number;
  readonly text: string;
  /** `outgoing`: accepted, but the host sends another version. */
  readonly use: 'sent' | 'outgoing' | 'disabled';
}

export type SearchResult = Omit<ScanReport, 'id'>;
export type TokenCopy = SearchResult['copies'][number];

export type Search = (request: SearchRequest, signal: AbortSignal) => Promise<SearchResult>;

/** Redacts tokens from a path or process name and shortens it, so that it is safe to send to the hub. */
export function describePlace(text: string, tokens: readonly SearchedToken[]): string {
  const redacted = createRedactor(tokens.map((token) => token.text))(text);
  const characters = [...redacted];
  if (characters.length <= limits.placeCharacters) return redacted;
  const half = Math.floor((limits.placeCharacters - 1) / 2);
  return [...characters.slice(0, half), '…', ...characters.slice(-half)].join('');
}

/** Truncates the report to `maxBytes`, keeping the first copies. */
export function fitReport(report: ScanReport, maxBytes: number): ScanReport {
  let { skipped } = report;
  let copies = report.copies.slice(0, limits.copiesPerHost);
  const cut = () => ({ ...report, copies, skipped, more: report.more + report.copies.length - copies.length });
  const isTooLarge = () => Buffer.byteLength(JSON.stringify(cut())) > maxBytes;
  while (skipped.length > 0 && isTooLarge()) skipped = skipped.slice(0, -1);
  while (copies.length > 0 && isTooLarge()) copies = copies.slice(0, -1);
  return cut();
}
