/**
 * Evaluates the public key that a host publishes in each heartbeat. The hub encrypts the host's secrets only to its
 * pinned key, and a heartbeat alone never changes the pin. A key other than the pinned one becomes:
 * - pinned, if an operator has approved it or has allowed trust on first use for it;
 * - pending, if the host has a different pin, until an operator approves or rejects it;
 * - observed, if the host has no pin.
 *
 * The decision and its result are stored in one transaction. The answer is cached for later heartbeats with that key.
 */

import { RollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import {
  decidePublication,
  type HeldPin,
  type PinAnswer,
  type PublicationDecision,
  type PublishedKey,
} from '@rollcall/core/pins';
import { HostPublicKey, isDowngrade, parseHostPublicKey } from '@rollcall/core/seal';
import type { HeartbeatBody } from '@rollcall/protocol';
import { type Actor, appendAudit } from '../../audit/audit.ts';
import type { Tx } from '../../database/schema.ts';
import { transact } from '../../database/transaction.ts';
import { awaitOrUnreadable } from '../../database/trust-row.ts';
import { type HostRecord, readHost } from '../../fleet/hosts/host-rows.ts';
import type { ReceivedHeartbeat } from '../../fleet/hosts/received-heartbeat.ts';
import {
  findFirstUse,
  findHostKeys,
  keysInState,
  type ObservedKey,
  toHeldPins,
  writeHostKeys,
} from '../../fleet/pins/host-keys.ts';
import { nullIfNever } from '../../fleet/registry/host-entry.ts';
import { hasOverlapEnded, mayReplaceKey, newKeyDueMs } from '../../fleet/registry/key-age.ts';
import type { HostEntry } from '../../fleet/registry/registry.ts';
import type { Basics, Caches } from '../../hub.ts';
import { queueWrite } from '../../transactions/queue-write.ts';
import { setPin } from './set-pin.ts';

/** A key from a host that authenticated with a host token of its current incarnation. */
interface Publication {
  readonly host: string;
  readonly body: HeartbeatBody;
  readonly from: string;
}

/** Decides on a key that has no cached answer, and reloads the host's registry entry if anything was stored. */
async function publishHostKey(hub: Caches, entry: HostEntry, publication: Publication): Promise<PinAnswer> {
  const sent = readHostKey(publication.body);
  const { decision, changed } =
    decideWithoutKey(hub, entry, sent.published) ??
    (await queueWrite(hub, () => transact(hub.db, (tx) => decide(hub, tx, publication, sent))));
  if (changed) await hub.registry.reload(publication.host);
  recordSeen(hub, { entry, decision, published: sent.published, from: publication.from });
  switch (decision.kind) {
    case 'refused':
      throw new RollcallError('unauthenticated');
    case 'unavailable':
      throw new RollcallError('unavailable', { because: decision.because });
    default:
      return decision.answer;
  }
}

interface Decided {
  readonly decision: PublicationDecision;
  readonly changed: boolean;
}

/**
 * Returns the decision from memory if an active host sent no usable key, because nothing can change then. Returns
 * `undefined` if the decision needs the database.
 */
function decideWithoutKey(hub: Basics, entry: HostEntry, key: PublishedKey): Decided | undefined {
  const { status, isBanned: banned, pinFingerprint: fingerprint, pinTrustSource: trustSource } = entry;
  if ('fingerprint' in key || status !== 'active' || !entry.areKeysReadable) return undefined;
  const pin: HeldPin = trustSource === null ? { state: 'none' } : { state: 'pinned', fingerprint, trustSource };
  const decision = decidePublication(
    { status, banned, pin, approved: null, firstUse: null, pendings: [] },
    { key, with: 'host-token' },
    { firstUseUntilMs: null, nowMs: hub.clock.now(), trustFrozen: hub.trust.problem !== null },
  );
  return { decision, changed: false };
}

async function decide(hub: Caches, tx: Tx, { host: id, body, from }: Publication, sent: SentHostKey): Promise<Decided> {
  const now = hub.clock.now();
  const host = await readHost(tx, hub.vault, id);
  const keys = await awaitOrUnreadable(findHostKeys(tx, hub.vault, id));
  const observed = keys === 'unreadable' ? [] : keysInState(keys, 'observed');
  const { published, key } = withObservedKey(observed, sent);
  const decision = decidePublication(
    toHeldPins(host, keys),
    { key: published, with: 'host-token' },
    {
      firstUseUntilMs: findFirstUse(observed)?.first_use_until ?? null,
      nowMs: now,
      trustFrozen: hub.trust.problem !== null,
    },
  );
  if (key === undefined) return { decision, changed: false };
  switch (decision.kind) {
    case 'pinned': {
      // An operator approved the fingerprint without knowing the key's algorithm. Treat a weaker key as malformed
      // instead of throwing, because the heartbeat itself must succeed.
      if (keys !== 'unreadable' && isDowngrade(keysInState(keys, 'pinned')[0]?.public, key))
        return decide(hub, tx, { host: id, body, from }, { published: { state: 'malformed' } });
      const after = await setPin(hub, tx, host, decision.pin, key);
      await recordPinned(tx, {
        now,
        host: after,
        trustSource: decision.pin.trustSource,
        fingerprint: key.fingerprint,
        from,
      });
      return { decision, changed: true };
    }
    case 'pending':
      if (decision.isNew)
        await recordPending(hub, tx, { now, host: id, key, challenges: decision.challenges, body, from });
      return { decision, changed: decision.isNew };
    case 'observed':
      return { decision, changed: await observe(hub, tx, observed, { now, host: id, key }) };
    default:
      return { decision, changed: false };
  }
}

async function recordPinned(
  tx: Tx,
  taken: { now: number; host: HostRecord; trustSource: string; fingerprint: string; from: string },
): Promise<void> {
  await appendAudit(tx, {
    at: taken.now,
    actor: actorOf(taken.host.id),
    action: 'pin.set',
    target: taken.host.id,
    outcome: 'done',
    details: {
      trustSource: taken.trustSource,
      fingerprint: taken.fingerprint,
      incarnation: taken.host.incarnation,
      from: taken.from,
    },
  });
}

async function recordPending(
  hub: Caches,
  tx: Tx,
  pending: Publication & { readonly now: number; readonly key: HostPublicKey; readonly challenges: string },
): Promise<void> {
  const { now, host, key, challenges, body, from } = pending;
  const entry = hub.registry.get(host);
  await writeHostKeys(tx, hub.vault, [
    {
      host,
      fingerprint: key.fingerprint,
      state: 'pending',
      since: now,
      public: key.bytes,
      challenges,
      address: from,
      startup: body.startup,
      pinned_address: entry?.pinSeenFrom ?? null,
      pinned_last_seen_at: nullIfNever(entry?.pinSeenAt),
    },
  ]);
  await appendAudit(tx, {
    at: now,
    actor: actorOf(host),
    action: 'pin.challenged',
    target: host,
    outcome: 'refused',
    details: { pinned: challenges, published: key.fingerprint, from },
  });
  hub.log.warn('a host published a key that does not match its pinned key; run `rollcall pin show HOST`', {
    host,
    pinned: challenges,
    published: key.fingerprint,
    from,
  });
}

function actorOf(host: string): Actor {
  return { id: host, kind: 'host', authMethod: 'host-token', verified: true };
}

/**
 * Stores a key of a host that has no pin, and returns whether it did. Storing only a few keys per host is enough,
 * because two different keys already exclude the host from first use.
 */
async function observe(
  hub: Basics,
  tx: Tx,
  known: readonly ObservedKey[],
  seen: { readonly now: number; readonly host: string; readonly key: HostPublicKey },
): Promise<boolean> {
  const { now, host, key } = seen;
  const isKnown = known.some(({ fingerprint }) => fingerprint === key.fingerprint);
  if (isKnown || known.length >= limits.observedKeysPerHost) return false;
  await writeHostKeys(tx, hub.vault, [
    {
      host,
      fingerprint: key.fingerprint,
      state: 'observed',
      since: now,
      public: key.bytes,
      first_use_until: null,
    },
  ]);
  return true;
}

/** Caches the result for later heartbeats, and keeps evidence for operators who review a pending key. */
function recordSeen(hub: Basics, { entry, decision, published, from }: Seen): void {
  entry.publishing = 'fingerprint' in published ? published.fingerprint : null;
  entry.unusableKey = published.state === 'malformed';
  if ('counted' in decision && decision.counted !== null) hub.counts.add('publications', decision.counted);
  if (decision.kind === 'pending') recordHeartbeatOfPending(entry, decision.fingerprint, hub.clock.now(), from);
  // Record this use of the pinned key now, in case the host never sends another heartbeat.
  if (decision.kind === 'pinned') {
    entry.pinSeenAt = hub.clock.now();
    entry.pinSeenMonotonic = hub.clock.monotonic();
    entry.pinSeenFrom = from;
  }
  // Never cache `unknown`: it asks the host for its full key, which would hit the same cache entry.
  const isAnswered = 'answer' in decision && decision.answer.state !== 'unknown';
  entry.publication = isAnswered ? { text: textOf(published), answer: decision.answer } : null;
}

interface Seen {
  readonly entry: HostEntry;
  readonly decision: PublicationDecision;
  readonly published: PublishedKey;
  readonly from: string;
}

/** Returns the key's fingerprint or, if it has none, its state. This identifies the key across heartbeats. */
function publicationText(body: HeartbeatBody): string {
  return typeof body.hostKey === 'string' ? body.hostKey : textOf(readHostKey(body).published);
}

function textOf(published: PublishedKey): string {
  return 'fingerprint' in published ? published.fingerprint : published.state;
}

function recordHeartbeatOfPending(entry: HostEntry, fingerprint: string, now: number, from: string): void {
  const seen = entry.pendingHeartbeats.get(fingerprint) ?? { heartbeats: 0, lastSeenAt: 0, address: from };
  seen.heartbeats += 1;
  seen.lastSeenAt = now;
  seen.address = from;
  entry.pendingHeartbeats = new Map(entry.pendingHeartbeats).set(fingerprint, seen);
}

interface SentHostKey {
  readonly published: PublishedKey;
  /** Set only if `published` is valid. */
  readonly key?: HostPublicKey;
}

function readHostKey({ hostKey }: HeartbeatBody): SentHostKey {
  if (hostKey === undefined) return { published: { state: 'none' } };
  if (typeof hostKey === 'string') return { published: { state: 'unknown', fingerprint: hostKey } };
  try {
    return valid(parseHostPublicKey(hostKey));
  } catch {
    return { published: { state: 'malformed' } };
  }
}

/**
 * Completes a bare fingerprint with the stored key, if there is one. The hub stores the full key of a host without a
 * pin when it first sees it. After that, the host sends only the fingerprint.
 */
function withObservedKey(observed: readonly ObservedKey[], sent: SentHostKey): SentHostKey {
  const { published } = sent;
  if (published.state !== 'unknown') return sent;
  const known = observed.find(({ fingerprint }) => fingerprint === published.fingerprint);
  return known === undefined ? sent : valid(new HostPublicKey(known.public));
}

function valid(key: HostPublicKey): SentHostKey {
  return { published: { state: 'valid', fingerprint: key.fingerprint }, key };
}

/**
 * Returns the state of the heartbeat's key for the response, which may also ask the host to replace the key or to erase
 * its former one. An unchanged key gets the cached result without a database query. Throws `unauthenticated` if the
 * host may not publish a key, or `unavailable` if the hub cannot rely on its stored pin.
 */
export async function evaluateHostKey(hub: Caches, heartbeat: ReceivedHeartbeat): Promise<PinAnswer> {
  const { sender, body, from, time } = heartbeat;
  const { entry } = sender;
  const pin = evaluateFromCache(heartbeat) ?? (await publishHostKey(hub, entry, { host: entry.id, body, from }));
  if (entry.publishing === null) entry.withoutKeyAt = time.nowMs;
  if (pin.state !== 'pinned' || hub.trust.problem !== null) return pin;
  const aged: PinAnswer = hasOverlapEnded(hub, entry, time.nowMs) ? { ...pin, eraseFormer: true } : pin;
  return withNextSuite(entry, isNewKeyDue(hub, heartbeat) ? { ...aged, rotate: true } : aged);
}

/**
 * Returns the state of the stored pin, for a heartbeat that the hub does not record, such as a replay. Throws
 * `unavailable` if the pin's row is damaged.
 */
export function pinForIgnored(hub: Basics, entry: HostEntry): PinAnswer {
  return hub.trust.problem === null ? withNextSuite(entry, knownPin(entry)) : knownPin(entry);
}

/**
 * Asks a host with an X25519 key to replace it with an X-Wing key. This uses `nextSuite` instead of `rotate`, which a
 * 0.1.0 agent would answer with another X25519 key, again and again.
 */
function withNextSuite(entry: HostEntry, answer: PinAnswer): PinAnswer {
  return entry.pinSuite === 'x25519' && mayReplaceKey(entry) ? { ...answer, nextSuite: 'x-wing' } : answer;
}

/**
 * Returns whether the host should replace its key, because the key is due or the heartbeat has an outdated proof
 * counter. Such a counter suggests a copied disk, but does not freeze the key, because anyone with the host's token can
 * send it. The request for a new key makes the host repeat its counter together with a proof of its key.
 */
function isNewKeyDue({ settings }: Basics, { sender: { entry }, body, time }: ReceivedHeartbeat): boolean {
  const dueMs = newKeyDueMs(entry, settings.hostKeyMaxAgeMs);
  return dueMs !== null && (time.nowMs >= dueMs || (body.counter ?? 0) < entry.proofs.counter);
}

/** Returns the answer from memory if the key is the pinned one or the same as last time, and otherwise `undefined`. */
function evaluateFromCache({ sender: { entry }, body, from, time }: ReceivedHeartbeat): PinAnswer | undefined {
  const published = publicationText(body);
  if (entry.pinState === 'pinned' && published === entry.pinFingerprint) {
    entry.pinSeenAt = time.nowMs;
    entry.pinSeenMonotonic = time.monotonicMs;
    entry.pinSeenFrom = from;
    entry.publishing = entry.pinFingerprint;
    entry.unusableKey = false;
    return knownPin(entry);
  }
  if (entry.publication?.text !== published) return undefined;
  if (entry.pendingHeartbeats.has(published)) recordHeartbeatOfPending(entry, published, time.nowMs, from);
  return entry.publication.answer;
}

function knownPin(entry: HostEntry): PinAnswer {
  if (entry.pinState === 'unreadable') throw new RollcallError('unavailable', { because: 'pin_unreadable' });
  return entry.pinState === 'pinned' ? { state: 'pinned', fingerprint: entry.pinFingerprint } : { state: 'none' };
}
