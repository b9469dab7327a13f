# Alerts for Rollcall hubs; see docs/operations/monitoring.md.
# `page`: hosts are or will be locked out, or a credential may have been stolen. `ticket`: can wait until morning.
#
# All replicas of a hub share one scrape job. Every replica reports the whole fleet but counts only its own requests, so
# the rules take the `max` of gauges and the `sum` of counters by `job`. Each problem then causes one alert.
groups:
  - name: rollcall-hub
    rules:
      - alert: RollcallHubGone
        # The first line finds one hub among several. The second finds a hub that has no targets, or was never scraped.
        expr: |-
          (max by (job) (up) == 0 and on (job) last_over_time(rollcall_info[7d]))
          or on () absent(rollcall_info)
        for: 3m
        labels: { severity: page }
        annotations:
          summary: Prometheus gets no metrics from any replica of the hub.
          description: Hosts keep their credentials, but receive no new ones. Run `systemctl status rollcall-hub` on the hub's machine.
          runbook: docs/runbooks/RollcallHubGone.md

      - alert: RollcallReplicaDown
        expr: up == 0 and on (job) rollcall_info
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "Prometheus gets no metrics from the replica {{ $labels.instance }}."
          description: Other replicas still run. Run `systemctl status rollcall-hub` on that machine.
          runbook: docs/runbooks/RollcallReplicaDown.md

      - alert: RollcallHubCheckFailed
        # Lists the exceptions, so that a new check pages by default. Each exception has another alert.
        expr: |-
          min by (job, check) (
            rollcall_check_ok{check!~"hub_time|root_lifetime|intermediate_lifetime"}
            unless rollcall_check_ok{check=~"webhook|weak_secrets|checkpoint|certificate_renewal|connection_limit|replica_settings"}
          ) == 0
        for: 2m
        labels: { severity: page }
        annotations:
          summary: "The hub's health check {{ $labels.check }} is failing."
          description: "`rollcall hub status` shows the problem and the fix."
          runbook: docs/runbooks/RollcallHubCheckFailed.md

      - alert: RollcallKmsFails
        expr: min by (job) (rollcall_kms_ok) == 0
        for: 5m
        labels: { severity: page }
        annotations:
          summary: The hub cannot use a key in the KMS.
          description: Do not restart the hub. `rollcall hub status` shows the key and the cause.
          runbook: docs/runbooks/RollcallKmsFails.md

      - alert: RollcallHubCheckWarning
        expr: |-
          min by (job, check) (
            rollcall_check_ok{check=~"webhook|weak_secrets|checkpoint|certificate_renewal|connection_limit|replica_settings"}
            or label_replace(rollcall_chart_ok, "check", "chart", "", "")
            or label_replace(rollcall_startup_ok, "check", "startup", "", "")
          ) == 0
        for: 30m
        labels: { severity: ticket }
        annotations:
          summary: "The hub's health check {{ $labels.check }} reports a warning."
          description: The hub still serves hosts. `rollcall hub status` shows the problem and the fix.
          runbook: docs/runbooks/RollcallHubCheckWarning.md

      - alert: RollcallHubTimeUnconfirmed
        # Hosts whose clocks agree confirm it within a minute. After five minutes the clock is wrong, or too few hosts are online.
        expr: min by (job) (rollcall_check_ok{check="hub_time"}) == 0
        for: 5m
        labels: { severity: page }
        annotations:
          summary: The wall clock of the hub jumped, and the hub does not trust it.
          description: "`rollcall hub status` shows both times. Correct the clock, or confirm it with `rollcall hub accept-time`."
          runbook: docs/runbooks/RollcallHubTimeUnconfirmed.md

      - alert: RollcallJobFails
        # Prometheus renames the hub's label `job` to `exported_job`, unless `honor_labels` is set.
        expr: max by (job, exported_job) (rollcall_job_failures_in_a_row) >= 3
        for: 5m
        labels: { severity: page }
        annotations:
          summary: "A background job keeps failing: {{ or $labels.exported_job $labels.job }}."
          description: Search the hub's log for `a job failed`.
          runbook: docs/runbooks/RollcallJobFails.md

      - alert: RollcallReplicaBehind
        # A replica normally loads a change within a second.
        expr: max by (job, state) (rollcall_replicas{state=~"behind|silent"}) > 0
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "A replica of the hub is {{ $labels.state }}."
          description: Rotations wait for this replica. `rollcall hub status` shows which replica it is and what it is missing.
          runbook: docs/runbooks/RollcallReplicaBehind.md

      - alert: RollcallNoLeader
        expr: max by (job) (rollcall_replica_leader) == 0
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: No replica of the hub advances rotations.
          description: None of the replicas that Prometheus scrapes is the leader, which holds the job lease. `rollcall hub status` lists the replicas.
          runbook: docs/runbooks/RollcallNoLeader.md

      - alert: RollcallHeartbeatErrors
        expr: sum by (job) (rate(rollcall_heartbeats_total{result="internal"}[5m])) > 0
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: The hub keeps answering heartbeats with internal errors.
          description: Search the hub's log for `internal`.
          runbook: docs/runbooks/RollcallHeartbeatErrors.md

      - alert: RollcallHubSlow
        expr: max by (job) (histogram_quantile(0.99, rate(rollcall_heartbeat_duration_seconds_bucket[5m]))) > 0.5
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: The 99th percentile of heartbeat latency is above 500 ms.
          description: The hub's database is slow, or a replica is overloaded. Agents give up after 15 seconds.
          runbook: docs/runbooks/RollcallHubSlow.md

      - alert: RollcallCertificateEnds
        expr: max by (job) (rollcall_certificates_expiring{kind="hub",within="7d"}) > 0
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: The certificate of the hub expires within a week.
          description: The hub cannot renew it. Look for the job `certificate` in the hub's log.
          runbook: docs/runbooks/RollcallCertificateEnds.md

      - alert: RollcallAuthorityRotationDue
        expr: |-
          max by (job, kind) (
            rollcall_certificates_expiring{kind="root",within="2y"}
            or rollcall_certificates_expiring{kind="intermediate",within="90d"}
          ) > 0
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "The {{ $labels.kind }} of the certificate authority is due for replacement."
          description: The hub cannot renew it without the offline root. `rollcall authority show` shows the expiry dates.
          runbook: docs/runbooks/RollcallAuthorityRotationDue.md

      - alert: RollcallAuthorityEnds
        expr: max by (job) (rollcall_certificates_expiring{kind="intermediate",within="30d"}) > 0
        for: 5m
        labels: { severity: page }
        annotations:
          summary: The certificate authority of the hub expires within a month.
          description: All certificates of the fleet expire with it. Get the offline CA root, and run `rollcall authority request`.
          runbook: docs/runbooks/RollcallAuthorityEnds.md

  - name: rollcall-fleet
    rules:
      - alert: RollcallRenewalOverdue
        # A quarter of the lifetime is left: 6 hours by default, 15 minutes at least.
        expr: max by (job) (rollcall_hosts_renewal_overdue) > 0
        for: 5m
        labels: { severity: page }
        annotations:
          summary: Online hosts have stopped renewing their certificates.
          description: "`rollcall host list` flags them with `renewal_overdue`. `rollcall agent status` on such a host shows the cause."
          runbook: docs/runbooks/RollcallRenewalOverdue.md

      - alert: RollcallMostHostsSilent
        # After a hub restart, hosts can appear offline for up to a minute.
        expr: max by (job) (rollcall_hosts_fresh) < 0.5 * max by (job) (rollcall_hosts{status="active"})
        for: 3m
        labels: { severity: page }
        annotations:
          summary: More than half of the active hosts are offline.
          description: Run `rollcall agent status` on one of them. It shows whether the hub is unreachable or refuses the host.
          runbook: docs/runbooks/RollcallMostHostsSilent.md

      - alert: RollcallHostsSilent
        expr: max by (job) (rollcall_hosts{status="active"}) - max by (job) (rollcall_hosts_fresh) > 0
        for: 1h
        labels: { severity: ticket }
        annotations:
          summary: "Active hosts that are offline: {{ $value }}."
          description: "`rollcall host list` shows these hosts. Offline hosts block rotations."
          runbook: docs/runbooks/RollcallHostsSilent.md

      - alert: RollcallPoolExpiryPaused
        expr: max by (job, pool) (rollcall_pool_expiry_paused) > 0
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "Many hosts of the pool {{ $labels.pool }} stopped sending heartbeats at the same time."
          description: "This may be a network partition, so the hub does not expire any host of the pool. If the hosts are gone, run `rollcall pool expire NAME`."
          runbook: docs/runbooks/RollcallPoolExpiryPaused.md

      - alert: RollcallPoolTokenEnds
        expr: max by (job, pool) (rollcall_pool_token_remaining_seconds) < 3 * 86400
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "The token of the pool {{ $labels.pool }} expires soon."
          description: "Replace it with `rollcall pool token NAME`."
          runbook: docs/runbooks/RollcallPoolTokenEnds.md

      - alert: RollcallHostsRefused
        expr: max by (job) (rollcall_hosts_auth_failing) > 0
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "Active hosts whose heartbeats the hub refuses: {{ $value }}."
          description: >-
            These hosts are locked out, or an attacker uses their names. `rollcall host list --json` marks them with `authFailing`.
          runbook: docs/runbooks/RollcallHostsRefused.md

      - alert: RollcallManyRefusals
        # A refused agent soon waits 30 seconds or more between attempts, so one refusal a second means many agents or an attacker.
        expr: sum by (job) (rate(rollcall_auth_total{result="refused"}[5m])) > 1
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "The hub refuses {{ $value | humanize }} requests a second."
          description: An attacker is guessing credentials, or many hosts lost theirs.
          runbook: docs/runbooks/RollcallManyRefusals.md

      - alert: RollcallClone
        expr: sum by (job) (increase(rollcall_instances_total{kind="clone"}[15m])) > 0
        labels: { severity: page }
        annotations:
          summary: Two machines use the identity of one host.
          description: >-
            A machine image contains a state directory, or a state directory was stolen. `rollcall audit list --action host.cloned --since 1h` shows the
            host.
          runbook: docs/runbooks/RollcallClone.md

      - alert: RollcallPinPending
        expr: max by (job) (rollcall_pending_pins) > 0
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "Changed host keys that an operator must approve or reject: {{ $value }}."
          description: The host was reinstalled, or an attacker has its credential. `rollcall pin list` shows the details of each change.
          runbook: docs/runbooks/RollcallPinPending.md

      - alert: RollcallDiskCopied
        expr: max by (job) (rollcall_frozen_host_keys) > 0
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "Hosts whose disk was copied or restored: {{ $value }}."
          description: "`rollcall status` lists the hosts. If you cannot explain the copy, evict the host."
          runbook: docs/runbooks/RollcallDiskCopied.md

      - alert: RollcallRecoveryWaiting
        expr: max by (job) (rollcall_recoveries_waiting) > 0
        for: 1m
        labels: { severity: ticket }
        annotations:
          summary: "Hosts that need approval to recover their credentials: {{ $value }}."
          description: "`rollcall status` lists the hosts, and `rollcall pin show HOST` shows the address and the reason."
          runbook: docs/runbooks/RollcallRecoveryWaiting.md

      - alert: RollcallDeliveriesRefused
        expr: sum by (job, reason) (increase(rollcall_delivery_refusals_total[15m])) > 0
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "Hosts rejected new secrets: {{ $labels.reason }}."
          description: "`rollcall host list` marks these hosts. They keep their current secrets."
          runbook: docs/runbooks/RollcallDeliveriesRefused.md

      - alert: RollcallDeliveriesUnconfirmed
        # While a shared token switches in batches, some delivery is always due. RollcallRotationHeldUp covers those phases.
        expr: |-
          max by (job, secret) (rollcall_deliveries_due) > 0
          unless on (job, secret) rollcall_rotation_phase{secret!="master",phase=~"switch|reverting"} == 1
        for: 30m
        labels: { severity: ticket }
        annotations:
          summary: "Hosts that have not confirmed the latest update of {{ $labels.secret }}: {{ $value }}."
          description: "`rollcall host show HOST` compares what a host should have with what it has confirmed."
          runbook: docs/runbooks/RollcallDeliveriesUnconfirmed.md

      - alert: RollcallTokenFileProblem
        # The delay lets the agent retry.
        expr: max by (job) (rollcall_hosts_token_file_problem) > 0
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "Hosts that cannot update a token file or reload its program: {{ $value }}."
          description: "`rollcall host list` flags them with `token_file_problem`. `rollcall host show HOST` shows the cause and the fix."
          runbook: docs/runbooks/RollcallTokenFileProblem.md

      - alert: RollcallCompromiseOpen
        # Whoever reported the host is already at work. This keeps the rest from being forgotten.
        expr: max by (job) (rollcall_hosts_compromised) > 0
        for: 1h
        labels: { severity: ticket }
        annotations:
          summary: "Compromised hosts that still need action by an operator: {{ $value }}."
          description: "`rollcall status` lists these hosts and the remaining steps."
          runbook: docs/runbooks/RollcallCompromiseOpen.md

      - alert: RollcallServiceAnswersWrongly
        # The hub times each service. With `for`, a rolling deployment would look like one long fault.
        expr: max by (job, secret, fault) (rollcall_dependent_fault_seconds{fault=~"rejects_token|accepts_any"}) >= 300
        labels: { severity: page }
        annotations:
          summary: "A service does not check {{ $labels.secret }} correctly: {{ $labels.fault }}."
          description: "`rollcall secret show {{ $labels.secret }}` shows the service and its hosts."
          runbook: docs/runbooks/RollcallServiceAnswersWrongly.md

      - alert: RollcallDependentUnreachable
        # Token files, issuers and disabled versions have their own alerts.
        expr: max by (job, secret, fault) (rollcall_dependent_fault_seconds{fault=~"unreachable|orphaned"}) >= 900
        labels: { severity: ticket }
        annotations:
          summary: "A service or store of {{ $labels.secret }} is {{ $labels.fault }}."
          description: "`rollcall secret show {{ $labels.secret }}` shows which service or store is affected, and the fix."
          runbook: docs/runbooks/RollcallDependentUnreachable.md

      - alert: RollcallHostClockUnsynchronized
        expr: max by (job) (rollcall_hosts_clock_unsynchronized) > 0
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "Hosts whose clock differs from the hub's by more than 4 minutes: {{ $value }}."
          description: "`rollcall host list` marks these hosts with `clock_unsynchronized`. Suspect the hub's clock only if it marks most hosts."
          runbook: docs/runbooks/RollcallHostClockUnsynchronized.md

      - alert: RollcallClocksWrong
        # Skew is self-reported. In a fleet of fewer than 100 hosts, one host is enough. The alert above covers larger differences.
        expr: |-
          histogram_quantile(0.99, sum by (job, le) (rate(rollcall_clock_skew_seconds_bucket[15m]))) > 60
          unless on (job) max_over_time(rollcall_hosts_clock_unsynchronized[15m]) > 0
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: The clock of at least one host differs from the hub's by more than a minute.
          description: "`rollcall host list --json` shows `skewMs` for each host. Suspect the hub's clock only if most hosts differ."
          runbook: docs/runbooks/RollcallClocksWrong.md

  - name: rollcall-rotation
    rules:
      - alert: RollcallDeadlineCutsOffHosts
        # The metric is 0 until half of the time to the deadline has passed.
        expr: max by (job, secret) (rollcall_rotation_would_cut_off) > 0
        labels: { severity: page }
        annotations:
          summary: "Hosts that the rotation of {{ $labels.secret }} will lock out at its deadline: {{ $value }}."
          description: "`rollcall rotation status {{ $labels.secret }}` lists these hosts and shows the deadline."
          runbook: docs/runbooks/RollcallDeadlineCutsOffHosts.md

      - alert: RollcallRefusedCallers
        # No delay: the job may run only once a quarter.
        expr: max by (job, secret) (rollcall_refused_callers) > 0
        labels: { severity: page }
        annotations:
          summary: "Callers are refused, because they send a disabled version of {{ $labels.secret }}."
          description: "`rollcall secret show {{ $labels.secret }}` lists these callers."
          runbook: docs/runbooks/RollcallRefusedCallers.md

      - alert: RollcallRejectionUnconfirmed
        # The delay skips hosts that confirm with their next heartbeats.
        expr: max by (job, secret) (rollcall_hosts_rejection_unconfirmed) > 0
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "Hosts that may still accept a disabled version of {{ $labels.secret }}: {{ $value }}."
          description: "`rollcall secret show {{ $labels.secret }}` lists these hosts. `rollcall host show HOST` shows the cause."
          runbook: docs/runbooks/RollcallRejectionUnconfirmed.md

      - alert: RollcallHostReverted
        # The delay skips an agent that updates itself after its disk was restored.
        expr: max by (job, secret) (rollcall_hosts_reverted) > 0
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "Hosts that have reverted to an older version of {{ $labels.secret }}: {{ $value }}."
          description: "`rollcall secret show {{ $labels.secret }}` lists these hosts, and shows where the old value is."
          runbook: docs/runbooks/RollcallHostReverted.md

      - alert: RollcallHostsAhead
        expr: max by (job, secret) (rollcall_hosts_ahead) > 0
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "Hosts that have a newer version of {{ $labels.secret }} than the hub: {{ $value }}."
          description: "The hub's database was probably restored from a backup. `rollcall secret show {{ $labels.secret }}` lists the hosts."
          runbook: docs/runbooks/RollcallHostsAhead.md

      - alert: RollcallRotationLost
        # The delay leaves time for the command that `rollcall hub accept-restore` names.
        expr: max by (job, secret) (rollcall_rotation_lost) > 0
        for: 5m
        labels: { severity: page }
        annotations:
          summary: "The current version of {{ $labels.secret }} expires, and no rotation is replacing it."
          description: "The rotation was lost when the hub was restored from a backup. `rollcall secret show {{ $labels.secret }}` prints the command to run next."
          runbook: docs/runbooks/RollcallRotationLost.md

      - alert: RollcallRotationHeldUp
        # Compares the lowest counts, so that a long rollout stays silent and a flapping host does not hide a stuck one.
        expr: |-
          min by (job, secret) (min_over_time(rollcall_rotation_actionable_blockers[5h]))
          >= (min by (job, secret) (min_over_time(rollcall_rotation_actionable_blockers[1h] offset 5h)) > 0)
        labels: { severity: ticket }
        annotations:
          summary: "The rotation of {{ $labels.secret }} is blocked and makes no progress."
          # A forgotten job blocks the rotation, so a separate alert for its service would report the same cause twice.
          description: >-
            `rollcall rotation status {{ $labels.secret }}` lists each blocker and the fix.
            {{- range printf `topk(1, rollcall_old_version_last_use_timestamp_seconds{job=%q,secret=%q}
            and on (job, secret) rollcall_rotation_phase{phase="observe"} == 1)` $labels.job $labels.secret | query }}
            The old version was last sent to {{ .Labels.service }}, at {{ .Value | humanizeTimestamp }}.{{ end }}
          runbook: docs/runbooks/RollcallRotationHeldUp.md

      - alert: RollcallRotationWaiting
        expr: max by (job, secret) (rollcall_rotation_blockers) == 0 and on (job, secret) rollcall_rotation_phase == 1
        for: 1d
        labels: { severity: ticket }
        annotations:
          summary: "The rotation of {{ $labels.secret }} has been ready to advance for a day."
          description: "`rollcall rotation status {{ $labels.secret }}` shows the command that continues it."
          runbook: docs/runbooks/RollcallRotationWaiting.md

      - alert: RollcallRotationOverdue
        expr: max by (job, secret) (rollcall_rotation_overdue) > 0
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "The scheduled rotation of {{ $labels.secret }} has not started, has stalled or was rolled back."
          description: "`rollcall rotation calendar` shows the reason."
          runbook: docs/runbooks/RollcallRotationOverdue.md

      - alert: RollcallSecretTooOld
        # A rotation starts when the period ends, so age alone would alert every time. The alerts above cover one that is late
        # or blocked. This one covers a quiet window that keeps restarting, unless one of them fired in the last week.
        expr: |-
          max by (job, secret) (rollcall_secret_age_seconds > rollcall_secret_period_seconds)
          and on (job, secret) rollcall_rotation_observed_windows >= 5
          and on (job, secret) rollcall_rotation_items{verdict="waiting"} > 0
          unless on (job, secret) min_over_time(rollcall_rotation_actionable_blockers[1h]) > 0
          unless on (job, secret) last_over_time(ALERTS{alertname=~"RollcallRotation.+|RollcallOldMasterVersionInUse",alertstate="firing"}[7d])
        for: 2h
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.secret }} is older than its policy allows, and its rotation keeps waiting."
          description: "The old version must be unused for a whole quiet window, and that window keeps restarting. `rollcall rotation status {{ $labels.secret }}` shows where it restarts."
          runbook: docs/runbooks/RollcallSecretTooOld.md

      - alert: RollcallRehearsalOverdue
        # The metric already allows an hour.
        expr: max by (job, secret) (rollcall_rehearsal_overdue) > 0
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "A rehearsal of {{ $labels.secret }} has not started or finished on time."
          description: "`rollcall rotation calendar` shows the reason."
          runbook: docs/runbooks/RollcallRehearsalOverdue.md

      - alert: RollcallIssuerFails
        # One alert for both, so that an issuer that alternates between them does not reset the delay.
        expr: max by (job, secret) (rollcall_issuer_failing + rollcall_issuer_silent) > 0
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "The issuer of {{ $labels.secret }} is failing or has stopped reporting, so the secret cannot be rotated."
          description: "`rollcall secret show {{ $labels.secret }}` shows the issuer's host and the error."
          runbook: docs/runbooks/RollcallIssuerFails.md

      - alert: RollcallUnknownCredentials
        # The delay leaves time to adopt a credential after a restore.
        expr: max by (job, secret) (rollcall_issuer_unknown_credentials) > 0
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "The issuer of {{ $labels.secret }} has working credentials that the hub does not know."
          description: "`rollcall secret show {{ $labels.secret }}` lists these credentials."
          runbook: docs/runbooks/RollcallUnknownCredentials.md

      - alert: RollcallOldMasterVersionInUse
        # All hosts have switched when observe begins, so a later use comes from another program.
        expr: |-
          sum by (job, secret) (increase(rollcall_secret_uses_total{kind="retiring"}[1h])) > 0
          and min by (job, secret) (min_over_time(rollcall_rotation_phase{phase="observe"}[2h])) == 1
        labels: { severity: ticket }
        annotations:
          summary: "The old version of {{ $labels.secret }} is still in use."
          description: "`rollcall rotation status {{ $labels.secret }}` shows who sends it: a forgotten job, or an attacker."
          runbook: docs/runbooks/RollcallOldMasterVersionInUse.md

      - alert: RollcallAuditLogChanged
        # From the hosts, through `rollcall agent metrics`. A compromised hub would not report this.
        expr: sum by (job) (rollcall_agent_audit_alarm) > 0
        labels: { severity: page }
        annotations:
          summary: "{{ $value }} hosts cannot verify that the audit log of the hub is unchanged."
          description: "Run `rollcall agent status` on one of them. Unless the hub was restored from a backup, treat the hub as compromised."
          runbook: docs/runbooks/RollcallAuditLogChanged.md
