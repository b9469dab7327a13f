/**
 * Collects the current values of all the hub's Prometheus metrics for a scrape. `metricTable` defines their names and
 * labels, and `rotation-values.ts` computes those about rotations. While the database is unavailable, the metrics that
 * depend on it have no samples, and the others are still reported.
 */

import { authMethods, isAccepted, noPolicy } from '@rollcall/core/auth-methods';
import { limits } from '@rollcall/core/limits';
import { isHostFresh, isUnsynchronized } from '@rollcall/core/liveness';
import { phases, type Rotation } from '@rollcall/core/rotation';
import { anyErrorCode, certificateHorizonsMs, type MetricName, metricTable } from '@rollcall/protocol';
import { droppedLogLines } from '@rollcall/protocol/adapters/log';
import { hasTokenFileProblem } from '../../fleet/hosts/token-file-problems.ts';
import { isOverCeiling } from '../../fleet/inventory/inventory.ts';
import type { Pool } from '../../fleet/pools/pool-rows.ts';
import type { HostEntry } from '../../fleet/registry/host-entry.ts';
import { statusOf } from '../../fleet/registry/registry.ts';
import { authCounts, type CountName } from '../../http/counts.ts';
import type { Histogram, HistogramReading } from '../../http/histogram.ts';
import type { Caches, Using } from '../../hub.ts';
import { listOpenCompromises } from '../../operations/contain/show-compromises.ts';
import { listReplicas } from '../../operations/replicate/sync-replica.ts';
import { failsToAuthenticate } from '../../operations/show-fleet/show-host.ts';
import { viewRegistry, viewRotation } from '../../secrets/master-key/view.ts';
import { findRunning } from '../../secrets/rotation/rotations.ts';
import { MASTER } from '../../secrets/versions/secrets.ts';
import { findHostProblems } from '../health/host-checks.ts';
import { isDatabaseSilent, type SelfChecks } from '../health/self-checks.ts';
import type { DependentsWatch } from '../health/watch-faults.ts';
import { ageValues } from './age-values.ts';
import { oldUseValues } from './old-use-values.ts';
import {
  countRotation,
  readNamedRotations,
  rehearsalValues,
  rotationValues,
  samples,
  versionValues,
  viewTokens,
} from './rotation-values.ts';
import { secretValues } from './secret-values.ts';

/** The statistics of one background job. */
export interface JobMetrics {
  readonly name: string;
  /** The number of consecutive failed rounds. A successful round resets it to 0. */
  readonly failuresInARow: number;
  readonly failures: number;
  /** Durations of all rounds, in seconds. */
  readonly durations: Histogram;
}

/** The sources of metrics that are not part of `Hub`. */
export interface MetricSources {
  readonly version: string;
  readonly checks: SelfChecks;
  readonly jobs: { states(): readonly JobMetrics[] };
  readonly certificates: readonly CertificateEnd[];
}

interface CertificateEnd {
  readonly kind: 'root' | 'intermediate' | 'hub';
  readonly endsAtMs: number;
}

export interface Sample {
  readonly labels?: Readonly<Record<string, string>>;
  readonly value: number | HistogramReading;
}

export type MetricValues = Readonly<Record<MetricName, readonly Sample[]>>;

/** Runs the self-checks, and returns the samples of every metric. */
export async function collectValues(
  hub: Using<'liveness' | 'leases' | 'evidence' | 'keys' | 'replicas' | 'audit'>,
  sources: MetricSources,
  readDependents: DependentsWatch,
): Promise<MetricValues> {
  const checks = await sources.checks();
  const isSilent = isDatabaseSilent(checks);
  const replicas = await listReplicas(hub, isSilent);
  const states = sources.jobs.states();
  const ofJobs = (value: (state: JobMetrics) => Sample['value']) =>
    states.map((state) => ({ labels: { job: state.name }, value: value(state) }));
  return {
    rollcall_info: [{ labels: { version: sources.version }, value: 1 }],
    rollcall_kms_ok: [{ value: checks.some(({ code, ok }) => code === 'kms' && !ok) ? 0 : 1 }],
    rollcall_chart_ok: [{ value: checks.some(({ code, ok }) => code === 'chart' && !ok) ? 0 : 1 }],
    rollcall_startup_ok: [{ value: checks.some(({ code, ok }) => code === 'startup' && !ok) ? 0 : 1 }],
    rollcall_check_ok: checks
      .filter(({ code }) => !['kms', 'chart', 'startup'].includes(code))
      .map(({ code, ok }) => ({ labels: { check: code }, value: ok ? 1 : 0 })),
    ...countValues(hub),
    ...poolValues(hub),
    rollcall_heartbeat_interval_seconds: [{ value: hub.pacing.intervalMs() / 1_000 }],
    ...(isSilent ? unreadableRegistry : await registryValues(hub, readDependents).catch(() => unreadableRegistry)),
    rollcall_certificates_expiring: expiring([...sources.certificates, ...authorityEnds(hub)], hub.clock.now()),
    rollcall_audit_checkpoint_records: [{ value: hub.auditCheckpoints.signed?.tree.size ?? 0 }],
    rollcall_replicas: metricTable.rollcall_replicas.labels.state.map((state) => ({
      labels: { state },
      value: replicas.filter((replica) => replica.state === state).length,
    })),
    rollcall_replica_leader: [{ value: Number(hub.replicas.isCurrent() && hub.replicas.lead() !== undefined) }],
    rollcall_log_lines_dropped_total: [{ value: droppedLogLines() }],
    rollcall_job_failures_total: ofJobs(({ failures }) => failures),
    rollcall_job_failures_in_a_row: ofJobs(({ failuresInARow }) => failuresInARow),
    rollcall_job_duration_seconds: ofJobs(({ durations }) => durations.read()),
  };
}

/** Returns the metrics that come from this replica's in-memory counters. */
function countValues({ counts, secrets, refused, clock }: Using<'evidence'>) {
  const refusedSinceMs = clock.now() - limits.refusedCallerAlertMs;
  const usesBySecret = counts.read('secret_uses');
  const of = (count: CountName, label: string, known: readonly string[], more: Readonly<Record<string, string>> = {}) =>
    byLabel(label, known, counts.read(count)).map(({ labels, value }) => ({ labels: { ...more, ...labels }, value }));
  const { rollcall_heartbeats_total: heartbeats, rollcall_publications_total: publications } = metricTable;
  const { rollcall_instances_total: instances, rollcall_delivery_refusals_total: refusals } = metricTable;
  const { rollcall_recoveries_total: recoveries, rollcall_host_key_rotations_total: keyRotations } = metricTable;
  const { rollcall_auth_total: auth, rollcall_secret_uses_total: uses } = metricTable;
  return {
    rollcall_heartbeats_total: of('heartbeats', 'result', heartbeats.labels.result),
    rollcall_heartbeat_duration_seconds: [{ value: counts.heartbeatSeconds.read() }],
    rollcall_auth_total: authMethods.flatMap((method) =>
      of(authCounts[method], 'result', auth.labels.result, { auth_method: method }),
    ),
    rollcall_secret_uses_total: [MASTER, ...secrets.tokens()].flatMap((secret) =>
      uses.labels.kind.map((kind) => ({ labels: { secret, kind }, value: usesBySecret.get(`${secret} ${kind}`) ?? 0 })),
    ),
    rollcall_refused_callers: samples('secret', secrets.tokens(), (name) => refused.countSince(name, refusedSinceMs)),
    rollcall_recoveries_total: of('recoveries', 'result', recoveries.labels.result),
    rollcall_host_key_rotations_total: of('key_rotations', 'result', keyRotations.labels.result),
    rollcall_instances_total: of('instances', 'kind', instances.labels.kind),
    rollcall_publications_total: of('publications', 'result', publications.labels.result),
    rollcall_delivery_refusals_total: of('delivery_refusals', 'reason', refusals.labels.reason),
    rollcall_clock_skew_seconds: [{ value: counts.skewSeconds.read() }],
  };
}

/** Returns the metrics that need the database and the complete list of hosts. */
async function registryValues(
  hub: Using<'leases' | 'evidence' | 'replicas'>,
  readDependents: DependentsWatch,
): Promise<Pick<MetricValues, RegistryMetric>> {
  const rotation = (await findRunning(hub.db, hub.vault, MASTER)) ?? null;
  const ofRunning = rotation === null ? undefined : await viewRotation(hub, hub.db, rotation);
  const { sweep } = ofRunning ?? (await viewRegistry(hub, hub.db, null));
  const hosts = await countHosts(hub);
  const { waiting, copied, overdue, reverted } = await findHostProblems(hub);
  const { rollcall_hosts: byStatus, rollcall_hosts_by_auth_method: byAuthMethod } = metricTable;
  const tokens = await viewTokens(hub);
  const secrets = [MASTER, ...tokens.map(({ secret }) => secret)];
  const master = { secret: MASTER, counts: ofRunning && countRotation(ofRunning, hub.clock.now()) };
  const rotations = [master, ...tokens, ...(await readNamedRotations(hub))];
  return {
    rollcall_hosts: byLabel('status', byStatus.labels.status, hosts.byStatus),
    rollcall_hosts_clock_unsynchronized: [{ value: hub.clock.read().aheadMs === 0 ? hosts.unsynchronized : 0 }],
    rollcall_hosts_auth_failing: [{ value: hosts.authFailing }],
    ...(await versionValues(hub, reverted)),
    rollcall_hosts_token_file_problem: [{ value: hosts.tokenFileProblem }],
    rollcall_hosts_over_ceiling: [{ value: hosts.overCeiling }],
    rollcall_hosts_fresh: [{ value: hosts.fresh }],
    rollcall_hosts_renewal_overdue: [{ value: overdue.length }],
    rollcall_hosts_by_auth_method: byLabel('auth_method', byAuthMethod.labels.auth_method, hosts.byAuthMethod),
    rollcall_auth_method_accepted: samples('auth_method', authMethods, (method) =>
      isAccepted(method, hub.registry.fleetAuthMethods, noPolicy),
    ),
    rollcall_auth_method_exceptions: byLabel('auth_method', authMethods, hosts.exceptions),
    rollcall_hosts_without_usable_pin: [{ value: sweep.withoutUsablePin.length }],
    rollcall_pinned_keys: byLabel('suite', metricTable.rollcall_pinned_keys.labels.suite, hosts.bySuite),
    rollcall_hosts_not_proven: [
      { labels: { secret: MASTER }, value: sweep.notProvenOnCurrent.length },
      ...tokens.map(({ secret, unproven }) => ({ labels: { secret }, value: unproven })),
    ],
    rollcall_hosts_compromised: [{ value: await countCompromised(hub) }],
    rollcall_recoveries_waiting: [{ value: waiting.length }],
    rollcall_leases: byLabel('state', metricTable.rollcall_leases.labels.state, hosts.byLease),
    rollcall_frozen_host_keys: [{ value: copied.length }],
    rollcall_pending_pins: [{ value: sweep.pendingPins }],
    rollcall_deliveries_due: samples('secret', secrets, (secret) => hosts.deliveriesDue.get(secret)),
    ...(await secretValues(hub, await readDependents())),
    ...(await ageValues(hub)),
    ...(await oldUseValues(hub)),
    ...(await rehearsalValues(hub)),
    rollcall_rotation_phase: rotations.flatMap(({ secret, counts }) => phaseValues(secret, counts?.rotation)),
    ...rotationValues(rotations),
    rollcall_master_version_verify_until_seconds: [{ value: (sweep.previousVerifiesUntilMs ?? 0) / 1_000 }],
  };
}

async function countCompromised(hub: Using<'evidence'>): Promise<number> {
  return (await listOpenCompromises(hub)).filter(({ items }) => items.some(({ state }) => state === 'open')).length;
}

async function countHosts(hub: Using<'leases' | 'evidence'>) {
  const { db, registry, leases, clock } = hub;
  const counts = {
    fresh: 0,
    authFailing: 0,
    tokenFileProblem: 0,
    overCeiling: 0,
    unsynchronized: 0,
    byStatus: new Map<string, number>(),
    byLease: new Map<string, number>(),
    bySuite: new Map<string, number>(),
    /** By the auth method of the last heartbeat. */
    byAuthMethod: new Map<string, number>(),
    /** The number of hosts with an override for each auth method. */
    exceptions: new Map<string, number>(),
    deliveriesDue: new Map<string, number>(),
  };
  const time = clock.read();
  await registry.visitAll(db, (entry) => {
    if (isHostFresh(entry, time.monotonicMs)) {
      counts.fresh += 1;
      if (isUnsynchronized(entry.skewMs)) counts.unsynchronized += 1;
    }
    counts.authFailing += Number(failsToAuthenticate({ clock }, entry, time.monotonicMs));
    counts.tokenFileProblem += Number(entry.status === 'active' && hasTokenFileProblem(hub, entry));
    counts.overCeiling += Number(isOverCeiling(entry));
    count(counts.byStatus, statusOf(entry));
    count(counts.byLease, leases.stored(entry.id)?.state ?? 'none');
    if (entry.pinSuite !== null) count(counts.bySuite, entry.pinSuite);
    if (entry.authMethod !== null) count(counts.byAuthMethod, entry.authMethod);
    if (entry.authMethods !== noPolicy) {
      for (const authMethod of authMethods) {
        if (entry.authMethods[authMethod] !== undefined) count(counts.exceptions, authMethod);
      }
    }
    countDeliveriesDue(counts.deliveriesDue, entry);
  });
  return counts;
}

function countDeliveriesDue(counts: Map<string, number>, { status, pinState, assignments }: HostEntry): void {
  // A host without a pinned key, such as one without an agent, gets no deliveries, and so would count forever.
  if (status !== 'active' || pinState !== 'pinned') return;
  for (const { secret, wanted } of assignments) {
    if (wanted !== undefined && wanted.ackedRevision < wanted.revision) count(counts, secret);
  }
}

function count<Word>(counts: Map<Word, number>, word: Word): void {
  counts.set(word, (counts.get(word) ?? 0) + 1);
}

function phaseValues(secret: string, rotation: Rotation | undefined): readonly Sample[] {
  return Object.keys(phases).map((phase) => ({ labels: { secret, phase }, value: rotation?.phase === phase ? 1 : 0 }));
}

type RegistryMetric = keyof typeof unreadableRegistry;

/**
 * The metrics that have no samples while the database is unavailable, because 0 would be wrong. `rollcall_check_ok`
 * reports the failure.
 */
const unreadableRegistry = {
  rollcall_hosts: [],
  rollcall_hosts_auth_failing: [],
  rollcall_hosts_reverted: [],
  rollcall_hosts_ahead: [],
  rollcall_rotation_lost: [],
  rollcall_hosts_rejection_unconfirmed: [],
  rollcall_hosts_token_file_problem: [],
  rollcall_hosts_over_ceiling: [],
  rollcall_hosts_fresh: [],
  rollcall_hosts_clock_unsynchronized: [],
  rollcall_hosts_renewal_overdue: [],
  rollcall_hosts_by_auth_method: [],
  rollcall_auth_method_accepted: [],
  rollcall_auth_method_exceptions: [],
  rollcall_hosts_without_usable_pin: [],
  rollcall_pinned_keys: [],
  rollcall_hosts_not_proven: [],
  rollcall_pending_pins: [],
  rollcall_hosts_compromised: [],
  rollcall_recoveries_waiting: [],
  rollcall_leases: [],
  rollcall_frozen_host_keys: [],
  rollcall_deliveries_due: [],
  rollcall_secret_age_seconds: [],
  rollcall_secret_expiry_timestamp_seconds: [],
  rollcall_secret_period_seconds: [],
  rollcall_secret_overdue: [],
  rollcall_rotation_verified: [],
  rollcall_rotation_observed_windows: [],
  rollcall_old_version_uses: [],
  rollcall_old_version_last_use_timestamp_seconds: [],
  rollcall_dependents: [],
  rollcall_dependents_unhealthy: [],
  rollcall_dependent_fault_seconds: [],
  rollcall_issuer_silent: [],
  rollcall_issuer_failing: [],
  rollcall_issuer_unknown_credentials: [],
  rollcall_rehearsal_running: [],
  rollcall_rehearsal_findings: [],
  rollcall_rehearsal_overdue: [],
  rollcall_rotation_overdue: [],
  rollcall_rotation_phase: [],
  rollcall_rotation_blockers: [],
  rollcall_rotation_items: [],
  rollcall_rotation_actionable_blockers: [],
  rollcall_rotation_would_cut_off: [],
  rollcall_master_version_verify_until_seconds: [],
} satisfies Partial<MetricValues>;

function authorityEnds({ authorities: { issuing } }: Caches): readonly CertificateEnd[] {
  return [
    { kind: 'root', endsAtMs: issuing.root.notAfterMs },
    { kind: 'intermediate', endsAtMs: issuing.authority.certificate.notAfterMs },
  ];
}

/** Counts, for each kind of certificate and each time horizon, the certificates that expire within that horizon. */
function expiring(certificates: readonly CertificateEnd[], nowMs: number): readonly Sample[] {
  return metricTable.rollcall_certificates_expiring.labels.kind.flatMap((kind) =>
    Object.entries(certificateHorizonsMs).map(([within, horizonMs]) => ({
      labels: { kind, within },
      value: certificates.filter((one) => one.kind === kind && one.endsAtMs - nowMs <= horizonMs).length,
    })),
  );
}

/**
 * Returns a sample for each known or counted label value. Includes counts of 0, because Prometheus cannot calculate an
 * increase from the first sample of a series.
 */
function byLabel(label: string, known: readonly string[], counted: ReadonlyMap<string, number>) {
  const words = new Set([...known.filter((word) => word !== anyErrorCode), ...counted.keys()]);
  return samples(label, [...words], (word) => counted.get(word));
}

/** Returns the metrics of pools. Those that count hosts have no samples until all hosts are loaded. */
export function poolValues({ pools, registry, clock }: Using<'pools'>) {
  // Until all hosts are loaded, any count would be wrong.
  const survey = registry.isLoaded ? pools.survey() : undefined;
  const of = (read: (pool: Pool) => number | boolean | undefined) =>
    pools.all().flatMap((pool) => {
      const value = read(pool);
      return value === undefined ? [] : { labels: { pool: pool.name }, value: Number(value) };
    });
  return {
    rollcall_pool_hosts: of(({ name }) => survey?.get(name)?.members.length),
    rollcall_pool_hosts_silent: of(({ name }) => survey?.get(name)?.silent.length),
    rollcall_pool_max_hosts: of(({ maxHosts }) => maxHosts),
    rollcall_pool_expiry_paused: of(({ name }) => survey?.get(name)?.isPaused),
    rollcall_pool_token_remaining_seconds: of(
      ({ tokens: [newest] }) => newest && Math.max(0, newest.expiresAtMs - clock.now()) / 1_000,
    ),
  };
}
