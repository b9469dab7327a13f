/**
 * Builds the agent's HTTP requests to the hub from the agent's state. The functions send nothing themselves. The main
 * request is the heartbeat, in which the agent regularly reports its state and fetches changes.
 *
 * The `judge` field of a request says how the transport must verify the server: by its certificate chain (`chain`),
 * only by the hash of its public key (`spki`), or not at all (`anyone`). A bearer, which is the token that
 * authenticates this host, is sent only to a server that is verified by its chain.
 */

import { hash } from 'node:crypto';
import { encodeBase64url, utf8 } from '@rollcall/core/bytes';
import type { ErrorCode } from '@rollcall/core/errors';
import { type CsrUse, encodeToken, type SecretBytes } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import type { PeerTrust, TransportRequest } from '@rollcall/core/ports';
import {
  AUDIT_HEADER,
  type CertificateBody,
  type ChallengeBody,
  type HeartbeatBody,
  type JoinBody,
  type JwtBody,
  type KeyProofBody,
  type QueryOf,
  routes,
  type TimeBody,
  version,
} from '@rollcall/protocol';
import { reportClock } from '../clock/clock.ts';
import { assignmentsInUse } from '../deliveries/assignments-in-use.ts';
import { currentHostKey, findHostKey, keyToPublish } from '../host-keys/host-keys.ts';
import { isAnyOverdue, isReissuing } from '../identities/certificates.ts';
import { findIdentity } from '../identities/held-identities.ts';
import { reportRevocations } from '../identities/revocations.ts';
import { bundleToReport } from '../identities/trust-bundle.ts';
import { presentedToken } from '../listener/acceptance.ts';
import { memoize } from '../reports/memoize.ts';
import { fitReport } from '../scan/search.ts';
import type { AgentState, Moment } from '../state/agent-state.ts';
import type { DurableState, PendingJoin } from '../state/durable-state.ts';
import { hasBlockedRenewal, hasStaleFiles, reportTokenFiles } from '../token-files/report-token-files.ts';
import { bearersOf } from './bearer.ts';
import { hubAddress, knownHubs } from './hub-addresses.ts';
import { proofKeyOf, proveVersions } from './prove-versions.ts';
import { returnLostTokens } from './return-lost-tokens.ts';
import { reportLists } from './show-lists.ts';
import { auditSizeToSend } from './witness-audit.ts';

/**
 * For how long after the hub's last response heartbeats include proofs of the versions in use. It equals three of the
 * longest heartbeat intervals.
 */
export const TOKENS_KNOWN_FOR_MS = 180_000;

const listProofs = memoize(proveVersions);
/** Lists the epoch and revision of the assignment that the host has stored for each secret. */
const listHeld = memoize((assignments: DurableState['assignments']): HeartbeatBody['held'] =>
  Object.fromEntries(
    [...assignments].map(([secret, { epoch, revision, issuedAt }]) => [
      secret,
      { epoch, revision, ...(secret !== 'master' && { issuedAtMs: Date.parse(issuedAt) }) },
    ]),
  ),
);

/**
 * Builds a heartbeat, with `key` as its bearer. It proves which versions the host uses without sending their values,
 * unless the hub cannot read proofs (`needsValues`). After the hub has rejected a heartbeat's body (`omitsDetails`),
 * the optional parts are left out.
 */
export function heartbeatRequest(state: AgentState, key: SecretBytes<'host-key'>, now: Moment): TransportRequest {
  const { durable } = state;
  const needsValues = state.lastAnswer?.needsValues === true;
  const tokens = needsValues ? tokensToSend(state, now) : [];
  const digestKey = needsValues ? key : proofKeyOf(durable.assignments.get('master'), key);
  const [, nextSpki] = durable.knownSpki;
  const shownCertificates = state.omitsDetails === true ? undefined : state.lastAnswer?.shownCertificates;
  const body: HeartbeatBody = {
    instance: encodeBase64url(state.instance),
    seq: state.seq,
    host: durable.host,
    hostKey: wantsHostKey(state) ? keyToPublish(state).public.published : keyToPublish(state).public.fingerprint,
    ...(durable.counter === undefined ? {} : { counter: durable.counter }),
    held: listHeld(durable.assignments),
    proofs: needsValues || !isUpToDate(state, now) ? [] : listProofs(assignmentsInUse(state), digestKey),
    refused: refusals(state),
    ...(state.leaseHolder === undefined ? {} : { leaseHolder: state.leaseHolder }),
    bundle: bundleToReport(state),
    ...(isReissuing(state, now) ? { reissuing: true } : {}),
    ...(hasStaleFiles(now.tokenFiles ?? [], (identity) => findIdentity(state, identity)) ? { reloading: true } : {}),
    agent: { version },
    startup: state.startup,
    sentAt: new Date(now.wallMs).toISOString(),
    ...(nextSpki === undefined ? {} : { nextSpki: encodeBase64url(nextSpki) }),
    ...(isAnyOverdue(state, now) || hasBlockedRenewal(now.tokenFiles ?? []) ? { renewalOverdue: true } : {}),
    ...now.reports,
    ...(state.omitsDetails !== true && reportClock(state, now)),
    ...returnLostTokens(state.lastAnswer?.lostTokens, durable, now.random),
    ticketStamp: durable.membership?.stamp ?? '',
    ...reportRevocations(state, now),
    ...(state.omitsDetails !== true && reportLists(durable, state.lastAnswer?.showLists)),
    ...(shownCertificates && { shownCertificates }),
    ...reportTokenFiles(now.tokenFiles ?? [], digestKey, assignmentsInUse(state)),
  };
  const complete = state.omitsDetails === true ? withoutDetails(body) : withScan(body, state, now);
  const { seq, sentAt, ...report } = complete;
  const json = JSON.stringify(report);
  const auditSize = auditSizeToSend(state);
  return {
    url: hubAddress(state),
    method: 'POST',
    path: routes.heartbeat.path,
    // The report can be large, so it is serialized only once.
    body: utf8(`{"seq":${seq},"sentAt":"${sentAt}",${json.slice(1)}`),
    report: { digest: hash('sha256', json, 'base64url'), seq, sentAt },
    headers: {
      ...jsonHeaders,
      authorization: `Bearer ${encodeToken('rcb', key.reveal())}`,
      'x-rollcall-host': durable.host,
      // Not in the body, where it would change the digest of the report.
      ...(auditSize === undefined ? {} : { [AUDIT_HEADER]: String(auditSize) }),
    },
    ...(tokens.length === 0 ? {} : { tokens }),
    certificate: clientCertificate(durable),
    judge: chainTrust(durable),
  };
}

/**
 * Removes the parts whose absence the hub treats as unknown, so that an invalid part cannot keep the host from
 * receiving new versions. The listener, token files and services stay, because a rotation waits only for those that are
 * listed.
 */
function withoutDetails(body: HeartbeatBody): HeartbeatBody {
  const { tokens: _tokens, inventory: _inventory, upgrade: _upgrade, lostTokens: _lost, services, ...rest } = body;
  // Sending only the id of the pod report keeps the hub from dropping the pods that it knows.
  if (typeof rest.pods === 'object') rest.pods = rest.pods.id;
  return { ...rest, ...(services && { services: services.map((service) => ({ ...service, usage: null })) }) };
}

/** Adds the scan report while the hub requests it, truncated to fit the size limit of a heartbeat. */
function withScan(body: HeartbeatBody, { lastAnswer }: AgentState, { scan }: Moment): HeartbeatBody {
  const asked = lastAnswer?.scan;
  if (scan === undefined || asked === undefined || scan.id < asked) return body;
  const bytes = utf8(JSON.stringify({ ...body, scan: null })).length;
  const isLarge = lastAnswer?.needsValues !== true && bytes > limits.heartbeatBodyBytes / 2;
  return { ...body, scan: fitReport(scan, (isLarge ? limits.largeHeartbeatBytes : limits.heartbeatBodyBytes) - bytes) };
}

/**
 * Lists the secrets whose deliveries the host has refused, with the reasons. While the disk is unwritable, this
 * includes every secret, because the host cannot apply any new version.
 */
function refusals({ refused, diskProblem, durable }: AgentState): HeartbeatBody['refused'] {
  const reasons = new Map<string, ErrorCode>([...refused].map(([secret, { reason }]) => [secret, reason]));
  if (diskProblem !== undefined) {
    for (const secret of ['master', ...durable.assignments.keys()])
      if (!reasons.has(secret)) reasons.set(secret, diskProblem);
  }
  return [...reasons].slice(0, limits.refusalsPerHeartbeat).map(([secret, reason]) => ({ secret, reason }));
}

/**
 * Returns whether the hub has responded recently. A host that was out of contact fetches new versions before it reports
 * any, so that its return does not count as a use of old versions.
 */
function isUpToDate({ lastAnswer }: AgentState, now: Moment): boolean {
  return lastAnswer !== undefined && now.monotonicMs - lastAnswer.monotonicMs <= TOKENS_KNOWN_FOR_MS;
}

/**
 * Returns the token values to send to a hub that cannot read proofs. Returns none if the host is not up to date, has
 * too many tokens, or its last request failed. Such a hub rejects a heartbeat that contains a disabled token, so a host
 * that kept sending it would never receive the new one.
 */
function tokensToSend(state: AgentState, now: Moment): readonly string[] {
  if (!isUpToDate(state, now) || state.failures > 0) return [];
  const tokens = [...assignmentsInUse(state).values()].map(presentedToken).filter((text) => text !== undefined);
  return tokens.length > limits.presentedTokens ? [] : tokens;
}

/** Builds the request for the hub's signed time. It contains only the nonce, so the server need not be verified. */
export function timeRequest(state: AgentState, nonce: string): TransportRequest {
  const { joining } = state.durable;
  const body: TimeBody = { nonce };
  // A host that rejoins may know the hub by two lists of addresses.
  const url = hubAddress(state, [...new Set([...(joining?.hubs ?? []), ...knownHubs(state.durable)])]);
  return { ...post(url, routes.time.path, body), headers: jsonHeaders, judge: { kind: 'anyone' } };
}

/** Builds the request that registers this host, from the stored pending join. It contains a proof, but no bearer. */
export function joinRequest(state: AgentState, joining: PendingJoin): TransportRequest {
  const body: JoinBody = {
    host: state.durable.host,
    hostKey: (findHostKey(state.durable, joining.hostKey) ?? currentHostKey(state.durable)).public.published,
    instance: encodeBase64url(joining.instance),
    proof: encodeBase64url(joining.proof),
    ...(joining.csr === undefined ? {} : { csr: encodeBase64url(joining.csr), use: 'listener' as const }),
  };
  return {
    ...post(hubAddress(state, joining.hubs), routes.join.path, body),
    headers: jsonHeaders,
    judge: { kind: 'spki', spki: state.durable.knownSpki },
  };
}

/**
 * Builds the request for the hub's CA roots, which is the first request of a host that starts from a master key. The
 * hub's TLS key must match the hub-root file.
 */
export function trustBundleRequest(state: AgentState): TransportRequest {
  return {
    url: hubAddress(state),
    method: 'GET',
    path: routes.trustBundle.path,
    headers: { accept: 'application/json', 'user-agent': USER_AGENT },
    judge: { kind: 'spki', spki: state.durable.knownSpki },
  };
}

/**
 * Builds the request for a challenge, which the hub encrypts to the host key that it has pinned. No bearer is needed,
 * because answering the challenge proves possession of that key. For a recovery, a member of a pool adds its ticket
 * (the hub's signed proof of membership) and `report`.
 */
export function challengeRequest(
  state: AgentState,
  purpose: ChallengeBody['purpose'] = 'certificate',
  report: Pick<ChallengeBody, 'isCopy'> = {},
): TransportRequest {
  const { host, membership } = state.durable;
  const returning = purpose === 'recovery' && membership && { ticket: membership.ticket, ...report };
  return proofRequest(state, routes.challenge.path, { host, purpose, suite: 'x-wing', ...returning });
}

/** Builds the request that answers a challenge to prove possession of the host key. */
export function keyProofRequest(state: AgentState, body: KeyProofBody): TransportRequest {
  return answerRequest(state, routes.proveKey.path, body);
}

/** Builds the request for a certificate, from the answer to a challenge and a certificate signing request. */
export function certificateRequest(
  state: AgentState,
  proof: { readonly id: Uint8Array; readonly answer: Uint8Array; readonly csr: Uint8Array; readonly use: CsrUse },
  now: Moment,
): TransportRequest {
  return answerRequest(state, routes.issueCertificate.path, {
    host: state.durable.host,
    id: encodeBase64url(proof.id),
    answer: encodeBase64url(proof.answer),
    csr: encodeBase64url(proof.csr),
    use: proof.use,
    sentAt: new Date(now.wallMs).toISOString(),
  });
}

/**
 * Builds a request that answers a challenge, and adds the host's bearers if it has any. A hub with `recovery: operator`
 * uses them to distinguish this host from an old copy of its disk. During a rotation of the master key, both bearers
 * are sent, because a host whose heartbeats are rejected for an expired certificate cannot find out which one is valid.
 */
export function answerRequest(
  state: AgentState,
  path: string,
  body: CertificateBody | JwtBody | KeyProofBody,
): TransportRequest {
  const request = proofRequest(state, path, body);
  const master = state.durable.assignments.get('master');
  const bearers = master === undefined && state.fleet !== undefined ? [state.fleet] : bearersOf(master);
  if (bearers.length === 0) return request;
  const authorization = `Bearer ${bearers.map(({ key }) => encodeToken('rcb', key.reveal())).join('.')}`;
  return { ...request, headers: { ...request.headers, authorization } };
}

/**
 * Builds a POST request without a bearer, for the challenge routes. They need no client certificate, but the agent
 * presents it so that it can reuse the connection of its heartbeats.
 */
function proofRequest(
  state: AgentState,
  path: string,
  body: ChallengeBody | CertificateBody | JwtBody | KeyProofBody,
): TransportRequest {
  const { durable } = state;
  return {
    ...post(hubAddress(state), path, body),
    headers: jsonHeaders,
    certificate: clientCertificate(durable),
    judge: chainTrust(durable),
  };
}

/**
 * Builds the request that asks the hub which host a caller's credential belongs to. It omits this host's credential.
 */
export function whoAmIRequest(state: AgentState, host: string, authorization: string): TransportRequest {
  return {
    url: hubAddress(state),
    method: 'GET',
    path: routes.whoAmI.path,
    headers: { accept: 'application/json', 'user-agent': USER_AGENT, authorization, 'x-rollcall-host': host },
    judge: chainTrust(state.durable),
  };
}

/** Builds the request that downloads a release for an upgrade, authenticated as this host. */
export function releaseRequest(
  state: AgentState,
  key: SecretBytes<'host-key'>,
  query: QueryOf<typeof routes.downloadRelease>,
): TransportRequest {
  return {
    ...whoAmIRequest(state, state.durable.host, `Bearer ${encodeToken('rcb', key.reveal())}`),
    path: `${routes.downloadRelease.path}?${new URLSearchParams(query).toString()}`,
    certificate: clientCertificate(state.durable),
  };
}

/** Returns the host's client certificate, if any, even if it has expired. Only the hub evaluates the dates. */
function clientCertificate({ certificates }: DurableState): TransportRequest['certificate'] {
  return certificates.get('client')?.current;
}

const USER_AGENT = `rollcall-agent/${version}`;
const jsonHeaders = {
  accept: 'application/json',
  'content-type': 'application/json',
  'user-agent': USER_AGENT,
} as const;

function post(
  url: string,
  path: string,
  body: TimeBody | JoinBody | ChallengeBody | CertificateBody | JwtBody | KeyProofBody,
): Pick<TransportRequest, 'url' | 'method' | 'path'> & { body: Uint8Array } {
  return { url, method: 'POST', path, body: utf8(JSON.stringify(body)) };
}

/**
 * Returns whether the heartbeat must contain the full public host key instead of its fingerprint: the hub does not know
 * the key, or could not use it. An unusable key is sent every time, because the hub does not store it.
 */
function wantsHostKey({ lastAnswer }: AgentState): boolean {
  return lastAnswer?.pin === 'unknown' || lastAnswer?.pin === 'unusable';
}

function chainTrust({ trustDomain, roots, knownSpki }: DurableState): PeerTrust {
  return { kind: 'chain', trustDomain, roots, knownSpki };
}
