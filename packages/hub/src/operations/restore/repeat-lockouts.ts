/** Locks out hosts and revokes credentials again, according to the latest list that hosts have shown. */

import { encodeHex } from '@rollcall/core/bytes';
import { type ErrorCode, isRollcallError } from '@rollcall/core/errors';
import {
  decideLockout,
  HOSTS_RETURN_MS,
  hasElapsed,
  type Lockout,
  type Recovery,
  shortCredentialId,
} from '@rollcall/core/internal/signed-lists';
import { deleteOperator } from '../../access/operators/operators.ts';
import { auditChange, hubActor } from '../../audit/audit.ts';
import { listLiftedBans } from '../../continuity/trust-changes/lifted-bans.ts';
import type { Tx } from '../../database/schema.ts';
import { awaitOrUnreadable } from '../../database/trust-row.ts';
import { findHost, type HostRecord, listHostsIgnoringCase, putHosts, updateHost } from '../../fleet/hosts/host-rows.ts';
import { readUnusedIncarnation } from '../../fleet/hosts/unused-incarnation.ts';
import { credentialIdsOf, findMember, listPools, readablePools, writePool } from '../../fleet/pools/pool-rows.ts';
import type { Basics, Caches, Using } from '../../hub.ts';
import { latestNowMs } from '../../keys/revocations/recovered-entries.ts';
import { commitChange } from '../../transactions/refresh.ts';
import { askForReport } from '../contain/compromise-records.ts';
import { listRecorded } from '../contain/ways-in.ts';
import { repeatEnd } from '../manage-hosts/end-host.ts';
import { suspendHost } from '../manage-hosts/suspend-host.ts';
import { recallDeparted } from '../turnover/return-host.ts';

type Deps = Using<'evidence'>;

/** States whose pending entries only wait for their host or for the time. */
const examined = new WeakSet<Recovery['pending']>();
const turns = new WeakMap<Deps, Promise<unknown>>();

/** Reads only memory. `heard`: a host that has no later list to show. */
export function isLockoutDue(hub: Deps, heard?: string): boolean {
  const recovery = hub.revocations.recovery();
  // A trust record rejects these hosts by itself, and `hub accept-restore` lists them before it changes them.
  if (recovery === undefined || hub.trust.problem === 'behind') return false;
  if (recovery.credentials?.length) return true;
  if (recovery.pending.length === 0) return false;
  return !examined.has(recovery.pending) || recovery.pending.includes(heard ?? '') || hasFleetReturned(hub, recovery);
}

/** Safe to retry. Concurrent heartbeats take turns, and the later ones find nothing to do. */
export function repeatLockouts(hub: Deps, heard?: string): Promise<void> {
  const run = (): Promise<void> => repeatDue(hub, heard);
  const turn = (turns.get(hub) ?? Promise.resolve()).then(run, run);
  turns.set(hub, turn);
  return turn;
}

async function repeatDue(hub: Deps, heard: string | undefined): Promise<void> {
  if (!isLockoutDue(hub, heard)) return;
  // Another replica may have seen a later list.
  await hub.revocations.update();
  const recovery = hub.revocations.recovery();
  if (recovery === undefined) return;
  if (recovery.credentials?.length) await repeatRevokedCredentials(hub, recovery.credentials);
  const lifted = await listLiftedBans(hub.db, hub.vault, recovery.backup.change);
  const done: Lockout[] = [];
  for (const lockout of recovery.lockouts.filter(({ host }) => recovery.pending.includes(host))) {
    const wasResumed = lifted.some((ban) => 'host' in ban && ban.host === lockout.host);
    const isUndisputed = lockout.host === heard || hasFleetReturned(hub, recovery);
    if (await repeat(hub, lockout, { wasResumed, isUndisputed }).catch(assertAlreadyOut)) done.push(lockout);
  }
  if (done.length === 0) return void examined.add(recovery.pending);
  await hub.revocations.recover((latest) => {
    const handled = done.filter((one) =>
      latest.lockouts.some(({ host, since }) => host === one.host && since === one.since),
    );
    return { ...latest, pending: latest.pending.filter((id) => handled.every(({ host }) => host !== id)) };
  });
}

/** Another replica was faster, or the row is damaged and grants nothing. */
function assertAlreadyOut(error: unknown): true {
  const codes: readonly ErrorCode[] = ['host_evicted', 'host_not_active', 'host_unknown', 'store_unreadable'];
  if (isRollcallError(error) && codes.includes(error.code)) return true;
  throw error;
}

function hasFleetReturned({ clock }: Deps, { shown }: Recovery): boolean {
  return hasElapsed(shown.lockouts?.atMs, HOSTS_RETURN_MS, latestNowMs(clock));
}

/** Returns `false` if the entry must wait. */
async function repeat(
  hub: Deps,
  lockout: Lockout,
  facts: { readonly wasResumed: boolean; readonly isUndisputed: boolean },
): Promise<boolean> {
  const { host: id, state, reportedAtMs } = lockout;
  if (reportedAtMs !== undefined) await commitChange(hub, (tx) => askForReport(hub, tx, id, 'lost', reportedAtMs));
  const stored = await findHost(hub.db, hub.vault, id);
  const member = await findMember(hub.db, hub.vault, id);
  const hasDeparted = stored?.status === 'removed' && member !== undefined;
  const row = hasDeparted ? ({ ...stored, status: 'active' } as const) : stored;
  const action = decideLockout(lockout, { ...facts, row, isSelfJoined: typeof member?.joined_by === 'string' });
  if (action === null || action === 'wait') return action === null;
  if (action === 'bar') await bar(hub, lockout);
  else if (action === 'remove') await repeatEnd(hub, id, 'remove', hubActor);
  else if (action === 'suspend' && !hasDeparted) await suspendHost(hub, id, hubActor);
  else await repeatEnd(hub, id, state === 'banned' ? 'ban' : 'evict', hubActor);
  hub.log.info('the hub has locked out a host again after the restore', { host: id, state });
  return true;
}

/** Without its key, a suspended host could never be resumed, so it counts as evicted too. */
function bar(hub: Deps, { host: id, state, incarnation }: Lockout): Promise<void> {
  return commitChange(hub, async (tx) => {
    const rows = await listHostsIgnoringCase(tx, hub.vault, [id]);
    if (rows.some(({ host }) => host === 'unreadable' || host.status !== 'removed')) return;
    const evicted: HostRecord = {
      id,
      lowercase_id: id.toLowerCase(),
      status: 'evicted',
      address: null,
      incarnation: Math.max(incarnation + 1, hub.trust.lowestIncarnation(id)),
      former_incarnation_until: null,
      identities: null,
      banned: state === 'banned' ? 1 : 0,
      proven_version: null,
      added_at: hub.clock.now(),
      known_master_version: null,
    };
    await putHosts(tx, hub.vault, [evicted]);
    await auditChange(hub, tx, hubActor, 'host.evicted', id, { ban: state === 'banned' });
  });
}

/** Ends these operator tokens, pool tokens and JWT rules, with which a stolen machine would return. Safe to retry. */
async function repeatRevokedCredentials(hub: Caches, ids: readonly string[]): Promise<void> {
  const isRevoked = (id: string): boolean => ids.includes(shortCredentialId(id));
  const details = { because: 'revoked_after_backup' };
  const ended = await commitChange(hub, async (tx) => {
    const pools = readablePools(await listPools(tx, hub.vault)).filter((pool) => credentialIdsOf(pool).some(isRevoked));
    for (const pool of pools) {
      const tokens = pool.tokens.filter(({ id }) => !isRevoked(id));
      await writePool(tx, hub.vault, { ...pool, tokens, jwt: isRevoked(pool.ruleId) ? undefined : pool.jwt });
      await auditChange(hub, tx, hubActor, 'pool.changed', pool.name, details);
    }
    if (hub.trust.problem === null && hub.registry.pools.size > 0) await suspendRevokedJoins(hub, tx, ids);
    const rows = await tx.selectFrom('operators').select(['name', 'token_digest']).execute();
    const operators = rows.filter(({ token_digest }) => isRevoked(encodeHex(token_digest)));
    for (const { name } of operators) {
      await auditChange(hub, tx, hubActor, 'operator.removed', name, details);
      await deleteOperator(tx, name);
    }
    return [...pools.map(({ name }) => `pool ${name}`), ...operators.map(({ name }) => `operator ${name}`)];
  });
  if (ended.length > 0) hub.log.info('the hub has revoked credentials again after the restore', { of: ended });
  await hub.revocations.recover(({ credentials = [], revokedAgain = [], ...recovery }) => ({
    ...recovery,
    credentials: credentials.filter((id) => !ids.includes(id)),
    revokedAgain: [...revokedAgain, ...ended],
  }));
}

/**
 * A restored hub admits hosts before it knows all revoked credentials, so that autoscaling need not wait. This suspends
 * each host that has joined with one of them since the restore, once, and asks operators about it.
 */
async function suspendRevokedJoins(hub: Basics, tx: Tx, ids: readonly string[]): Promise<void> {
  const revoked = new Set<unknown>(ids);
  const joins = (await listRecorded(tx, 'host.joined')).filter(({ details }) => revoked.has(details['admittedBy']));
  if (joins.length === 0) return;
  const firstSinceRestore = await readUnusedIncarnation(tx, hub.vault);
  for (const { target: id, atMs, details } of joins) {
    if (Number(details['incarnation']) < firstSinceRestore) continue;
    if (!(await askForReport(hub, tx, id, 'revoked_join', atMs))) continue;
    // A host that has stopped or expired could return with its key.
    await recallDeparted(hub, tx, id);
    const host = await awaitOrUnreadable(findHost(tx, hub.vault, id));
    if (typeof host !== 'object' || host.status !== 'active') continue;
    await updateHost(tx, hub.vault, { ...host, status: 'suspended' });
    await auditChange(hub, tx, hubActor, 'host.suspended', id, { because: 'revoked_after_backup' });
  }
}
