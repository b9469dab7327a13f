/**
 * Handles `POST /v1/key-proof`, in which a host proves that it holds its pinned private key by answering a challenge. A
 * host token is never enough. The request has one of two purposes:
 * - Recovery: a host whose token is no longer accepted receives the current one.
 * - Key rotation: the host replaces its pinned key with `nextKey`.
 *
 * Each proof includes a counter. An outdated counter shows that the host's disk was copied or restored, and freezes the
 * key: it can no longer be rotated, and recovery needs an operator's approval.
 */

import { RollcallError } from '@rollcall/core/errors';
import { isHostFresh } from '@rollcall/core/liveness';
import { decideKeyProof, type ProofDecision, type ProofHistory } from '@rollcall/core/pins';
import { type HostPublicKey, isDowngrade, keyProofSubject, parseHostPublicKey } from '@rollcall/core/seal';
import type { KeyProofAnswer, KeyProofBody } from '@rollcall/protocol';
import { type AuditEntry, appendAudit } from '../../audit/audit.ts';
import type { Tx } from '../../database/schema.ts';
import { transact } from '../../database/transaction.ts';
import {
  actingHost,
  assertNotExpired,
  bytesOf,
  lacksToken,
  newestVersionOf,
  type ProvenHost,
} from '../../fleet/key-proofs/proven-host.ts';
import { deleteHostKeys, findHostKeys, historyOf, writePin } from '../../fleet/pins/host-keys.ts';
import { issueTicket } from '../../fleet/pools/tickets.ts';
import type { Basics, Using } from '../../hub.ts';
import { dueDeliveries } from '../../secrets/assignments/due-deliveries.ts';
import { issueAssignments } from '../../secrets/assignments/issue-assignments.ts';
import { listRotationsOf } from '../../secrets/rotation/rotations.ts';
import { readCurrentMasterVersion } from '../../secrets/versions/master-versions.ts';
import { MASTER } from '../../secrets/versions/secrets.ts';
import { refresh } from '../../transactions/refresh.ts';
import { recoveryOf } from '../show-fleet/show-host.ts';
import { readmit } from '../turnover/return-host.ts';

interface KeyProofCall {
  readonly body: KeyProofBody;
  readonly authorization?: string | undefined;
  readonly from: string;
  /** Throws `too_many_requests`. Called after the proof, so that an attacker cannot use up the host's limit. */
  readonly checkRateLimit: (host: string) => void;
}

/**
 * Performs the recovery or key rotation, and returns the pinned fingerprint and any secrets to deliver. Throws
 * `unauthenticated` unless the caller proves the pinned key of an active host. After that proof, errors are specific,
 * such as `host_key_frozen`, `recovery_needs_approval`, `recovery_required` and `host_key_downgrade`.
 */
export async function proveKey(hub: Using<'keys' | 'pools' | 'evidence'>, call: KeyProofCall): Promise<KeyProofAnswer> {
  const { body, authorization, from, checkRateLimit } = call;
  const { host, counter, attempt } = body;
  const next = body.nextKey === undefined ? undefined : parseHostPublicKey(body.nextKey);
  const subject = keyProofSubject({ counter, attempt: bytesOf(attempt) }, next);
  const presented = { id: bytesOf(body.id), answer: bytesOf(body.answer) };
  const proven = hub.challenges.verify(presented, { host, subject, nowMs: hub.clock.now() });
  checkRateLimit(host);
  await hub.secrets.catchUp();

  const wants = next === undefined ? 'recovery' : 'rotation';
  // Refusals are thrown after the commit, because they may have frozen the key or asked for an approval.
  const decision = await transact(hub.db, async (tx) => {
    if (wants === 'recovery') await readmit(hub, tx, body, proven.fingerprint, from);
    const acting = await actingHost(hub, tx, host, proven);
    // Refuse until the restore is accepted. A restored database may contain a key that the host has replaced since.
    if (hub.trust.problem !== null) throw new RollcallError('unavailable', { because: 'trust_frozen' });
    if (next !== undefined && isDowngrade(acting.pin.public, next)) throw new RollcallError('host_key_downgrade');
    if (next !== undefined) await assertNotExpired(hub, tx, acting, authorization);
    const decided = decideKeyProof(
      historyOf(acting.pin),
      { wants, counter, attempt, counterAtChallenge: proven.counter },
      {
        policy: hub.settings.recovery,
        isExcludedAfterLeak: await isExcludedAfterLeak(hub, tx, acting),
        nowMs: hub.clock.now(),
      },
    );
    await store({ hub, tx, ...acting, authorization, from, counter }, decided, next);
    return decided;
  });
  hub.counts.add(wants === 'recovery' ? 'recoveries' : 'key_rotations', decision.kind);
  // The trust record must contain the new key before the host relies on it.
  if (next !== undefined) await refresh(hub);
  const entry = await hub.registry.reload(host);
  if (decision.kind !== 'granted') throw new RollcallError(refusals[decision.kind]);
  const fingerprint = next?.fingerprint ?? proven.fingerprint;
  if (entry?.pinFingerprint !== fingerprint) throw new RollcallError('unauthenticated');
  // The next heartbeat shows which shared tokens the host lacks.
  const deliveries = wants === 'recovery' ? await dueDeliveries(hub, entry, {}, new Set([MASTER])) : [];
  return { attempt, fingerprint, deliveries: [...deliveries], ...(await issueTicket(hub, entry)) };
}

const refusals = {
  late: 'unauthenticated',
  frozen: 'host_key_frozen',
  needs_approval: 'recovery_needs_approval',
} as const;

/**
 * Returns whether the host was excluded from a master key rotation after a leak. The operator then continued without
 * this host, possibly because the leak came from it.
 */
async function isExcludedAfterLeak({ vault }: Basics, tx: Tx, acting: ProvenHost): Promise<boolean> {
  const newest = newestVersionOf(acting);
  const missed = (await listRotationsOf(tx, vault, MASTER)).filter(({ to }) => to > newest);
  return missed.some(({ reason, excluded }) => reason === 'leak' && excluded.includes(acting.host.id));
}

interface Change extends ProvenHost {
  readonly hub: Using<'keys'>;
  readonly tx: Tx;
  readonly authorization: string | undefined;
  readonly from: string;
  /** The counter in the request. */
  readonly counter: number;
}

/** Stores the outcome: a newly frozen key, a granted recovery or rotation, or a request for approval. */
async function store(change: Change, decision: ProofDecision, next: HostPublicKey | undefined): Promise<void> {
  const { hub, tx, host, pin, from } = change;
  const { history } = decision;
  if (history.isFrozen && !historyOf(pin).isFrozen) {
    await writePin(tx, hub.vault, pin, history);
    await auditProof(change, 'pin.frozen', 'refused', { expected: history.counter });
    hub.log.warn('a host sent an outdated counter: its disk was copied or restored; run `rollcall pin show HOST`', {
      host: host.id,
      from,
    });
  }
  if (decision.kind === 'granted')
    await (next === undefined ? recover(change, history) : rotate(change, history, next));
  if (decision.kind !== 'needs_approval') return;
  const { because } = decision;
  const asked = { because, lacksToken: lacksToken(hub, change, change.authorization) };
  const entry = hub.registry.get(host.id);
  const state = entry === undefined ? 'ended' : recoveryOf(hub, entry, history);
  const lackedToken = history.waiting?.lacksToken === true;
  // A request without a valid token may be the only evidence of a copied disk, so a request with one never replaces it.
  if (lackedToken && !asked.lacksToken) return;
  // A waiting host asks every minute, so do not record the same request again.
  if (state !== 'ended' && history.waiting?.because === because && lackedToken === asked.lacksToken) return;
  await writePin(tx, hub.vault, pin, { ...history, waiting: { atMs: hub.clock.now(), from, ...asked } });
  const hostOnline = entry !== undefined && isHostFresh(entry, hub.clock.monotonic());
  await auditProof(change, 'host.recovery_requested', 'refused', { ...asked, hostOnline });
}

async function recover(change: Change, history: ProofHistory): Promise<void> {
  const { hub, tx, host, pin } = change;
  const grantedVersion = await readCurrentMasterVersion(tx, hub.vault);
  // A restored database may contain only a version that has been retired since. The host must not go back to it.
  if (!hub.secrets.isAccepted(MASTER, grantedVersion))
    throw new RollcallError('unavailable', { because: 'master_ended' });
  await writePin(tx, hub.vault, pin, { ...history, grantedVersion });
  // After a restore, the host may be ahead of the stored revisions. It accepts new ones, which have a later epoch.
  await issueAssignments(hub, tx, MASTER, [host.id], { always: true });
  await auditProof(change, 'host.recovered', 'done', { version: grantedVersion });
}

/** Replaces the pinned key. The incarnation and the trust source stay the same, because the same host holds the key. */
async function rotate(change: Change, history: ProofHistory, next: HostPublicKey): Promise<void> {
  const { hub, tx, host, pin } = change;
  const { fingerprint } = next;
  // The host repeats a request whose response was lost.
  if (fingerprint === pin.fingerprint) return writePin(tx, hub.vault, pin, history);
  for (const key of await findHostKeys(tx, hub.vault, host.id)) {
    // An attacker with the old key must not undo or preempt an operator's approval, which would also start a new
    // incarnation.
    if (key.fingerprint === fingerprint) throw new RollcallError('malformed_key', { what: 'nextKey' });
    if (key.state !== 'approved') await deleteHostKeys(tx, host.id, key.fingerprint);
  }
  const rotated = { ...pin, fingerprint, public: next.bytes, since: hub.clock.now() };
  await writePin(tx, hub.vault, rotated, {
    ...history,
    generation: (history.generation ?? 0) + 1,
    isRotationRequested: false,
    // A copy of the disk cannot use the new key, but the evidence of that copy stays until an operator has acted.
    waiting: history.isRotationRequested ? null : history.waiting,
  });
  await auditProof(change, 'pin.rotated', 'done', { fingerprint, replaces: pin.fingerprint });
}

async function auditProof(
  { hub, tx, host, from, counter }: Change,
  action: string,
  outcome: AuditEntry['outcome'],
  details: AuditEntry['details'],
): Promise<void> {
  await appendAudit(tx, {
    at: hub.clock.now(),
    actor: { id: host.id, kind: 'host', authMethod: 'pinned-key', verified: true },
    action,
    target: host.id,
    outcome,
    details: { ...details, counter, from },
  });
}
