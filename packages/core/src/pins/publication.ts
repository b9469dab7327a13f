/** Decides what happens when a host publishes its key. All cases are rows of one table. */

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

/** The strongest *verified* proof with the key. */
export type PublishedWith = AuthMethod | 'join-token';

export interface Publication {
  readonly key: PublishedKey;
  readonly with: PublishedWith;
}

export interface PublicationPolicy {
  /** End of the first-use window by the hub's clock, or `null` if first use is off. */
  readonly firstUseUntilMs: number | null;
  /** Hub time. */
  readonly nowMs: number;
  /** The database may be an older copy, so no pinned key may change. */
  readonly trustFrozen: boolean;
}

/** The first matching row of the table decides. */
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
type Then = (held: HeldPins, published: Fingerprint) => PublicationDecision;
type Row = readonly [
  host: Host | '*',
  holds: HeldPins['pin']['state'] | '*',
  published: Relation | '*',
  proof: PublishedWith | '*',
  then: Then,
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
  ['admitted', 'none',       'nothing',   '*',            noteMissingKey],
  ['admitted', 'pinned',     'nothing',   '*',            keepPin],
  ['admitted', '*',          'malformed', '*',            noteUnusableKey],
  ['admitted', '*',          'approved',  '*',            pinApproved],
  ['admitted', 'none',       'first-use', 'host-token',   pinFirstUse],
  ['admitted', 'none',       '*',         '*',            observeKey],
  ['admitted', 'pinned',     'pin',       '*',            notePin],
  ['admitted', 'pinned',     'other',     '*',            addPending],
];

/** Invited and evicted hosts can only join. An attacker with the master key cannot do that. */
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

/** How the published key relates to the host's record. */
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

/** Empty if there is no key. The functions for those rows do not use it. */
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
 * Joining starts a new incarnation, except for an invited host: `host add` has created its first one. An invited host
 * with a pinned key has joined before, and someone has replayed its old row.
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

function noteMissingKey(): PublicationDecision {
  return { kind: 'kept', counted: 'agent_too_old', answer: { state: 'none' } };
}

function keepPin(held: HeldPins): PublicationDecision {
  return { kind: 'kept', counted: null, answer: answerWithPin(held, 'pinned') };
}

function noteUnusableKey(held: HeldPins): PublicationDecision {
  return { kind: 'kept', counted: 'unusable_key', answer: answerWithPin(held, 'unusable') };
}

/** A key other than the accepted one may come from an attacker who tries to be first, so it raises an alert. */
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

function notePin(held: HeldPins, published: Fingerprint): PublicationDecision {
  return { kind: 'seen', fingerprint: published, answer: answerWithPin(held, 'pinned') };
}

/** The number of pending keys is limited, so an attacker cannot fill the database or the log. */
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

/** While trust is frozen, heartbeats are still answered. A join request fails, so that its token can be used later. */
function withoutPinning(held: HeldPins, decision: PublicationDecision, proof: PublishedWith): PublicationDecision {
  if (decision.kind !== 'pinned') return decision;
  if (proof === 'join-token') return { kind: 'unavailable', because: 'trust_frozen' };
  return {
    kind: 'kept',
    counted: 'trust_frozen',
    answer: answerWithPin(held, held.pin.state === 'pinned' ? 'pending' : 'not_accepted'),
  };
}

/** If the decision would store the key, the hub asks the host for the key first. */
function askForMissingKey(held: HeldPins, decision: PublicationDecision): PublicationDecision {
  const storesKey =
    decision.kind === 'pinned' || decision.kind === 'observed' || (decision.kind === 'pending' && decision.isNew);
  return storesKey ? { kind: 'kept', counted: null, answer: answerWithPin(held, 'unknown') } : decision;
}
