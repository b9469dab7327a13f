/** Issues the token with which machines join a pool. */
import { encodeHex } from '@rollcall/core/bytes';
import { RollcallError } from '@rollcall/core/errors';
import { encodeJoinToken, joinKey, SecretBytes } from '@rollcall/core/keys';
import { assertTimeTrusted } from '@rollcall/core/rotation';
import type { PoolTokenAnswer, PoolTokenBody } from '@rollcall/protocol';
import { type Actor, auditChange } from '../../audit/audit.ts';
import { readPool, writePool } from '../../fleet/pools/pool-rows.ts';
import { withValidCredentials } from '../../fleet/pools/pools.ts';
import { toTime, toTimeOrNull } from '../../http/to-time.ts';
import type { Using } from '../../hub.ts';
import { commitChange } from '../../transactions/refresh.ts';
import { ensureMasterKey } from '../manage-secrets/create-secret.ts';

const DEFAULT_LIFETIME_MS = 2_592_000_000; // 30 d
const MAX_LIFETIME_MS = 31_536_000_000; // 365 d
const DEFAULT_OVERLAP_MS = 86_400_000; // 1 d

/** The previous token ends after the overlap, and any before that at once. */
export async function issuePoolToken(
  hub: Using<'evidence' | 'keys'>,
  name: string,
  body: PoolTokenBody,
  actor: Actor,
): Promise<PoolTokenAnswer> {
  const { tokenLifetimeMs = DEFAULT_LIFETIME_MS, overlapMs = DEFAULT_OVERLAP_MS } = body;
  if (tokenLifetimeMs > MAX_LIFETIME_MS)
    throw new RollcallError('pool_invalid', {
      hint: 'A pool token can be valid for at most 365d. Choose a shorter --ttl.',
    });
  return commitChange(hub, async (tx) => {
    const pool = withValidCredentials(hub.trust, await readPool(tx, hub.vault, name));
    const time = hub.clock.read();
    const expiresAtMs = time.nowMs + tokenLifetimeMs;
    assertTimeTrusted(time, expiresAtMs);
    await ensureMasterKey(hub, tx, actor);
    const secret = new SecretBytes('join-token', hub.random(32));
    const issuedBy = actor.authMethod === 'operator-token' ? actor.id : `${actor.authMethod}:${actor.id}`;
    const previous = pool.tokens
      .slice(0, 1)
      .map((token) => ({ ...token, expiresAtMs: Math.min(token.expiresAtMs, time.nowMs + overlapMs) }))
      .filter((token) => token.expiresAtMs > time.nowMs);
    const issued = { id: encodeHex(hub.random(16)), key: joinKey(secret), hosts: pool.hosts, issuedBy, expiresAtMs };
    await writePool(tx, hub.vault, { ...pool, tokens: [issued, ...previous] });
    const ends = { expiresAt: toTime(expiresAtMs), previousExpiresAt: toTimeOrNull(previous[0]?.expiresAtMs ?? null) };
    await auditChange(hub, tx, actor, 'pool.token_issued', name, ends);
    return { token: encodeJoinToken({ ...hub.identity.hubTrust, hosts: pool.hosts, secret, expiresAtMs }), ...ends };
  });
}
