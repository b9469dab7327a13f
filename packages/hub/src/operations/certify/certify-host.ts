/**
 * Handles `POST /v1/challenge` and `POST /v1/certificates`, with which a host obtains a certificate. The host asks for
 * a challenge that only the holder of its pinned key (the public key that the hub has recorded for it) can answer, and
 * sends the answer with a certificate request. Other credentials are not enough, and neither is a key that was pinned
 * on first use and that no operator has confirmed.
 */
import { encodeBase64url } from '@rollcall/core/bytes';
import { RollcallError } from '@rollcall/core/errors';
import { parseCsrUse } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import { fingerprint, suiteOf } from '@rollcall/core/seal';
import { gather } from '@rollcall/platforms/internal/gather';
import type { CertificateAnswer, CertificateBody, ChallengeAnswer, ChallengeBody } from '@rollcall/protocol';
import { verifyCertificateRequest } from '@rollcall/x509';
import { mayUseMtls } from '../../access/authentication/client-certificate.ts';
import type { Tx } from '../../database/schema.ts';
import { asOutcome, type Outcome, shareTransactions, unwrap } from '../../database/shared-transaction.ts';
import { findHosts } from '../../fleet/hosts/host-rows.ts';
import type { Part, RecordedHeartbeat } from '../../fleet/hosts/received-heartbeat.ts';
import type { AskedChallenge } from '../../fleet/key-proofs/challenges.ts';
import {
  type AnsweredChallenge,
  assertNotExpired,
  bytesOf,
  readActingHosts,
} from '../../fleet/key-proofs/proven-host.ts';
import type { Basics, Caches, Hub, Using } from '../../hub.ts';
import {
  type Chain,
  type Draft,
  type HostCertificateRequest,
  outdatedDraft,
  signHostCertificates,
  storeHostCertificates,
  type VerifiedDraft,
} from './issue-host-certificate.ts';

/** Returns a challenge for the host. The response looks the same whether or not the host exists. */
export async function receiveChallengeRequest(
  hub: Using<'keys' | 'replicas'>,
  body: ChallengeBody,
): Promise<ChallengeAnswer> {
  // Another replica may have just pinned a new key. All waiting requests share one query, whichever host they are for.
  if (hub.replicas.others().length > 0) await hub.registry.catchUp();
  await hub.registry.load([body.host]);
  const entry = hub.registry.get(body.host);
  // A query that finds no row is faster, which would reveal that the host has no pin. So the hub then reads another
  // host's key.
  const key = await hub.registry.readPinnedKey(entry?.pinState === 'pinned' ? entry : hub.registry.anyPinned());
  return {
    challenge: (await hub.challenges.issueAsync(describeChallenge(hub, body, key))) as ChallengeAnswer['challenge'],
  };
}

/** Returns a challenge like `receiveChallengeRequest`, but synchronously and for a `key` that the caller supplies. */
export function challengeHost(hub: Using<'keys'>, body: ChallengeBody, key?: Uint8Array): ChallengeAnswer {
  return { challenge: hub.challenges.issue(describeChallenge(hub, body, key)) as ChallengeAnswer['challenge'] };
}

/**
 * Returns the parameters of a challenge. Ignores `key` unless it is the host's pinned key. The caller is
 * unauthenticated, so known and unknown hosts are treated alike.
 */
function describeChallenge(
  hub: Using<'keys'>,
  { host, purpose, suite }: ChallengeBody,
  key?: Uint8Array,
): AskedChallenge {
  const entry = hub.registry.get(host);
  const isPinned = key !== undefined && fingerprint(suiteOf(key), key) === entry?.pinFingerprint;
  return {
    host,
    purpose,
    suite: suite === undefined ? 'x25519' : 'x-wing',
    pinned: isPinned ? key : undefined,
    counter: entry?.proofs.counter ?? 0,
    nowMs: hub.clock.now(),
  };
}

export interface CertificateCall {
  readonly body: CertificateBody;
  readonly authorization?: string | undefined;
  /** The caller's network address. */
  readonly from: string;
  /**
   * Throws `too_many_requests`. Called after the proof, so that an attacker cannot use up the rate limit of the host.
   */
  readonly checkRateLimit: (host: string) => void;
}

/**
 * Issues a certificate, and returns its chain. Throws `unauthenticated` unless the caller proves the pinned key of an
 * active host. After that proof, errors are specific, such as `malformed_certificate_request`, `unusable_subject_key`,
 * `host_clock_wrong`, `unusable_authority` and `hub_time_jumped`.
 */
export async function certifyHost(
  hub: Using<'keys'>,
  { body, authorization, from, checkRateLimit }: CertificateCall,
): Promise<CertificateAnswer> {
  const use = parseCsrUse(body.use);
  const { host } = body;
  const csr = bytesOf(body.csr);
  const subject = { purpose: 'certificate', csr, csrUse: use } as const;
  const presented = { id: bytesOf(body.id), answer: bytesOf(body.answer) };
  const proven = hub.challenges.verify(presented, { host, subject, nowMs: hub.clock.now() });
  checkRateLimit(host);
  // The request also needs a token that has not expired. Another replica may have delivered that token, or retired its
  // version.
  if (hub.settings.recovery === 'operator') await hub.secrets.catchUp();
  const issue = queues.get(hub) ?? createQueue(hub);
  queues.set(hub, issue);
  const chain = await issue({ id: host, proven, use, csr, authorization, from, sentAt: body.sentAt });
  return { certificate: chain.map(encodeBase64url) };
}

interface ProvenCall extends AnsweredChallenge, Pick<HostCertificateRequest, 'use' | 'from'> {
  readonly csr: Uint8Array;
  readonly authorization: string | undefined;
  readonly sentAt: string;
}

/**
 * Each hub's queue, which signs and stores concurrent requests in batches. After a change of the certificate authority,
 * the whole fleet renews within one heartbeat interval.
 */
const queues = new WeakMap<Basics, (call: ProvenCall) => Promise<Chain>>();

interface SignedCall extends ProvenCall {
  readonly draft: Outcome<Draft>;
}

function createQueue(hub: Caches): (call: ProvenCall) => Promise<Chain> {
  const sign = gather(limits.requestsPerTransaction, (calls: readonly ProvenCall[]) => signAll(hub, calls));
  const store = shareTransactions(hub.db, (tx, calls: readonly SignedCall[]) => storeAll(hub, tx, calls));
  return async (call) => store(await sign(call));
}

/**
 * Signs a draft certificate, or prepares a refusal, for each call. Neither reaches the caller until `storeAll` has
 * verified the host.
 */
async function signAll(hub: Caches, calls: readonly ProvenCall[]): Promise<SignedCall[]> {
  const ids = calls.map(({ id }) => id);
  const hosts = await findHosts(hub.db, hub.vault, ids);
  // Another replica may have switched to the next authority. If the stored one is damaged, the loaded one signs.
  await hub.authorities.catchUp().catch(asOutcome);
  const refused = new Map<ProvenCall, RollcallError>();
  const requests = new Map<ProvenCall, HostCertificateRequest>();
  const read = async (call: ProvenCall): Promise<void> => {
    const { id, use, csr, from, sentAt } = call;
    const host = hosts.get(id);
    if (host === 'unreadable' || host?.status !== 'active') return;
    try {
      const request = await (hub.verifyCsr ?? verifyCertificateRequest)(csr);
      const behindMs = use === 'client' ? 0 : lagOf(hub, sentAt);
      requests.set(call, { host, use, request, proof: 'pinned-key', from, behindMs });
    } catch (error) {
      refused.set(call, asOutcome(error));
    }
  };
  await Promise.all(calls.map(read));
  const drafts = await signHostCertificates(hub, hub.db, requests);
  return calls.map((call) => ({ ...call, draft: drafts.get(call) ?? refused.get(call) ?? outdatedDraft() }));
}

/** Verifies each caller against the current database rows, stores the drafts, and returns each chain or refusal. */
async function storeAll(hub: Caches, tx: Tx, calls: readonly SignedCall[]): Promise<Map<SignedCall, Outcome<Chain>>> {
  const actingHost = await readActingHosts(hub, tx, calls);
  const refused = new Map<SignedCall, Outcome<Chain>>();
  const drafts = new Map<SignedCall, VerifiedDraft>();
  for (const call of calls) {
    try {
      const acting = actingHost(call);
      await assertNotExpired(hub, tx, acting, call.authorization);
      drafts.set(call, { host: acting.host, draft: unwrap(call.draft) });
    } catch (error) {
      refused.set(call, asOutcome(error));
    }
  }
  return new Map([...refused, ...(await storeHostCertificates(hub, tx, drafts))]);
}

/**
 * Returns how far the host's clock is behind the hub's, or 0 if it is not behind. Throws `host_clock_wrong` or
 * `hub_time_jumped` if the clocks differ so much that the host could not use a certificate that is issued now.
 */
function lagOf(hub: Pick<Hub, 'clock' | 'settings'>, sentAt: string): number {
  const hostMs = Date.parse(sentAt);
  if (!Number.isSafeInteger(hostMs)) throw new RollcallError('malformed_request', { at: '/sentAt' });
  const time = hub.clock.read();
  const behindMs = time.nowMs - hostMs;
  if (behindMs > limits.certificateBackdateMaxMs || -behindMs > hub.settings.certificateLifetimeMs / 2) {
    // The hub's clock may be at fault instead.
    if (time.aheadMs > 0) throw new RollcallError('hub_time_jumped');
    throw new RollcallError('host_clock_wrong', { skewMs: -behindMs, retryAfterSeconds: RETRY_SECONDS });
  }
  return Math.max(0, behindMs);
}

const RETRY_SECONDS = 60;

/**
 * Returns the `certify` field of the heartbeat response, which tells a host that sent no client certificate that it can
 * request one. Returns an empty string unless the host has a pinned key and may use mTLS.
 */
export function offerCertificate(hub: Caches, { sender, pin }: RecordedHeartbeat): Part {
  const isDue = sender.authMethod !== 'mtls' && pin.state === 'pinned' && mayUseMtls(hub, sender.entry);
  return isDue ? ',"certify":true' : '';
}
