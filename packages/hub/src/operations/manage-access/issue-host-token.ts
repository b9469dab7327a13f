/**
 * Implements `host token` and `host drop-token`, which manage random bearer tokens for hosts that have no agent. A
 * token is shown once, and the hub stores only its keyed digest. It is valid only for the host's current incarnation, a
 * counter that increases when the host is evicted, for example.
 */

import { encodeHex, utf8 } from '@rollcall/core/bytes';
import { RollcallError } from '@rollcall/core/errors';
import { encodeToken } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import { type HostTokenAnswer, type HostTokenRow, routes } from '@rollcall/protocol';
import {
  deleteHostToken,
  findHostTokens,
  type HostTokenRecord,
  writeHostToken,
} from '../../access/host-tokens/host-tokens.ts';
import { expectRevokedHostToken } from '../../access/operators/confirm-revocation.ts';
import type { OperatorRegister } from '../../access/operators/register-operator.ts';
import { type Actor, auditChange } from '../../audit/audit.ts';
import type { Tx } from '../../database/schema.ts';
import { type HostRecord, readHost } from '../../fleet/hosts/host-rows.ts';
import type { Basics, Caches } from '../../hub.ts';
import { commitChange } from '../../transactions/refresh.ts';

/**
 * Issues another token for an active host, and returns it. The previous token stays valid until the host uses the new
 * one. Throws `host_suspended`, `host_not_joined`, or an error of `createHostToken`.
 */
export async function issueHostToken(hub: Caches, id: string, actor: Actor): Promise<HostTokenAnswer> {
  return commitChange(hub, async (tx) => {
    const host = await readHost(tx, hub.vault, id);
    assertActive(host);
    return createHostToken(hub, tx, host, actor);
  });
}

/**
 * Stores and returns a new token, and deletes those of earlier incarnations. Call it in the transaction that added or
 * read the host. Throws `host_tokens_full` if the host has the maximum number of valid tokens, or `store_unreadable`.
 */
export async function createHostToken(hub: Basics, tx: Tx, host: HostRecord, actor: Actor): Promise<HostTokenAnswer> {
  const { current, past } = await readHostTokens(hub, tx, host);
  const live = current.filter(({ isLive }) => isLive);
  if (live.length >= limits.hostTokensPerHost) {
    throw new RollcallError('host_tokens_full', { host: host.id, tokens: live.map(({ id }) => id) });
  }
  for (const { id } of past) await deleteHostToken(tx, host.id, id);
  const text = encodeToken('rch', hub.random(32));
  const token: HostTokenRecord = {
    id: encodeHex(hub.random(4)),
    host: host.id,
    incarnation: host.incarnation,
    digest: hub.vault.digest(utf8(text)),
    // Keep issue times strictly increasing, so that a host's tokens have an unambiguous order.
    issuedAtMs: Math.max(hub.clock.now(), ...current.map(({ issuedAtMs }) => issuedAtMs + 1)),
    seenAtMs: null,
    isLive: true,
  };
  await writeHostToken(tx, hub.vault, token);
  await auditChange(hub, tx, actor, 'host.token_issued', host.id, { token: token.id, incarnation: host.incarnation });
  return { host: host.id, incarnation: host.incarnation, id: token.id, token: text };
}

/**
 * Invalidates a token at once, and returns its description. Throws `host_token_unknown` if the host has no such valid
 * token. That includes tokens with damaged rows, which `host rejoin` removes.
 */
export async function revokeHostToken(hub: Caches, id: string, tokenId: string, actor: Actor): Promise<HostTokenRow> {
  const dropped = await commitChange(hub, async (tx) => {
    const host = await readHost(tx, hub.vault, id);
    const stored = await findHostTokens(tx, hub.vault, id);
    const token = stored.flatMap((one) => (one.token === 'unreadable' ? [] : [one.token])).find(isNamed(tokenId));
    if (token === undefined) throw new RollcallError('host_token_unknown', { host: id });
    // A used token stays in the database as invalid. It shows that the host has its own credential, so a shared token
    // is not enough for it.
    if (token.seenAtMs === null || token.incarnation !== host.incarnation) await deleteHostToken(tx, id, tokenId);
    else await writeHostToken(tx, hub.vault, { ...token, isLive: false });
    await auditChange(hub, tx, actor, 'host.token_revoked', host.id, { token: tokenId, incarnation: host.incarnation });
    return token;
  });
  return toHostTokenRow(dropped);
}

/** Describes a token for operators, without its value. */
export function toHostTokenRow({
  id,
  issuedAtMs,
  seenAtMs,
}: Pick<HostTokenRecord, 'id' | 'issuedAtMs' | 'seenAtMs'>): HostTokenRow {
  return {
    id,
    issuedAt: new Date(issuedAtMs).toISOString(),
    seenAt: seenAtMs === null ? null : new Date(seenAtMs).toISOString(),
  };
}

/**
 * Throws unless the host is active, because a host that cannot authenticate has no use for a token. An invited host
 * must join first, or be added with `--token`.
 */
function assertActive({ id: host, status }: HostRecord): void {
  if (status === 'suspended') throw new RollcallError('host_suspended', { host });
  if (status !== 'active') throw new RollcallError('host_not_joined', { host });
}

/**
 * Returns the host's tokens of the current incarnation and of earlier ones. Throws `store_unreadable` for a damaged
 * row.
 */
async function readHostTokens(
  hub: Basics,
  tx: Tx,
  host: HostRecord,
): Promise<{ readonly current: readonly HostTokenRecord[]; readonly past: readonly HostTokenRecord[] }> {
  const tokens = (await findHostTokens(tx, hub.vault, host.id)).map(({ token }) => {
    if (token === 'unreadable') throw new RollcallError('store_unreadable', { table: 'host_tokens', row: host.id });
    return token;
  });
  return {
    current: tokens.filter(({ incarnation }) => incarnation === host.incarnation),
    past: tokens.filter(({ incarnation }) => incarnation !== host.incarnation),
  };
}

function isNamed(tokenId: string): (token: HostTokenRecord) => boolean {
  return ({ id, isLive }) => id === tokenId && isLive;
}

/** Registers the operator routes that issue and revoke host tokens. */
export function registerHostTokenRoutes(on: OperatorRegister, hub: Caches): void {
  on(routes.issueHostToken, async ({ host, actor }) => issueHostToken(hub, host, actor));
  on(routes.revokeHostToken, async ({ host, name, actor }) => revokeHostToken(hub, host, name, actor), {
    expect: ({ host, name }) => expectRevokedHostToken(hub, host, name),
  });
}
