/**
 * Handles `POST /v1/heartbeat`, the request in which each agent regularly reports its state and fetches changes. The
 * hub authenticates the sender, records its report, and then lets each subsystem in `subjects` add to the response.
 *
 * Several agent instances may claim to be the same host, for example after a disk was cloned. The hub tracks one of
 * them. A heartbeat is "followed" if it comes from that instance and uses the host's strongest credential.
 *
 * A heartbeat that changes nothing is served from memory. Any change that the response reports, such as a newly pinned
 * host key, is committed before the response is sent.
 */

import type { IncomingMessage } from 'node:http';
import { RollcallError } from '@rollcall/core/errors';
import { loginTestSpreadMs } from '@rollcall/core/internal/login-test';
import { nextHeartbeatMs } from '@rollcall/core/liveness';
import type { PinAnswer } from '@rollcall/core/pins';
import type { HubTime } from '@rollcall/core/rotation';
import { routes } from '@rollcall/protocol';
import { assertStillAccepted, type Sender } from '../../access/authentication/authenticate.ts';
import { evaluateSender, isOwnCertificate } from '../../access/authentication/strongest-credential.ts';
import { recordUnreadCertificate } from '../../access/authentication/unread-certificate.ts';
import { seeHostToken } from '../../access/host-tokens/see-host-token.ts';
import { sendAuditCheckpoint } from '../../audit/audit-checkpoints.ts';
import { findDatabaseFailure } from '../../database/failures.ts';
import { followInstance, recordClone } from '../../fleet/hosts/follow-instance.ts';
import {
  field,
  type Part,
  postpone,
  type ReceivedHeartbeat,
  type RecordedHeartbeat,
} from '../../fleet/hosts/received-heartbeat.ts';
import { recordInventory, requestInventory } from '../../fleet/inventory/inventory.ts';
import { grantLease } from '../../fleet/leases/leases.ts';
import { renewTicket } from '../../fleet/pools/tickets.ts';
import { offerUpgrade } from '../../fleet/releases/manage-releases.ts';
import { announceCutovers } from '../../fleet/restarts/announce-cutovers.ts';
import { NO_TURNS } from '../../fleet/restarts/grant-restarts.ts';
import { toTime } from '../../http/to-time.ts';
import type { Caches, Hub, Using } from '../../hub.ts';
import { sendIdentities } from '../../keys/certificates/assign-identity.ts';
import { sendNames } from '../../keys/names/grant-names.ts';
import { NO_DELIVERIES, sendDeliveries } from '../../secrets/assignments/due-deliveries.ts';
import { recordProofs } from '../../secrets/assignments/record-proofs.ts';
import { sendVariables } from '../../secrets/assignments/variables.ts';
import { requestPods } from '../../secrets/evidence/record-pods.ts';
import { recordAhead, recordReport } from '../../secrets/evidence/record-report.ts';
import { recordUsage } from '../../secrets/evidence/record-usage.ts';
import { authenticateAndNote } from '../../secrets/evidence/record-uses.ts';
import { recordScan, requestRecheck, requestScan } from '../../secrets/scans/request-scans.ts';
import { answerAdoptions } from '../adopt/answer-adoptions.ts';
import { offerCertificate } from '../certify/certify-host.ts';
import { orderReencryption } from '../encryption-key/order-reencryption.ts';
import { exchangeOrders } from '../issued-login/exchange-orders.ts';
import { evaluateHostKey, pinForIgnored } from '../pin-keys/publish-host-key.ts';
import { collectLostTokens } from '../restore/collect-lost-tokens.ts';
import { takeBackCertificates } from '../restore/take-back-certificates.ts';
import { exchangeLists } from '../restore/take-back-lists.ts';
import { answerStores } from './answer-stores.ts';
import { correctAssignments } from './correct-assignments.ts';
import { grantUnlessEdited } from './hold-edited.ts';
import {
  recordDeclaredLiveness,
  recordLiveness,
  recordOldVersions,
  recordVersions,
  recordWeakerLiveness,
} from './record-liveness.ts';
import { CACHED, type ReceivedBody } from './report-cache.ts';
import {
  findSettled,
  isStillSettled,
  readInputs,
  repeatProofs,
  type SettledSecrets,
  settle,
} from './settled-secrets.ts';
import { answerProofs, withProvenTokens } from './verify-proofs.ts';

type Deps = Using<'liveness' | 'evidence'>;

/** Returns one subsystem's fields of the response, as a JSON fragment. */
type Subject = (hub: Hub, heartbeat: RecordedHeartbeat, settled?: SettledSecrets) => Part;

/**
 * Wraps a subject that visits each secret of the host. While those secrets are settled, which means that nothing about
 * them has changed (see `settled-secrets.ts`), the cheaper `short` returns the same result as `full`.
 */
function perSecret(
  full: Subject,
  short: (settled: SettledSecrets, hub: Hub, heartbeat: RecordedHeartbeat) => Part,
): Subject {
  return (hub, heartbeat, settled) => (settled === undefined ? full(hub, heartbeat) : short(settled, hub, heartbeat));
}

/** Each subject adds its part of the response, in this order. */
const subjects: readonly Subject[] = [
  // First, because it may lock out the sender.
  exchangeLists,
  takeBackCertificates,
  requestInventory,
  requestPods,
  grantLease,
  exchangeOrders,
  collectLostTokens,
  answerAdoptions,
  // Before the deliveries, so that they include the correction.
  perSecret(correctAssignments, () => ''),
  // Restart slots also come before the deliveries, so that those include the assignment for which a program restarts.
  perSecret(grantUnlessEdited, () => NO_TURNS),
  announceCutovers,
  perSecret(sendDeliveries, () => NO_DELIVERIES),
  perSecret(answerProofs, ({ proofsAnswer }) => proofsAnswer),
  perSecret(orderReencryption, ({ rotating }, hub, heartbeat) =>
    rotating.length === 0 ? '' : orderReencryption(hub, heartbeat),
  ),
  requestLoginTests,
  answerStores,
  offerCertificate,
  renewTicket,
  perSecret(requestScan, ({ rotating }, hub, heartbeat) => requestRecheck(hub, heartbeat, rotating)),
  offerUpgrade,
  sendIdentities,
  sendNames,
  sendVariables,
  sendAuditCheckpoint,
];

/**
 * Authenticates the sender, records its report, and returns the response as JSON. Calls `readBody` only after
 * authentication. A sender that has only a shared token receives no secrets. Throws `unauthenticated`, `host_mismatch`
 * if the body specifies a different host than the credential, and the errors of `readBody`.
 */
export async function receiveHeartbeat(
  hub: Hub,
  request: IncomingMessage,
  readBody: (sender: Sender) => Promise<ReceivedBody>,
): Promise<string> {
  let sender = await authenticateAndNote(hub, request, routes.heartbeat.path);
  const body = await readBody(sender);
  if (sender.authMethod !== 'shared-token' && sender.certificate === null) {
    const recording = recordUnreadCertificate(hub, sender.entry, request.socket);
    if (recording !== undefined) await recording;
  }
  const time = hub.clock.read();
  assertStillAccepted(hub, sender, time.nowMs);

  const from = request.socket.remoteAddress ?? '';
  const host = sender.authMethod === 'shared-token' ? sender.declaredHost : sender.entry.id;
  if (body.host !== undefined && body.host !== host) throw new RollcallError('host_mismatch');

  if (sender.authMethod === 'shared-token') {
    recordDeclaredLiveness(hub, { sender, body, from, time });
    return respond(hub, time, { state: 'none' }, NO_DELIVERIES);
  }
  // Use the cache only if the heartbeat has no tokens in its headers. Those are not part of the report, so they can
  // change while the report stays the same.
  const cached = body.proofs?.length && sender.tokens.length === 0 ? body[CACHED] : undefined;
  const inputs = cached && readInputs(hub, sender);
  const settled = inputs && findSettled(hub, { sender, body, from, time }, cached?.settled, inputs);
  sender = settled ? repeatProofs(hub, sender, settled, request) : withProvenTokens(hub, sender, body, request);
  const {
    pin,
    isFollowed = false,
    isStored = false,
  } = await recordHeartbeat(hub, { sender, body, from, time }, settled);
  if (isFollowed) hub.wakeups.noteHeartbeat(sender.entry, request);
  hub.liveness.settleIfUnchanged(sender.entry, time.monotonicMs);

  const heartbeat = { sender, body, from, time, headers: request.headers, pin, isFollowed };
  if (cached && inputs && !settled)
    cached.settled = isFollowed && isStored ? settle(hub, heartbeat, inputs) : undefined;
  return answerHeartbeat(hub, heartbeat, settled);
}

/** Collects the fields of all subjects, and returns the response as JSON. */
async function answerHeartbeat(hub: Hub, heartbeat: RecordedHeartbeat, settled?: SettledSecrets): Promise<string> {
  const { sender, body, time, pin } = heartbeat;
  let isSettled = isStillSettled(hub, sender, settled);
  for (;;) {
    const { serial } = hub.hubKey;
    let fields = '';
    for (const answer of subjects) {
      const part = answer(hub, heartbeat, isSettled ? settled : undefined);
      fields += typeof part === 'string' ? part : await part;
      if (typeof part !== 'string') isSettled &&= isStillSettled(hub, sender, settled);
    }
    // If the hub key was replaced meanwhile, the host would refuse the parts that the old key signed. In that case,
    // build the response again, as if the first one had been lost.
    if (hub.hubKey.serial === serial) return respond(hub, time, pin, fields, body.bundle);
  }
}

/**
 * Records what the hub can believe of a heartbeat, and returns the state of the host's pinned key. A replayed
 * heartbeat, or one from an earlier incarnation of the host, is ignored. `isStored` means that the full report was
 * stored.
 */
async function recordHeartbeat(
  hub: Deps,
  heartbeat: ReceivedHeartbeat,
  settled?: SettledSecrets,
): Promise<{ pin: PinAnswer; isFollowed?: boolean; isStored?: boolean }> {
  const { sender } = heartbeat;
  const { entry } = sender;
  const isFormer = () => sender.incarnation !== entry.incarnation;
  if (isFormer()) {
    hub.counts.add('instances', 'former_incarnation');
    return { pin: pinForIgnored(hub, entry) };
  }
  const strength = evaluateSender(hub, sender);
  // Record this for any instance. Otherwise an attacker who runs the tracked instance could keep the hub from requiring
  // the certificate.
  if (isOwnCertificate(entry, sender.certificate)) entry.certificateExpiresAt ??= sender.certificate.notAfterMs;
  const instance = followInstance(hub, heartbeat, strength);
  if (instance.kind === 'replay') return { pin: pinForIgnored(hub, entry) };
  if (instance.kind === 'clone') await recordClone(hub, heartbeat);

  // Publishing a key changes no pin without an operator, so any credential may publish one.
  const pin = await evaluateHostKey(hub, heartbeat);
  // If an operator had approved this key, pinning it has just started a new incarnation of the host.
  if (isFormer()) return { pin };
  await seeHostToken(hub, sender);
  const isBelieved = strength === 'strongest';
  const isFollowed = instance.moves && isBelieved;
  let isStored = false;
  if (isFollowed && settled !== undefined && isStillSettled(hub, sender, settled)) {
    recordUsage(hub, heartbeat, settled.usage);
    recordLiveness(hub, heartbeat);
  } else {
    recordOldVersions(heartbeat, isBelieved);
    if (isBelieved) isStored = await recordClaims(hub, heartbeat, instance.moves);
    else if (instance.moves) {
      await recordAhead(hub, heartbeat);
      recordWeakerLiveness(hub, heartbeat);
    }
  }
  // Always mark the entry for saving. A second instance leaves signs of a clone, which other replicas need too.
  entry.dirty = true;
  if (isFollowed) recordInventory(heartbeat);
  return { pin, isFollowed, isStored };
}

/**
 * Records all evidence that can complete a rotation phase. Returns `false` if the database's disk is full.
 *
 * Proofs of token versions count from every instance. Otherwise an attacker who sends heartbeats in parallel could keep
 * the host from switching. The status report comes from the followed instance only, so that it does not flap.
 */
async function recordClaims(hub: Deps, heartbeat: ReceivedHeartbeat, isFollowed: boolean): Promise<boolean> {
  recordVersions(hub, heartbeat);
  try {
    if (isFollowed) await recordReport(hub, heartbeat);
    if (isFollowed) recordScan(hub, heartbeat);
    await recordProofs(hub, heartbeat);
    if (isFollowed) recordLiveness(hub, heartbeat);
    return true;
  } catch (error) {
    if (findDatabaseFailure((error as { code?: string }).code) !== 'full') throw error;
    // Respond anyway, because the host still needs its lease, and will repeat its claims. The host comes to count as
    // offline, so that no phase completes based on its old report.
    postpone(hub, 'the hub cannot store the report of a host', heartbeat.sender.entry.id, error);
    return false;
  }
}

/**
 * Builds the response by concatenating JSON strings, because the hub's signed statements are shared by all hosts and
 * already serialized.
 */
function respond(
  hub: Using<'liveness' | 'keys'>,
  time: HubTime,
  pin: PinAnswer,
  fields: string,
  bundle?: string,
): string {
  const now = toTime(time.nowMs);
  const unconfirmed = time.aheadMs === 0 ? '' : ',"timeUnconfirmed":true';
  const heartbeatMs = nextHeartbeatMs(hub.pacing.intervalMs(), hub.random);
  const needsBundle = bundle !== undefined && bundle !== hub.authorities.bundleId;
  const statements = needsBundle ? hub.withBundle(hub.statements()) : hub.statements();
  return `{"time":"${now}"${unconfirmed},"nextHeartbeatMs":${heartbeatMs},"pin":${JSON.stringify(pin)}${fields},"statements":${statements}}`;
}

/**
 * Returns the `testLogins` field, which asks the host to test new database logins. Hosts test only in the accept phase,
 * in which the issuer can tell their logins apart from those of programs.
 */
function requestLoginTests({ secrets, registry }: Caches, { body: { logins } }: ReceivedHeartbeat): Part {
  const due = logins?.map(({ secret }) => secret).filter((secret) => secrets.rotation(secret)?.phase === 'accept');
  if (!due?.length) return '';
  return field('testLogins', {
    secrets: due,
    withinMs: loginTestSpreadMs(registry.size),
  });
}
