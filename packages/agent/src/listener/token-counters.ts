/**
 * Counts the tokens that a verifier on this host receives, by secret and version, and records the callers. Counts only
 * increase under one counter id. A new id tells the hub that counts may have been lost.
 */
import { encodeBase64url } from '@rollcall/core/bytes';
import {
  type JsonObject,
  type JsonValue,
  readArray,
  readBytes,
  readInteger,
  readMember,
  readObject,
} from '@rollcall/core/json';
import { parseSecretName } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import type { Log, LogFields, Random } from '@rollcall/core/ports';
import { keepFairly } from '@rollcall/core/rotation';
import type { Assignment } from '@rollcall/core/seal';
import { networkOf, type TokenReport } from '@rollcall/protocol';
import { causeOf } from '../state/files-on-disk.ts';
import { type AcceptedToken, type DisabledToken, redactorOf } from './acceptance.ts';

export interface SeenCaller {
  readonly atMs: number;
  readonly address: string;
  readonly userAgent: string;
  /** A path from the route table, never the raw path, which the caller controls. */
  readonly route: string;
  readonly declaredHost: string | null;
}

export interface TokenCounters {
  /** Sets the tokens to count. Discards the counters of all other secrets, including their ids. */
  hold(accepted: readonly AcceptedToken[]): void;
  /** Sets the tokens to remove from the text that callers send. */
  redactTokensOf(assignments: ReadonlyMap<string, Assignment>): void;
  /** Records a caller's requests, whether accepted or refused for a disabled version. */
  note(tokens: readonly (AcceptedToken | DisabledToken)[], caller: SeenCaller, count?: number): void;
  /** `room` limits the number of samples across all secrets. */
  reports(room?: number): readonly TokenReport[];
  /** Marks reports as delivered, so that their callers are not reported again. */
  reported(reports: readonly TokenReport[]): void;
  /** Serializes the counts for the next run of the agent. */
  encode(): JsonObject;
}

/**
 * `kept` holds the counts from the previous run; throws if it is malformed. `isNamed` selects the versions whose
 * callers are reported. The default is every version that this host does not send, because only the hub knows which one
 * is being retired.
 */
export function createTokenCounters(
  random: Random,
  kept?: JsonValue,
  isNamed: IsNamed = ({ role }) => role !== 'current',
): TokenCounters {
  const counters = new Map<string, Counter>(kept === undefined ? [] : parseCounters(kept));
  let known: ReadonlyMap<string, Assignment> = new Map();
  let redact: Redact | undefined;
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
      const secrets = new Set(accepted.map(({ secret }) => secret));
      for (const secret of counters.keys()) if (!secrets.has(secret)) counters.delete(secret);
      for (const secret of secrets) {
        const counter = counters.get(secret) ?? newCounter(encodeBase64url(random(COUNTER_BYTES)));
        counters.set(secret, counter);
        const versions = accepted.filter((token) => token.secret === secret).map(({ version }) => version);
        // Report zero explicitly, because a missing count is not evidence.
        for (const version of versions) if (!counter.uses.has(version)) counter.uses.set(version, 0);
        forgetOthers(counter, versions);
      }
    },
    note(tokens, caller, count = 1) {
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
      const chosen = new Set(chooseCallers([...counters.values()], room));
      return [...counters].slice(0, limits.namedSecrets).map(([secret, { id, uses, callers }]) => ({
        secret,
        counter: id,
        uses: [...uses].map(([version, count]) => ({ version, count })),
        samples: [...callers.values()]
          .filter((caller) => chosen.has(caller))
          .sort((a, b) => a.atMs - b.atMs)
          .map(sampleOf),
      }));
    },
    reported(reports) {
      const reported = new Set(reports.flatMap(({ samples }) => samples));
      for (const { callers } of counters.values()) {
        for (const caller of callers.values()) {
          const { sample } = caller;
          if (sample === undefined || !reported.has(sample)) continue;
          // Keep requests that arrived after the report was built for the next report.
          caller.count -= sample.count ?? 1;
          caller.isUnreported = caller.count > 0;
          caller.reportedAtMs = Date.parse(sample.at);
          // A sample can be part of several reports, but must be subtracted only once.
          delete caller.sample;
        }
      }
    },
    encode: () => ({
      counters: [...counters].map(([secret, { id, uses }]) => ({
        secret,
        id,
        uses: [...uses].map(([version, count]) => ({ version, count })),
      })),
    }),
  };
}

/** Continues the counts from the previous run, or starts at zero if they are unreadable. */
export function continueTokenCounters(
  { random, log }: { readonly random: Random; readonly log: Log },
  kept: JsonValue | undefined,
  { isNamed, about }: { readonly isNamed?: IsNamed; readonly about?: LogFields } = {},
): TokenCounters {
  try {
    return createTokenCounters(random, kept, isNamed);
  } catch (error) {
    log.warn('the agent cannot read the stored request counts and counts from zero; check the disk', {
      ...about,
      code: causeOf(error),
    });
    return createTokenCounters(random, undefined, isNamed);
  }
}

type IsNamed = (token: AcceptedToken) => boolean;

type Redact = (text: string) => string;

const COUNTER_BYTES = 16;

type Sample = TokenReport['samples'][number];

interface Counter {
  readonly id: string;
  readonly uses: Map<number, number>;
  /** Keyed by caller, route and version, so that a frequent caller does not crowd out the others. */
  readonly callers: Map<string, RememberedCaller>;
}

interface RememberedCaller extends Omit<SeenCaller, 'atMs'> {
  readonly version: number;
  atMs: number;
  /** Requests not yet reported to the hub. */
  count: number;
  /** Whether the caller has sent a request since it was last reported. */
  isUnreported: boolean;
  /** Time of the last reported use, or 0. */
  reportedAtMs: number;
  /** The latest sample, until the hub has received it. */
  sample?: Sample;
}

function newCounter(id: string): Counter {
  return { id, uses: new Map(), callers: new Map() };
}

/**
 * Evicts the lowest versions first, but never an accepted one: after a rollback, the retiring version may be the
 * lowest.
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

function remember({ callers }: Counter, version: number, { atMs, ...seen }: SeenCaller, count: number): void {
  const address = seen.address.slice(0, ADDRESS_CHARACTERS);
  const userAgent = seen.userAgent.slice(0, limits.userAgentCharacters);
  const key = `${version} ${address} ${seen.declaredHost} ${seen.route} ${userAgent}`;
  const known = callers.get(key);
  if (known !== undefined) {
    known.atMs = atMs;
    known.count += count;
    known.isUnreported = true;
    return;
  }
  callers.set(key, { ...seen, address, userAgent, version, atMs, count, isUnreported: true, reportedAtMs: 0 });
  if (callers.size < 2 * limits.callersPerToken) return;
  const newestFirst = [...callers.values()].sort((a, b) => b.atMs - a.atMs);
  const kept = new Set(keepFairly(newestFirst, limits.callersPerToken, networkOfCaller));
  for (const [of, one] of callers) if (!kept.has(one)) callers.delete(of);
}

/**
 * Chooses the callers for a heartbeat. Callers that the hub does not know come first, then those that were reported longest ago. So
 * neither frequent callers nor many callers of one network displace the others.
 */
function chooseCallers(counters: readonly Counter[], room: number): readonly RememberedCaller[] {
  const inTurn = (callers: readonly RememberedCaller[]) =>
    [...callers].sort((a, b) => a.reportedAtMs - b.reportedAtMs || b.atMs - a.atMs);
  const ofEach = counters.flatMap(({ callers }) => {
    const news = [...callers.values()].filter(({ isUnreported }) => isUnreported);
    return keepFairly(inTurn(news), limits.useSamplesPerToken, networkOfCaller);
  });
  return keepFairly(inTurn(ofEach), room, networkOfCaller);
}

const ADDRESS_CHARACTERS = 64;

/** Restricts text to ASCII that needs no JSON escapes, so that its size in a heartbeat is predictable. */
function printable(text: string): string {
  return text.replaceAll(/[^\x20-\x7e]|["\\]/g, '?');
}

/** Returns the same object until the caller sends another request. */
function sampleOf(caller: RememberedCaller): Sample {
  const { sample, atMs, count } = caller;
  if (sample !== undefined && Date.parse(sample.at) === atMs && (sample.count ?? 1) === count) return sample;
  caller.sample = {
    at: new Date(atMs).toISOString(),
    address: printable(caller.address),
    userAgent: printable(caller.userAgent),
    route: printable(caller.route.slice(0, limits.routeCharacters)),
    host: caller.declaredHost,
    version: caller.version,
    ...(count === 1 ? {} : { count: Math.min(count, Number.MAX_SAFE_INTEGER) }),
  };
  return caller.sample;
}

function networkOfCaller({ address }: RememberedCaller): string {
  return networkOf(address);
}

function parseCounters(value: JsonValue): [string, Counter][] {
  const list = readArray(readMember(readObject(value, 'counters'), 'counters'), 'counters', limits.secretsPerHost);
  return list.map((item) => {
    const counter = readObject(item, 'counter');
    const id = encodeBase64url(readBytes(readMember(counter, 'id'), 'id', COUNTER_BYTES));
    const uses = readArray(readMember(counter, 'uses'), 'uses', limits.countedVersions).map((use) => {
      const { version, count } = readObject(use, 'use');
      return [readInteger(version, 'version'), readInteger(count, 'count', 0)] as const;
    });
    return [parseSecretName(readMember(counter, 'secret')), { ...newCounter(id), uses: new Map(uses) }];
  });
}
