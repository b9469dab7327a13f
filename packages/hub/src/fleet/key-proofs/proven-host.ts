/**
 * Checks for requests in which a host has answered a challenge, and so proved that it has its pinned key (the public
 * key that the hub has recorded for it). `challenges.ts` verifies the answer itself. These functions check that the
 * host is still allowed to act, and that the answer is used only once. Call them in the transaction that acts on the
 * answer.
 */
import { decodeBase64url } from '@rollcall/core/bytes';
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import { lacksHostToken } from '@rollcall/core/pins';
import { liveMasterVersions } from '@rollcall/core/rotation';
import { suiteOf } from '@rollcall/core/seal';
import { compileOnce } from '../../database/compile-once.ts';
import type { Schema, Tx } from '../../database/schema.ts';
import { awaitOrUnavailable } from '../../database/trust-row.ts';
import type { Basics, Caches } from '../../hub.ts';
import { listMasterVersions } from '../../secrets/versions/master-versions.ts';
import { MASTER } from '../../secrets/versions/secrets.ts';
import { findHosts, type HostRecord } from '../hosts/host-rows.ts';
import { findKeysOfHosts, historyOf, keysInState, type PinnedKey } from '../pins/host-keys.ts';
import { newestPin } from '../registry/recorded-credentials.ts';
import type { ProvenChallenge } from './challenges.ts';

/** How long a used challenge is stored after it expires, because another replica's time may be behind. */
export const USED_CHALLENGE_KEPT_MS = 300_000; // 5 min

export interface ProvenHost {
  readonly host: HostRecord;
  readonly pin: PinnedKey;
}

export interface AnsweredChallenge {
  readonly id: string;
  readonly proven: ProvenChallenge;
}

/**
 * Like `readActingHosts` for one answer: marks the challenge as used, and returns the host and its pinned key, or
 * throws.
 */
export async function actingHost(hub: Basics, tx: Tx, id: string, proven: ProvenChallenge): Promise<ProvenHost> {
  return (await readActingHosts(hub, tx, [{ id, proven }]))({ id, proven });
}

/**
 * Marks the challenges as used, and returns a function that checks one answer and returns its host and pinned key.
 *
 * That function throws `unauthenticated` if the challenge was used before or has expired, if the host is not active, or
 * if the key is not the one pinned for the host's current incarnation. A key that was pinned by trust on first use does
 * not count. It throws `unavailable` if the host's rows are damaged, if the trust record is missing or unreadable, or
 * if only the trust record has the host's newest key and no restore is waiting for confirmation.
 */
export async function readActingHosts(
  hub: Basics,
  tx: Tx,
  answers: readonly AnsweredChallenge[],
): Promise<(answer: AnsweredChallenge) => ProvenHost> {
  const ids = answers.map(({ id }) => id);
  const hosts = await findHosts(tx, hub.vault, ids);
  const keysByHost = await findKeysOfHosts(tx, hub.vault, ids);
  const challenges = answers.map(({ proven }) => proven);
  const unused = await useChallenges(tx, challenges, hub.clock.now());
  return ({ id, proven }) => {
    const [host, keys = []] = [hosts.get(id), keysByHost.get(id)];
    if (host === 'unreadable' || keys === 'unreadable')
      throw new RollcallError('unavailable', { because: 'store_unreadable' });
    const [stored] = keysInState(keys, 'pinned');
    const pin = stored && newestPin(hub.trust.record, stored);
    const isPin = pin !== undefined && pin.fingerprint === proven.fingerprint && pin.trust_source !== 'first-use';
    const isActive = host?.status === 'active' && host.incarnation >= hub.trust.lowestIncarnation(id);
    if (!isActive || !isPin) throw new RollcallError('unauthenticated');
    if (historyOf(pin).incarnation !== host.incarnation) throw new RollcallError('unauthenticated');
    // Hosts may act while a restore waits for confirmation (`behind`), because their certificates must not expire. But
    // if the trust record is missing or unreadable, the hub cannot tell whether this host is banned.
    const { problem } = hub.trust;
    // If the database has a key that the host has replaced, that also needs an operator's confirmation. Otherwise a
    // write could leave two pinned keys.
    if (problem === null ? pin !== stored : problem !== 'behind')
      throw new RollcallError('unavailable', { because: 'trust_frozen' });
    if (!unused.delete(proven.id)) throw new RollcallError('unauthenticated');
    return { host, pin };
  };
}

/** Returns the newest master key version that the host has used, or received when it joined or recovered. */
export function newestVersionOf({ host, pin }: ProvenHost): number {
  return Math.max(host.proven_version ?? 0, historyOf(pin).grantedVersion);
}

/**
 * Throws `recovery_required` if the caller has missed a rotation of the master key, or if recoveries need an operator's
 * approval and the caller lacks a valid host token. A certificate or a new key would let such a caller bypass the
 * recovery counter and the approval. Call it for every proof except that of a recovery.
 */
export async function assertNotExpired(hub: Caches, tx: Tx, acting: ProvenHost, authorization?: string): Promise<void> {
  // The database describes only the most up-to-date machine with this key. A copy of its disk may have missed the
  // rotation, which only its token reveals.
  if (hub.settings.recovery === 'operator' && lacksToken(hub, acting, authorization)) {
    throw new RollcallError('recovery_required');
  }
  const newest = newestVersionOf(acting);
  if (hub.secrets.isAccepted(MASTER, newest)) return;
  const live = liveMasterVersions(await awaitOrUnavailable(listMasterVersions(tx, hub.vault)), hub.clock.now());
  if (!live.some(({ version }) => version === newest)) throw new RollcallError('recovery_required');
}

/**
 * Returns whether the caller sent no valid host token with its proof. During a rotation it sends two, because it cannot
 * know which one is valid. Hosts with an X25519 key are exempt, because agents of release 0.1.0 send no token. Auth
 * method rules do not apply, because a host that must use mTLS still has to replace an expired certificate.
 */
export function lacksToken(hub: Caches, { host, pin }: ProvenHost, authorization = ''): boolean {
  const bearers = /^Bearer ([^.]+)(?:\.([^.]+))?$/.exec(authorization)?.slice(1) ?? [];
  const isValid = (incarnation: number, bearer = '') => {
    try {
      hub.secrets.verifyBearer(host.id, incarnation, bearer);
      return true;
    } catch (error) {
      if (isRollcallError(error, 'unauthenticated')) return false;
      throw error;
    }
  };
  const { incarnation, former_incarnation_until: formerUntilMs } = host;
  const proving = { hasX25519Key: suiteOf(pin.public) === 'x25519', incarnation, formerUntilMs };
  return lacksHostToken(proving, (of) => bearers.some((bearer) => isValid(of, bearer)), hub.clock.now());
}

/** Decodes a base64url field of a request. Throws `malformed_request` if the text is invalid or empty. */
export function bytesOf(text: string): Uint8Array {
  const bytes = decodeBase64url(text);
  if (bytes === undefined || bytes.length === 0) throw new RollcallError('malformed_request');
  return bytes;
}

// Answered challenges, stored until they have expired on every replica, so that an answer is valid only once.

const insertUnused = compileOnce((db, rows: readonly Schema['used_challenges'][]) =>
  db
    .insertInto('used_challenges')
    .values(rows)
    .onConflict((c) => c.column('id').doNothing())
    .returningAll(),
);
const deleteExpired = compileOnce((db, ms: number) => db.deleteFrom('used_challenges').where('expires_at', '<=', ms));

/**
 * Records the challenges as used, and returns the ids of those that were unused and have not expired. Each `id` is the
 * SHA-256 of a challenge's id, in hex. Also deletes the rows that are no longer needed.
 */
export async function useChallenges(
  tx: Tx,
  challenges: readonly { readonly id: string; readonly expiresAtMs: number }[],
  nowMs: number,
): Promise<Set<string>> {
  const used = challenges.map(({ id, expiresAtMs }) => ({ id, expires_at: expiresAtMs }));
  const rows = await insertUnused(tx, used);
  await deleteExpired(tx, nowMs - USED_CHALLENGE_KEPT_MS);
  // A challenge may have expired while its request waited for the transaction, and its earlier row may be gone.
  return new Set(rows.filter((row) => row.expires_at > nowMs).map(({ id }) => id));
}
