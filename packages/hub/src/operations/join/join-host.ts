/**
 * Handles a machine's request to join the fleet with a pool token or a join token. Joining pins the machine's host key,
 * which means that the hub records the public key and encrypts the host's secrets to it from then on. A request with a
 * pool token is passed to `admit-to-pool.ts`. A join token works once for each host that it lists. An identical retry
 * succeeds for a short time, and any other reuse is audited and refused.
 */

import { hash } from 'node:crypto';
import { decodeBase64url } from '@rollcall/core/bytes';
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import { describePoolRefusal } from '@rollcall/core/internal/turnover';
import { HOST_PUBLIC_KEY_BYTES, matchesPoolPattern } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import { decidePublication, type PublicationDecision } from '@rollcall/core/pins';
import { type HostPublicKey, parseHostPublicKey } from '@rollcall/core/seal';
import type { JoinAnswer, JoinBody } from '@rollcall/protocol';
import { verifyCertificateRequest } from '@rollcall/x509';
import { type AuditEntry, appendAudit } from '../../audit/audit.ts';
import type { Tx } from '../../database/schema.ts';
import { transact } from '../../database/transaction.ts';
import { awaitOrUnreadable } from '../../database/trust-row.ts';
import { findHost, type HostRecord } from '../../fleet/hosts/host-rows.ts';
import { findHostKeys, toHeldPins } from '../../fleet/pins/host-keys.ts';
import { withPoolIdentities } from '../../fleet/pools/pool-identities.ts';
import { findMember, findPool } from '../../fleet/pools/pool-rows.ts';
import { findProvenToken } from '../../fleet/pools/pool-tokens.ts';
import { NEVER } from '../../fleet/registry/host-entry.ts';
import type { Basics, Caches, Using } from '../../hub.ts';
import { isOutdated } from '../pin-keys/repair-rows.ts';
import { setPin } from '../pin-keys/set-pin.ts';
import { admitToPool } from './admit-to-pool.ts';
import { answerJoin, type JoinCertificate } from './answer-join.ts';
import { byJoinToken, type JoiningHost, type JoinMethod, type JoinRequest } from './join-method.ts';

/** The minimum interval between two alerts about the reuse of one host's join token. */
export const TOKEN_REUSE_ALERT_MS = 600_000; // 10 min

/**
 * Admits the machine, and returns the join response. Throws the same `unauthenticated` for a wrong, expired, revoked or
 * used token, so that the response does not reveal the cause. Throws `malformed_request` or `malformed_key` for invalid
 * input.
 */
export async function joinHost(
  hub: Using<'evidence' | 'keys' | 'pools'>,
  body: JoinBody,
  from: string,
): Promise<JoinAnswer> {
  const request = decodeRequest(body);
  // Another replica may have just issued the pool token.
  await hub.registry.catchUp();
  const proven = findProvenToken(hub.pools.all(), request);
  if (proven !== undefined) {
    // Anyone with the token can make a proof for any public key, so a retry must also repeat the certificate request.
    const instance = hash('sha256', `${body.hostKey.public} ${body.csr ?? ''}`);
    const { host, hostKey } = body;
    return admitToPool(hub, {
      ...proven,
      method: 'pool-token',
      host,
      hostKey,
      instance,
      certificate: certificateOf(request),
      from,
    });
  }
  const admission = await transact(hub.db, (tx) => admit(hub, tx, byJoinToken, body, from)).catch((error: unknown) => {
    if (isRollcallError(error, 'unauthenticated')) recordEndedToken(hub, body.host, from);
    throw error;
  });
  if (admission.outcome === 'joined') return answerJoin(hub, admission.host, admission.certificate, from);
  const { host, outcome } = admission;
  const entry = await hub.registry.reload(host);
  if (outcome === 'spent') {
    hub.log.warn(
      'a machine tried to join with a used join token; check that both this machine and the one that used the token first are yours',
      { host, from },
    );
    if (entry !== undefined) entry.tokenReuseAlertedAt = hub.clock.monotonic();
  }
  throw new RollcallError('unauthenticated');
}

/**
 * Records a failed join as a possible use of an expired or revoked pool token. The hub no longer has the key of such a
 * token, so it guesses the pool from the longest host pattern that matches the id.
 */
function recordEndedToken({ pools }: Using<'pools'>, host: string, from: string): void {
  const matching = pools.all().filter(({ hosts }) => matchesPoolPattern(hosts, host));
  const longest = Math.max(...matching.map(({ hosts }) => hosts.length));
  for (const { name } of matching.filter(({ hosts }) => hosts.length === longest))
    pools.recordRefusal(name, describePoolRefusal('token_ended', name, host), from);
}

type Admission =
  | { readonly outcome: 'joined'; readonly host: HostRecord; readonly certificate: JoinCertificate | undefined }
  /**
   * `spent`: the token was already used. `spent again`: the same, but without an alert, because one was raised
   * recently.
   */
  | { readonly outcome: 'spent' | 'spent again'; readonly host: string };

/** The context of one join attempt. `actor` is the host whose proof was verified. */
type Attempt = Pick<AuditEntry, 'at' | 'actor'> & Pick<JoiningHost, 'spend'> & { readonly from: string };

async function admit(hub: Caches, tx: Tx, method: JoinMethod, body: JoinBody, from: string): Promise<Admission> {
  const at = hub.clock.now();
  const request = decodeRequest(body);
  const joining = await method.verify(hub, tx, request, at);
  const { id, earlierUse, spend } = joining;
  const certificate = certificateOf(request);
  let host = await findHost(tx, hub.vault, id);
  if (host === undefined) throw new RollcallError('unauthenticated');
  const isValid = joining.isValid && !(await isOutdated(hub, tx, host));
  const attempt: Attempt = { at, from, spend, actor: { id, kind: 'host', authMethod: method.name, verified: true } };

  if (earlierUse === undefined) {
    if (!isValid) throw new RollcallError('unauthenticated');
    host = await pinKey(hub, tx, host, parseOrMalformed(body.hostKey.suite, request.hostPublicKey), attempt);
  } else {
    // The response may have been lost, so an identical retry succeeds for a limited time. Anything else is reuse.
    const { atMs, isSameKey } = earlierUse;
    const isRetry = isSameKey && atMs !== null && at - atMs < limits.joinRepeatMs;
    if (!isRetry || !isValid || host.status !== 'active') return recordReuse(hub, tx, attempt, isSameKey);
  }
  return { host, outcome: 'joined', certificate };
}

function certificateOf({ csr, csrUse }: JoinRequest): JoinCertificate | undefined {
  return csr && { request: verifyCertificateRequest(csr), use: csrUse };
}

function decodeRequest(body: JoinBody): JoinRequest {
  const hostPublicKey = decodeBase64url(body.hostKey.public);
  const instance = decodeBase64url(body.instance);
  const proof = decodeBase64url(body.proof);
  if (!hostPublicKey || !HOST_PUBLIC_KEY_BYTES.includes(hostPublicKey.length) || !instance || !proof)
    throw new RollcallError('malformed_request');
  const request = { host: body.host, hostPublicKey, instance, proof };
  // `csr` and `use` must both be present, or neither.
  if (body.csr === undefined && body.use === undefined) return request;
  const csr = decodeBase64url(body.csr ?? '');
  if (csr === undefined || csr.length === 0 || body.use === undefined) throw new RollcallError('malformed_request');
  return { ...request, csr, csrUse: body.use };
}

/** Uses up the token, pins the key and audits the join. Returns the updated host, and throws if the pin is refused. */
async function pinKey(
  hub: Basics,
  tx: Tx,
  host: HostRecord,
  key: HostPublicKey | undefined,
  { at, actor, from, spend }: Attempt,
): Promise<HostRecord> {
  const currentPins = toHeldPins(host, await awaitOrUnreadable(findHostKeys(tx, hub.vault, host.id)));
  const decision = decidePublication(
    currentPins,
    { key: key ? { state: 'valid', fingerprint: key.fingerprint } : { state: 'malformed' }, with: 'join-token' },
    { firstUseUntilMs: null, nowMs: at, trustFrozen: hub.trust.problem !== null },
  );
  const { pin, alert } = asPinned(decision);
  if (key === undefined) throw new RollcallError('malformed_key');

  await spend();
  // An eviction removed the identities that the host had through its pool, so restore them.
  const member = host.status === 'evicted' ? await findMember(tx, hub.vault, host.id) : undefined;
  const { identities } = withPoolIdentities(
    { ...host, status: 'active' },
    { to: member && (await findPool(tx, hub.vault, member.pool)) },
  );
  const after = await setPin(hub, tx, { ...host, identities }, pin, key);
  const { fingerprint } = key;
  const replaced =
    currentPins.pin.state === 'pinned' && currentPins.pin.fingerprint !== fingerprint
      ? currentPins.pin.fingerprint
      : null;
  const details = { fingerprint, incarnation: after.incarnation, from, replaced };
  await appendAudit(tx, { at, actor, action: 'host.joined', target: host.id, outcome: 'done', details });
  if (alert !== null)
    hub.log.warn(
      'a host joined again with a new key, which replaced its pinned key; check that an operator intended this',
      { host: host.id, ...alert },
    );
  return after;
}

/** Audits the reuse of a join token, at most once per `TOKEN_REUSE_ALERT_MS` for each host. */
async function recordReuse(hub: Caches, tx: Tx, { at, actor, from }: Attempt, sameKey: boolean): Promise<Admission> {
  const host = actor.id;
  // An attacker who found a used token could fill the disk with audit records.
  const alertedAt = hub.registry.get(host)?.tokenReuseAlertedAt ?? NEVER;
  if (hub.clock.monotonic() - alertedAt < TOKEN_REUSE_ALERT_MS) return { host, outcome: 'spent again' };
  const details = { from, sameKey };
  await appendAudit(tx, { at, actor, action: 'host.join_token_reused', target: host, outcome: 'refused', details });
  return { host, outcome: 'spent' };
}

function asPinned(decision: PublicationDecision): Extract<PublicationDecision, { kind: 'pinned' }> {
  switch (decision.kind) {
    case 'pinned':
      return decision;
    case 'refused':
      throw new RollcallError(decision.code);
    case 'unavailable':
      throw new RollcallError('unavailable', { because: decision.because });
    default:
      throw new RollcallError('internal', {}, { cause: new Error(`unexpected decision for a join: ${decision.kind}`) });
  }
}

function parseOrMalformed(suite: string, bytes: Uint8Array): HostPublicKey | undefined {
  try {
    return parseHostPublicKey({ suite, public: bytes });
  } catch {
    return undefined;
  }
}
