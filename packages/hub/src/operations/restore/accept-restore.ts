/**
 * Implements `hub accept-restore`, with which an operator confirms that the hub may continue with a database that may
 * be an older copy. The hub compares the database with its trust record, a file that records evictions and other trust
 * changes, and repeats the changes that the database has lost. Hosts that were banned since the copy was made therefore
 * stay locked out. The hub then starts a new epoch, a number that makes hosts accept its assignments as newer than any
 * that they have.
 */

import { type RestoreAnswer, routes } from '@rollcall/protocol';
import type { OperatorRegister } from '../../access/operators/register-operator.ts';
import { type Actor, auditChange } from '../../audit/audit.ts';
import { listEndings } from '../../continuity/lost-changes/lost-rotations.ts';
import { markUnreported } from '../../continuity/lost-changes/restore-gap.ts';
import { writeMeta } from '../../database/meta.ts';
import { transact } from '../../database/transaction.ts';
import { skipLostIncarnations } from '../../fleet/hosts/unused-incarnation.ts';
import { deleteApprovedKeys } from '../../fleet/pins/host-keys.ts';
import { awaitLostHosts, readLostHosts } from '../../fleet/pools/lost-hosts.ts';
import { stopRollout } from '../../fleet/releases/manage-releases.ts';
import { toTime } from '../../http/to-time.ts';
import type { Basics, Using } from '../../hub.ts';
import { issuingOf, listAuthorities, writeAuthority } from '../../keys/authority/authorities.ts';
import { deletePendingKeys } from '../../keys/hub-keys/hub-keys.ts';
import { listRootIds, recordLostCertificates } from '../../keys/revocations/list-gaps.ts';
import { latestNowMs } from '../../keys/revocations/recovered-entries.ts';
import { listHostsAhead } from '../../secrets/assignments/hosts-ahead.ts';
import { refresh } from '../../transactions/refresh.ts';
import { endTemporaryAccess } from './accept-time.ts';
import { adoptFromHosts, adoptTokens } from './adopt-tokens.ts';
import { planRepairs } from './repairs.ts';
import { repeatLockouts } from './repeat-lockouts.ts';

type Deps = Using<'releases' | 'evidence' | 'keys' | 'replicas'>;

/** Registers the operator routes for accepting a restore, and for adopting tokens from hosts after it. */
export function registerRestoreRoutes(on: OperatorRegister, hub: Deps): void {
  on(routes.restore, async () => showRestore(hub));
  on(routes.acceptRestore, async ({ actor }) => acceptRestore(hub, actor), { isOpenDuringRestore: true });
  on(routes.adoptFromHosts, async ({ name, body, actor }) => adoptFromHosts(hub, name, body, actor));
  on(routes.adoptTokens, async ({ name, body, actor }) => adoptTokens(hub, name, body, actor));
}

/**
 * Lists the hosts, operators, versions and credentials that the database accepts but the trust record rejects,
 * and the access that the record cannot confirm.
 */
export async function showRestore(hub: Using<'evidence' | 'replicas'>): Promise<RestoreAnswer> {
  // Includes the latest reports of other replicas.
  await hub.trust.save();
  return { ...(await planRepairs(hub)).answer, ...(await describeLoss(hub)) };
}

/**
 * Repeats the lost trust changes, revokes temporary access, starts a new epoch, and lets the hub continue. Returns what
 * was found and repaired. It is safe to retry, because the hub keeps waiting for confirmation until this succeeds.
 */
export async function acceptRestore(hub: Deps, actor: Actor): Promise<RestoreAnswer> {
  await hub.trust.save();
  // Accept only the replica reports that are merged by now. The steps below may miss the revocations in a later report.
  const { mergedReports } = hub.trust;
  const { answer, plan } = await planRepairs(hub);
  const { problem, recorded, found } = answer;
  const loss = await describeLoss(hub);
  for (const repair of plan) await repair.beforeEpoch?.(actor);
  // The rollout may have been stopped since the copy was made.
  await stopRollout(hub, actor);
  // Hosts may have applied later revisions than the backup contains. They accept any revision from a new epoch.
  const epoch = Math.max(hub.epoch, hub.trust.record.epoch ?? 1) + 1;
  await markUnreported(hub, epoch);
  await transact(hub.db, async (tx) => {
    // Join tokens that were used since the copy was made would be valid again.
    const closed = await endTemporaryAccess(hub, tx);
    // Pending keys may have been activated, leaked and replaced since.
    await deletePendingKeys(tx);
    // An operator may have withdrawn the approval of a host key since.
    const unapproved = await deleteApprovedKeys(tx);
    const details = { problem, recorded, found, closed, unapproved };
    for (const repair of plan) Object.assign(details, await repair.withEpoch?.(tx));
    await writeMeta(tx, hub.vault, 'epoch', String(epoch));
    await awaitLostHosts(hub, tx);
    await skipLostIncarnations(tx, hub.vault, hub.clock);
    await recordLostCertificates(hub, tx);
    // SPIFFE clients may have seen a later sequence number of the trust bundle, so raise it. Use the wall clock,
    // because the hub's own time is still that of the backup.
    await writeAuthority(tx, hub.vault, issuingOf(await listAuthorities(tx, hub.vault)), hub.clock.wallTime().nowMs);
    await auditChange(hub, tx, actor, 'hub.restore_accepted', 'hub', details);
  });
  hub.epoch = epoch;
  hub.keys.set({ ...hub.keys.get(), pending: undefined });
  for (const repair of plan) await repair.afterEpoch?.(actor);
  const [pool] = hub.registry.pools.keys();
  const waitMs = pool === undefined ? 0 : (await readLostHosts(hub, hub.db, pool)).waitMs;
  await hub.revocations.recover(
    (recovery) => ({ ...recovery, roots: listRootIds(hub), accepted: { epoch, atMs: latestNowMs(hub.clock), waitMs } }),
    true,
  );
  await hub.trust.accept(mergedReports);
  await refresh(hub);
  hub.trust.assertConfirmed();
  await repeatLockouts(hub);
  hub.nudgeRotation();
  return { ...answer, ...loss, endings: await listEndings(hub) };
}

/** Returns the period that the database lacks, and what hosts have reported about that period so far. */
async function describeLoss(hub: Using<'evidence'>): Promise<Pick<RestoreAnswer, 'period' | 'shown'>> {
  await hub.revocations.update();
  const { lockouts = [], certificates = [], issuers = [], revokedAgain = [] } = hub.revocations.recovery() ?? {};
  let hosts = 0;
  let reported = 0;
  await hub.registry.visitAll(hub.db, ({ status, seenMonotonic }) => {
    if (status !== 'active') return;
    hosts += 1;
    if (seenMonotonic !== null) reported += 1;
  });
  const shown = {
    hosts,
    reported,
    lockouts: lockouts.map(({ host, state }) => ({ host, state })),
    credentials: [...revokedAgain],
    certificates: certificates.length,
    authorities: issuers.length,
    ahead: [...(await listHostsAhead(hub)).keys()].sort(),
  };
  return { ...(await findPeriod(hub)), shown };
}

/** Returns the lost period if `hub restore` recorded one. A failover or a copied database file records none. */
async function findPeriod({ db }: Basics): Promise<Pick<RestoreAnswer, 'period'>> {
  const last = await db
    .selectFrom('audit')
    .select(['at', 'action', 'details'])
    .where('action', 'in', ['hub.restored', 'hub.restore_accepted'])
    .where('outcome', '=', 'done')
    .orderBy('seq', 'desc')
    .limit(1)
    .executeTakeFirst();
  if (last?.action !== 'hub.restored') return {};
  const { backupAt, checkpointAt } = JSON.parse(last.details) as { backupAt: string; checkpointAt: string | null };
  const source = checkpointAt === null ? 'backup' : 'checkpoint';
  return { period: { source, from: checkpointAt ?? backupAt, until: toTime(last.at) } };
}
