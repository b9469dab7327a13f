/**
 * After a restore, repeats the lockouts (suspensions, evictions, bans and removals of hosts) and the revocations of
 * credentials that the database has lost. The hub learns of them from its own signed lockout list, which hosts keep and
 * send back (see `take-back-lists.ts`). Some entries must wait, because a later list may lift them: until the affected
 * host has sent a heartbeat, or until the fleet has had time to reconnect.
 */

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

/** The lists of pending entries that were examined, and whose entries only wait for their host or for time to pass. */
const examined = new WeakSet<Recovery['pending']>();
/** Each hub's last queued run of `repeatLockouts`. */
const queuedRuns = new WeakMap<Deps, Promise<unknown>>();

/**
 * Returns whether `repeatLockouts` may have something to do, without reading the database. `heard` is a host that has
 * just sent a heartbeat and has no later list to send back.
 */
export function isLockoutDue(hub: Deps, heard?: string): boolean {
  const recovery = hub.revocations.recovery();
  // If the hub still has its trust record, that record already rejects these hosts. Change nothing yet, because
  // `hub accept-restore` first lists them for the operator.
  if (recovery === undefined || hub.trust.problem === 'behind') return false;
  if (recovery.credentials?.length) return true;
  if (recovery.pending.length === 0) return false;
  return !examined.has(recovery.pending) || recovery.pending.includes(heard ?? '') || hasFleetReturned(hub, recovery);
}

/**
 * Repeats the lockouts and revocations that are due. `heard` is as for `isLockoutDue`. It is safe to retry. Concurrent
 * calls run one at a time, and the later ones find nothing to do.
 */
export function repeatLockouts(hub: Deps, heard?: string): Promise<void> {
  const run = (): Promise<void> => repeatDue(hub, heard);
  const queued = (queuedRuns.get(hub) ?? Promise.resolve()).then(run, run);
  queuedRuns.set(hub, queued);
  return queued;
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

/**
 * Returns `true` if the error means that the host is already locked out, because another replica was faster or the row
 * is damaged and grants nothing. Rethrows any other error.
 */
function assertAlreadyOut(error: unknown): true {
  const codes: readonly ErrorCode[] = ['host_evicted', 'host_not_active', 'host_unknown', 'store_unreadable'];
  if (isRollcallError(error) && codes.includes(error.code)) return true;
  throw error;
}

function hasFleetReturned({ clock }: Deps, { shown }: Recovery): boolean {
  return hasElapsed(shown.lockouts?.atMs, HOSTS_RETURN_MS, latestNowMs(clock));
}

/** Repeats one lockout if needed. Returns `true` if the entry is dealt with, or `false` if it must wait. */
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
  if (action === 'bar') await registerAsEvicted(hub, lockout);
  else if (action === 'remove') await repeatEnd(hub, id, 'remove', hubActor);
  else if (action === 'suspend' && !hasDeparted) await suspendHost(hub, id, hubActor);
  else await repeatEnd(hub, id, state === 'banned' ? 'ban' : 'evict', hubActor);
  hub.log.info('the hub has locked out a host again after the restore', { host: id, state });
  return true;
}

/**
 * Registers a host that the database does not know as evicted. This also applies to a suspended host, because without
 * its key it could never be resumed.
 */
function registerAsEvicted(hub: Deps, { host: id, state, incarnation }: Lockout): Promise<void> {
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

/**
 * Revokes these operator tokens, pool tokens and JWT rules again. A stolen machine could otherwise use them to return.
 * It is safe to retry.
 */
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
 * Suspends, once, each host that has joined since the restore with one of the revoked credentials, and asks operators
 * whether it is compromised. Such hosts can exist because a restored hub admits hosts before it knows all revoked
 * credentials, so that autoscaling need not wait.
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
