/** Keeps JWT-SVIDs for token files and for the Workload API. Its requests never delay a heartbeat. */
import { type ErrorCode, isRollcallError } from '@rollcall/core/errors';
import type { CsrUse } from '@rollcall/core/keys';
import { backoffMs } from '@rollcall/core/liveness';
import type { Clock, Log, Random } from '@rollcall/core/ports';
import type { JwtAnswer, TokenFileConfig } from '@rollcall/protocol';
import { problemLine } from '../reports/problem-line.ts';
import type { AgentState } from '../state/agent-state.ts';
import { findIdentity, useOf } from './held-identities.ts';
import type { FindIdentity, Svid } from './svid.ts';

/** For each identity, so that one program cannot displace the JWTs of another. */
export const AUDIENCES_KEPT = 32;
/** A program needs some time to use a JWT. */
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
  /** Renews the JWTs of token files that are due. Call it on every change of the state, so with every heartbeat. */
  readonly update: () => void;
  /** Like `findIdentity`, with the JWTs of token files. */
  readonly findIdentity: FindIdentity;
  /** Waits for the hub only if there is no valid JWT. */
  readonly fetch: (identity: string, audience: string) => Promise<string | undefined>;
  readonly problems: () => readonly ErrorCode[];
}

interface Slot {
  issued?: JwtAnswer & { readonly wallMs: number; readonly monotonicMs: number; readonly chain: Svid['chain'] };
  pending?: Promise<void> | undefined;
  failures: number;
  retryAtMs: number;
}

export function createJwts(ports: JwtPorts): Jwts {
  const { clock, state } = ports;
  /** By identity and audience, least recently used first. */
  const slots = new Map<string, Map<string, Slot>>();
  let issuedCount = 0;

  const audiencesOf = (identity: string) =>
    ports.tokenFiles().flatMap(({ secret, audience }) => (secret === identity ? (audience ?? []) : []));

  /** The monotonic clock misses the time for which a virtual machine was paused. */
  const leftMs = ({ issued }: Slot) =>
    issued ? issued.lifetimeMs - Math.max(clock.monotonic() - issued.monotonicMs, clock.now() - issued.wallMs) : 0;

  function slotOf(identity: string, audience: string): Slot | undefined {
    const own = slots.get(identity) ?? new Map<string, Slot>();
    const configured = audiencesOf(identity);
    if (!own.has(audience) && !configured.includes(audience) && own.size >= AUDIENCES_KEPT + configured.length) {
      const [oldest] = [...own].find(([name, { pending }]) => !pending && !configured.includes(name)) ?? [];
      if (oldest === undefined) return undefined;
      own.delete(oldest);
    }
    const slot = own.get(audience) ?? { failures: 0, retryAtMs: Number.NEGATIVE_INFINITY };
    own.delete(audience);
    slots.set(identity, own.set(audience, slot));
    return slot;
  }

  /** A new certificate also renews the JWT, which names that certificate and has the same issuer. */
  function renewIfDue(identity: string, audience: string): Slot | undefined {
    const held = findIdentity(state(), identity);
    if (typeof held !== 'object') return void slots.delete(identity);
    const slot = slotOf(identity, audience);
    if (slot === undefined || slot.pending !== undefined || clock.monotonic() < slot.retryAtMs) return slot;
    const isFresh = slot.issued?.chain === held.chain && leftMs(slot) > (slot.issued.lifetimeMs * 2) / 3;
    if (!isFresh) slot.pending = renew(slot, identity, audience, held);
    return slot;
  }

  async function renew(slot: Slot, identity: string, audience: string, { chain }: Svid): Promise<void> {
    const asked = { wallMs: clock.now(), monotonicMs: clock.monotonic(), chain };
    try {
      slot.issued = { ...(await ports.request({ use: useOf(identity), audience })), ...asked };
      slot.failures = 0;
      issuedCount += 1;
      ports.onIssued();
    } catch (error) {
      const cause = isRollcallError(error) ? String(error.details['cause'] ?? error.code) : 'internal';
      if (slot.failures === 0) ports.log.warn(...problemLine('jwt_svid_unavailable', { identity, cause }));
      slot.retryAtMs = clock.monotonic() + backoffMs(slot.failures, ports.random);
      slot.failures += 1;
    }
    slot.pending = undefined;
  }

  return {
    update: () => {
      for (const { secret, audience } of ports.tokenFiles()) if (audience !== undefined) renewIfDue(secret, audience);
    },
    findIdentity: (identity) => {
      const held = findIdentity(state(), identity);
      const own = slots.get(identity);
      if (typeof held !== 'object' || own === undefined || audiencesOf(identity).length === 0) return held;
      const tokenFor = (audience: string) => {
        const issued = own.get(audience)?.issued;
        return issued?.chain === held.chain ? issued.token : undefined;
      };
      return { ...held, jwts: { revision: issuedCount, tokenFor } };
    },
    fetch: async (identity, audience) => {
      const slot = renewIfDue(identity, audience);
      if (slot === undefined) return undefined;
      const chain = state().durable.certificates.get(useOf(identity))?.current?.chain;
      if (leftMs(slot) < LAST_USE_MS || (slot.issued?.chain !== chain && slot.failures === 0)) await slot.pending;
      return leftMs(slot) > 0 ? slot.issued?.token : undefined;
    },
    problems: () => {
      const isFailing = ports
        .tokenFiles()
        .some(({ secret, audience = '' }) => slots.get(secret)?.get(audience)?.failures);
      return isFailing ? ['jwt_svid_unavailable'] : [];
    },
  };
}
