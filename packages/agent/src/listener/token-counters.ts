/**
 * Counts the tokens that a verifier on this host (the agent's listener or a service) receives, by secret and version,
 * and records the callers. Heartbeats report the counts, from which the hub decides whether an old version has been
 * unused for the quiet window, and so may be disabled.
 *
 * Under one counter id, counts only increase. A new id tells the hub that uses may have been missed, which restarts the
 * quiet window.
 */

import { encodeBase64url } from '@rollcall/core/bytes';
import { lastOfSpan } from '@rollcall/core/internal/call-time';
import * as decode from '@rollcall/core/internal/decode';
import type { JsonObject, JsonValue } from '@rollcall/core/json';
import { parseSecretName } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import type { Log, LogFields, Random } from '@rollcall/core/ports';
import type { Assignment } from '@rollcall/core/seal';
import type { TokenReport } from '@rollcall/protocol';
import { causeOf } from '../state/files-on-disk.ts';
import { type AcceptedToken, type DisabledToken, redactorOf } from './acceptance.ts';
import {
  type CallerClock,
  chooseCallers,
  encodeMoment,
  encodeUnreported,
  newCallers,
  remember,
  restoreTime,
  type SeenCaller,
  sampleOf,
  storedMoment,
  unreportedCallers,
  type WithCallers,
} from './caller-list.ts';

export type { SeenCaller };

export interface TokenCounters {
  /** Sets the tokens to count. Discards the counters of all other secrets, including their ids. */
  hold(accepted: readonly AcceptedToken[]): void;
  /** Sets the tokens to remove from the text that callers send. */
  redactTokensOf(assignments: ReadonlyMap<string, Assignment>): void;
  /** Records a caller's requests, whether accepted or refused for a disabled version. */
  note(tokens: readonly (AcceptedToken | DisabledToken)[], caller: SeenCaller, count?: number): void;
  /**
   * Returns each secret's counts, with samples of the callers that the hub has not received yet. `room` limits the
   * number of samples across all secrets.
   */
  reports(room?: number): readonly TokenReport[];
  /** Marks reports as delivered, so that their callers are reported again only after another request. */
  reported(reports: readonly TokenReport[]): void;
  /** Counts from zero under new ids, so that the quiet window restarts. Keeps the callers. */
  restart(): void;
  /** Serializes the counts for the next run of the agent, and optionally the callers that the hub has not received. */
  encode(withCallers?: boolean): JsonObject;
}

/**
 * Creates the counters, continuing from `kept`, the result of `encode` in the previous run. Throws if `kept` is
 * malformed.
 *
 * `isNamed` selects the versions whose callers are reported. The default is every version that this host does not send,
 * because only the hub knows which one is being retired. With `clock`, stored callers keep the times of their requests.
 */
export function createTokenCounters(
  random: Random,
  kept?: JsonValue,
  isNamed: IsNamed = ({ role }) => role !== 'current',
  clock?: CallerClock,
): TokenCounters {
  const counters = new Map<string, Counter>(kept === undefined ? [] : parseCounters(kept, clock));
  let known: ReadonlyMap<string, Assignment> = new Map();
  let redact: Redact | undefined;
  /** The cached result of `reports`, until a count or a caller changes. */
  let last: { readonly room: number; readonly reports: readonly TokenReport[] } | undefined;
  const record = (counter: Counter, version: number, caller: SeenCaller, count: number) => {
    redact ??= redactorOf(known);
    remember(counter, version, withoutTokens(caller, redact), count);
  };
  return {
    redactTokensOf(assignments) {
      if (assignments !== known) redact = undefined;
      known = assignments;
    },
    hold(accepted) {
      last = undefined;
      const secrets = Map.groupBy(accepted, ({ secret }) => secret);
      for (const secret of counters.keys()) if (!secrets.has(secret)) counters.delete(secret);
      for (const [secret, tokens] of secrets) {
        const counter = counters.get(secret) ?? newCounter(encodeBase64url(random(COUNTER_BYTES)));
        counters.set(secret, counter);
        const versions = tokens.map(({ version }) => version);
        // Report zero explicitly, because a missing count is not evidence.
        for (const version of versions) if (!counter.uses.has(version)) counter.uses.set(version, 0);
        forgetOthers(counter, versions);
      }
    },
    note(tokens, caller, count = 1) {
      last = undefined;
      for (const token of new Set(tokens)) {
        const counter = counters.get(token.secret);
        if (token.role === 'disabled') {
          if (counter !== undefined) record(counter, token.version, caller, count);
          continue;
        }
        const before = counter?.uses.get(token.version);
        // Do not start a counter here: it could have missed earlier uses.
        if (counter === undefined || before === undefined) continue;
        // Wrap around, because the hub rejects larger numbers. It treats any change of the count as a use.
        counter.uses.set(token.version, (before + count) % Number.MAX_SAFE_INTEGER);
        if (isNamed(token)) record(counter, token.version, caller, count);
      }
    },
    reports(room = limits.useSamplesPerHeartbeat) {
      if (last?.room === room) return last.reports;
      const chosen = new Set(chooseCallers([...counters.values()], room));
      const reports = [...counters].slice(0, limits.namedSecrets).map(([secret, { id, uses, callers }]) => ({
        secret,
        counter: id,
        uses: [...uses].map(([version, count]) => ({ version, count })),
        samples: [...callers.values()]
          .filter((caller) => chosen.has(caller))
          .sort((a, b) => a.atMs - b.atMs)
          .map(sampleOf),
      }));
      last = { room, reports };
      return reports;
    },
    reported(reports) {
      if (reports.every(({ samples }) => samples.length === 0)) return;
      last = undefined;
      const reported = new Set(reports.flatMap(({ samples }) => samples));
      for (const { callers } of counters.values()) {
        for (const caller of callers.values()) {
          const { sample } = caller;
          if (sample === undefined || !reported.has(sample)) continue;
          // Keep requests that arrived after the report was built for the next report.
          caller.count -= sample.count ?? 1;
          caller.isUnreported = caller.count > 0;
          caller.time &&= lastOfSpan(caller.time);
          caller.reportedAtMs = Date.parse(sample.at);
          // A sample can be part of several reports, but must be subtracted only once.
          delete caller.sample;
        }
      }
    },
    restart() {
      last = undefined;
      for (const [secret, { uses, callers }] of counters) {
        for (const version of uses.keys()) uses.set(version, 0);
        counters.set(secret, { id: encodeBase64url(random(COUNTER_BYTES)), uses, callers });
      }
    },
    encode: (withCallers = false) => ({
      ...(withCallers && clock && { storedAt: encodeMoment(clock) }),
      counters: [...counters].map(([secret, { id, uses, callers }]) => ({
        secret,
        id,
        uses: [...uses].map(([version, count]) => ({ version, count })),
        ...(withCallers ? { callers: encodeUnreported({ callers }, clock?.monotonic()) } : {}),
      })),
    }),
  };
}

/**
 * Like `createTokenCounters`, but if `kept` is malformed, logs a warning and starts at zero under new ids instead of
 * throwing.
 */
export function continueTokenCounters(
  { random, log, clock }: { readonly random: Random; readonly log: Log; readonly clock?: CallerClock },
  kept: JsonValue | undefined,
  { isNamed, about }: { readonly isNamed?: IsNamed; readonly about?: LogFields } = {},
): TokenCounters {
  try {
    return createTokenCounters(random, kept, isNamed, clock);
  } catch (error) {
    log.warn('the agent cannot read the stored request counts, so it restarts them at zero; check the disk', {
      ...about,
      code: causeOf(error),
    });
    return createTokenCounters(random, undefined, isNamed, clock);
  }
}

type IsNamed = (token: AcceptedToken) => boolean;

type Redact = (text: string) => string;

const COUNTER_BYTES = 16;

interface Counter extends WithCallers {
  readonly id: string;
  readonly uses: Map<number, number>;
}

function newCounter(id: string): Counter {
  return { id, uses: new Map(), callers: newCallers() };
}

/**
 * Removes counts beyond `limits.countedVersions`, lowest version first. It never removes an accepted version: after a
 * rollback, the retiring version may be the lowest.
 */
function forgetOthers({ uses }: Counter, accepted: readonly number[]): void {
  const others = [...uses.keys()].filter((version) => !accepted.includes(version)).sort((a, b) => a - b);
  for (const version of others.slice(0, Math.max(0, uses.size - limits.countedVersions))) uses.delete(version);
}

function withoutTokens(caller: SeenCaller, redact: Redact): SeenCaller {
  const { address, userAgent, declaredHost } = caller;
  const isClean = declaredHost === null || redact(declaredHost) === declaredHost;
  return {
    ...caller,
    address: redact(address),
    userAgent: redact(userAgent),
    declaredHost: isClean ? declaredHost : null,
  };
}

const storedCounter = decode.object({
  secret: parseSecretName,
  id: decode.map(decode.bytes(COUNTER_BYTES), encodeBase64url),
  uses: decode.list(decode.object({ version: decode.integer(), count: decode.integer(0) }), limits.countedVersions),
  callers: unreportedCallers,
});
const storedCounters = decode.field('counters', decode.list(storedCounter, limits.secretsPerHost));

function parseCounters(value: JsonValue, clock: CallerClock | undefined): [string, Counter][] {
  const storedAt = decode.field('storedAt', storedMoment)(value, 'counters');
  return storedCounters(value, 'counters').map(({ secret, id, uses, callers }) => {
    const counter = newCounter(id);
    for (const { version, count } of uses) counter.uses.set(version, count);
    for (const caller of callers) {
      const time = clock && restoreTime(caller.time, storedAt, clock);
      remember(counter, caller.version, { ...caller, time }, caller.count);
    }
    return [secret, counter];
  });
}
