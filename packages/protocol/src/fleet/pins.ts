/**
 * Schemas for the operator routes that manage pins. A pin is the hub's record of a host's public key, to which the hub
 * encrypts the host's secrets. If a host presents a different key, that change stays pending until an operator approves
 * or rejects it. With trust on first use, the hub pins the first key of a host without a join token.
 */
import { type Static, Type } from 'typebox';
import { count } from '../heartbeat/heartbeat.ts';
import { nullable } from '../schema/nullable.ts';
import { fingerprint, hostId, networkAddress, time, word } from '../schema/text-kinds.ts';
import { hostKeySuite, trustSource, unreadableRows } from './hosts.ts';

/**
 * Facts that help an operator decide on a changed key. The hub observed all of them, except for `claims`, which the
 * agent reports.
 */
export const pinEvidence = Type.Object({
  pinnedKeyLastSeenAt: nullable(time()),
  /** The host still presents the pinned key as well. */
  pinnedKeyStillPublishing: Type.Boolean(),
  /** The hub has detected two running agents that use this host's identity. */
  instancesAlternate: Type.Boolean(),
  addressBefore: nullable(networkAddress()),
  addressNow: nullable(networkAddress()),
  heartbeatsWithNewKey: count(),
  claims: Type.Object({ startup: nullable(word()) }),
});

export const pendingPin = Type.Object({
  host: hostId(),
  pinned: fingerprint(),
  new: fingerprint(),
  firstSeenAt: time(),
  lastSeenAt: time(),
  evidence: pinEvidence,
});
export type PendingPin = Static<typeof pendingPin>;

export const listPinsAnswer = Type.Object({
  pending: Type.Array(pendingPin),
  /** Hosts with an unreadable pending change. The hub refuses decisions on any of their changes. */
  unreadable: Type.Array(hostId()),
});
export type ListPinsAnswer = Static<typeof listPinsAnswer>;

export const showPinAnswer = Type.Object({
  host: hostId(),
  pin: nullable(
    Type.Object({
      fingerprint: fingerprint(),
      trustSource,
      suite: hostKeySuite,
      since: time(),
      lastSeenAt: nullable(time()),
    }),
  ),
  /** When the hub asks the host for a new key. Absent if the key cannot be rotated. */
  rotatesAt: Type.Optional(time()),
  /**
   * The hub has restricted the key, because the host sent an outdated counter, which means that its disk was copied or
   * restored.
   */
  frozen: Type.Optional(Type.Boolean()),
  /**
   * A request to recover the host's credentials that waits for an operator's approval. `because` is `policy`,
   * `excluded_after_leak` or `copied_disk`.
   */
  recovery: Type.Optional(
    Type.Object({
      since: time(),
      from: networkAddress(),
      because: word(),
      /**
       * The host is online, or was seen after the request, so the request probably came from a copy of its disk. Do not
       * approve it.
       */
      otherMachine: Type.Optional(Type.Boolean()),
    }),
  ),
  /** A key that an operator has approved in advance. It is pinned when the host presents it. */
  approved: nullable(fingerprint()),
  pending: Type.Array(pendingPin),
  unreadable: unreadableRows,
});
export type ShowPinAnswer = Static<typeof showPinAnswer>;

export const fingerprintBody = Type.Object({ fingerprint: fingerprint() });

/** Without a fingerprint, rejects all pending keys of the host and withdraws an unused approval. */
export const rejectPinBody = Type.Object({ fingerprint: Type.Optional(fingerprint()) });

export const pinChangeAnswer = Type.Object({
  host: hostId(),
  /** `pinned` (effective immediately), or `when_published` if the hub has not seen this key yet. */
  effect: word(),
  incarnation: count(1),
  pin: nullable(Type.Object({ fingerprint: fingerprint(), trustSource })),
});
export type PinChangeAnswer = Static<typeof pinChangeAnswer>;

/** The risk of turning on trust on first use. */
export const exposureAnswer = Type.Object({
  /** The number of hosts for which an attacker could pin a key without having to race the real host. */
  exposed: count(),
  hosts: Type.Array(
    Type.Object({
      id: hostId(),
      why: word(),
      fingerprint: nullable(fingerprint()),
      address: nullable(networkAddress()),
      firstSeenAt: nullable(time()),
    }),
  ),
  /** Unpinned hosts that currently publish exactly one key, which first use would pin. */
  eligible: Type.Array(Type.Object({ id: hostId(), fingerprint: fingerprint() })),
  examined: count(),
  firstUse: Type.Object({ until: nullable(time()), hosts: count() }),
  /** The cursor for `hosts` and `eligible`. Absent on the last page. */
  next: Type.Optional(hostId()),
});
export type ExposureAnswer = Static<typeof exposureAnswer>;

/** Turns trust on first use on or off. `exposed` is the number of exposed hosts that the operator acknowledges. */
export const acceptFirstUseBody = Type.Union([
  Type.Object({ on: Type.Literal(true), until: time(), exposed: count() }),
  Type.Object({ on: Type.Literal(false) }),
]);
export type AcceptFirstUseBody = Static<typeof acceptFirstUseBody>;

export const acceptFirstUseAnswer = Type.Object({
  until: nullable(time()),
  accepted: Type.Array(Type.Object({ id: hostId(), fingerprint: fingerprint() })),
  exposed: count(),
});
export type AcceptFirstUseAnswer = Static<typeof acceptFirstUseAnswer>;
