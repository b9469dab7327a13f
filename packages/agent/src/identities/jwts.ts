/**
 * Requests, caches and renews JWT-SVIDs, which are JWTs from the hub that prove a SPIFFE identity to one audience. They
 * are used for token files (the files that the agent writes for programs) and for the SPIFFE Workload API. A JWT is
 * renewed after a third of its lifetime, and when the identity's certificate changes. The requests run in the
 * background, and never delay a heartbeat.
 */
import { type ErrorCode, isRollcallError } from '@rollcall/core/errors';
import type { CsrUse } from '@rollcall/core/keys';
import { backoffMs } from '@rollcall/core/liveness';
import type { Clock, Log, Random } from '@rollcall/core/ports';
import type { JwtAnswer, TokenFileConfig } from '@rollcall/protocol';
import { problemLine } from '../reports/problem-line.ts';
import type { AgentState } from '../state/agent-state.ts';
import { findIdentity, useOf } from './held-identities.ts';
import type { FindIdentity, Svid } from './svid.ts';

/**
 * How many audiences are cached, in addition to those of token files. The limit is per identity, so that one program
 * cannot displace the JWTs of another.
 */
export const AUDIENCES_KEPT = 32;
/** `fetch` waits for the renewal of a JWT with less time left than this, because a program needs time to use it. */
const LAST_USE_MS = 30_000;

export interface JwtPorts {
  readonly clock: Pick<Clock, 'monotonic' | 'now'>;
  readonly random: Random;
  readonly log: Log;
  readonly state: () => AgentState;
  readonly tokenFiles: () => readonly Pick<TokenFileConfig, 'secret' | 'audience'>[];
  readonly request: (asked: { readonly use: CsrUse; readonly audience: string }) => Promise<JwtAnswer>;
  readonly onIssued: () => void;
}

export interface Jwts {
  /**
   * Starts the due renewals for token files. Call it on every change of the agent's state, and so after each heartbeat.
   */
  readonly update: () => void;
  /** Returns the same as `findIdentity` in `held-identities.ts`, with the JWTs of the identity's token files added. */
  readonly findIdentity: FindIdentity;
  /**
   * Resolves to an unexpired JWT, or to `undefined` if none is available. Waits for a running request only if the
   * cached JWT is missing, is about to expire, or belongs to a replaced certificate and the last request did not fail.
   */
  readonly fetch: (identity: string, audience: string) => Promise<string | undefined>;
  /** Returns `jwt_svid_unavailable` while the requests for any token file's JWT are failing. */
  readonly problems: () => readonly ErrorCode[];
}

interface CacheEntry {
  issued?: JwtAnswer & { readonly wallMs: number; readonly monotonicMs: number; readonly chain: Svid['chain'] };
  pending?: Promise<void> | undefined;
  failures: number;
  retryAtMs: number;
}

/** Creates an empty cache, which exists only in memory. */
export function createJwts(ports: JwtPorts): Jwts {
  const { clock, state } = ports;
  /** By identity and audience, least recently used first. */
  const cache = new Map<string, Map<string, CacheEntry>>();
  let issuedCount = 0;

  const audiencesOf = (identity: string) =>
    ports.tokenFiles().flatMap(({ secret, audience }) => (secret === identity ? (audience ?? []) : []));

  /** The JWT's remaining lifetime. Uses both clocks, because the monotonic one misses a virtual machine's pauses. */
  const remainingMs = ({ issued }: CacheEntry) =>
    issued ? issued.lifetimeMs - Math.max(clock.monotonic() - issued.monotonicMs, clock.now() - issued.wallMs) : 0;

  /**
   * Returns the cache entry, creating it if needed, and marks it as most recently used. A full cache evicts its oldest
   * entry that is neither being renewed nor used by a token file. Returns `undefined` if there is no such entry.
   */
  function entryOf(identity: string, audience: string): CacheEntry | undefined {
    const own = cache.get(identity) ?? new Map<string, CacheEntry>();
    const configured = audiencesOf(identity);
    if (!own.has(audience) && !configured.includes(audience) && own.size >= AUDIENCES_KEPT + configured.length) {
      const [oldest] = [...own].find(([name, { pending }]) => !pending && !configured.includes(name)) ?? [];
      if (oldest === undefined) return undefined;
      own.delete(oldest);
    }
    const entry = own.get(audience) ?? { failures: 0, retryAtMs: Number.NEGATIVE_INFINITY };
    own.delete(audience);
    cache.set(identity, own.set(audience, entry));
    return entry;
  }

  /**
   * Starts a renewal if one is due, and returns the cache entry. Returns `undefined` if the host has no certificate for
   * the identity, or the cache is full. A new certificate makes the JWT due, because the JWT refers to that certificate
   * and has the same issuer.
   */
  function renewIfDue(identity: string, audience: string): CacheEntry | undefined {
    const held = findIdentity(state(), identity);
    if (typeof held !== 'object') return void cache.delete(identity);
    const entry = entryOf(identity, audience);
    if (entry === undefined || entry.pending !== undefined || clock.monotonic() < entry.retryAtMs) return entry;
    const isFresh = entry.issued?.chain === held.chain && remainingMs(entry) > (entry.issued.lifetimeMs * 2) / 3;
    if (!isFresh) entry.pending = renew(entry, identity, audience, held);
    return entry;
  }

  async function renew(entry: CacheEntry, identity: string, audience: string, { chain }: Svid): Promise<void> {
    const asked = { wallMs: clock.now(), monotonicMs: clock.monotonic(), chain };
    try {
      entry.issued = { ...(await ports.request({ use: useOf(identity), audience })), ...asked };
      entry.failures = 0;
      issuedCount += 1;
      ports.onIssued();
    } catch (error) {
      const cause = isRollcallError(error) ? String(error.details['cause'] ?? error.code) : 'internal';
      if (entry.failures === 0) ports.log.warn(...problemLine('jwt_svid_unavailable', { identity, cause }));
      entry.retryAtMs = clock.monotonic() + backoffMs(entry.failures, ports.random);
      entry.failures += 1;
    }
    entry.pending = undefined;
  }

  return {
    update: () => {
      for (const { secret, audience } of ports.tokenFiles()) if (audience !== undefined) renewIfDue(secret, audience);
    },
    findIdentity: (identity) => {
      const held = findIdentity(state(), identity);
      const own = cache.get(identity);
      if (typeof held !== 'object' || own === undefined || audiencesOf(identity).length === 0) return held;
      const tokenFor = (audience: string) => {
        const issued = own.get(audience)?.issued;
        return issued?.chain === held.chain ? issued.token : undefined;
      };
      return { ...held, jwts: { revision: issuedCount, tokenFor } };
    },
    fetch: async (identity, audience) => {
      const entry = renewIfDue(identity, audience);
      if (entry === undefined) return undefined;
      const chain = state().durable.certificates.get(useOf(identity))?.current?.chain;
      const awaitsTokenForCurrentChain = entry.issued?.chain !== chain && entry.failures === 0;
      if (remainingMs(entry) < LAST_USE_MS || awaitsTokenForCurrentChain) await entry.pending;
      return remainingMs(entry) > 0 ? entry.issued?.token : undefined;
    },
    problems: () => {
      const isFailing = ports
        .tokenFiles()
        .some(({ secret, audience = '' }) => cache.get(secret)?.get(audience)?.failures);
      return isFailing ? ['jwt_svid_unavailable'] : [];
    },
  };
}
