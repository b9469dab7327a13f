/**
 * The operator commands that add hosts to the registry and issue join tokens: `host add`, `host rejoin` and
 * `host join-token`. A join token is short-lived, and lets each host that it lists register its key once. A host has
 * the status `invited` until it has joined.
 */

import { RollcallError } from '@rollcall/core/errors';
import { encodeJoinToken, expandHostPattern, isPoolPattern, joinKey, SecretBytes } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import { joinRaisesIncarnation } from '@rollcall/core/pins';
import { assertTimeTrusted } from '@rollcall/core/rotation';
import type { AddHostAnswer, AddHostBody, JoinTokenAnswer, JoinTokenBody } from '@rollcall/protocol';
import { type Actor, auditChange } from '../../audit/audit.ts';
import type { Tx } from '../../database/schema.ts';
import { asSpareName, type HostRecord, listHostsIgnoringCase, updateHost } from '../../fleet/hosts/host-rows.ts';
import { readUnusedIncarnation } from '../../fleet/hosts/unused-incarnation.ts';
import {
  createJoinTokenId,
  insertJoinTokens,
  revokeJoinTokens,
  revokeTokenOfHost,
} from '../../fleet/join-tokens/join-tokens.ts';
import { deleteHostKeys, findPin } from '../../fleet/pins/host-keys.ts';
import type { Basics, Using } from '../../hub.ts';
import { commitChange } from '../../transactions/refresh.ts';
import { createHostToken } from '../manage-access/issue-host-token.ts';
import { ensureMasterKey } from '../manage-secrets/create-secret.ts';
import { repairRows } from '../pin-keys/repair-rows.ts';
import { inviteDeparted } from '../turnover/return-host.ts';
import { createHostValidator, registerHosts } from './register-hosts.ts';

type Deps = Using<'evidence' | 'keys'>;

/**
 * Adds a host, and returns a join token for it. With `token`, returns a random host token instead, for a host without
 * an agent. With `existing`, returns no token, because the host already has the master key. Throws `malformed_host_id`,
 * `host_exists`, `master_missing`, `window_out_of_bounds` or `hub_time_jumped`.
 */
export async function addHost(hub: Deps, body: AddHostBody, actor: Actor): Promise<AddHostAnswer> {
  return commitChange(hub, async (tx) => {
    const validate = await createHostValidator(hub, tx, [body.host]);
    const host = validate(body);
    await ensureMasterKey(hub, tx, actor);
    await registerHosts(hub, tx, [host], actor);
    const added = { host: host.id, incarnation: host.incarnation };
    // `token` is a host token or a join token. The operator sees either of them only once.
    if (body.token === true) return { ...added, token: (await createHostToken(hub, tx, host, actor)).token };
    return body.existing === true
      ? added
      : { ...added, ...(await issueToken(hub, tx, [host], host.id, actor, body.tokenLifetimeMs)) };
  });
}

/**
 * `host rejoin`: issues a join token for a registered host. Joining with it replaces the pinned key. This also repairs
 * a host with damaged rows. Returns the token, and the incarnation that the host will have after it has joined
 * (docs/design/identity.md#incarnations). Throws `host_suspended` or `host_banned` for a host in that state.
 */
export async function rejoinHost(
  hub: Deps,
  id: string,
  tokenLifetimeMs: number | undefined,
  actor: Actor,
): Promise<AddHostAnswer> {
  return commitChange(hub, async (tx) => {
    await inviteDeparted(hub, tx, id);
    const { host: found, wasOutdated, repaired } = await repairRows(hub, tx, id);
    const host = wasOutdated ? await evictOutdated(hub, tx, found) : found;
    if (host.status === 'suspended') throw new RollcallError('host_suspended', { host: id });
    if (host.banned === 1) throw new RollcallError('host_banned', { host: id });
    const revoked = await revokeTokenOfHost(hub, tx, id, actor);
    const token = await issueToken(hub, tx, [host], id, actor, tokenLifetimeMs);
    await auditChange(hub, tx, actor, 'host.rejoin_offered', id, { expiresAt: token.expiresAt, repaired });
    const isPinned = (await findPin(tx, hub.vault, id)) !== undefined;
    const next = joinRaisesIncarnation(host.status, isPinned) ? host.incarnation + 1 : host.incarnation;
    const incarnation = Math.max(next, await readUnusedIncarnation(tx, hub.vault));
    return { host: id, incarnation, ...token, ...revoked };
  });
}

/**
 * Marks a host with an outdated row as evicted, and deletes its keys and identities. They may belong to a machine that
 * was evicted after the row was written.
 */
async function evictOutdated(hub: Basics, tx: Tx, host: HostRecord): Promise<HostRecord> {
  const evicted: HostRecord = {
    ...host,
    status: 'evicted',
    former_incarnation_until: null,
    proven_version: null,
    identities: null,
  };
  await updateHost(tx, hub.vault, evicted);
  await deleteHostKeys(tx, host.id);
  return evicted;
}

/**
 * `host join-token`: adds the hosts in the pattern that are not in the registry yet, and issues one token for all that
 * have not joined. The result also lists the hosts that have joined. Throws `hosts_joined` if all of them have, or
 * `malformed_host_pattern`.
 */
export async function issueJoinToken(hub: Deps, body: JoinTokenBody, actor: Actor): Promise<JoinTokenAnswer> {
  if (isPoolPattern(body.hosts)) {
    const hint =
      'Hosts whose names are not known in advance must join through a pool: run `rollcall pool add NAME --hosts PATTERN`, then `rollcall pool token NAME`.';
    throw new RollcallError('malformed_host_pattern', { hint });
  }
  const ids = expandHostPattern(body.hosts);
  return commitChange(hub, async (tx) => {
    const rows = await listHostsIgnoringCase(tx, hub.vault, ids);
    const registered = rows.map(({ id, host }) => ({
      id,
      status: host === 'unreadable' ? host : host.status,
    }));
    const idsWith = (isMeant: (status: string) => boolean) =>
      new Set(registered.filter(({ status }) => isMeant(status)).map(({ id }) => id));
    const known = idsWith((status) => status !== 'removed');
    const alreadyJoined = idsWith((status) => status !== 'removed' && status !== 'invited');
    const joined = ids.filter((id) => alreadyJoined.has(id));
    const invited = ids.filter((id) => !alreadyJoined.has(id));
    if (invited.length === 0) throw new RollcallError('hosts_joined');
    await ensureMasterKey(hub, tx, actor);
    const validate = await createHostValidator(hub, tx, ids);
    const added = invited
      .filter((id) => !known.has(id))
      .map((id) => validate({ host: id }))
      .map((host) => (ids.length > 1 ? asSpareName(host) : host));
    if (added.length > 0) await registerHosts(hub, tx, added, actor);
    const wanted = new Set(invited);
    const waiting = rows.flatMap(({ id, host }) =>
      host !== 'unreadable' && host.status === 'invited' && wanted.has(id) ? [host] : [],
    );
    const token = await issueToken(hub, tx, [...waiting, ...added], body.hosts, actor, body.tokenLifetimeMs);
    await auditChange(hub, tx, actor, 'host.join_token_issued', body.hosts, {
      expiresAt: token.expiresAt,
      invited: invited.length,
      joined: joined.length,
    });
    return { ...token, invited: invited.length, joined };
  });
}

/**
 * Issues one join token for `hosts`, and revokes their earlier ones, because a host has at most one valid join token.
 * `pattern` must cover all `hosts`. They can share one key, because each proof contains the host id. Throws
 * `window_out_of_bounds` if the lifetime is too long, or `hub_time_jumped`.
 */
async function issueToken(
  hub: Using<'keys'>,
  tx: Tx,
  hosts: readonly HostRecord[],
  pattern: string,
  actor: Actor,
  lifetimeMs: number = limits.joinTokenDefaultMs,
): Promise<{ token: string; expiresAt: string }> {
  if (lifetimeMs > limits.joinTokenMaxMs) {
    throw new RollcallError('window_out_of_bounds', { maxMs: limits.joinTokenMaxMs });
  }
  const time = hub.clock.read();
  const expiresAtMs = time.nowMs + lifetimeMs;
  assertTimeTrusted(time, expiresAtMs);
  await revokeJoinTokens(
    tx,
    hosts.map(({ id }) => id),
  );
  const secret = new SecretBytes('join-token', hub.random(32));
  const key = joinKey(secret);
  const fields = { key, expires_at: expiresAtMs, state: 'live', used_at: null, used_by: null } as const;
  const records = hosts.map((host) => ({ id: createJoinTokenId(hub.random, host, actor), host: host.id, ...fields }));
  await insertJoinTokens(tx, hub.vault, records);
  const token = encodeJoinToken({ ...hub.identity.hubTrust, hosts: pattern, secret, expiresAtMs });
  return { token, expiresAt: new Date(expiresAtMs).toISOString() };
}
