/** The pace of batches. It follows from the state of the hosts, so a restart or another replica loses nothing. */

import { limits } from '../../limits.ts';
import { staleAfterMs } from '../../liveness/index.ts';
import { isStartFailure } from '../../run/evaluate-processes.ts';
import { acceptsOneVersion, findCheckFailure } from '../evidence/checked-services.ts';
import { hostOfParticipant } from '../evidence/turnover.ts';
import { isExcluded, type Participant, serviceId } from '../model/participant.ts';
import type { Rotation } from '../model/phases.ts';
import { hasProven, isEvicted } from '../model/registry.ts';
import type { BatchPolicy } from './batch.ts';

/** As the `batch` of a rotation: one host, then twice as many after each proven batch, up to a quarter of the hosts. */
export const GROWING_BATCH = 0;

/** The size of the batch that follows `proven` hosts. */
export function grownBatch(proven: number, hosts: number): number {
  return Math.max(1, Math.min(proven + 1, Math.floor(hosts / 4)));
}

/** For a drain and a restart. */
const RESTART_MS = 2 * limits.tokenFileReloadTimeoutMaxMs;

/**
 * Any batch waits for the reloads and probes of the last one. While a host has a failed reload or probe, growing batches
 * stay as large as the one in which that host switched.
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
 * Hosts whose switch restarts a program that takes no turns: a Kubernetes workload, or a program under an older agent or
 * wrapper. With the oldest agents, that can be any program that checks no tokens.
 */
export function findRestarting(participants: readonly Participant[]): ReadonlySet<string> {
  const restarts = ({ tokenFiles }: Participant) =>
    tokenFiles?.some((file) => file.takesTurns !== true && (file.restartsAtSwitch ?? file.checksTokens !== true));
  return new Set(participants.filter(restarts).map(({ id }) => id));
}

/** `broken`: a failure that stops all further batches. */
type Outcome = 'passed' | 'pending' | 'failed' | 'broken';

const IN_PROGRESS: ReadonlySet<string | null> = new Set([
  null,
  'unwritten',
  'unreloaded',
  'rollout_unfinished',
  'pods_updating',
]);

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

/** A server that fails its check after the switch would fail on the next host too. */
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

/** For the API, whose `batch` is at least 1: the size of the first batch, and whether later ones are larger. */
export function describeBatch(batch: number): { readonly batch: number; readonly grows?: true } {
  return batch === GROWING_BATCH ? { batch: 1, grows: true } : { batch };
}
