/**
 * Predicts a rotation before it starts, for `rotation plan`: which participants verify or send the secret, what would
 * block the rotation, and how long it would take.
 */

import { isHealthCheck } from '../evidence/checked-services.ts';
import { listFronted } from '../evidence/wrapped-services.ts';
import { type Blocker, nameFile, type Reason } from '../model/blocker.ts';
import { reasonOf } from '../model/host-reason.ts';
import { type Participant, serviceId, type TokenFileState } from '../model/participant.ts';
import { isEvicted, type RegisteredHost } from '../model/registry.ts';
import { GROWING_BATCH, grownBatch } from '../pacing/batch-growth.ts';

export interface Roles {
  /** The ids of the user's own programs that a probe or check tests. Health checks do not count. */
  readonly services: string[];
  /** The hub, and hosts whose agent has a listener. */
  readonly listeners: string[];
  /** Hosts and declared callers. */
  readonly senders: string[];
  /** Token files without a probe and without a sign that a program checks tokens with them, as `HOST/NAME`. */
  readonly assumedSenders: string[];
}

/** Sorts the participants by their role. It leaves out evicted hosts, and hosts from which the token was unassigned. */
export function findRoles(all: readonly Participant[]): Roles {
  const participants = all.filter((one) => !isEvicted(one) && !one.isReleased);
  const idsOf = (test: (one: Participant) => boolean) => participants.filter(test).map(({ id }) => id);
  const services = new Set(idsOf((one) => one.kind === 'service' && !isHealthCheck(one)));
  const fronted = new Set(listFronted(participants));
  const files = participants.flatMap(({ id, tokenFiles }) =>
    (tokenFiles ?? [])
      .filter(({ checksTokens, hasSecondary }) => checksTokens !== true && hasSecondary !== true)
      .map(({ name }) => serviceId(id, name)),
  );
  return {
    services: [...services],
    listeners: idsOf(({ kind, verifies }) => kind !== 'service' && verifies === true),
    senders: idsOf(({ kind }) => kind === 'host' || kind === 'caller'),
    assumedSenders: files.filter((id) => !services.has(id) && !fronted.has(id)),
  };
}

/** Returns the problems that are already known and would block some phase, at most one for each participant. */
export function predictBlockers(
  participants: readonly (RegisteredHost & Partial<Participant>)[],
  nowMs: number,
): Blocker[] {
  // `reasonOf` returns its second argument if nothing keeps the host from taking part. `available` is only a sentinel
  // for that case. It is compared by identity, and its code is never reported.
  const available: Reason = { code: 'switch_pending' };
  return participants.flatMap((participant) => {
    if (isEvicted(participant)) return [];
    const obstacle = reasonOf(participant, available);
    const reason = obstacle === available ? findFault(participant) : obstacle;
    return reason === null ? [] : [{ who: participant.id, sinceMs: nowMs, ...reason }];
  });
}

function findFault(participant: Partial<Participant>): Reason | null {
  const { tokenFiles, isClosed, problem, probe, reportsUsage } = participant;
  if (tokenFiles === null) return { code: 'report_missing' };
  const [fault] = (tokenFiles ?? []).flatMap((file) => findFileFault(file) ?? []);
  if (fault !== undefined) return fault;
  if (isClosed === true) return { code: 'listener_closed' };
  if (probe?.randomRefused === false) return { code: 'any_token_accepted' };
  if (problem !== undefined) return { code: 'service_not_probed', problem };
  if (probe?.accepts.length === 0 && !isHealthCheck(participant)) return { code: 'version_rejected' };
  return reportsUsage === false ? { code: 'usage_unreported' } : null;
}

function findFileFault(file: TokenFileState): Reason | undefined {
  const { problem, cause } = file.programs?.find(({ obstacle }) => obstacle)?.obstacle ?? file;
  if (problem === null) return undefined;
  return { code: 'token_file_not_reloaded', ...nameFile(file), problem, ...(cause && { place: cause }) };
}

export interface Pace {
  readonly hosts: number;
  readonly batch: number;
  readonly heartbeatMs: number;
  /** The quiet window, or the grace period of the master key. */
  readonly observeMs: number;
  /** The hub can wake every host, so no step waits for the heartbeat interval. */
  readonly wakesHosts?: boolean;
  /** Hosts that cannot share a batch with each other. */
  readonly restarting?: number;
}

/**
 * The estimated durations if the hub can wake hosts: a reload with the pause before its probe, one batch, and the hub's
 * work for each host.
 */
const WOKEN = { probeMs: 3_000, batchMs: 500, hostMs: 3 } as const;

/**
 * Estimates how long it takes until all hosts have switched, how long the observe phase lasts, and the total. It
 * assumes that nothing blocks, and does not include restarts of programs or time spent waiting for an operator.
 */
export function estimateDuration({ hosts, batch, heartbeatMs, observeMs, wakesHosts = false, restarting = 0 }: Pace): {
  readonly switchMs: number;
  readonly observeMs: number;
  readonly totalMs: number;
} {
  // One heartbeat delivers a change, and the next reports the probe.
  const probeMs = wakesHosts ? WOKEN.probeMs : 2 * heartbeatMs;
  // A host confirms its switch at once, so each batch waits for at most one heartbeat.
  const batchMs = wakesHosts ? Math.min(WOKEN.batchMs, heartbeatMs) : heartbeatMs;
  const switchMs =
    probeMs + Math.max(restarting, countBatches(hosts, batch)) * batchMs + (wakesHosts ? hosts * WOKEN.hostMs : 0);
  return { switchMs, observeMs, totalMs: switchMs + observeMs + probeMs };
}

/** Returns the number of batches, of which the first contains only one host. */
function countBatches(hosts: number, batch: number): number {
  if (batch !== GROWING_BATCH) return hosts === 0 ? 0 : 1 + Math.ceil((hosts - 1) / batch);
  let batches = 0;
  for (let proven = 0; proven < hosts; proven += grownBatch(proven, hosts)) batches += 1;
  return batches;
}
