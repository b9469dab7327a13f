/**
 * Runs a scan of this host when a heartbeat response requests one, and keeps the result for later heartbeats. A scan
 * searches files and processes for copies of secrets, which a rotation would otherwise break.
 *
 * Only one requested scan runs at a time, with a pause after each. The hub cannot choose the paths, and its only search
 * terms are this host's tokens and the fingerprints of leaked versions.
 */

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
  /**
   * Starts a scan in the background if the hub has requested one newer than the last result, unless one is running or
   * the pause has not passed. `asked` is the scan id in the hub's last response, or `undefined` if no scan is
   * requested. `leaked` contains the fingerprints from the same response.
   */
  hold(asked: number | undefined, assignments: ReadonlyMap<string, Assignment>, leaked?: unknown): void;
  /** Searches immediately, for a command that root runs on this host. The result is not sent to the hub. */
  now(assignments: ReadonlyMap<string, Assignment>): Promise<AnswerOf<typeof routes.agentSearch>>;
  /** Returns the result of the last successful scan, or `undefined` if there is none. */
  report(): ScanReport | undefined;
  /** Triggers an early heartbeat when a scan has finished, or when the pause before a requested scan has passed. */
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

/**
 * Creates the scan scheduler. `signal` aborts when the agent stops. A requested scan that fails is logged, and runs
 * again when the hub repeats its request.
 */
export function createScans({ clock, log, search, places }: ScanPorts, signal: AbortSignal): Scans {
  let last: ScanReport | undefined;
  let isRunning = false;
  let lastTokens = '';
  /** The earliest monotonic time of the next search, for the same tokens as the last one and for other tokens. */
  let nextAtMs = { same: 0, other: 0 };
  let isWaiting = false;
  const finished = createWakeup();

  /**
   * Searches, and starts again if copies were found and the managed files or connected units changed meanwhile, up to
   * `ATTEMPTS` searches. A file that the agent has just begun to manage must not be reported as a copy.
   */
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
    // The pause for the same tokens is short, so that an operator who fixes a file can check it again at once. The
    // longer pause for other tokens limits how fast a compromised hub can test guesses by sending them as tokens.
    const endedAtMs = clock.monotonic();
    const pauseMs = Math.min(limits.scanPauseMs, MIN_PAUSE_MS + 2 * (endedAtMs - startedAtMs));
    nextAtMs = { same: endedAtMs + MIN_PAUSE_MS, other: Math.max(nextAtMs.other, endedAtMs + pauseMs) };
    lastTokens = identifyTokens(tokens);
  };

  /**
   * Triggers a heartbeat after `ms`. Its response repeats the scan request, which would otherwise wait for a regular
   * heartbeat.
   */
  const triggerHeartbeatIn = async (ms: number): Promise<void> => {
    if (isWaiting) return;
    isWaiting = true;
    await clock.sleep(ms, signal);
    isWaiting = false;
    finished.notify();
  };

  return {
    hold(asked, assignments, leaked) {
      if (asked === undefined) return;
      const isAlreadyDone = last !== undefined && last.id >= asked;
      if (isAlreadyDone || isRunning || signal.aborted) return;
      const held = tokensOf(assignments);
      const tokens = [...held, ...readLeakedTokens(leaked, held)];
      const pauseMs = (identifyTokens(tokens) === lastTokens ? nextAtMs.same : nextAtMs.other) - clock.monotonic();
      void (pauseMs > 0 ? triggerHeartbeatIn(pauseMs) : run(asked, tokens));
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

/**
 * Returns the list of the report that a finding belongs in. A suspect is a daemon that only indirect evidence links to
 * a managed file.
 */
function listOf({ hash, readers: [reader] = [] }: TokenCopy): 'copies' | 'hashes' | 'suspects' {
  if (hash !== undefined) return 'hashes';
  return reader?.file !== undefined && reader.clue !== undefined ? 'suspects' : 'copies';
}

/**
 * Returns the search terms: each version in the assignments whose value is text, and only the password of a login.
 * Disabled versions are included, because programs with a copy of one are refused.
 */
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
