import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { limits } from '../limits.ts';
import { A, B, C, pinned, unpinned, unreadable } from './held.fixture.ts';
import { decideApproval } from './operator-decisions.ts';
import type { Fingerprint, HeldPins, PendingPin } from './pin.ts';
import { decidePublication, type PublicationPolicy, type PublishedKey, type PublishedWith } from './publication.ts';
import type { PublicationDecision } from './publication-decision.ts';

const now = 1_000_000;
const closed: PublicationPolicy = { firstUseUntilMs: null, nowMs: now, trustFrozen: false };
const firstUseOpen: PublicationPolicy = { ...closed, firstUseUntilMs: now + 1 };
const frozen: PublicationPolicy = { ...firstUseOpen, trustFrozen: true };

const hostToken: readonly PublishedWith[] = ['host-token'];
const every: readonly PublishedWith[] = ['shared-token', ...hostToken, 'join-token'];
const nothing: PublishedKey = { state: 'none' };
const malformed: PublishedKey = { state: 'malformed' };

function valid(fingerprint: Fingerprint): PublishedKey {
  return { state: 'valid', fingerprint };
}

/** Only the fingerprint of a key that the hub does not have. */
function unknown(fingerprint: Fingerprint): PublishedKey {
  return { state: 'unknown', fingerprint };
}

/** The parts of a decision that the table compares. */
function summary(decision: PublicationDecision): string {
  switch (decision.kind) {
    case 'pinned': {
      const { fingerprint, trustSource, raisesIncarnation } = decision.pin;
      const parts = ['pinned', fingerprint[0], trustSource];
      if (raisesIncarnation) parts.push('incarnation rises');
      if (decision.alert !== null) parts.push(decision.alert.code);
      return [...parts, decision.answer.state].join(', ');
    }
    case 'seen':
      return `seen, ${decision.answer.state}`;
    case 'pending':
      return `pending ${decision.fingerprint[0]}${decision.isNew ? ', new' : ''}, ${decision.alert?.code ?? 'quiet'}, ${decision.answer.state}`;
    case 'observed':
      return `observed, ${decision.alert?.code ?? 'quiet'}, ${decision.answer.state}`;
    case 'kept':
      return `kept, ${decision.counted ?? 'uncounted'}, ${decision.answer.state}`;
    case 'refused':
      return `refused, ${decision.code}`;
    case 'unavailable':
      return `unavailable, ${decision.because}`;
  }
}

type Case = readonly [
  what: string,
  held: HeldPins,
  key: PublishedKey,
  withs: readonly PublishedWith[],
  policy: PublicationPolicy,
  then: string,
];

const invited: HeldPins = { ...unpinned, status: 'invited' };
const evicted: HeldPins = { ...pinned(A), status: 'evicted' };
const pendingB: PendingPin = { fingerprint: B, challenges: A };
const attackerKeys: readonly PendingPin[] = ['1', '2', '3', '4'].map((digit) => ({
  fingerprint: digit.repeat(64),
  challenges: A,
}));
const acceptedA: HeldPins = { ...unpinned, firstUse: A };
const approvedB: HeldPins = { ...pinned(A), approved: B };

// biome-ignore format: a table
const cases: readonly Case[] = [
  // No pin
  ['the first key with a join token is pinned', invited, valid(A), ['join-token'], closed, 'pinned, a, join-token, pinned'],
  ['a row from before the first join was replayed', { ...pinned(A), status: 'invited' }, valid(B), ['join-token'], closed, 'pinned, b, join-token, incarnation rises, pin_replaced, pinned'],
  ['an active host joins again', unpinned, valid(A), ['join-token'], closed, 'pinned, a, join-token, incarnation rises, pinned'],
  ['first use, accepted key', acceptedA, valid(A), hostToken, firstUseOpen, 'pinned, a, first-use, pinned'],
  ['first use, a key other than the accepted one', acceptedA, valid(B), hostToken, firstUseOpen, 'observed, first_use_other_key, not_accepted'],
  ['first use, accepted key, after the window', acceptedA, valid(A), hostToken, { ...firstUseOpen, nowMs: now + 1 }, 'observed, quiet, not_accepted'],
  ['first use, accepted key, without a window', acceptedA, valid(A), hostToken, closed, 'observed, quiet, not_accepted'],
  ['first use, not accepted for this host', unpinned, valid(A), hostToken, firstUseOpen, 'observed, quiet, not_accepted'],
  ['an agent that publishes no key', unpinned, nothing, hostToken, closed, 'kept, agent_too_old, none'],
  ['an approved key of a host without a pinned key', { ...unpinned, approved: B }, valid(B), hostToken, closed, 'pinned, b, operator, pinned'],
  ['a key other than the approved one', { ...unpinned, approved: B }, valid(A), hostToken, closed, 'observed, quiet, not_accepted'],

  // A shared token does not prove which host sent the key
  ['a shared token pins no key', acceptedA, valid(A), ['shared-token'], firstUseOpen, 'kept, shared_token, not_accepted'],
  ['a shared token adds no pending key', pinned(A), valid(B), ['shared-token'], closed, 'kept, shared_token, not_accepted'],
  ['a shared token does not confirm the pinned key', pinned(A), valid(A), ['shared-token'], closed, 'kept, shared_token, not_accepted'],
  ['a shared token pins no approved key', approvedB, valid(B), ['shared-token'], closed, 'kept, shared_token, not_accepted'],
  ['a shared token without a key', pinned(A), nothing, ['shared-token'], closed, 'kept, shared_token, none'],
  ['a shared token with a malformed key', pinned(A), malformed, ['shared-token'], closed, 'kept, shared_token, none'],

  // Pin A
  ['the pinned key', pinned(A), valid(A), hostToken, closed, 'seen, pinned'],
  ['the pinned key joins again', pinned(A), valid(A), ['join-token'], closed, 'pinned, a, join-token, incarnation rises, pinned'],
  ['another key with a host token', pinned(A), valid(B), hostToken, closed, 'pending b, new, pin_challenged, pending'],
  ['another key for the second time, without an alert', { ...pinned(A), pendings: [pendingB] }, valid(B), hostToken, closed, 'pending b, quiet, pending'],
  ['a different key after a first-use pin', pinned(A, 'first-use'), valid(B), hostToken, firstUseOpen, 'pending b, new, pin_challenged, pending'],
  ['another key that first use had accepted', { ...pinned(A), firstUse: B }, valid(B), hostToken, firstUseOpen, 'pending b, new, pin_challenged, pending'],
  ['another key joins', pinned(A), valid(B), ['join-token'], closed, 'pinned, b, join-token, incarnation rises, pin_replaced, pinned'],
  ['no key anymore', pinned(A), nothing, hostToken, closed, 'kept, uncounted, pinned'],

  // Pendings
  ['a fifth pending key', { ...pinned(A), pendings: attackerKeys }, valid(B), hostToken, closed, 'kept, pending_overflow, pending'],
  ['one of four pending keys', { ...pinned(A), pendings: attackerKeys }, valid('1'.repeat(64)), hostToken, closed, 'pending 1, quiet, pending'],
  ['pending keys for an earlier pinned key do not count', { ...pinned(C), pendings: attackerKeys }, valid(B), hostToken, closed, 'pending b, new, pin_challenged, pending'],

  // Approved by an operator
  ['an approved key is pinned when it is published', approvedB, valid(B), hostToken, closed, 'pinned, b, operator, incarnation rises, pinned'],
  ['an approved key after four pending ones', { ...approvedB, pendings: attackerKeys }, valid(B), hostToken, closed, 'pinned, b, operator, incarnation rises, pinned'],
  ['another key while one is approved', approvedB, valid(C), hostToken, closed, 'pending c, new, pin_challenged, pending'],
  ['the pinned key while another one is approved', approvedB, valid(A), hostToken, closed, 'seen, pinned'],

  // Malformed
  ['a malformed key with a pinned key', pinned(A), malformed, hostToken, closed, 'kept, unusable_key, unusable'],
  ['a malformed key without a pinned key', acceptedA, malformed, hostToken, firstUseOpen, 'kept, unusable_key, unusable'],
  ['a malformed key does not use up a join token', invited, malformed, ['join-token'], closed, 'refused, malformed_key'],
  ['a missing key does not use up a join token', invited, nothing, ['join-token'], closed, 'refused, malformed_key'],

  // Only a fingerprint: the hub asks for the key if it would store it
  ['the fingerprint of the pinned key', pinned(A), unknown(A), hostToken, closed, 'seen, pinned'],
  ['the fingerprint of an approved key', approvedB, unknown(B), hostToken, closed, 'kept, uncounted, unknown'],
  ['the fingerprint that first use accepted', acceptedA, unknown(A), hostToken, firstUseOpen, 'kept, uncounted, unknown'],
  ['a fingerprint without a pinned key', unpinned, unknown(A), hostToken, closed, 'kept, uncounted, unknown'],
  ['the fingerprint of another key', pinned(A), unknown(B), hostToken, closed, 'kept, uncounted, unknown'],
  ['the fingerprint of a pending key', { ...pinned(A), pendings: [pendingB] }, unknown(B), hostToken, closed, 'pending b, quiet, pending'],
  ['the fingerprint of a fifth pending key', { ...pinned(A), pendings: attackerKeys }, unknown(B), hostToken, closed, 'kept, pending_overflow, pending'],
  ['a fingerprint with a shared token', unpinned, unknown(A), ['shared-token'], closed, 'kept, shared_token, not_accepted'],
  ['a fingerprint, frozen', acceptedA, unknown(A), hostToken, frozen, 'kept, trust_frozen, not_accepted'],

  // Unreadable is not absent
  ['unreadable', { ...unreadable, firstUse: A, approved: A }, valid(A), every, firstUseOpen, 'unavailable, pin_unreadable'],
  ['unreadable, and no key', unreadable, nothing, every, closed, 'unavailable, pin_unreadable'],
  ['unreadable, and malformed', unreadable, malformed, every, closed, 'unavailable, pin_unreadable'],

  // Status of the host
  ['invited: refused without a join token', { ...invited, firstUse: A, approved: A }, valid(A), ['shared-token', ...hostToken], firstUseOpen, 'refused, unauthenticated'],
  ['suspended: always refused', { ...pinned(A), status: 'suspended' }, valid(A), every, closed, 'refused, unauthenticated'],
  ['evicted: refused without a join token', evicted, valid(A), ['shared-token', ...hostToken], closed, 'refused, unauthenticated'],
  ['evicted: can join', evicted, valid(B), ['join-token'], closed, 'pinned, b, join-token, incarnation rises, pin_replaced, pinned'],
  ['banned: cannot join', { ...evicted, banned: true }, valid(B), every, closed, 'refused, unauthenticated'],

  // The database may be an older copy
  ['frozen: cannot join, and the join token is not used up', invited, valid(A), ['join-token'], frozen, 'unavailable, trust_frozen'],
  ['frozen: no first use', acceptedA, valid(A), hostToken, frozen, 'kept, trust_frozen, not_accepted'],
  ['frozen: no approved key is pinned', approvedB, valid(B), hostToken, frozen, 'kept, trust_frozen, pending'],
  ['frozen: heartbeats are answered', pinned(A), valid(A), hostToken, frozen, 'seen, pinned'],
];

type Decide = typeof decidePublication;

function failures(decide: Decide): readonly string[] {
  return cases.flatMap(([what, held, key, withs, policy, then]) =>
    withs
      .filter((proof) => summary(decide(held, { key, with: proof }, policy)) !== then)
      .map((proof) => `${what} (${proof})`),
  );
}

describe('a published key', () => {
  for (const [what, held, key, withs, policy, then] of cases) {
    it.each(withs)(`${what} (%s)`, (proof) => {
      expect(summary(decidePublication(held, { key, with: proof }, policy))).toBe(then);
    });
  }

  it('covers every kind of decision', () => {
    const kinds = cases.map(([, held, key, [proof], policy]) => {
      return decidePublication(held, { key, with: proof ?? 'host-token' }, policy).kind;
    });
    expect(new Set(kinds)).toEqual(
      new Set(['pinned', 'seen', 'pending', 'observed', 'kept', 'refused', 'unavailable']),
    );
  });

  it('alerts with both fingerprints, and answers with the pinned one', () => {
    const decision = decidePublication(pinned(A), { key: valid(B), with: 'host-token' }, closed);
    expect(decision).toMatchObject({
      challenges: A,
      alert: { expected: A, published: B },
      answer: { state: 'pending', fingerprint: A },
    });
  });

  it('is counted if it is only observed', () => {
    expect(decidePublication(acceptedA, { key: valid(B), with: 'host-token' }, firstUseOpen)).toStrictEqual({
      kind: 'observed',
      fingerprint: B,
      alert: { code: 'first_use_other_key', expected: A, published: B },
      counted: 'not_accepted',
      answer: { state: 'not_accepted' },
    });
    const unusable = { kind: 'kept', counted: 'unusable_key' };
    const answerTo = (held: HeldPins) => decidePublication(held, { key: malformed, with: 'host-token' }, closed);
    expect(answerTo(unpinned)).toStrictEqual({ ...unusable, answer: { state: 'unusable' } });
    expect(answerTo(pinned(A))).toStrictEqual({ ...unusable, answer: { state: 'unusable', fingerprint: A } });
  });
});

describe('wrong implementations', () => {
  const wrong: Readonly<Record<string, Decide>> = {
    'the latest key wins': (held, publication, policy) => {
      const decision = decidePublication(held, publication, policy);
      if (decision.kind !== 'pending') return decision;
      return decidePublication({ ...held, approved: decision.fingerprint }, publication, policy);
    },
    'unreadable reads as none': (held, publication, policy) =>
      decidePublication(
        held.pin.state === 'unreadable' ? { ...held, pin: { state: 'none' } } : held,
        publication,
        policy,
      ),
    'first use accepts the first key': (held, publication, policy) =>
      decidePublication(
        publication.key.state === 'valid' ? { ...held, firstUse: publication.key.fingerprint } : held,
        publication,
        policy,
      ),
    'pending keys stay when the pinned key changes': (held, publication, policy) => {
      const { pin } = held;
      if (pin.state !== 'pinned') return decidePublication(held, publication, policy);
      const pendings = held.pendings.map((pending) => ({ ...pending, challenges: pin.fingerprint }));
      return decidePublication({ ...held, pendings }, publication, policy);
    },
    'a missing time is an open window': (held, publication, policy) =>
      decidePublication(held, publication, { ...policy, firstUseUntilMs: policy.firstUseUntilMs ?? Number.MAX_VALUE }),
    'every registered host is admitted': (held, publication, policy) =>
      decidePublication({ ...held, status: 'active' }, publication, policy),
    'a shared token counts as a host token': (held, publication, policy) =>
      decidePublication(
        held,
        publication.with === 'shared-token' ? { ...publication, with: 'host-token' } : publication,
        policy,
      ),
    'an approval does not help after four pending keys': (held, publication, policy) =>
      decidePublication(held.pendings.length > 3 ? { ...held, approved: null } : held, publication, policy),
  };

  it('the real function passes every case', () => expect(failures(decidePublication)).toEqual([]));
  it.each(Object.keys(wrong))('%s: fails a case', (name) => {
    expect(failures(wrong[name] as Decide)).not.toEqual([]);
  });
});

describe('no trust from a bearer', () => {
  const fingerprint = fc.constantFrom(A, B, C);
  const maybe = fc.option(fingerprint, { nil: null });
  const held: fc.Arbitrary<HeldPins> = fc.record({
    status: fc.constantFrom('invited', 'active', 'suspended', 'evicted'),
    banned: fc.boolean(),
    pin: fc.oneof(
      fc.constant({ state: 'none' as const }),
      fc.constant({ state: 'unreadable' as const }),
      fc.record({
        state: fc.constant('pinned' as const),
        fingerprint,
        trustSource: fc.constantFrom('join-token' as const, 'first-use' as const, 'operator' as const),
      }),
    ),
    approved: maybe,
    firstUse: maybe,
    pendings: fc.array(fc.record({ fingerprint, challenges: fingerprint }), { maxLength: 6 }),
  });
  const key = fc.oneof(fc.constant(nothing), fc.constant(malformed), fingerprint.map(valid), fingerprint.map(unknown));
  const policy = fc.constantFrom(closed, firstUseOpen, frozen);

  it('a host token pins a key only with an operator’s approval, or by trust on first use for a host without a pinned key', () => {
    let taken = 0;
    fc.assert(
      fc.property(held, key, policy, fc.constantFrom('shared-token', ...hostToken), (held, key, policy, proof) => {
        const decision = decidePublication(held, { key, with: proof }, policy);
        if (decision.kind !== 'pinned') return;
        taken += 1;
        const { fingerprint } = decision.pin;
        const byOperator = held.approved === fingerprint;
        const byFirstUse =
          held.pin.state === 'none' && held.firstUse === fingerprint && policy.firstUseUntilMs !== null;
        expect(byOperator || byFirstUse).toBe(true);
        expect([held.status, policy.trustFrozen, proof === 'shared-token']).toEqual(['active', false, false]);
        expect(key).toEqual(valid(fingerprint));
      }),
      { numRuns: 2_000 },
    );
    expect(taken).toBeGreaterThan(0);
  });

  it('the number of pending keys is limited', () => {
    let state = pinned(A);
    for (let n = 0; n < 10_000; n += 1) {
      const published = n.toString(16).padStart(64, '0');
      const decision = decidePublication(state, { key: valid(published), with: 'host-token' }, closed);
      if (decision.kind !== 'pending') continue;
      const { fingerprint, challenges } = decision;
      state = { ...state, pendings: [...state.pendings, { fingerprint, challenges }] };
    }
    expect(state.pendings).toHaveLength(limits.pendingPinsPerHost);
    expect(decidePublication(state, { key: valid(A), with: 'host-token' }, closed).kind).toBe('seen');
  });
});

describe('replacing a pinned key', () => {
  /** Applies a decision as the hub does. */
  function store(held: HeldPins, decision: PublicationDecision | ReturnType<typeof decideApproval>): HeldPins {
    if (decision.kind === 'recorded') return { ...held, approved: decision.approved };
    if (decision.kind === 'pending') {
      const { fingerprint, challenges } = decision;
      return { ...held, pendings: [...held.pendings, { fingerprint, challenges }] };
    }
    if (decision.kind !== 'pinned') return held;
    const { raisesIncarnation: _, ...pin } = decision.pin;
    return { ...held, pin: { state: 'pinned', ...pin }, approved: null, firstUse: null, pendings: [] };
  }
  const recipientOf = (held: HeldPins) => (held.pin.state === 'pinned' ? held.pin.fingerprint : null);
  const publish = (held: HeldPins, fingerprint: Fingerprint) =>
    store(held, decidePublication(held, { key: valid(fingerprint), with: 'host-token' }, closed));

  it('encrypts to A until an operator approves B, and then only to B', () => {
    const initial = pinned(A);
    expect(recipientOf(initial)).toBe(A);
    const challenged = publish(initial, B);
    expect(recipientOf(challenged)).toBe(A);
    const approved = store(challenged, decideApproval(challenged, B, [B]));
    expect(recipientOf(approved)).toBe(B);
    expect(approved.pendings).toEqual([]);
    // A is now pending like any other key.
    const again = publish(approved, A);
    expect(recipientOf(again)).toBe(B);
    expect(again.pendings).toEqual([{ fingerprint: A, challenges: B }]);
  });

  it('is possible with four pending keys of an attacker', () => {
    const hidden = { ...pinned(A), pendings: attackerKeys };
    expect(publish(hidden, B)).toEqual(hidden);
    const approved = store(
      hidden,
      decideApproval(
        hidden,
        B,
        attackerKeys.map((pending) => pending.fingerprint),
      ),
    );
    expect(recipientOf(approved)).toBe(A);
    expect(recipientOf(publish(approved, C))).toBe(A);
    expect(recipientOf(publish(approved, B))).toBe(B);
  });
});
