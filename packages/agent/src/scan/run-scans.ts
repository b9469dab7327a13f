/** Scans this host when the hub requests it. The hub chooses no paths, and only tokens and their fingerprints as search terms. */

import { decodeUtf8 } from '@rollcall/core/bytes';
import { secretOf } from '@rollcall/core/issuers';
import { limits } from '@rollcall/core/limits';
import type { Clock, Log } from '@rollcall/core/ports';
import type { Assignment } from '@rollcall/core/seal';
import type { AnswerOf, routes, ScanReport } from '@rollcall/protocol';
import type { ReportsPort } from '../reports/reports.ts';
import { createWakeup, wakingReport } from '../reports/reports.ts';
import { causeOf } from '../state/files-on-disk.ts';
import { identifyTokens } from './clean-files.ts';
import { readLeakedTokens } from './leaked-tokens.ts';
import type { HeldToken, Search, SearchedPlaces, SearchedToken, TokenCopy } from './search.ts';

export interface Scans {
  /** `asked` is the scan id in the hub's last response, or `undefined` if no scan is requested. `leaked` is from the same response. */
  hold(asked: number | undefined, assignments: ReadonlyMap<string, Assignment>, leaked?: unknown): void;
  /** For root on this host. The hub does not get the result. */
  now(assignments: ReadonlyMap<string, Assignment>): Promise<AnswerOf<typeof routes.agentSearch>>;
  /** The last finished scan. */
  report(): ScanReport | undefined;
  /** Hurries a heartbeat when a scan has finished, or the pause before a requested one. */
  readonly reports: ReportsPort;
}

interface ScanPorts {
  readonly clock: Clock;
  readonly log: Log;
  readonly search: Search;
  readonly places: () => Promise<SearchedPlaces>;
}

const ATTEMPTS = 3;
const MIN_PAUSE_MS = 1_000;

/** `signal` aborts when the agent stops. */
export function createScans({ clock, log, search, places }: ScanPorts, signal: AbortSignal): Scans {
  let last: ScanReport | undefined;
  let isRunning = false;
  let lastTokens = '';
  /** The earliest time of the next search, for the same tokens and for others. */
  let nextAtMs = { same: 0, other: 0 };
  let isWaiting = false;
  const finished = createWakeup();

  /** A file that was connected during a search is no copy, so the search starts again. */
  const searchSettled = async (tokens: readonly SearchedToken[]) => {
    for (let attempt = 1; ; attempt += 1) {
      const searched = await places();
      const result = await search({ ...searched, tokens }, signal);
      const isSettled = result.copies.length === 0 || connectedIn(searched) === connectedIn(await places());
      if (isSettled || attempt === ATTEMPTS) return { searched, result };
    }
  };

  const run = async (id: number, tokens: readonly SearchedToken[]): Promise<void> => {
    isRunning = true;
    const startedAtMs = clock.monotonic();
    try {
      const { searched, result } = await searchSettled(tokens);
      // A heartbeat may not fit all copies, so put those that a rotation could break first.
      const order = ['outgoing', 'leaked', 'disabled', 'sent'];
      const orderOf = ({ secret, version }: TokenCopy) =>
        order.indexOf(tokens.find((token) => token.secret === secret && token.version === version)?.use ?? 'sent');
      const sorted = result.copies.toSorted((a, b) => orderOf(a) - orderOf(b));
      const { copies = [], hashes, suspects } = Object.groupBy(sorted, listOf);
      const fingerprints = tokens.filter(({ use }) => use === 'leaked').length;
      last = {
        id,
        ...result,
        copies,
        ...(fingerprints > 0 && { fingerprints }),
        ...(hashes && { hashes: hashes.slice(0, limits.copiesPerHost) }),
        ...(suspects && { suspects: suspects.slice(0, limits.copiesPerHost) }),
        ...(searched.managed && { managedFiles: searched.managed.length, connectedUnits: searched.units?.length ?? 0 }),
      };
      finished.notify();
      const { unread, isComplete, gaps = [] } = result;
      log.info('searched this host for copies of shared tokens', {
        copies: copies.length,
        unread,
        isComplete,
        gaps: gaps.length,
      });
    } catch (error) {
      if (!signal.aborted)
        log.error('the agent could not search for copies of tokens; check scan_paths', { cause: causeOf(error) });
    }
    isRunning = false;
    // An operator who fixes a file can check it again at once. The longer pause limits how fast a hub can send guesses as tokens.
    const endedAtMs = clock.monotonic();
    const pauseMs = Math.min(limits.scanPauseMs, MIN_PAUSE_MS + 2 * (endedAtMs - startedAtMs));
    nextAtMs = { same: endedAtMs + MIN_PAUSE_MS, other: Math.max(nextAtMs.other, endedAtMs + pauseMs) };
    lastTokens = identifyTokens(tokens);
  };

  /** The response to that heartbeat repeats the request, which would otherwise wait for a regular one. */
  const hurryHeartbeatIn = async (ms: number): Promise<void> => {
    if (isWaiting) return;
    isWaiting = true;
    await clock.sleep(ms, signal);
    isWaiting = false;
    finished.notify();
  };

  return {
    hold(asked, assignments, leaked) {
      if (asked === undefined || (last !== undefined && last.id >= asked)) return;
      if (isRunning || signal.aborted) return;
      const held = tokensOf(assignments);
      const tokens = [...held, ...readLeakedTokens(leaked, held)];
      const pauseMs = (identifyTokens(tokens) === lastTokens ? nextAtMs.same : nextAtMs.other) - clock.monotonic();
      void (pauseMs > 0 ? hurryHeartbeatIn(pauseMs) : run(asked, tokens));
    },
    async now(assignments) {
      const { copies, isComplete, more } = await search({ ...(await places()), tokens: tokensOf(assignments) }, signal);
      return { copies, isComplete: isComplete && more === 0 };
    },
    report: () => last,
    reports: wakingReport(finished),
  };
}

function connectedIn({ excluded, managed, units }: SearchedPlaces): string {
  return JSON.stringify([excluded, managed, units]);
}

function listOf({ hash, readers: [reader] = [] }: TokenCopy): 'copies' | 'hashes' | 'suspects' {
  if (hash !== undefined) return 'hashes';
  return reader?.file !== undefined && reader.clue !== undefined ? 'suspects' : 'copies';
}

/** Includes disabled versions, because programs with a copy of one are refused. */
export function tokensOf(assignments: ReadonlyMap<string, Assignment>): readonly HeldToken[] {
  return [...assignments.values()].flatMap(({ secret, accept, refuse = [], send }) =>
    [...accept, ...refuse].flatMap(({ version, value }) => {
      const text = 'keys' in value ? undefined : decodeUtf8(value.reveal());
      const use =
        version === send ? 'sent' : refuse.some((refused) => refused.version === version) ? 'disabled' : 'outgoing';
      if (text === undefined) return [];
      return [{ secret, version, text: secretOf(text), use, ...(secretOf(text) !== text && { isLogin: true }) }];
    }),
  );
}
