/**
 * The test cases for the alert rules in deploy/prometheus, which `prometheus.main.test.ts` runs with `promtool test
 * rules`. Each case has a scenario in which only its alert fires, and a similar scenario in which no alert fires.
 */

/**
 * Maps each series to its values, one per minute, in the notation of `promtool test rules`. The hub replicas `a` and
 * `b` of the job `rollcall` both export each series, unless its labels specify an instance or a job.
 */
export type SeriesByName = Readonly<Record<string, string>>;

/** A situation that differs from `healthy` in some series. */
export interface Scenario {
  /** Describes the situation, for the test's title. */
  readonly when: string;
  /** These series are added to those of `healthy`, and replace any with the same name. */
  readonly series: SeriesByName;
}

export interface AlertCase {
  readonly alert: string;
  /** The labels that the firing alert must have. */
  readonly labels: Readonly<Record<string, string>>;
  /**
   * How long both scenarios run in simulated time. The alert must be firing at the end of `fires`, and no alert may
   * fire at any time during `silent`.
   */
  readonly at: string;
  /** The evaluation interval, if a minute would make the test slow. */
  readonly every?: string;
  /** The expected texts of the alert. Needed only if its templates do more than insert labels. */
  readonly annotations?: { readonly summary: string; readonly description: string };
  readonly fires: Scenario;
  readonly silent: Scenario;
}

/** A healthy hub with 100 hosts. */
export const healthy: SeriesByName = {
  up: '1x1500',
  'rollcall_replica_leader{instance="a"}': '1x1500',
  'rollcall_replica_leader{instance="b"}': '0x1500',
  'rollcall_heartbeats_total{result="internal"}': '0x1500',
  rollcall_hosts_auth_failing: '0x1500',
  rollcall_hosts_token_file_problem: '0x1500',
  'rollcall_deliveries_due{secret="master"}': '0x1500',
  'rollcall_rotation_actionable_blockers{secret="master"}': '0x1500',
  'rollcall_info{version="0.1.0"}': '1x1500',
  'rollcall_check_ok{check="database"}': '1x1500',
  'rollcall_job_failures_in_a_row{exported_job="rotation"}': '0x1500',
  'rollcall_hosts{status="active"}': '100x1500',
  rollcall_hosts_fresh: '100x1500',
  'rollcall_auth_total{auth_method="host-token",result="ok"}': '0+600x1500',
  'rollcall_auth_total{auth_method="host-token",result="refused"}': '0+1x1500',
  'rollcall_instances_total{kind="clone"}': '0x1500',
  rollcall_pending_pins: '0x1500',
  rollcall_frozen_host_keys: '0x1500',
  rollcall_recoveries_waiting: '0x1500',
  'rollcall_delivery_refusals_total{reason="disk_full"}': '0x1500',
  'rollcall_rotation_blockers{secret="master"}': '0x1500',
  'rollcall_refused_callers{secret="fleet"}': '0x1500',
  'rollcall_hosts_ahead{secret="fleet"}': '0x1500',
  'rollcall_rotation_lost{secret="fleet"}': '0x1500',
  'rollcall_hosts_rejection_unconfirmed{secret="fleet"}': '0x1500',
  'rollcall_hosts_reverted{secret="fleet",verified="false"}': '0x1500',
  'rollcall_rotation_would_cut_off{secret="master"}': '0x1500',
  'rollcall_rotation_phase{secret="master",phase="observe"}': '0x1500',
  'rollcall_secret_uses_total{secret="master",kind="retiring"}': '0x1500',
  rollcall_hosts_renewal_overdue: '0x1500',
  'rollcall_certificates_expiring{kind="hub",within="7d"}': '0x1500',
  'rollcall_certificates_expiring{kind="intermediate",within="30d"}': '0x1500',
  'rollcall_heartbeat_duration_seconds_bucket{le="0.5"}': '0+600x1500',
  'rollcall_heartbeat_duration_seconds_bucket{le="+Inf"}': '0+600x1500',
  rollcall_hosts_clock_unsynchronized: '0x1500',
  'rollcall_clock_skew_seconds_bucket{le="60"}': '0+600x1500',
  'rollcall_clock_skew_seconds_bucket{le="300"}': '0+600x1500',
  'rollcall_clock_skew_seconds_bucket{le="+Inf"}': '0+600x1500',
};

/**
 * A secret that is older than its rotation period, and whose rotation has been in the observe phase for five quiet
 * windows. A quiet window is the time for which the old version must be unused before it can be disabled.
 */
const endlessWait: SeriesByName = {
  'rollcall_secret_age_seconds{secret="api"}': '3500000+60x500',
  'rollcall_secret_period_seconds{secret="api"}': '2592000x500',
  'rollcall_rotation_observed_windows{secret="api"}': '5x500',
  'rollcall_rotation_items{secret="api",verdict="waiting"}': '1x500',
  'rollcall_rotation_blockers{secret="api"}': '1x500',
  'rollcall_rotation_phase{secret="api",phase="observe"}': '1x500',
};

export const alertCases: readonly AlertCase[] = [
  {
    alert: 'RollcallAuditLogChanged',
    labels: { severity: 'page' },
    at: '5m',
    fires: { when: 'a host raises the alarm', series: { rollcall_agent_audit_alarm: '0x2 1x5' } },
    silent: { when: 'no host does', series: { rollcall_agent_audit_alarm: '0x8' } },
  },
  {
    alert: 'RollcallHubGone',
    labels: { severity: 'page' },
    at: '20m',
    fires: {
      when: 'all replicas are down',
      series: {
        'up{instance="a"}': '1x9 0x60',
        'rollcall_info{version="0.1.0",instance="a"}': '1x9 stale _x60',
        'up{instance="b"}': '1x9 0x60',
        'rollcall_info{version="0.1.0",instance="b"}': '1x9 stale _x60',
      },
    },
    silent: {
      when: 'they restart within two minutes',
      series: {
        rollcall_hosts_fresh: '100x9 stale _ 0 50 100x60',
        'rollcall_job_failures_in_a_row{exported_job="rotation"}': '0x9 stale _ 3 0x60',
        up: '1x9 0 0 1x60',
        'rollcall_info{version="0.1.0"}': '1x9 stale _ 1x60',
      },
    },
  },
  {
    alert: 'RollcallHubGone',
    labels: { severity: 'page', job: 'east' },
    at: '15m',
    fires: {
      when: 'one of two hubs is down',
      series: { 'up{job="east"}': '1x9 0x60', 'rollcall_info{job="east"}': '1x9 stale' },
    },
    silent: { when: 'another program is down', series: { 'up{job="node"}': '1x9 0x60' } },
  },
  {
    alert: 'RollcallHubGone',
    labels: { severity: 'page', job: '' },
    at: '5m',
    fires: { when: 'the hub has no targets', series: { up: '_', 'rollcall_info{version="0.1.0"}': '_' } },
    silent: {
      when: 'its scrape job was renamed',
      series: { 'up{job="old"}': '1 stale', 'rollcall_info{job="old"}': '1 stale' },
    },
  },
  {
    alert: 'RollcallReplicaDown',
    labels: { severity: 'ticket', instance: 'b' },
    at: '21m',
    fires: {
      when: 'one replica is down',
      series: { 'up{instance="b"}': '1x9 0x60', 'rollcall_info{version="0.1.0",instance="b"}': '1x9 stale _x60' },
    },
    silent: {
      when: 'it restarts',
      series: { 'up{instance="b"}': '1x9 0 1x60', 'rollcall_info{version="0.1.0",instance="b"}': '1x9 stale 1x60' },
    },
  },
  {
    alert: 'RollcallHubCheckFailed',
    labels: { severity: 'page', check: 'database' },
    at: '12m',
    fires: { when: 'the database is down', series: { 'rollcall_check_ok{check="database"}': '1x9 0x10' } },
    silent: { when: 'it fails over within a minute', series: { 'rollcall_check_ok{check="database"}': '1x9 0 1x10' } },
  },
  {
    alert: 'RollcallHubCheckFailed',
    labels: { severity: 'page', check: 'jobs' },
    at: '12m',
    fires: {
      when: 'one replica fails a check',
      series: {
        'rollcall_check_ok{check="jobs",instance="a"}': '1x20',
        'rollcall_check_ok{check="jobs",instance="b"}': '1x9 0x10',
      },
    },
    silent: {
      when: 'only the notices of the authority fail',
      series: {
        'rollcall_check_ok{check="root_lifetime"}': '0x20',
        'rollcall_check_ok{check="intermediate_lifetime"}': '0x20',
      },
    },
  },
  {
    alert: 'RollcallKmsFails',
    labels: { severity: 'page' },
    at: '15m',
    fires: { when: 'the KMS is down for five minutes', series: { rollcall_kms_ok: '1x9 0x20' } },
    silent: { when: 'the KMS restarts', series: { rollcall_kms_ok: '1x10 0x4 1x20' } },
  },
  {
    alert: 'RollcallHubCheckWarning',
    labels: { severity: 'ticket', check: 'replica_settings' },
    at: '35m',
    fires: { when: 'settings differ', series: { 'rollcall_check_ok{check="replica_settings"}': '0x60' } },
    silent: {
      when: 'a change rolls out in 20 minutes',
      series: { 'rollcall_check_ok{check="replica_settings"}': '1x14 0x19 1x60' },
    },
  },
  {
    alert: 'RollcallHubCheckWarning',
    labels: { severity: 'ticket', check: 'chart' },
    at: '35m',
    fires: { when: 'the values have a mistake', series: { rollcall_chart_ok: '0x60' } },
    silent: { when: 'the mistake is corrected', series: { rollcall_chart_ok: '0x10 1x60' } },
  },
  {
    alert: 'RollcallHubCheckWarning',
    labels: { severity: 'ticket', check: 'startup' },
    at: '35m',
    fires: { when: 'the dashboard lacks its key', series: { rollcall_startup_ok: '0x60' } },
    silent: { when: 'the key is back', series: { rollcall_startup_ok: '0x10 1x60' } },
  },
  {
    alert: 'RollcallHubTimeUnconfirmed',
    labels: { severity: 'page' },
    at: '16m',
    fires: {
      when: 'the wall clock is unconfirmed for five minutes',
      series: { 'rollcall_check_ok{check="hub_time"}': '1x9 0x10' },
    },
    silent: {
      when: 'hosts confirm it within three',
      series: { 'rollcall_check_ok{check="hub_time"}': '1x9 0x2 1x10' },
    },
  },
  {
    alert: 'RollcallJobFails',
    labels: { severity: 'page', exported_job: 'rotation' },
    at: '16m',
    fires: {
      when: 'a job fails for five minutes',
      series: { 'rollcall_job_failures_in_a_row{exported_job="rotation"}': '0x9 12+12x10' },
    },
    silent: {
      when: 'it fails for two',
      series: { 'rollcall_job_failures_in_a_row{exported_job="rotation"}': '0x9 12 24 0x10' },
    },
  },
  {
    alert: 'RollcallReplicaBehind',
    labels: { severity: 'ticket', state: 'behind' },
    at: '16m',
    fires: {
      when: 'a replica lacks a change for five minutes',
      series: { 'rollcall_replicas{state="behind"}': '0x9 1x10' },
    },
    silent: {
      when: 'it catches up',
      series: { 'rollcall_replicas{state="behind"}': '0x9 1 0x10', 'rollcall_replicas{state="current"}': '2x20' },
    },
  },
  {
    alert: 'RollcallNoLeader',
    labels: { severity: 'ticket' },
    at: '21m',
    fires: { when: 'no replica takes the lease', series: { 'rollcall_replica_leader{instance="a"}': '1x9 0x20' } },
    silent: {
      when: 'the other replica takes it',
      series: {
        'rollcall_replica_leader{instance="a"}': '1x9 0x20',
        'rollcall_replica_leader{instance="b"}': '0x10 1x20',
      },
    },
  },
  {
    alert: 'RollcallHeartbeatErrors',
    labels: { severity: 'ticket' },
    at: '20m',
    fires: { when: 'errors continue', series: { 'rollcall_heartbeats_total{result="internal"}': '0+1x30' } },
    silent: { when: 'there is one burst', series: { 'rollcall_heartbeats_total{result="internal"}': '0x9 50x20' } },
  },
  {
    alert: 'RollcallHubSlow',
    labels: { severity: 'ticket' },
    at: '30m',
    fires: {
      when: '2% of heartbeats are slow',
      series: {
        'rollcall_heartbeat_duration_seconds_bucket{le="0.5"}': '0+588x60',
        'rollcall_heartbeat_duration_seconds_bucket{le="1"}': '0+600x60',
      },
    },
    silent: {
      when: '0.5% are',
      series: {
        'rollcall_heartbeat_duration_seconds_bucket{le="0.5"}': '0+597x60',
        'rollcall_heartbeat_duration_seconds_bucket{le="1"}': '0+600x60',
      },
    },
  },
  {
    alert: 'RollcallCertificateEnds',
    labels: { severity: 'ticket' },
    at: '10m',
    fires: {
      when: 'the certificate has a week left',
      series: { 'rollcall_certificates_expiring{kind="hub",within="7d"}': '1x60' },
    },
    silent: {
      when: 'it has a month left',
      series: { 'rollcall_certificates_expiring{kind="hub",within="30d"}': '1x60' },
    },
  },
  {
    alert: 'RollcallAuthorityRotationDue',
    labels: { severity: 'ticket', kind: 'root' },
    at: '10m',
    fires: {
      when: 'the root has two years left',
      series: {
        'rollcall_certificates_expiring{kind="root",within="2y"}': '1x60',
        'rollcall_check_ok{check="root_lifetime"}': '0x60',
      },
    },
    silent: {
      when: 'the intermediate has',
      series: { 'rollcall_certificates_expiring{kind="intermediate",within="2y"}': '1x60' },
    },
  },
  {
    alert: 'RollcallAuthorityRotationDue',
    labels: { severity: 'ticket', kind: 'intermediate' },
    at: '10m',
    fires: {
      when: 'the intermediate has 90 days left',
      series: {
        'rollcall_certificates_expiring{kind="intermediate",within="90d"}': '1x60',
        'rollcall_check_ok{check="intermediate_lifetime"}': '0x60',
      },
    },
    silent: {
      when: 'the certificate of the hub has',
      series: { 'rollcall_certificates_expiring{kind="hub",within="90d"}': '1x60' },
    },
  },
  {
    alert: 'RollcallAuthorityEnds',
    labels: { severity: 'page' },
    at: '10m',
    fires: {
      when: 'the intermediate has a month left',
      series: { 'rollcall_certificates_expiring{kind="intermediate",within="30d"}': '1x60' },
    },
    silent: {
      when: 'it has a year left',
      series: { 'rollcall_certificates_expiring{kind="intermediate",within="2y"}': '1x60' },
    },
  },
  {
    alert: 'RollcallRenewalOverdue',
    labels: { severity: 'page' },
    at: '10m',
    fires: { when: 'a host has stopped renewing', series: { rollcall_hosts_renewal_overdue: '1x60' } },
    silent: { when: 'a retry succeeds', series: { rollcall_hosts_renewal_overdue: '1x2 0x60' } },
  },
  {
    alert: 'RollcallMostHostsSilent',
    labels: { severity: 'page' },
    at: '15m',
    fires: { when: '40 of 100 hosts are online', series: { rollcall_hosts_fresh: '100x9 40x60' } },
    silent: { when: 'only one replica sees so few', series: { 'rollcall_hosts_fresh{instance="b"}': '100x9 40x60' } },
  },
  {
    alert: 'RollcallHostsSilent',
    labels: { severity: 'ticket' },
    at: '80m',
    fires: { when: 'a host is offline for an hour', series: { rollcall_hosts_fresh: '100x9 99x120' } },
    silent: { when: 'it returns after 50 minutes', series: { rollcall_hosts_fresh: '100x9 99x49 100x60' } },
  },
  {
    alert: 'RollcallPoolExpiryPaused',
    labels: { severity: 'ticket', pool: 'web' },
    at: '15m',
    fires: { when: 'expiry stays paused', series: { 'rollcall_pool_expiry_paused{pool="web"}': '1x60' } },
    silent: { when: 'the hosts come back', series: { 'rollcall_pool_expiry_paused{pool="web"}': '1x3 0x60' } },
  },
  {
    alert: 'RollcallPoolTokenEnds',
    labels: { severity: 'ticket', pool: 'web' },
    at: '15m',
    fires: { when: 'one day remains', series: { 'rollcall_pool_token_remaining_seconds{pool="web"}': '86400x60' } },
    silent: { when: 'ten days remain', series: { 'rollcall_pool_token_remaining_seconds{pool="web"}': '864000x60' } },
  },
  {
    alert: 'RollcallHostsRefused',
    labels: { severity: 'ticket' },
    at: '15m',
    fires: { when: 'a host stays locked out', series: { rollcall_hosts_auth_failing: '1x60' } },
    silent: { when: 'it recovers by itself', series: { rollcall_hosts_auth_failing: '1x4 0x60' } },
  },
  {
    alert: 'RollcallManyRefusals',
    labels: { severity: 'ticket' },
    at: '30m',
    fires: {
      when: 'each replica refuses 40 requests a minute',
      series: { 'rollcall_auth_total{auth_method="host-token",result="refused"}': '0+40x60' },
    },
    silent: {
      when: 'each refuses 20',
      series: { 'rollcall_auth_total{auth_method="host-token",result="refused"}': '0+20x60' },
    },
  },
  {
    alert: 'RollcallClone',
    labels: { severity: 'page' },
    at: '20m',
    fires: {
      when: 'a clone was seen ten minutes ago',
      series: { 'rollcall_instances_total{kind="clone"}': '0x10 1x60' },
    },
    silent: { when: 'agents only restart', series: { 'rollcall_instances_total{kind="new"}': '0+5x60' } },
  },
  {
    alert: 'RollcallPinPending',
    labels: { severity: 'page' },
    at: '12m',
    fires: { when: 'a key change is pending', series: { rollcall_pending_pins: '0x9 1x60' } },
    silent: { when: 'an operator approves it at once', series: { rollcall_pending_pins: '0x9 1 0x60' } },
  },
  {
    alert: 'RollcallDiskCopied',
    labels: { severity: 'page' },
    at: '12m',
    fires: { when: 'a host key is frozen', series: { rollcall_frozen_host_keys: '0x9 1x60' } },
    silent: { when: 'an operator unfreezes it at once', series: { rollcall_frozen_host_keys: '0x9 1 0x60' } },
  },
  {
    alert: 'RollcallRecoveryWaiting',
    labels: { severity: 'ticket' },
    at: '12m',
    fires: { when: 'a recovery needs approval', series: { rollcall_recoveries_waiting: '0x9 1x60' } },
    silent: { when: 'an operator approves it at once', series: { rollcall_recoveries_waiting: '0x9 1 0x60' } },
  },
  {
    alert: 'RollcallDeliveriesRefused',
    labels: { severity: 'ticket', reason: 'disk_full' },
    at: '30m',
    fires: {
      when: 'a host reports a full disk',
      series: { 'rollcall_delivery_refusals_total{reason="disk_full"}': '0x9 1+6x60' },
    },
    silent: {
      when: 'a restart resets an old count',
      series: { 'rollcall_delivery_refusals_total{reason="disk_full"}': '7x9 0x60' },
    },
  },
  {
    alert: 'RollcallDeliveriesUnconfirmed',
    labels: { severity: 'ticket', secret: 'master' },
    at: '35m',
    fires: {
      when: 'a confirmation never arrives',
      series: {
        'rollcall_deliveries_due{secret="master"}': '1x60',
        'rollcall_rotation_phase{secret="master",phase="switch"}': '1x60',
      },
    },
    silent: {
      when: 'a token switches in batches',
      series: {
        'rollcall_deliveries_due{secret="fleet"}': '1x60',
        'rollcall_rotation_phase{secret="fleet",phase="switch"}': '1x60',
      },
    },
  },
  {
    alert: 'RollcallTokenFileProblem',
    labels: { severity: 'ticket' },
    at: '20m',
    fires: { when: 'a reload keeps failing', series: { rollcall_hosts_token_file_problem: '1x60' } },
    silent: { when: 'a retry succeeds', series: { rollcall_hosts_token_file_problem: '0x9 1x4 0x60' } },
  },
  {
    alert: 'RollcallCompromiseOpen',
    labels: { severity: 'ticket' },
    at: '70m',
    fires: { when: 'a login is not replaced', series: { rollcall_hosts_compromised: '1x80' } },
    silent: { when: 'the operator finishes the list', series: { rollcall_hosts_compromised: '1x40 0x40' } },
  },
  {
    alert: 'RollcallServiceAnswersWrongly',
    labels: { severity: 'page', secret: 'api', fault: 'rejects_token' },
    at: '20m',
    fires: {
      when: 'a service keeps rejecting the token',
      series: { 'rollcall_dependent_fault_seconds{secret="api",fault="rejects_token"}': '0+60x30' },
    },
    silent: {
      when: 'one host after another is deployed',
      series: { 'rollcall_dependent_fault_seconds{secret="api",fault="rejects_token"}': '60x30' },
    },
  },
  {
    alert: 'RollcallDependentUnreachable',
    labels: { severity: 'ticket', secret: 'api', fault: 'orphaned' },
    at: '20m',
    fires: {
      when: 'a store has lost its agent',
      series: { 'rollcall_dependent_fault_seconds{secret="api",fault="orphaned"}': '0+60x30' },
    },
    silent: {
      when: 'a pool has scaled in',
      series: { 'rollcall_dependent_fault_seconds{secret="api",fault="vanished"}': '0+60x30' },
    },
  },
  {
    alert: 'RollcallHostClockUnsynchronized',
    labels: { severity: 'ticket' },
    at: '20m',
    fires: {
      when: 'the clock of one of three hosts stays wrong',
      series: {
        rollcall_hosts_clock_unsynchronized: '1x60',
        'rollcall_clock_skew_seconds_bucket{le="60"}': '0+400x60',
      },
    },
    silent: { when: 'its sync command corrects it', series: { rollcall_hosts_clock_unsynchronized: '1x9 0x60' } },
  },
  {
    alert: 'RollcallClocksWrong',
    labels: { severity: 'ticket' },
    at: '45m',
    fires: {
      when: '2% of clocks are minutes off',
      series: { 'rollcall_clock_skew_seconds_bucket{le="60"}': '0+588x60' },
    },
    silent: { when: '0.5% are', series: { 'rollcall_clock_skew_seconds_bucket{le="60"}': '0+597x60' } },
  },
  {
    alert: 'RollcallDeadlineCutsOffHosts',
    labels: { severity: 'page', secret: 'master' },
    at: '31m',
    fires: {
      when: 'a host has not switched halfway to the deadline',
      series: { 'rollcall_rotation_would_cut_off{secret="master"}': '0x29 1x30' },
    },
    silent: { when: 'that host is excluded', series: { 'rollcall_hosts_not_proven{secret="master"}': '1x60' } },
  },
  {
    alert: 'RollcallRefusedCallers',
    labels: { severity: 'page', secret: 'fleet' },
    at: '31m',
    fires: {
      when: 'a job sends a disabled version once',
      series: { 'rollcall_refused_callers{secret="fleet"}': '0x29 1x60' },
    },
    silent: {
      when: 'the version is still accepted',
      series: { 'rollcall_secret_uses_total{secret="fleet",kind="retiring"}': '0x29 1x60' },
    },
  },
  {
    alert: 'RollcallRejectionUnconfirmed',
    labels: { severity: 'ticket', secret: 'fleet' },
    at: '45m',
    fires: { when: 'a disk is full', series: { 'rollcall_hosts_rejection_unconfirmed{secret="fleet"}': '0x29 1x60' } },
    silent: {
      when: 'the hosts confirm',
      series: { 'rollcall_hosts_rejection_unconfirmed{secret="fleet"}': '0x42 9x2 0x20' },
    },
  },
  {
    alert: 'RollcallHostReverted',
    labels: { severity: 'ticket', secret: 'fleet' },
    at: '40m',
    fires: {
      when: 'a rebuilt host has the old token',
      series: { 'rollcall_hosts_reverted{secret="fleet",verified="false"}': '0x29 1x60' },
    },
    silent: {
      when: 'the host has just come back',
      series: { 'rollcall_hosts_reverted{secret="fleet",verified="false"}': '0x37 1x2 0x20' },
    },
  },
  {
    alert: 'RollcallHostsAhead',
    labels: { severity: 'ticket', secret: 'fleet' },
    at: '40m',
    fires: { when: 'a restore lost a rotation', series: { 'rollcall_hosts_ahead{secret="fleet"}': '0x29 3x60' } },
    silent: { when: 'the tokens were adopted', series: { 'rollcall_hosts_ahead{secret="fleet"}': '0x29 3x2 0x20' } },
  },
  {
    alert: 'RollcallRotationLost',
    labels: { severity: 'page', secret: 'fleet' },
    at: '40m',
    fires: { when: 'the rotation is not repeated', series: { 'rollcall_rotation_lost{secret="fleet"}': '0x29 1x60' } },
    silent: { when: 'it is repeated at once', series: { 'rollcall_rotation_lost{secret="fleet"}': '0x29 1x2 0x20' } },
  },
  {
    alert: 'RollcallRotationHeldUp',
    labels: { severity: 'ticket', secret: 'master' },
    at: '7h',
    every: '10m',
    fires: {
      when: 'one blocker stays while others come and go',
      series: { 'rollcall_rotation_actionable_blockers{secret="master"}': '0x9 1x39 3x39 1x199 2x200' },
    },
    silent: {
      when: 'a rollout takes all day',
      series: { 'rollcall_rotation_actionable_blockers{secret="master"}': '1000-1x500' },
    },
  },
  {
    alert: 'RollcallRotationWaiting',
    labels: { severity: 'ticket', secret: 'master' },
    at: '25h',
    every: '30m',
    fires: {
      when: 'nobody advances a rotation for a day',
      series: { 'rollcall_rotation_phase{secret="master",phase="observe"}': '1x1500' },
    },
    silent: {
      when: 'it waits for its deadline',
      series: {
        'rollcall_rotation_phase{secret="master",phase="observe"}': '1x1500',
        'rollcall_rotation_blockers{secret="master"}': '1x1500',
      },
    },
  },
  {
    alert: 'RollcallRotationOverdue',
    labels: { severity: 'ticket', secret: 'api' },
    at: '20m',
    fires: { when: 'a rotation is late', series: { 'rollcall_rotation_overdue{secret="api"}': '1x30' } },
    silent: { when: 'it starts after all', series: { 'rollcall_rotation_overdue{secret="api"}': '1x5 0x25' } },
  },
  {
    alert: 'RollcallSecretTooOld',
    labels: { severity: 'ticket', secret: 'api' },
    at: '3h',
    every: '30m',
    fires: { when: 'the quiet window keeps restarting', series: endlessWait },
    silent: {
      when: 'a punctual rotation waits for its quiet window',
      series: { ...endlessWait, 'rollcall_rotation_observed_windows{secret="api"}': '1x500' },
    },
  },
  {
    alert: 'RollcallRotationOverdue',
    labels: { severity: 'ticket', secret: 'api' },
    at: '3h',
    every: '30m',
    fires: {
      when: 'the secret is also too old',
      series: { ...endlessWait, 'rollcall_rotation_overdue{secret="api"}': '1x500' },
    },
    silent: {
      when: 'its rotation waits for a monthly job',
      series: { ...endlessWait, 'rollcall_rotation_items{secret="api",verdict="waiting"}': '0x500' },
    },
  },
  {
    alert: 'RollcallRotationHeldUp',
    labels: { severity: 'ticket', secret: 'api' },
    at: '7h',
    every: '30m',
    annotations: {
      summary: 'The rotation of api is blocked and makes no progress.',
      description:
        '`rollcall rotation status api` lists each blocker and the fix. The old version was last sent to billing, at 1970-01-01 01:00:00 +0000 UTC.',
    },
    fires: {
      when: 'a forgotten job keeps a secret too old',
      series: {
        ...endlessWait,
        'rollcall_rotation_actionable_blockers{secret="api"}': '1x500',
        'rollcall_old_version_last_use_timestamp_seconds{secret="api",service="admin"}': '60x500',
        'rollcall_old_version_last_use_timestamp_seconds{secret="api",service="billing"}': '3600x500',
        'rollcall_old_version_last_use_timestamp_seconds{secret="other",service="search"}': '7200x500',
      },
    },
    silent: {
      when: 'an early rotation waits within the period',
      series: { ...endlessWait, 'rollcall_secret_age_seconds{secret="api"}': '1000000+60x500' },
    },
  },
  {
    alert: 'RollcallIssuerFails',
    labels: { severity: 'ticket', secret: 'api' },
    at: '20m',
    fires: {
      when: 'an issuer fails and then falls silent',
      series: {
        'rollcall_issuer_failing{secret="api"}': '1x10 0x20',
        'rollcall_issuer_silent{secret="api"}': '0x10 1x20',
      },
    },
    silent: {
      when: 'its database restarts',
      series: { 'rollcall_issuer_failing{secret="api"}': '1x10 0x20', 'rollcall_issuer_silent{secret="api"}': '0x30' },
    },
  },
  {
    alert: 'RollcallUnknownCredentials',
    labels: { severity: 'ticket', secret: 'api' },
    at: '20m',
    fires: { when: 'a stray key stays valid', series: { 'rollcall_issuer_unknown_credentials{secret="api"}': '1x30' } },
    silent: { when: 'it is adopted', series: { 'rollcall_issuer_unknown_credentials{secret="api"}': '1x10 0x20' } },
  },
  {
    alert: 'RollcallRehearsalOverdue',
    labels: { severity: 'ticket', secret: 'api' },
    at: '20m',
    fires: { when: 'a rehearsal is late', series: { 'rollcall_rehearsal_overdue{secret="api"}': '1x30' } },
    silent: { when: 'it starts after all', series: { 'rollcall_rehearsal_overdue{secret="api"}': '1x5 0x25' } },
  },
  {
    alert: 'RollcallOldMasterVersionInUse',
    labels: { severity: 'ticket', secret: 'master' },
    at: '3h',
    every: '5m',
    fires: {
      when: 'a job uses the old version once during observe',
      series: {
        'rollcall_secret_uses_total{secret="master",kind="retiring"}': '0x169 1x60',
        'rollcall_rotation_phase{secret="master",phase="observe"}': '1x240',
      },
    },
    silent: {
      when: 'uses end when observe begins',
      series: {
        'rollcall_secret_uses_total{secret="master",kind="retiring"}': '0+600x40 24000x200',
        'rollcall_rotation_phase{secret="master",phase="observe"}': '0x39 1x200',
      },
    },
  },
];
