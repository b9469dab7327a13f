/** Checks for requests that answer a challenge. Call them in the transaction that acts on the answer. */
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

export async function actingHost(hub: Basics, tx: Tx, id: string, proven: ProvenChallenge): Promise<ProvenHost> {
  return (await readActingHosts(hub, tx, [{ id, proven }]))({ id, proven });
}

/** Uses up the challenges. The returned function accepts each of them once, and only for the key that is pinned now. */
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
    // Certificates must not expire while a restore waits for confirmation. But without the record, this host may be banned.
    const { problem } = hub.trust;
    // A replaced key in the database also needs a confirmation, or a write could leave two pinned keys.
    if (problem === null ? pin !== stored : problem !== 'behind')
      throw new RollcallError('unavailable', { because: 'trust_frozen' });
    if (!unused.delete(proven.id)) throw new RollcallError('unauthenticated');
    return { host, pin };
  };
}

/** The newest master key version that the host has used, or got when it joined or recovered. */
export function newestVersionOf({ host, pin }: ProvenHost): number {
  return Math.max(host.proven_version ?? 0, historyOf(pin).grantedVersion);
}

/**
 * Throws `recovery_required` if the caller missed a rotation of the master key. A certificate or a new key would let it
 * bypass the counter and the operator's approval. Call it for every proof except that of a recovery.
 */
export async function assertNotExpired(hub: Caches, tx: Tx, acting: ProvenHost, authorization?: string): Promise<void> {
  // The rows describe only the machine that is furthest ahead. A copy of its disk may have missed the rotation.
  if (hub.settings.recovery === 'operator' && lacksToken(hub, acting, authorization)) {
    throw new RollcallError('recovery_required');
  }
  const newest = newestVersionOf(acting);
  if (hub.secrets.isAccepted(MASTER, newest)) return;
  const live = liveMasterVersions(await awaitOrUnavailable(listMasterVersions(tx, hub.vault)), hub.clock.now());
  if (!live.some(({ version }) => version === newest)) throw new RollcallError('recovery_required');
}

/**
 * Whether the caller sent no valid host token with its proof. During a rotation it has two, and cannot know which one
 * is valid. Auth method rules do not apply, because a host that must use mTLS has to replace an expired certificate.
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

/** Returns the ids that had not been used before. `id`: SHA-256 of the challenge's id, in hex. */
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
