/**
 * Decides what the hub does when a host publishes its public key, in a join request or a heartbeat. The hub encrypts
 * secrets only to the host's "pin", the key that it has on record, so this decides whom the hub trusts.
 *
 * A key becomes the pin in three ways: the host joins with a join token, an operator has approved the key, or trust on
 * first use is open for that key. Any other key leaves the pin unchanged. The table `rows` lists all cases.
 */

import assert from 'node:assert/strict';
import type { AuthMethod } from '../auth-methods/auth-method.ts';
import { limits } from '../limits.ts';
import { activePendings, type Fingerprint, type HeldPins, type NewPin } from './pin.ts';
import type { PinAlert, PinAnswer, PublicationDecision } from './publication-decision.ts';

export type PublishedKey =
  | { readonly state: 'none' }
  | { readonly state: 'malformed' }
  /** The host sent only the fingerprint, and the hub does not have the key. */
  | { readonly state: 'unknown'; readonly fingerprint: Fingerprint }
  | { readonly state: 'valid'; readonly fingerprint: Fingerprint };

/** The strongest credential that came with the key, and that the hub has verified. */
export type PublishedWith = AuthMethod | 'join-token';

export interface Publication {
  readonly key: PublishedKey;
  readonly with: PublishedWith;
}

export interface PublicationPolicy {
  /** End of the first-use window by the hub's clock, or `null` if first use is off. */
  readonly firstUseUntilMs: number | null;
  /** The current time by the hub's clock. */
  readonly nowMs: number;
  /** Whether the database may be an older copy. While it may, no key is pinned. */
  readonly trustFrozen: boolean;
}

/**
 * Returns the decision for a published key, which the caller applies. `held` is what the hub has stored about the host.
 * The first matching row of the table decides. Two adjustments follow: nothing is pinned while trust is frozen, and a
 * key that is known only by its fingerprint is requested from the host before it is stored.
 */
export function decidePublication(
  held: HeldPins,
  publication: Publication,
  policy: PublicationPolicy,
): PublicationDecision {
  const facts = [
    isAdmitted(held, publication.with) ? 'admitted' : 'refused',
    held.pin.state,
    relationOf(held, publication.key, policy),
    publication.with,
  ] as const;
  const row = rows.find(([host, holds, published, proof]) => {
    const wanted = [host, holds, published, proof];
    return wanted.every((want, column) => want === '*' || want === facts[column]);
  });
  assert(row !== undefined, `no row for ${facts.join(', ')}`);
  const decided = row[4](held, keyOf(publication));
  const decision = policy.trustFrozen ? withoutPinning(held, decided, publication.with) : decided;
  return publication.key.state === 'unknown' ? askForMissingKey(held, decision) : decision;
}

type Host = 'admitted' | 'refused';
type Relation = 'nothing' | 'malformed' | 'pin' | 'approved' | 'first-use' | 'other';
type Decide = (held: HeldPins, published: Fingerprint) => PublicationDecision;
type Row = readonly [
  host: Host | '*',
  holds: HeldPins['pin']['state'] | '*',
  published: Relation | '*',
  proof: PublishedWith | '*',
  then: Decide,
];

// biome-ignore format: a table
const rows: readonly Row[] = [
  // host       hub has       published    with            then
  ['refused',  '*',          '*',         '*',            refuse],
  ['admitted', 'unreadable', '*',         '*',            answerUnavailable],
  ['admitted', '*',          '*',         'shared-token', ignoreSharedToken],
  ['admitted', '*',          'nothing',   'join-token',   refuseKey],
  ['admitted', '*',          'malformed', 'join-token',   refuseKey],
  ['admitted', '*',          '*',         'join-token',   pinJoined],
  ['admitted', 'none',       'nothing',   '*',            countMissingKey],
  ['admitted', 'pinned',     'nothing',   '*',            keepPin],
  ['admitted', '*',          'malformed', '*',            countUnusableKey],
  ['admitted', '*',          'approved',  '*',            pinApproved],
  ['admitted', 'none',       'first-use', 'host-token',   pinFirstUse],
  ['admitted', 'none',       '*',         '*',            observeKey],
  ['admitted', 'pinned',     'pin',       '*',            recordPinSeen],
  ['admitted', 'pinned',     'other',     '*',            addPending],
];

/**
 * Returns whether the host's status allows the request. An invited or evicted host is admitted only with a join token,
 * which an attacker cannot derive from the master key. A suspended or banned host is refused.
 */
function isAdmitted(held: HeldPins, proof: PublishedWith): boolean {
  switch (held.status) {
    case 'active':
      return true;
    case 'invited':
    case 'evicted':
      return proof === 'join-token' && !held.banned;
    case 'suspended':
      return false;
  }
}

/** Returns how the published key relates to the keys that the hub has stored for the host. */
function relationOf(held: HeldPins, key: PublishedKey, policy: PublicationPolicy): Relation {
  if (key.state === 'none') return 'nothing';
  if (key.state === 'malformed') return 'malformed';
  if (held.pin.state === 'pinned' && key.fingerprint === held.pin.fingerprint) return 'pin';
  if (key.fingerprint === held.approved) return 'approved';
  if (held.pin.state === 'none' && key.fingerprint === held.firstUse && isFirstUseOpen(policy)) return 'first-use';
  return 'other';
}

function isFirstUseOpen({ firstUseUntilMs, nowMs }: PublicationPolicy): boolean {
  return firstUseUntilMs !== null && nowMs < firstUseUntilMs;
}

/** Returns the published fingerprint, or an empty string if the key is missing or malformed. */
function keyOf({ key }: Publication): Fingerprint {
  return 'fingerprint' in key ? key.fingerprint : '';
}

function refuse(): PublicationDecision {
  return { kind: 'refused', code: 'unauthenticated' };
}

function refuseKey(): PublicationDecision {
  return { kind: 'refused', code: 'malformed_key' };
}

function answerUnavailable(): PublicationDecision {
  return { kind: 'unavailable', because: 'pin_unreadable' };
}

/** A shared token does not prove which host sent the key, so the key is ignored. */
function ignoreSharedToken(_held: HeldPins, published: Fingerprint): PublicationDecision {
  return { kind: 'kept', counted: 'shared_token', answer: { state: published === '' ? 'none' : 'not_accepted' } };
}

/**
 * Returns whether a join increases the host's incarnation, the counter that invalidates its earlier credentials. It
 * does so except for an invited host without a pin, because `host add` has already created that host's first
 * incarnation. An invited host that has a pin has joined before, and someone has put its old row back.
 */
export function joinRaisesIncarnation(status: HeldPins['status'] | 'removed', isPinned: boolean): boolean {
  return status !== 'invited' || isPinned;
}

function pinJoined(held: HeldPins, published: Fingerprint): PublicationDecision {
  const pin: NewPin = {
    fingerprint: published,
    trustSource: 'join-token',
    raisesIncarnation: joinRaisesIncarnation(held.status, held.pin.state === 'pinned'),
  };
  return pinKey(pin, replacementAlert(held, published));
}

function pinApproved(held: HeldPins, published: Fingerprint): PublicationDecision {
  const raisesIncarnation = held.pin.state === 'pinned';
  return pinKey({ fingerprint: published, trustSource: 'operator', raisesIncarnation }, null);
}

function pinFirstUse(_held: HeldPins, published: Fingerprint): PublicationDecision {
  return pinKey({ fingerprint: published, trustSource: 'first-use', raisesIncarnation: false }, null);
}

function pinKey(pin: NewPin, alert: PinAlert | null): PublicationDecision {
  return { kind: 'pinned', pin, alert, answer: { state: 'pinned', fingerprint: pin.fingerprint } };
}

function replacementAlert(held: HeldPins, published: Fingerprint): PinAlert | null {
  if (held.pin.state !== 'pinned' || held.pin.fingerprint === published) return null;
  return { code: 'pin_replaced', expected: held.pin.fingerprint, published };
}

function countMissingKey(): PublicationDecision {
  return { kind: 'kept', counted: 'agent_too_old', answer: { state: 'none' } };
}

function keepPin(held: HeldPins): PublicationDecision {
  return { kind: 'kept', counted: null, answer: answerWithPin(held, 'pinned') };
}

function countUnusableKey(held: HeldPins): PublicationDecision {
  return { kind: 'kept', counted: 'unusable_key', answer: answerWithPin(held, 'unusable') };
}

/**
 * Stores the key of a host that has no pin, without trusting it. Raises an alert if first use accepts a different key
 * for the host, because an attacker may be trying to get its own key pinned first.
 */
function observeKey(held: HeldPins, published: Fingerprint): PublicationDecision {
  const other = held.firstUse !== null && held.firstUse !== published;
  return {
    kind: 'observed',
    fingerprint: published,
    alert: other ? { code: 'first_use_other_key', expected: held.firstUse, published } : null,
    counted: 'not_accepted',
    answer: { state: 'not_accepted' },
  };
}

function recordPinSeen(held: HeldPins, published: Fingerprint): PublicationDecision {
  return { kind: 'seen', fingerprint: published, answer: answerWithPin(held, 'pinned') };
}

/**
 * Stores a key that differs from the pin as pending, and raises an alert if the key is new. The number of pending keys
 * per host is limited, so that an attacker cannot fill the database or the log.
 */
function addPending(held: HeldPins, published: Fingerprint): PublicationDecision {
  assert(held.pin.state === 'pinned');
  const challenges = held.pin.fingerprint;
  const answer = answerWithPin(held, 'pending');
  const pendings = activePendings(held);
  const isNew = !pendings.some((pending) => pending.fingerprint === published);
  if (isNew && pendings.length >= limits.pendingPinsPerHost) {
    return { kind: 'kept', counted: 'pending_overflow', answer };
  }
  const alert: PinAlert | null = isNew ? { code: 'pin_challenged', expected: challenges, published } : null;
  return { kind: 'pending', fingerprint: published, challenges, isNew, alert, answer };
}

function answerWithPin(held: HeldPins, state: PinAnswer['state']): PinAnswer {
  return held.pin.state === 'pinned' ? { state, fingerprint: held.pin.fingerprint } : { state };
}

/**
 * Replaces a decision that would pin a key, for use while trust is frozen. A heartbeat is still answered. A join
 * request fails, so that its token can be used later.
 */
function withoutPinning(held: HeldPins, decision: PublicationDecision, proof: PublishedWith): PublicationDecision {
  if (decision.kind !== 'pinned') return decision;
  if (proof === 'join-token') return { kind: 'unavailable', because: 'trust_frozen' };
  return {
    kind: 'kept',
    counted: 'trust_frozen',
    answer: answerWithPin(held, held.pin.state === 'pinned' ? 'pending' : 'not_accepted'),
  };
}

/** Replaces a decision that would store a key that the hub lacks with an answer that asks the host for that key. */
function askForMissingKey(held: HeldPins, decision: PublicationDecision): PublicationDecision {
  const storesKey =
    decision.kind === 'pinned' || decision.kind === 'observed' || (decision.kind === 'pending' && decision.isNew);
  return storesKey ? { kind: 'kept', counted: null, answer: answerWithPin(held, 'unknown') } : decision;
}
