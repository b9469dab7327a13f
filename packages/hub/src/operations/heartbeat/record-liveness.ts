/**
 * Updates a host's in-memory registry entry from a heartbeat: that the host is online, the state of its certificates,
 * and which versions of its secrets it uses. The hub uses the versions to notice a host that has reverted to an older
 * one. `heartbeat.ts` chooses among these functions according to how strong the sender's credential is. The entries are
 * written to the database later, in batches.
 */

import { isDeepStrictEqual } from 'node:util';
import { errorTable } from '@rollcall/core/errors';
import { isHostFresh } from '@rollcall/core/liveness';
import type { VersionUse } from '@rollcall/core/rotation';
import type { HeartbeatBody } from '@rollcall/protocol';
import type { SharedTokenCaller } from '../../access/authentication/authenticate.ts';
import { isOwnCertificate } from '../../access/authentication/strongest-credential.ts';
import { filterBySecret, findBySecret } from '../../database/by-secret.ts';
import { intern } from '../../database/intern.ts';
import { isBehind } from '../../fleet/hosts/follow-instance.ts';
import type { ReceivedHeartbeat } from '../../fleet/hosts/received-heartbeat.ts';
import { recordUsedVersions, usedVersionOf } from '../../fleet/liveness/used-versions.ts';
import { type HostEntry, isUnproven } from '../../fleet/registry/host-entry.ts';
import type { Caches, Using } from '../../hub.ts';
import { versionIn } from '../../secrets/assignments/value-digests.ts';
import { MASTER } from '../../secrets/versions/secrets.ts';

const NONE: HostEntry['unprovenServers'] = [];

/**
 * Records that the host is online, with its agent version, certificate state and clock skew. Call it only for a
 * heartbeat from the tracked agent instance with the host's strongest credential.
 */
export function recordLiveness(hub: Using<'liveness'>, { sender, body, from, time }: ReceivedHeartbeat): void {
  const { entry, version } = sender;
  setSeen(hub, entry, { sender, body, from, time });
  setAgentVersion(entry, body);
  entry.strongestSeenMonotonic = time.monotonicMs;
  entry.upgrade = body.upgrade;
  if (entry.bundleId !== (body.bundle ?? '')) entry.bundleId = intern(body.bundle ?? '');
  entry.isReissuing =
    body.reissuing === true ||
    (sender.certificate !== null && sender.certificate.authority !== hub.authorities.issuing.id);
  recordServers(entry, body);
  if (entry.revocations !== body.revocations) entry.revocations = body.revocations;
  entry.isReloading = body.reloading === true;
  entry.certificate = sender.certificate;
  entry.certificateExpiresAt = isOwnCertificate(entry, sender.certificate) ? sender.certificate.notAfterMs : null;
  entry.reportsOverdue = body.renewalOverdue === true;
  if (version !== null) entry.version = version;
  entry.nextSpki = body.nextSpki;
  // `sentAt` can match the schema and still be an invalid date, such as day 99.
  const skewMs = Math.round(Date.parse(body.sentAt) - time.nowMs);
  entry.skewMs = Number.isSafeInteger(skewMs) ? skewMs : null;
  hub.counts.skewSeconds.observe(Math.abs(skewMs) / 1_000);
  for (const { reason } of body.refused) {
    // Allow only known labels, so that a host cannot inflate metric cardinality.
    hub.counts.add('delivery_refusals', Object.hasOwn(errorTable, reason) ? reason : 'other');
  }
}

/**
 * Records only that the host is online, for a heartbeat with a weaker credential than the host's strongest. Clears the
 * clock skew, because such a sender's clock must not help to confirm the hub's time.
 */
export function recordWeakerLiveness(hub: Using<'liveness'>, heartbeat: ReceivedHeartbeat): void {
  const { entry, certificate } = heartbeat.sender;
  setSeen(hub, entry, heartbeat);
  entry.certificate = certificate;
  entry.skewMs = null;
}

/**
 * Records a heartbeat that is authenticated only by a shared token, and so merely claims a host id. It marks the host
 * as online only if the host is active and has no stronger credential. Otherwise it records the use of a weaker one.
 */
export function recordDeclaredLiveness(hub: Using<'liveness'>, heartbeat: ReceivedHeartbeat<SharedTokenCaller>): void {
  const { sender, time } = heartbeat;
  const entry = sender.declaredHost === null ? undefined : hub.registry.get(sender.declaredHost);
  if (entry === undefined) return;
  if (entry.status === 'active' && isUnproven(entry)) {
    setSeen(hub, entry, heartbeat);
    setAgentVersion(entry, heartbeat.body);
    entry.version = null;
  } else {
    entry.weakerCredentialSeenAt = time.nowMs;
    entry.dirty = true;
    hub.counts.add('instances', 'weaker_credential');
  }
}

function setSeen(
  { pacing, samples }: Using<'liveness'>,
  entry: HostEntry,
  { sender, from, time }: ReceivedHeartbeat | ReceivedHeartbeat<SharedTokenCaller>,
): void {
  if (!isHostFresh(entry, time.monotonicMs) || entry.authMethod !== sender.authMethod) samples.recordChange(entry.id);
  entry.lastSeenAt = time.nowMs;
  entry.seenMonotonic = time.monotonicMs;
  entry.intervalMs = pacing.intervalMs();
  entry.address = from;
  entry.authMethod = sender.authMethod;
  entry.dirty = true;
}

function setAgentVersion(entry: HostEntry, { agent }: ReceivedHeartbeat['body']): void {
  // Keep the existing string, so that the duplicate is collected in the young generation.
  if (entry.agentVersion !== agent.version) entry.agentVersion = intern(agent.version);
}

/**
 * Records that a host sent an old version after it had switched, which blocks the rotation. Any sender can set this
 * mark (`sentOther`).
 *
 * Only a sender with the host's strongest credential (`isBelieved`) can start to clear the mark, by sending the right
 * version. That resets `isLast`, which means that the old version is the last one that the host sent. The mark itself
 * stays, and blocks the rotation until it is as old as a stale heartbeat. A host that alternates between two versions
 * therefore keeps blocking.
 */
export function recordOldVersions({ sender, time: { monotonicMs } }: ReceivedHeartbeat, isBelieved: boolean): void {
  const { entry, version, tokens } = sender;
  if (version !== null && isBehind(entry, version)) entry.presentedOld = { version, monotonicMs };
  if (tokens.length === 0) return;
  for (const assignment of entry.assignments) {
    const { secret, wanted, sentOther } = assignment;
    const sent = findBySecret(tokens, secret)?.version;
    if (wanted === undefined || sent === undefined || secret === MASTER) continue;
    if (sent === wanted.send) {
      if (sentOther !== null && isBelieved) assignment.sentOther = { ...sentOther, isLast: false };
    } else if (wanted.ackedRevision === wanted.revision)
      assignment.sentOther = { version: sent, monotonicMs, isLast: true };
  }
}

/** Records which versions an authenticated host uses, to notice when it reverts. */
export function recordVersions(hub: Caches, heartbeat: ReceivedHeartbeat): void {
  const { sender, body, from: address, time } = heartbeat;
  const { entry, version, tokens, incarnation } = sender;
  const isMasterBehind = isBehind(entry, version);
  if (tokens.length === 0 && entry.usedVersions === undefined && !isMasterBehind) return;
  const { current } = entry.instances;
  const isLate = current?.instance === body.instance && body.seq < current.seq;
  if (isLate) return;

  // Anyone with the old master key can derive the old host token, so that token alone does not prove a reversion. Such
  // an attacker has neither a certificate nor the instance id.
  const verified = !isMasterBehind || sender.authMethod === 'mtls' || current?.instance === body.instance;
  const isOnline = verified || isHostFresh(entry, time.monotonicMs);
  const useOf = (secret: string, used: number): VersionUse => {
    return { secret, version: used, verified, isTokenOnly: false, address, incarnation, atMs: time.nowMs };
  };
  // The host's row already contains its master key version, so a separate record starts only when the host falls
  // behind.
  if (version !== null && (isMasterBehind || usedVersionOf(entry, MASTER)?.reversion)) {
    const reversion = usedVersionOf(entry, MASTER)?.reversion ?? null;
    const before = { secret: MASTER, had: entry.provenVersion ?? version, isHadVerified: true, reversion };
    recordUsedVersions(hub.secrets, entry, [useOf(MASTER, version)], isOnline, before);
  }
  if (!verified) return;
  const uses = tokens.map(({ secret, version: sent }): VersionUse => {
    const file = findOverwritten(hub, heartbeat, secret, sent);
    const use = useOf(secret, file?.version ?? sent);
    return file === undefined ? use : { ...use, tokenFile: file.name };
  });
  // A reverted host that no longer sends the token at all also counts as repaired.
  for (const { secret, reversion } of entry.usedVersions?.secrets ?? []) {
    if (reversion === null || secret === MASTER || findBySecret(tokens, secret) !== undefined) continue;
    if (findBySecret(body.proofs ?? [], secret) === undefined)
      uses.push(useOf(secret, hub.secrets.stateOf(secret).staying));
  }
  recordUsedVersions(hub.secrets, entry, uses, true);
}

/** Finds a token file in which another program has put an older version than the agent sends. */
function findOverwritten(hub: Caches, { sender, body }: ReceivedHeartbeat, secret: string, sent: number) {
  for (const { name, problem, digest } of filterBySecret(body.tokenFiles ?? [], secret)) {
    if (problem !== 'token_file_drifted' && problem !== 'token_file_in_the_way') continue;
    // Ignore accepted versions in a file that is "in the way". The agent may never have written that file, so it only
    // lags behind.
    const accepted = problem === 'token_file_drifted' ? hub.secrets.accepts(secret) : [];
    const version = versionIn(hub, sender, secret, digest, [...accepted, ...hub.secrets.disabled(secret)]);
    if (version !== null && version < sent) return { name, version };
  }
  return undefined;
}

/**
 * Records the host's servers that are not yet proven to serve the current certificate, and sets `isReissuing` if a
 * probe failed or is pending. That flag is stored in the database, so it still blocks a rotation after a hub restart.
 * Call this after the heartbeat's own `isReissuing` value is set.
 */
function recordServers(entry: HostEntry, body: HeartbeatBody): void {
  const servers = listUnproven(body);
  if (!isDeepStrictEqual(entry.unprovenServers, servers)) entry.unprovenServers = servers;
  entry.isReissuing ||= servers?.some(({ result }) => result !== 'unprobed') === true;
}

/** Returns the servers without a current probe result, or `undefined` if the agent is too old to report them. */
function listUnproven({ served, bundle, reissuing, ticketStamp }: HeartbeatBody): HostEntry['unprovenServers'] {
  // Agents up to 0.3.0 send neither field.
  if (served === undefined) return ticketStamp === undefined ? undefined : NONE;
  return served.flatMap(({ name, result, cause, bundle: probed }) => {
    // A program cannot serve a certificate that its agent does not have yet.
    const isProbeOutdated = probed !== bundle || reissuing === true;
    if (result !== 'unprobed' && isProbeOutdated) return { name, result: 'pending' };
    return result === 'current' ? [] : { name, result, ...(cause !== undefined && { cause }) };
  });
}
