/**
 * Decides how large the next batch of hosts is in the switch phase, and whether it must wait for the previous batch.
 * `batch.ts` then chooses the hosts. The result follows from the hosts' current state alone, so a restart of the hub or
 * a change of replica loses nothing.
 */

import { limits } from '../../limits.ts';
import { staleAfterMs } from '../../liveness/index.ts';
import { isStartFailure } from '../../run/evaluate-processes.ts';
import { acceptsOneVersion, findCheckFailure } from '../evidence/checked-services.ts';
import { hostOfParticipant } from '../evidence/turnover.ts';
import { isExcluded, type Participant, serviceId } from '../model/participant.ts';
import type { Rotation } from '../model/phases.ts';
import { hasProven, isEvicted } from '../model/registry.ts';
import type { BatchPolicy } from './batch.ts';

/**
 * The value of a rotation's `batch` that selects growing batches: first one host, and then twice as many after each
 * successful batch, up to a quarter of the hosts.
 */
export const GROWING_BATCH = 0;

/** Returns the size of the next growing batch, after `proven` of all `hosts` have switched successfully. */
export function grownBatch(proven: number, hosts: number): number {
  return Math.max(1, Math.min(proven + 1, Math.floor(hosts / 4)));
}

/** How long a host may take to drain and restart a program before its batch counts as failed. */
const RESTART_MS = 2 * limits.tokenFileReloadTimeoutMaxMs;

/**
 * Returns the size of the next batch, and whether it must still wait (`isSettling`) for the reloads and probes of the
 * previous batch.
 *
 * A size that the operator has fixed does not change. Growing batches stop growing while a host has a failed reload or
 * probe: they stay as large as the batch in which that host switched. If a checked server accepts only one version,
 * growing batches become a single batch of all hosts. A `broken` outcome on an online host stops further batches,
 * except for that single batch.
 */
export function planGrowth(
  rotation: Rotation,
  participants: readonly Participant[],
  nowMs: number,
  heartbeatMs: number,
): BatchPolicy {
  const excluded = new Set(rotation.excluded);
  const hosts = participants.filter((one) => one.sends && !one.isReleased && !isEvicted(one));
  const services = new Map(participants.filter(({ kind }) => kind === 'service').map((one) => [one.id, one]));
  const checks = Map.groupBy(
    [...services.values()].filter(({ id, check, isGone }) => check !== undefined && !isGone && !excluded.has(id)),
    ({ id }) => hostOfParticipant(id),
  );
  const provenAtMs: number[] = [];
  let failedAtMs = Number.POSITIVE_INFINITY;
  let isSettling = false;
  for (const host of hosts) {
    if (!host.switched || !hasProven(host, rotation.to) || isExcluded(host.id, excluded)) continue;
    const { assignedAtMs = rotation.phaseStartedAtMs } = host;
    const ofChecks = (checks.get(host.id) ?? []).map((check) => evaluateCheck(rotation, check));
    const outcomes = [...evaluateHost(rotation, host, services, excluded), ...ofChecks];
    const elapsedMs = nowMs - assignedAtMs;
    const isPending = outcomes.includes('pending');
    const isRestarting = host.tokenFiles?.some((file) => file.restartsAtSwitch === true && !file.isReloaded) === true;
    const isSlow = isRestarting || ofChecks.includes('pending');
    // A report that never comes must neither stop the other hosts nor count as a success.
    const isOverdue = isPending && host.fresh && elapsedMs > (isSlow ? RESTART_MS : staleAfterMs(heartbeatMs));
    const isBroken = outcomes.includes('broken');
    const hasFailed = isOverdue || isBroken || outcomes.includes('failed');
    if (hasFailed) failedAtMs = Math.min(failedAtMs, assignedAtMs);
    else if (!isPending) provenAtMs.push(assignedAtMs);
    // A failure delays the next batch, so that a change that breaks every host leaves time to pause.
    isSettling ||= host.fresh && (isBroken || (elapsedMs >= 0 && (hasFailed ? elapsedMs < heartbeatMs : isPending)));
  }
  if (rotation.terms.batch !== GROWING_BATCH) return { batch: rotation.terms.batch, isSettling };
  // Such a server rejects the callers that have the other version, so batches would only prolong its outage.
  if ([...checks.values()].flat().some(acceptsOneVersion))
    return { batch: Math.max(1, hosts.length), restarting: findRestarting(participants) };
  const batch = grownBatch(provenAtMs.filter((atMs) => atMs < failedAtMs).length, hosts.length);
  return { batch, isSettling, restarting: findRestarting(participants) };
}

/**
 * Returns the hosts whose switch restarts a program that does not wait for a restart slot: a Kubernetes workload, or a
 * program under an older agent or `rollcall run`. With the oldest agents, that can be any program that does not check
 * tokens.
 */
export function findRestarting(participants: readonly Participant[]): ReadonlySet<string> {
  const restarts = ({ tokenFiles }: Participant) =>
    tokenFiles?.some((file) => file.takesTurns !== true && (file.restartsAtSwitch ?? file.checksTokens !== true));
  return new Set(participants.filter(restarts).map(({ id }) => id));
}

/**
 * The result of a switch for one file or check. `failed` stops batches from growing, and `broken` stops them entirely.
 */
type Outcome = 'passed' | 'pending' | 'failed' | 'broken';

const IN_PROGRESS: ReadonlySet<string | null> = new Set([
  null,
  'unwritten',
  'unreloaded',
  'rollout_unfinished',
  'pods_updating',
]);

/** Returns the outcome of the switch for each token file of the host. */
function evaluateHost(
  rotation: Rotation,
  host: Participant,
  services: ReadonlyMap<string, Participant>,
  excluded: ReadonlySet<string>,
): Outcome[] {
  if (host.tokenFiles === null) return ['pending'];
  if (evaluateProbe(rotation, host) === 'failed') return ['failed'];
  return host.tokenFiles.map(({ name, problem, isReloaded, restartsAtSwitch }) => {
    const id = serviceId(host.id, name);
    if (excluded.has(id)) return 'passed';
    // A verifier has already restarted with the new version, in the accept phase.
    if (problem === 'token_file_restart_waiting') return restartsAtSwitch === true ? 'pending' : 'passed';
    // A job may run for hours. It keeps the old version valid, and is no reason for other hosts to wait.
    if (problem === 'run_process_running' || problem === 'jobs_running') return 'passed';
    // An operator may have paused it because the new version broke it. But the other hosts must meet a deadline.
    if (problem === 'service_paused' && rotation.terms.deadlineMs === null) return 'broken';
    if (isStartFailure(problem) || problem === 'rollout_failed') return 'broken';
    if (!isReloaded) return IN_PROGRESS.has(problem) ? 'pending' : 'failed';
    const service = services.get(id);
    return service === undefined ? 'passed' : evaluateProbe(rotation, service);
  });
}

/** Returns the outcome of a check after the switch. A failure is `broken`, as it would recur on the next host. */
function evaluateCheck({ to }: Rotation, service: Participant): Outcome {
  const failure = findCheckFailure(service, to);
  if (failure === null) return 'passed';
  return failure.problem === undefined ? 'pending' : 'broken';
}

function evaluateProbe({ from, to }: Rotation, { probe, problem, probeError }: Participant): Outcome {
  if (problem !== undefined || probeError !== undefined) return 'failed';
  if (probe === null) return 'pending';
  return probe.randomRefused && probe.accepts.includes(from) && probe.accepts.includes(to) ? 'passed' : 'failed';
}

/**
 * Converts `batch` for the API, where it is at least 1: returns the first batch's size, and whether later ones grow.
 */
export function describeBatch(batch: number): { readonly batch: number; readonly grows?: true } {
  return batch === GROWING_BATCH ? { batch: 1, grows: true } : { batch };
}
