/**
 * Handles the `issuers` field of a heartbeat. An issuer is the component of one agent that creates and disables the
 * credentials of a database login or an API key. The hub stores each issuer's report, and sends it the desired state if
 * the issuer does not have it yet. The desired state lists the state that each version should have, and is called
 * `order` in the protocol.
 */

import { findNewRefusals } from '@rollcall/core/internal/issuer-refusals';
import { hasLostLogin, settleEnding } from '@rollcall/core/internal/passes';
import {
  dateReport,
  decideOrder,
  type IssuerEvidence,
  type IssuerOrder,
  issuerId,
  type KeyedOrder,
  openReport,
  orderIdOf,
  sealOrder,
} from '@rollcall/core/issuers';
import type { HeartbeatAnswer, HeartbeatBody } from '@rollcall/protocol';
import { listRemovedGrants } from '../../continuity/trust-changes/removed-grants.ts';
import type { Db, Tx } from '../../database/schema.ts';
import { readSnapshot, transact } from '../../database/transaction.ts';
import { field, type Part, postpone, type RecordedHeartbeat } from '../../fleet/hosts/received-heartbeat.ts';
import { deriveReplyKey, mayReceiveSecrets, readRecipient } from '../../fleet/hosts/sealed-channel.ts';
import type { HostTrust } from '../../fleet/registry/host-entry.ts';
import type { Using } from '../../hub.ts';
import { wouldMisread } from '../../legacy/old-readers.ts';
import { assignmentOf } from '../../secrets/assignments/assignment-entries.ts';
import { isHolder } from '../../secrets/assignments/hosts-ahead.ts';
import { issueAssignments } from '../../secrets/assignments/issue-assignments.ts';
import { findIssuer, type IssuerRecord, writeIssuer } from '../../secrets/issued-login/issuer-record.ts';
import { catchUp, refresh } from '../../transactions/refresh.ts';
import { readOrderFacts, receiveValue } from './issued-value.ts';
import { continueDetour } from './steps/second-pass.ts';

type Deps = Using<'evidence' | 'keys'>;
type Offer = NonNullable<HeartbeatBody['issuers']>[number];
type Answers = NonNullable<HeartbeatAnswer['issuers']>;

/**
 * Returns the `issuers` field of the heartbeat response. Returns an empty string if the host has no issuers, or if the
 * sender is not the tracked agent instance. A failure for one issuer is logged, and omits only that issuer's answer.
 */
export function exchangeOrders(hub: Deps, { sender: { entry }, body, isFollowed }: RecordedHeartbeat): Part {
  // Send no desired state until a restore is accepted. The restored database may ask for a state that the external
  // system has already left behind.
  if (body.issuers === undefined || !isFollowed || hub.trust.problem !== null) return '';
  const answers = body.issuers.map((offer) =>
    exchange(hub, entry, offer).catch((error: unknown) =>
      postpone(hub, 'the hub cannot answer an issuer', entry.id, error),
    ),
  );
  return Promise.all(answers).then((all) => field('issuers', all.flat()));
}

type DueOrder = KeyedOrder & { readonly fingerprint: string };

/** The final desired state. It has no versions, which tells the issuer of a deleted secret to forget its values. */
const LAST_ORDER: IssuerOrder = { versions: [], rotation: null, phase: null, request: null, everyMs: 60_000 };

/**
 * Stores one issuer's report, and returns its answer: the encrypted desired state, only the secret's name if the issuer
 * already has that state, or an empty list if the hub has nothing that it may send to this host.
 */
async function exchange(
  hub: Deps,
  entry: HostTrust,
  { secret, nonce, order, report, canForget }: Offer,
): Promise<Answers> {
  const issuer = await findIssuer(hub, hub.db, secret);
  if (issuer === undefined ? canForget !== true : issuer.host !== entry.id) return [];
  if (wouldMisread(hub, entry.id, secret)) return [];
  if (issuer !== undefined && report !== undefined) await recordReport(hub, entry, secret, report);
  const read = issuer === undefined ? readLastOrder : readOrder;
  const due = await readSnapshot<DueOrder | undefined>(hub.db, (tx) => read(hub, tx, entry, secret));
  if (due === undefined) return [];
  if (orderIdOf(due) === order) return [{ secret }];
  const recipient = await readRecipient(hub, entry);
  if (recipient?.fingerprint !== due.fingerprint) return [];
  const keys = { recipient, hubKey: hub.hubKey, random: hub.random };
  return [{ secret, order: sealOrder(due, { host: entry.id, secret, nonce }, keys) }];
}

/**
 * Returns the current desired state, or `undefined` if this host may not act as the secret's issuer. Reads the database
 * instead of the cache, because a state from a lagging replica would undo a newer one.
 */
async function readOrder(
  hub: Deps,
  db: Db,
  entry: HostTrust,
  secret: string,
): Promise<(DueOrder & { issuer: IssuerRecord }) | undefined> {
  const issuer = await findIssuer(hub, db, secret);
  if (issuer?.host !== entry.id || !mayReceiveSecrets(entry)) return undefined;
  // After a restore, the versions must not be sent to a host that an operator has since replaced as the issuer.
  if (await isFormerIssuer(hub, db, entry, secret)) return undefined;
  const order = decideOrder(await readOrderFacts(hub, db, secret, issuer), hub.clock.now());
  return { ...keyOrder(hub, entry, secret, order), issuer };
}

/**
 * Returns `LAST_ORDER` if the host's removal as the issuer is on record, and otherwise `undefined`. A missing issuer
 * record alone does not prove a deletion, because a restore can lose the record.
 */
async function readLastOrder(hub: Deps, db: Db, entry: HostTrust, secret: string): Promise<DueOrder | undefined> {
  return (await isFormerIssuer(hub, db, entry, secret)) ? keyOrder(hub, entry, secret, LAST_ORDER) : undefined;
}

async function isFormerIssuer({ vault }: Deps, db: Db, { id }: HostTrust, secret: string): Promise<boolean> {
  return (await listRemovedGrants(db, vault))?.includes(`issuer ${secret} ${id}`) === true;
}

/** Adds the key with which the issuer must encrypt its report. The key is specific to this desired state. */
function keyOrder(hub: Deps, entry: HostTrust, secret: string, order: IssuerOrder): DueOrder {
  const replyKey = deriveReplyKey(hub, entry, 'issuer_orders', { secret, order: JSON.stringify(order) });
  return { order, replyKey, fingerprint: entry.pinFingerprint };
}

/**
 * Stores the issuer's report as evidence, accepts a newly created value, and wakes the rotation if something changed.
 * Ignores a report that does not answer the current desired state.
 */
async function recordReport(hub: Deps, entry: HostTrust, secret: string, sealed: string): Promise<void> {
  const stored = await transact(hub.db, async (tx) => {
    const due = await readOrder(hub, tx, entry, secret);
    const report = due && openReport(sealed, due.replyKey);
    if (due === undefined || report === undefined) return undefined;
    const evidence = dateReport(due.issuer.evidence, report, due.order, hub.clock.now());
    await writeIssuer(tx, hub.vault, secret, {
      ...due.issuer,
      evidence,
      endsOn: settleEnding(due.issuer, report, due.order),
    });
    const hasIssued = await issueTestedVersion(hub, tx, secret, due.order, report.accepts);
    const hasMoved = due.issuer.oldPasswords?.detour !== undefined && (await continueDetour(hub, tx, secret));
    return { hasIssued, hasMoved, issuer: due.issuer, evidence, request: due.order.request, created: report.created };
  });
  if (stored === undefined) return;
  const { issuer, evidence, request, created } = stored;
  if (stored.hasMoved) await refresh(hub);
  else if (stored.hasIssued) await catchUp(hub);
  recordCallers(hub, secret, issuer, evidence);
  await receiveValue(hub, secret, request, created);
  if (evidence.refuses.join() !== issuer.evidence?.refuses.join()) hub.samples.wake(secret);
  const isNews = evidence.phase !== issuer.evidence?.phase || evidence.checked !== issuer.evidence?.checked;
  if (created === undefined && !isNews) return;
  hub.samples.wake(secret);
  hub.nudgeRotation();
}

/**
 * In the accept phase, assigns the version that has passed the issuer's tests to the hosts that lack it, and returns
 * whether it issued any assignment. After a restore, hosts that may be ahead of the hub receive a new version only
 * then.
 */
async function issueTestedVersion(
  hub: Deps,
  tx: Tx,
  secret: string,
  { phase, versions }: IssuerOrder,
  accepts: readonly number[],
): Promise<boolean> {
  const tested = versions.find(({ goal, version }) => goal === 'working' && accepts.includes(version));
  if (phase !== 'accept' || tested === undefined) return false;
  const waiting = [...hub.registry.cached()]
    .filter((entry) => isHolder(entry, secret) && !assignmentOf(entry, secret)?.wanted?.accept.includes(tested.version))
    .map(({ id }) => id);
  return waiting.length > 0 && issueAssignments(hub, tx, secret, waiting, { isTested: true });
}

/** Records the accepted and refused logins that are new in the issuer's report. */
function recordCallers(hub: Deps, secret: string, issuer: IssuerRecord, { usage, refuses }: IssuerEvidence): void {
  const { host, evidence: before } = issuer;
  for (const refusal of findNewRefusals(before?.usage?.refusals, usage?.refusals)) {
    const { version, address, userAgent, count, isVersionValid } = refusal;
    if (!hub.secrets.versions(secret).some((one) => one.version === version)) continue;
    // A late report must not restore the refusals that a temporary move to the second login has cleared.
    if (hasLostLogin(issuer, version)) continue;
    const use = { verifier: issuerId(host), address, userAgent, count, atMs: hub.clock.now(), host: null };
    hub.refused.note(secret, version, { ...use, ...(isVersionValid && { isVersionValid }) });
  }
  const known = new Set(before?.usage?.callers.map(({ serial }) => serial));
  for (const { serial, version, address, userAgent, atMs, open } of usage?.callers.toReversed() ?? []) {
    if (known.has(serial) || !hub.secrets.versions(secret).some((one) => one.version === version)) continue;
    const use = { verifier: issuerId(host), address, userAgent, atMs, host: null };
    // Late usage data may be from before the version was disabled.
    const isRefused =
      open === 0 && usage?.delayMs === 0 && refuses.includes(version) && before?.refuses.includes(version);
    if (isRefused) hub.refused.note(secret, version, { ...use, count: 1 });
    else hub.callers.note(secret, { ...use, version });
  }
}
