/**
 * Runs the hub's background jobs. Each job is an independent loop, and a failed round is retried with backoff.
 * - `liveness` writes the hosts' liveness, evidence, scan results and the hub's time, and expires leases and pool
 *   hosts.
 * - `updates`, `secrets` and `registry` load changes from the database into memory.
 * - `certificate` renews the hub's server certificate.
 * - `rotation` advances rotations and starts scheduled ones, but only on the leader among the hub's replicas.
 * - `probes` collects evidence for rotations, by probing verifiers and requesting scans.
 * - `revocations` updates the revocation lists.
 * - `wakeups` asks agents to send a heartbeat immediately.
 * - `replica` synchronizes this replica with the others.
 * - `audit` signs checkpoints of the audit log.
 */

import { limits } from '@rollcall/core/limits';
import { retryJob } from '@rollcall/core/liveness';
import type { Clock } from '@rollcall/core/ports';
import type { Fence } from '../continuity/replicas/replicas.ts';
import { createHistogram, durationBounds } from '../http/histogram.ts';
import type { Hub, Using } from '../hub.ts';
import type { ServerCertificate } from '../keys/certificates/server-certificate.ts';
import type { JobMetrics } from '../monitoring/metrics/collect-values.ts';
import { continueCompromises } from '../operations/contain/continue-compromises.ts';
import { ReplicaJob, reloadInstructions } from '../operations/replicate/sync-replica.ts';
import { acceptConfirmedTime } from '../operations/restore/accept-time.ts';
import { observeRotations } from '../operations/rotate/observe-rotations.ts';
import { stepRotations } from '../operations/rotate/rotation.ts';
import { scheduleCheckMs, startDueRuns } from '../operations/schedule/start-due-runs.ts';
import { tendPools } from '../operations/turnover/expire-hosts.ts';
import { recordLaterTests } from '../secrets/shared-tokens/test-old-values.ts';
import { describeJobFailure } from './job-failure.ts';

/**
 * The hub's time is stored at least this often. This must be well below `limits.clockJumpMs`, or an ordinary restart
 * would look like a jump of the clock.
 */
const HUB_TIME_STORED_MS = 60_000;
const REVOCATIONS_PAUSE_MS = 100;
export const LIVENESS_FLUSH_MS = 1_000;
/** Must be shorter than `limits.jobSilentMs`, or the certificate job would be reported as stopped. */
const CERTIFICATE_CHECK_MS = 30_000;

export interface Jobs {
  /** Runs the rotation, probe and revocation jobs without waiting for their next interval. */
  nudge(): void;
  /**
   * Returns whether the jobs have completed a round recently. The probe, revocation and wake-up jobs do not count. The
   * duration of the probe job, for example, depends on hosts.
   */
  areAlive(): boolean;
  /** The state of each job, for metrics. */
  states(): readonly JobState[];
  /**
   * Stops the jobs after their current round, and writes the liveness, evidence and scan results that are in memory.
   */
  stop(): Promise<void>;
}

export type JobState = JobMetrics & { readonly name: JobName };

export const jobNames = [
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
] as const;
export type JobName = (typeof jobNames)[number];

/** Starts all background jobs, and returns a handle to them. The revocation job waits until `isListening` is true. */
export function runJobs(
  hub: Hub,
  clock: Clock,
  certificate: Pick<ServerCertificate, 'renewIfDue'>,
  isListening: () => boolean = () => true,
): Jobs {
  const sync = new ReplicaJob(hub);
  const liveness = loop(hub, clock, 'liveness', async () => {
    hub.evidence.tick();
    await acceptConfirmedTime(hub);
    if (hub.registry.isLoaded) await hub.history.sampleIfDue(hub);
    await hub.liveness.writeChanges();
    await hub.evidence.flush();
    await hub.refused.flush();
    await hub.callers.flushIfDue();
    await hub.scans.flush();
    if (clock.monotonic() - hub.clock.savedMonotonic >= HUB_TIME_STORED_MS) await hub.clock.save(hub.db);
    await hub.leases.expire();
    await tendPools(hub);
    return LIVENESS_FLUSH_MS;
  });
  // A separate job that only reads, so that leases are still renewed on a full disk.
  const updates = loop(hub, clock, 'updates', async () => {
    await hub.liveness.catchUp();
    return hub.replicas.others().length === 0 ? limits.storePollMs : LIVENESS_FLUSH_MS;
  });
  // This stays true after the other replicas are gone, because a replica may write just before it stops.
  let hadReplicas = false;
  // This also recovers the hub after the database could not be read.
  const secrets = loop(hub, clock, 'secrets', async () => {
    await (sync.isQuiet ? hub.secrets.catchUp() : hub.secrets.reload());
    hadReplicas ||= hub.replicas.others().length > 0;
    if (hadReplicas) await reloadInstructions(hub);
    return limits.storePollMs;
  });
  const registry = loop(hub, clock, 'registry', async () => {
    await hub.registry.catchUp();
    // Save trust changes that no operator request waits for, such as joins.
    if (!sync.isQuiet || hub.trust.writeFailure !== null) await hub.trust.save();
    await hub.trust.repairFile();
    if (hub.registry.isLoaded) return limits.storePollMs;
    await hub.registry.load([]);
    return 0;
  });
  const audit = loop(hub, clock, 'audit', async () =>
    (await hub.auditCheckpoints.refresh()) ? 0 : limits.storePollMs,
  );
  const renewal = loop(hub, clock, 'certificate', async () => {
    await hub.authorities.reload();
    await certificate.renewIfDue();
    return CERTIFICATE_CHECK_MS;
  });
  const replica = loop(hub, clock, 'replica', async () => {
    const wasQuiet = sync.isQuiet;
    await sync.run();
    if (wasQuiet && !sync.isQuiet) nudge();
    return hub.replicas.others().length === 0 ? limits.replicaRenewMs : limits.replicaSyncMs;
  });
  /** Rotations do not advance while the database may be an older copy, as after a restore that is not accepted yet. */
  const mayAdvance = () => hub.registry.isLoaded && hub.trust.problem === null;
  let schedulesCheckedAt = clock.monotonic();
  const startRotations = async (fence: Fence): Promise<void> => {
    if (!mayAdvance() || clock.monotonic() - schedulesCheckedAt < scheduleCheckMs(hub)) return;
    schedulesCheckedAt = clock.monotonic();
    try {
      await continueCompromises(hub, fence);
      await recordLaterTests(hub, fence);
    } finally {
      await startDueRuns(hub, fence);
    }
  };
  const rotation = loop(hub, clock, 'rotation', async () => {
    const fence = hub.replicas.lead();
    if (fence === undefined || !mayAdvance()) hub.samples.forget(() => true);
    else {
      try {
        if (await stepRotations(hub, fence, { skipsResting: true })) return 0;
      } finally {
        // Neither a failing rotation nor a busy one may keep others from starting.
        await startRotations(fence);
      }
    }
    return sync.isIdle ? limits.storePollMs : limits.rotationStepMs;
  });
  // A separate job, because hosts may be slow to respond.
  const stopping = new AbortController();
  const probes = loop(hub, clock, 'probes', async () => {
    if (hub.registry.isLoaded) await observeRotations(hub, stopping.signal);
    return sync.isIdle ? limits.storePollMs : limits.rotationStepMs;
  });
  const wakeups = loop(hub, clock, 'wakeups', () => hub.wakeups.send());
  hub.wakeups.onDue = wakeups.wake;
  const revocations = loop(hub, clock, 'revocations', async () => {
    // Wait for the listeners, because the first revocation list is a write, and a failed start must change nothing.
    if (!isListening()) return REVOCATIONS_PAUSE_MS;
    await hub.names.catchUp();
    await hub.revocations.update();
    hub.wakeups.check();
    // Pause in any case, because heartbeats can wake this job continuously.
    await clock.sleep(REVOCATIONS_PAUSE_MS, stopping.signal);
    if (sync.isQuiet) return limits.storePollMs;
    const isAloneAndCurrent = hub.replicas.others().length === 0 && hub.revocations.list.isCrlCurrent;
    return isAloneAndCurrent ? limits.storePollMs : limits.rotationStepMs;
  });
  function nudge(): void {
    revocations.wake();
    rotation.wake();
    probes.wake();
  }
  const monitored = [liveness, updates, secrets, registry, renewal, replica, rotation, audit];
  const loops = [...monitored, revocations, probes, wakeups];
  return {
    nudge,
    areAlive: () => monitored.every((job) => clock.monotonic() - job.lastRoundAt() < limits.jobSilentMs),
    states: () => loops.map((job) => job.state()),
    stop: async () => {
      stopping.abort();
      await Promise.all(loops.map((job) => job.stop()));
      await hub.liveness.writeAll();
      await hub.refused.flush();
      await hub.callers.flush();
      await hub.scans.flush();
      await hub.evidence.close();
    },
  };
}

interface Loop {
  /** Starts the next round now, or right after the current one. */
  wake(): void;
  lastRoundAt(): number;
  state(): JobState;
  /** Resolves after the current round. */
  stop(): Promise<void>;
}

/**
 * Starts a job that runs `round` repeatedly. `round` returns the delay before the next round, in milliseconds. Failed
 * rounds are logged and retried with backoff.
 */
function loop(hub: Using<'wakeups'>, clock: Clock, name: JobName, round: () => Promise<number>): Loop {
  const durations = createHistogram(durationBounds);
  let lastRoundAt = clock.monotonic();
  let failuresInARow = 0;
  let failures = 0;
  let isStopped = false;
  let waiting = new AbortController();

  const attempt = async (): Promise<number> => {
    const startedAt = clock.monotonic();
    try {
      const waitMs = await round();
      // Any job may have loaded something that hosts should get.
      hub.wakeups.check();
      lastRoundAt = clock.monotonic();
      if (failuresInARow > 0) hub.log.info('a job recovered', { job: name, failures: failuresInARow });
      failuresInARow = 0;
      return waitMs;
    } catch (error) {
      failures += 1;
      failuresInARow += 1;
      const { waitMs, isLogged } = retryJob(failuresInARow);
      if (isLogged)
        hub.log.error('a job failed; the hub retries; if it repeats, run `rollcall hub status`', {
          job: name,
          ...describeJobFailure(error),
          failures: failuresInARow,
          retryInMs: waitMs,
        });
      return waitMs;
    } finally {
      durations.observe((clock.monotonic() - startedAt) / 1_000);
    }
  };
  const run = async () => {
    while (!isStopped) {
      waiting = new AbortController();
      await clock.sleep(await attempt(), waiting.signal);
    }
  };
  const ended = run();
  return {
    // Heartbeats can call this often, and must not bypass the backoff of a failing job.
    wake: () => {
      if (failuresInARow === 0) waiting.abort();
    },
    lastRoundAt: () => lastRoundAt,
    state: () => ({ name, failuresInARow, failures, durations }),
    stop: () => {
      isStopped = true;
      waiting.abort();
      return ended;
    },
  };
}
