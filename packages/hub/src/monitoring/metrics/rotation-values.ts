/**
 * Computes the Prometheus metrics about rotations, rehearsals and unexpected versions of secrets, for
 * `collect-values.ts`. A *blocker* is a problem that keeps a rotation's phase from finishing. A *rehearsal* is a trial
 * rotation that always rolls back. A host has *proven* a version when it has confirmed that it applied the assignment.
 */
import { isActionable, isRehearsal, judgePhase, type Rotation } from '@rollcall/core/rotation';
import { isDrop } from '@rollcall/core/seal';
import { metricTable } from '@rollcall/protocol';
import { listEndings } from '../../continuity/lost-changes/lost-rotations.ts';
import type { Db } from '../../database/schema.ts';
import { awaitOrUnreadable } from '../../database/trust-row.ts';
import { isSpareName } from '../../fleet/hosts/host-rows.ts';
import { reversionsOf } from '../../fleet/liveness/show-reverted.ts';
import type { HostEntry } from '../../fleet/registry/host-entry.ts';
import { statusOf } from '../../fleet/registry/registry.ts';
import type { Caches, Using } from '../../hub.ts';
import { addPolicy, type PolicyView, readRunPolicy } from '../../operations/rotate/apply-policy.ts';
import { readRecent } from '../../operations/rotate/read-recent.ts';
import { hostsDeadlineWouldCutOff, NAMED_ROTATIONS, rotatorOf } from '../../operations/rotate/rotator-of.ts';
import { listRehearsalRows } from '../../operations/schedule/calendar.ts';
import { showRehearsals } from '../../operations/schedule/show-rehearsals.ts';
import { assignmentOf } from '../../secrets/assignments/assignment-entries.ts';
import { listHostsAhead } from '../../secrets/assignments/hosts-ahead.ts';
import { readPossiblyUnassigned } from '../../secrets/assignments/participants.ts';
import { findRunning, listRunning } from '../../secrets/rotation/rotations.ts';
import { tokenRotator } from '../../secrets/shared-tokens/token-rotator.ts';
import { listTokenNames, MASTER } from '../../secrets/versions/secrets.ts';
import { listUnconfirmedAfterRotation } from '../../secrets/versions/unconfirmed-hosts.ts';

export interface Count {
  readonly labels: Readonly<Record<string, string>>;
  readonly value: number;
}

/** Returns one sample for each value of a label. `undefined` and `false` count as 0, and `true` as 1. */
export function samples<Word extends string>(
  label: string,
  words: readonly Word[],
  read: (word: Word) => number | boolean | undefined,
): Count[] {
  return words.map((word) => ({ labels: { [label]: word }, value: Number(read(word) ?? 0) }));
}

interface RotationCounts {
  readonly rotation: Rotation;
  readonly blockers: number;
  readonly actionable: number;
  readonly wouldCutOff: number;
  readonly byVerdict: ReadonlyMap<string, number>;
}

const verdicts = metricTable.rollcall_rotation_items.labels.verdict;

/**
 * Counts a running rotation's blockers, those that an operator can act on, the hosts that its deadline would lock out,
 * and its items by verdict.
 */
export function countRotation(view: PolicyView, nowMs: number): RotationCounts {
  const { rotation, blockers, heldUntilMs } = view;
  const evaluated = judgePhase(view);
  const actionable = blockers.filter(
    (one) => isActionable(one) && (heldUntilMs === undefined || one.code !== 'switch_pending'),
  );
  // Count timed waits (for the allowed hours, or for the next run of a job) as blockers. Otherwise the rotation would
  // have no blockers, and would seem to be waiting for an operator.
  const waits = [heldUntilMs, ...evaluated.unverified.map(({ untilMs }) => untilMs)].filter((ms) => ms !== undefined);
  return {
    rotation,
    blockers: blockers.length + waits.length,
    actionable: actionable.length,
    wouldCutOff: hostsDeadlineWouldCutOff(view, nowMs).length,
    byVerdict: new Map(verdicts.map((verdict) => [verdict, evaluated[verdict].length])),
  };
}

/** Returns the per-secret metrics for these counts. A secret without a running rotation has the value 0. */
export function rotationValues(
  rotations: readonly ReadRotation[],
): Record<`rollcall_rotation_${'blockers' | 'actionable_blockers' | 'items' | 'would_cut_off'}`, readonly Count[]> {
  const each = (name: 'blockers' | 'actionable' | 'wouldCutOff'): Count[] =>
    rotations.map(({ secret, counts }) => ({ labels: { secret }, value: counts?.[name] ?? 0 }));
  return {
    rollcall_rotation_blockers: each('blockers'),
    rollcall_rotation_actionable_blockers: each('actionable'),
    rollcall_rotation_items: rotations.flatMap(({ secret, counts }) =>
      verdicts.map((verdict) => ({ labels: { secret, verdict }, value: counts?.byVerdict.get(verdict) ?? 0 })),
    ),
    rollcall_rotation_would_cut_off: each('wouldCutOff'),
  };
}

/** Returns the metrics of rehearsals and their schedules. */
export async function rehearsalValues(hub: Caches) {
  const schedules = await listRehearsalRows(hub);
  const names = await listTokenNames(hub.db);
  const rows = await hub.db
    .selectFrom('rotations')
    .select('secret')
    .distinct()
    .where('reason', '=', 'rehearsal')
    .execute();
  const rehearsed = new Set(rows.map(({ secret }) => secret));
  const tokens = [];
  for (const secret of names) {
    // Read the last two rehearsals, because the newest one may have no result yet.
    const reports = rehearsed.has(secret) ? await awaitOrUnreadable(showRehearsals(hub, 2, secret)) : [];
    if (reports !== 'unreadable') tokens.push({ labels: { secret }, reports });
  }
  return {
    rollcall_rehearsal_running: tokens.map(({ labels, reports: [newest] }) => ({
      labels,
      value: Number(newest !== undefined && newest.rotation.phase !== 'rolled_back'),
    })),
    rollcall_rehearsal_findings: tokens.map(({ labels, reports }) => ({
      labels,
      value: reports.find(({ outcome }) => outcome === 'completed' || outcome === 'blocked')?.found ?? 0,
    })),
    rollcall_rehearsal_overdue: samples('secret', names, (name) =>
      schedules.some(({ secret, overdue }) => secret === name && overdue),
    ),
  };
}

/**
 * Returns the metrics about hosts and rotations whose versions differ from what the hub expects. `reverted` lists the
 * hosts that have gone back to an older version.
 */
export async function versionValues(hub: Using<'evidence'>, reverted: readonly HostEntry[]) {
  const ahead = await listHostsAhead(hub);
  const lost = (await listEndings(hub)).map(({ secret }) => secret);
  return {
    rollcall_hosts_reverted: revertedValues(hub, reverted),
    rollcall_hosts_ahead: samples('secret', hub.secrets.tokens(), (secret) => ahead.get(secret)?.length),
    rollcall_rotation_lost: samples('secret', [MASTER, ...hub.secrets.tokens()], (secret) => lost.includes(secret)),
    rollcall_hosts_rejection_unconfirmed: await unconfirmedValues(hub),
  };
}

function revertedValues(hub: Using<'evidence'>, hosts: readonly HostEntry[]) {
  const all = hosts.flatMap((entry) => reversionsOf(hub, entry));
  return [MASTER, ...hub.secrets.tokens()].flatMap((secret) =>
    [true, false].map((verified) => ({
      labels: { secret, verified: String(verified) },
      value: all.filter((used) => used.secret === secret && used.reversion?.verified === verified).length,
    })),
  );
}

/**
 * Returns, for each shared token, how many hosts have not confirmed that they reject the old version after a rotation.
 */
export async function unconfirmedValues(hub: Using<'evidence'>) {
  const rows = await listUnconfirmedAfterRotation(hub);
  return hub.secrets.tokens().map((secret) => ({
    labels: { secret },
    value: new Set(rows.flatMap((row) => (row.secret === secret ? row.hosts : []))).size,
  }));
}

interface ReadRotation {
  readonly secret: string;
  /** Present only while a rotation runs, and not for a rehearsal. */
  readonly counts?: RotationCounts | undefined;
}

interface TokenReading extends ReadRotation {
  /** Participants that have not yet proven that they send the right version. */
  readonly unproven: number;
}

/** Returns the counts for each shared token. Omits a token whose rotation has damaged rows. */
export async function viewTokens(hub: Using<'evidence' | 'replicas'>): Promise<readonly TokenReading[]> {
  const running = await listRunning(hub.db, hub.vault);
  const unproven = await countUnproven(hub);
  const readings: TokenReading[] = [];
  for (const secret of await listTokenNames(hub.db)) {
    const rotation = running.get(secret);
    const counts = typeof rotation === 'object' ? await awaitOrUnreadable(countToken(hub, rotation)) : rotation;
    // Omit the sample for a corrupt secret, because 0 would be misleading. Another metric reports the corruption.
    if (counts !== 'unreadable') readings.push({ secret, counts, unproven: unproven.get(secret) ?? 0 });
  }
  return readings;
}

async function countToken(
  hub: Using<'evidence' | 'replicas'>,
  rotation: Rotation,
): Promise<RotationCounts | undefined> {
  if (isRehearsal(rotation)) return undefined;
  return readRecent(hub, rotation, {
    name: 'counts',
    rotator: { view: viewUnderPolicy },
    summarize: (view) => countRotation(view, hub.clock.now()),
  });
}

async function viewUnderPolicy(hub: Using<'evidence' | 'replicas'>, db: Db, rotation: Rotation): Promise<PolicyView> {
  const policy = await readRunPolicy(hub, db, rotation);
  return addPolicy(hub, db, await tokenRotator.view(hub, db, rotation), policy);
}

/** Returns the counts for the rotations in `NAMED_ROTATIONS`. Omits a rotation whose rows are damaged. */
export async function readNamedRotations(hub: Using<'evidence' | 'replicas'>): Promise<readonly ReadRotation[]> {
  const read = async (secret: string): Promise<ReadRotation> => {
    const running = await findRunning(hub.db, hub.vault, secret);
    const view = running && (await rotatorOf(secret).view(hub, hub.db, running));
    return { secret, counts: view && countRotation(view, hub.clock.now()) };
  };
  const found = await Promise.all(NAMED_ROTATIONS.map((secret) => awaitOrUnreadable(read(secret))));
  return found.filter((rotation) => rotation !== 'unreadable');
}

/** Counts, by secret, the hosts that have not proven the right version. Uses one query and one pass for all secrets. */
async function countUnproven(hub: Caches): Promise<ReadonlyMap<string, number>> {
  const counts = new Map<string, number>();
  const count = (secret: string): unknown => counts.set(secret, (counts.get(secret) ?? 0) + 1);
  const possiblyUnassigned = await readPossiblyUnassigned(hub.db);
  await hub.registry.visitAll(hub.db, (entry) => {
    const status = statusOf(entry);
    if (status === 'evicted' || isSpareName(entry)) return;
    for (const { secret, wanted } of entry.assignments) {
      const isSettled =
        wanted !== undefined && (wanted.ackedRevision === wanted.revision || (status === 'invited' && isDrop(wanted)));
      if (!isSettled) count(secret);
    }
    for (const secret of possiblyUnassigned(entry.id, entry.pool))
      if (assignmentOf(entry, secret) === undefined) count(secret);
  });
  return counts;
}
