/**
 * The definitions of all Prometheus metrics of the hub and the agent, with their labels and label values.
 * docs/reference/metrics.md is generated from these tables. Alerts depend on names, types and labels, so keep them
 * stable. Never put a host, fingerprint, address or token in a label.
 */

import { authMethods, disablings } from '@rollcall/core/auth-methods';
import { faults } from '@rollcall/core/internal/faults';
import { reservedServices } from '@rollcall/core/internal/old-uses';
import { limits } from '@rollcall/core/limits';
import { leaseStates } from '@rollcall/core/liveness';

export interface MetricRow {
  readonly type: 'counter' | 'gauge' | 'histogram';
  readonly help: string;
  /** The possible values of each label. A placeholder such as `anySecret` stands for values that are not fixed. */
  readonly labels: Readonly<Record<string, readonly string[]>>;
}

/** Placeholder for any code in docs/reference/errors.md. */
export const anyErrorCode = 'any code in errors.md';
export const anySecret = 'the name of a shared token';
export const anyVersion = 'the version of the program';

/** Buckets for certificate expiry. Each includes certificates that have already expired. */
export const certificateHorizonsMs = {
  '6h': 21_600_000,
  '1d': 86_400_000,
  '7d': 604_800_000,
  '30d': 2_592_000_000,
  '90d': 7_776_000_000,
  '2y': 63_072_000_000,
} as const;

const job = [
  'liveness',
  'updates',
  'secrets',
  'registry',
  'certificate',
  'rotation',
  'probes',
  'revocations',
  'wakeups',
  'replica',
  'audit',
];
const secret = ['master', anySecret];
/** Everything that can have a rotation. */
const rotated = [...secret, 'authority', ...disablings];
const service = [`the names of up to ${limits.servicesInMetrics} services`, ...Object.values(reservedServices)];
const auth_method = authMethods;
/** The reasons for which a host can refuse a delivery. See docs/reference/protocol.md, section 8.3. */
const deliveryReasons = [
  ...['delivery_malformed', 'delivery_other_host', 'delivery_unknown_recipient', 'delivery_replayed'],
  ...['delivery_unknown_hub_key', 'delivery_bad_signature', 'delivery_unopenable', 'delivery_contradicts'],
  ...['disk_full', 'state_unwritable'],
];

const anyPool = 'the name of a pool';
const pool = [anyPool];

export const metricTable = {
  rollcall_info: {
    type: 'gauge',
    help: '1 while the hub runs.',
    labels: { version: [anyVersion] },
  },
  rollcall_check_ok: {
    type: 'gauge',
    help: '1 if this check of the hub passes, else 0. Checks that only warn do not affect /readyz.',
    labels: {
      check: [
        'database',
        'disk_space',
        'secret_store',
        'pin_store',
        'weak_secrets',
        'auth_method_policy',
        'trust_record',
        'hub_key',
        'checkpoint',
        'jobs',
        'hub_time',
        'certificate_lifetime',
        'certificate_renewal',
        'root_lifetime',
        'intermediate_lifetime',
        'authority_trusted',
        'connection_limit',
        'replica_settings',
        'revocation_list',
        'webhook',
      ],
    },
  },
  rollcall_kms_ok: {
    type: 'gauge',
    help: '0 if the hub cannot use one of its keys in a KMS, else 1.',
    labels: {},
  },
  rollcall_startup_ok: {
    type: 'gauge',
    help: '0 if the hub is running but could not start one of its listeners, or the part that applies its Helm chart, else 1.',
    labels: {},
  },
  rollcall_chart_ok: {
    type: 'gauge',
    help: '0 if the hub cannot apply the values of its Helm chart, else 1.',
    labels: {},
  },
  rollcall_heartbeats_total: {
    type: 'counter',
    help: 'Heartbeats by result.',
    labels: { result: ['ok', 'refused', 'internal', anyErrorCode] },
  },
  rollcall_heartbeat_interval_seconds: {
    type: 'gauge',
    help: 'The heartbeat interval that this replica tells its hosts to use. It is longer than the configured interval while the replica is overloaded.',
    labels: {},
  },
  rollcall_heartbeat_duration_seconds: {
    type: 'histogram',
    help: 'Time to handle a heartbeat, excluding the time to receive its body.',
    labels: {},
  },
  rollcall_auth_total: {
    type: 'counter',
    help: 'Authentications of hosts by auth method and result.',
    labels: { auth_method, result: ['ok', 'refused'] },
  },
  rollcall_secret_uses_total: {
    type: 'counter',
    help: 'Accepted uses of a secret, by whether the version was current, next or retiring. Uses of a retiring version mean that some callers have not switched.',
    labels: { secret, kind: ['current', 'next', 'retiring'] },
  },
  rollcall_refused_callers: {
    type: 'gauge',
    help: 'Callers that were refused in the last hour because they still send a disabled version of a shared token; `rollcall secret show` lists them.',
    labels: { secret: [anySecret] },
  },
  rollcall_instances_total: {
    type: 'counter',
    help: 'Heartbeats that were not the next in sequence from the same agent process. The kind `clone` means that two machines share one identity.',
    labels: {
      kind: ['new', 'replay', 'superseded', 'clone', 'returned', 'behind', 'former_incarnation', 'weaker_credential'],
    },
  },
  rollcall_publications_total: {
    type: 'counter',
    help: 'Host keys that hosts published but that the hub did not pin (record as the key of the host), by reason.',
    labels: {
      result: ['agent_too_old', 'shared_token', 'not_accepted', 'pending_overflow', 'trust_frozen', 'unusable_key'],
    },
  },
  rollcall_delivery_refusals_total: {
    type: 'counter',
    help: 'Deliveries (encrypted messages with secrets) that hosts refused, by the reason that they reported.',
    labels: { reason: [...deliveryReasons, anyErrorCode, 'other'] },
  },
  rollcall_clock_skew_seconds: {
    type: 'histogram',
    help: 'Absolute difference between the hub’s clock and the time that a host reports in each heartbeat.',
    labels: {},
  },
  ...versionMetrics(anySecret),
  rollcall_hosts_auth_failing: {
    type: 'gauge',
    help: 'Active hosts that have no recent successful heartbeat, while the hub refuses heartbeats that are sent under their name.',
    labels: {},
  },
  rollcall_hosts_token_file_problem: {
    type: 'gauge',
    help: 'Active hosts that report a problem with a token file, such as a failed write, reload or restart.',
    labels: {},
  },
  rollcall_hosts_compromised: {
    type: 'gauge',
    help: 'Hosts for which `rollcall host compromised HOST` still lists something that an operator must do.',
    labels: {},
  },
  rollcall_hosts_over_ceiling: {
    type: 'gauge',
    help: 'Hosts that report more capacity than the upper limits (ceilings) that you set for them.',
    labels: {},
  },
  rollcall_hosts_clock_unsynchronized: {
    type: 'gauge',
    help: 'Online hosts whose clock differs from the hub’s by more than 4 minutes.',
    labels: {},
  },
  rollcall_hosts: {
    type: 'gauge',
    help: 'Hosts in the registry by status.',
    labels: { status: ['invited', 'active', 'suspended', 'evicted'] },
  },
  rollcall_pool_hosts: { type: 'gauge', help: 'Hosts in a pool, with any status.', labels: { pool } },
  rollcall_pool_hosts_silent: {
    type: 'gauge',
    help: 'Active hosts of a pool that have missed heartbeats.',
    labels: { pool },
  },
  rollcall_pool_max_hosts: { type: 'gauge', help: 'The maximum number of hosts in a pool.', labels: { pool } },
  rollcall_pool_expiry_paused: {
    type: 'gauge',
    help: '1 while the expiry of hosts in a pool is paused, because many of them stopped sending heartbeats at the same time.',
    labels: { pool },
  },
  rollcall_pool_token_remaining_seconds: {
    type: 'gauge',
    help: 'Time until the newest token of a pool expires. Absent if the pool has no token.',
    labels: { pool },
  },
  rollcall_hosts_fresh: {
    type: 'gauge',
    help: 'Hosts that sent a heartbeat recently. Resets to zero when the hub restarts.',
    labels: {},
  },
  rollcall_hosts_renewal_overdue: {
    type: 'gauge',
    help: 'Online hosts with a certificate that is past three quarters of its lifetime.',
    labels: {},
  },
  rollcall_hosts_by_auth_method: {
    type: 'gauge',
    help: 'Hosts by the auth method of their last heartbeat.',
    labels: { auth_method },
  },
  rollcall_auth_method_accepted: {
    type: 'gauge',
    help: '1 if the fleet accepts the auth method, 0 if it is disabled or its rule is unreadable.',
    labels: { auth_method },
  },
  rollcall_auth_method_exceptions: {
    type: 'gauge',
    help: 'Hosts with an override for the auth method.',
    labels: { auth_method },
  },
  rollcall_hosts_without_usable_pin: {
    type: 'gauge',
    help: 'Hosts without a usable pinned key, to which the hub cannot deliver anything.',
    labels: {},
  },
  rollcall_pinned_keys: {
    type: 'gauge',
    help: 'Pinned host keys by suite. Deliveries to x25519 keys are not post-quantum.',
    labels: { suite: ['x-wing', 'x25519'] },
  },
  rollcall_hosts_not_proven: {
    type: 'gauge',
    help: 'Hosts that have not been observed using the current version by any verifier (a program that checks the secret).',
    labels: { secret },
  },
  rollcall_pending_pins: {
    type: 'gauge',
    help: 'Changed host keys awaiting approval. Each means a reinstalled host or an attacker.',
    labels: {},
  },
  rollcall_leases: {
    type: 'gauge',
    help: 'Registered hosts by the state of their lease.',
    labels: { state: [...leaseStates, 'none'] },
  },
  rollcall_recoveries_total: {
    type: 'counter',
    help: 'Recovery requests with a correct proof of the host key, including retries.',
    labels: { result: ['granted', 'needs_approval', 'late'] },
  },
  rollcall_host_key_rotations_total: {
    type: 'counter',
    help: 'Requests to rotate a host key with a correct proof, including retries.',
    labels: { result: ['granted', 'frozen', 'late'] },
  },
  rollcall_recoveries_waiting: {
    type: 'gauge',
    help: 'Hosts that are waiting for an operator to approve the recovery of their credentials.',
    labels: {},
  },
  rollcall_frozen_host_keys: {
    type: 'gauge',
    help: 'Hosts whose key the hub has frozen, because it detected that their disk was copied or restored.',
    labels: {},
  },
  rollcall_deliveries_due: {
    type: 'gauge',
    help: 'Active hosts with a pinned key that have not confirmed their newest assignment (the versions of the secret that they should accept and send).',
    labels: { secret },
  },
  rollcall_rotation_phase: {
    type: 'gauge',
    help: '1 for the phase of the running rotation. All are 0 if no rotation runs.',
    labels: {
      secret: rotated,
      phase: ['planned', 'accept', 'switch', 'observe', 'disable', 'done', 'reverting', 'withdrawing', 'rolled_back'],
    },
  },
  rollcall_rotation_blockers: {
    type: 'gauge',
    help: 'Items that block the running rotation; `rollcall rotation status` lists them.',
    labels: { secret: rotated },
  },
  rollcall_rotation_actionable_blockers: {
    type: 'gauge',
    help: 'Items that block the running rotation, except those that only wait for the quiet window, a deadline or the expiry of old certificates.',
    labels: { secret: rotated },
  },
  rollcall_rotation_items: {
    type: 'gauge',
    help: 'Requirements of the current phase of the running rotation that are not proven, by verdict. `accepted` counts unverified items that an operator has accepted.',
    labels: { secret: rotated, verdict: ['waiting', 'blocked', 'unverified', 'accepted'] },
  },
  rollcall_rotation_would_cut_off: {
    type: 'gauge',
    help: 'Hosts that the running rotation will lock out at its deadline; `rollcall rotation status` lists them. 0 until half of the time to the deadline has passed.',
    labels: { secret: rotated },
  },
  rollcall_secret_age_seconds: {
    type: 'gauge',
    help: 'Time since the current version was created, imported or adopted. Absent for a fixed value.',
    labels: { secret },
  },
  rollcall_secret_expiry_timestamp_seconds: {
    type: 'gauge',
    help: 'When the current version of a vendor key expires, in Unix time. Absent if no expiry date is known.',
    labels: { secret },
  },
  rollcall_secret_period_seconds: {
    type: 'gauge',
    help: 'The time between rotations that the policy sets with `every`. Missing with a cron schedule, or without a schedule.',
    labels: { secret },
  },
  rollcall_secret_overdue: {
    type: 'gauge',
    help: '1 if `rollcall secret list` shows the secret as overdue: its scheduled rotation is late, or it is older than its rotation period and no rotation is replacing it.',
    labels: { secret },
  },
  rollcall_rotation_verified: {
    type: 'gauge',
    help: '1 if the rotation that created the current version is verified, and 0 if it is not; `rollcall secret list` says why. Absent if no finished rotation created that version.',
    labels: { secret },
  },
  rollcall_rotation_observed_windows: {
    type: 'gauge',
    help: 'Time that the running rotation has spent in the phase observe, in whole quiet windows; 0 in other phases.',
    labels: { secret: [anySecret] },
  },
  rollcall_old_version_uses: {
    type: 'gauge',
    help: 'Uses of the version that the running rotation or rehearsal retires, summed over all hosts of a service. Missing for a service that reports no uses.',
    labels: { secret: [anySecret], service },
  },
  rollcall_old_version_last_use_timestamp_seconds: {
    type: 'gauge',
    help: 'When the hub learned of the latest use in `rollcall_old_version_uses`, in Unix time. Missing before the first use.',
    labels: { secret: [anySecret], service },
  },
  rollcall_dependents: {
    type: 'gauge',
    help: 'Services, programs, stores and issuers by health. `unknown` means no recent evidence, as on an offline host.',
    labels: { secret: [anySecret], health: ['healthy', 'pending', 'failing', 'unknown', 'orphaned'] },
  },
  rollcall_dependents_unhealthy: {
    type: 'gauge',
    help: 'Services, programs, stores and issuers with this fault; `rollcall secret show NAME` lists them.',
    labels: { secret: [anySecret], fault: faults },
  },
  rollcall_dependent_fault_seconds: {
    type: 'gauge',
    help: 'The longest time that any one service, program, store or issuer has had this fault, as observed by scrapes of this replica.',
    labels: { secret: [anySecret], fault: faults },
  },
  rollcall_issuer_silent: {
    type: 'gauge',
    help: '1 if the secret has an issuer that has not reported recently, or whose host is gone.',
    labels: { secret: [anySecret] },
  },
  rollcall_issuer_failing: {
    type: 'gauge',
    help: '1 if the issuer of the secret reports an error; `rollcall secret show NAME` shows the error.',
    labels: { secret: [anySecret] },
  },
  rollcall_issuer_unknown_credentials: {
    type: 'gauge',
    help: 'Working credentials in the last report of the issuer that do not match any version of the secret.',
    labels: { secret: [anySecret] },
  },
  rollcall_rotation_overdue: {
    type: 'gauge',
    help: '1 if a scheduled rotation is an hour late to start or to switch hosts, or was rolled back; `rollcall rotation calendar` says why.',
    labels: { secret: ['master', anySecret] },
  },
  ...rehearsalMetrics([anySecret]),
  rollcall_master_version_verify_until_seconds: {
    type: 'gauge',
    help: 'When the hub stops accepting the previous version of the master key, in Unix time; 0 if there is none.',
    labels: {},
  },
  rollcall_certificates_expiring: {
    type: 'gauge',
    help: 'Certificates that expire within this time, or have expired.',
    labels: { kind: ['root', 'intermediate', 'hub'], within: Object.keys(certificateHorizonsMs) },
  },
  rollcall_replicas: {
    type: 'gauge',
    help: 'Replicas of the hub, as this replica sees them.',
    labels: { state: ['current', 'behind', 'silent'] },
  },
  rollcall_replica_leader: {
    type: 'gauge',
    help: '1 if this replica is the leader, which holds the job lease and advances rotations.',
    labels: {},
  },
  rollcall_audit_checkpoint_records: {
    type: 'gauge',
    help: 'Audit log records covered by the signed checkpoint that this replica sends to hosts; 0 while it sends no checkpoint.',
    labels: {},
  },
  rollcall_log_lines_dropped_total: {
    type: 'counter',
    help: 'Log lines that were dropped because the process that reads the log, or the disk, did not accept them.',
    labels: {},
  },
  rollcall_job_failures_total: {
    type: 'counter',
    help: 'Failed background job runs.',
    labels: { job },
  },
  rollcall_job_failures_in_a_row: {
    type: 'gauge',
    help: 'Failed runs of a background job since its last successful one.',
    labels: { job },
  },
  rollcall_job_duration_seconds: {
    type: 'histogram',
    help: 'Duration of background job runs.',
    labels: { job },
  },
} as const satisfies Readonly<Record<`rollcall_${string}`, MetricRow>>;

export type MetricName = keyof typeof metricTable;

/** Returns the rows of `metricTable` for rehearsals. `secret` lists the values of the label `secret`. */
export function rehearsalMetrics(secret: readonly string[]) {
  return {
    rollcall_rehearsal_running: {
      type: 'gauge',
      help: '1 while a rehearsal (a trial rotation that always rolls back) of this shared token runs. The rotation metrics do not include rehearsals.',
      labels: { secret },
    },
    rollcall_rehearsal_findings: {
      type: 'gauge',
      help: 'Problems found by the latest rehearsal that has a result; `rollcall rotation rehearsals NAME` lists them.',
      labels: { secret },
    },
    rollcall_rehearsal_overdue: {
      type: 'gauge',
      help: '1 if a rehearsal is an hour late to start, or to finish a phase; `rollcall rotation calendar` says why.',
      labels: { secret },
    },
  } as const;
}

/**
 * Returns the rows of `metricTable` that report unexpected versions of secrets. `token` is the value of the label
 * `secret` that stands for a shared token.
 */
export function versionMetrics(token: string) {
  return {
    rollcall_hosts_reverted: {
      type: 'gauge',
      help: 'Hosts that have gone back to an older version of a secret; `rollcall secret show` lists them. If `verified` is false, the evidence comes from a caller that only claimed the name of the host.',
      labels: { secret: ['master', token], verified: ['true', 'false'] },
    },
    rollcall_hosts_ahead: {
      type: 'gauge',
      help: 'Hosts that report newer tokens than the hub knows, for example after the hub was restored from a backup; `rollcall secret show` lists them.',
      labels: { secret: [token] },
    },
    rollcall_rotation_lost: {
      type: 'gauge',
      help: '1 if a rotation was lost when the hub was restored from a backup, so that the current version expires and nothing replaces it; `rollcall secret show` prints the command to run next.',
      labels: { secret: ['master', token] },
    },
    rollcall_hosts_rejection_unconfirmed: {
      type: 'gauge',
      help: 'Hosts that have not confirmed that they reject a disabled version of a shared token; `rollcall secret show` lists them.',
      labels: { secret: [token] },
    },
  } as const;
}

/** The metrics that `rollcall agent metrics` prints. They bypass the hub, because the hub could hide an audit alarm. */
export const agentMetricTable = {
  rollcall_agent_audit_alarm: {
    type: 'gauge',
    help: '1 if the audit log of the hub was rewritten or truncated, or the hub does not provide proof that the log is unchanged.',
    labels: {},
  },
  rollcall_agent_audit_records: {
    type: 'gauge',
    help: 'Audit log records covered by the newest signed checkpoint that this host has verified.',
    labels: {},
  },
} as const satisfies Readonly<Record<`rollcall_agent_${string}`, MetricRow>>;
