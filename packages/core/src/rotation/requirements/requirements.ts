/** What each phase of the master key requires before it can end. Other secrets have their tables in `secret-kinds`. */

import type { Blocker, Reason } from '../model/blocker.ts';
import { findObstacle, reasonOf } from '../model/host-reason.ts';
import type { EvidencePolicy, Observations } from '../model/observations.ts';
import type { Rotation } from '../model/phases.ts';
import { hasProven, type RegisteredHost } from '../model/registry.ts';
import { isWindowOpen } from '../model/window.ts';
import { checkRequirements, createRequirements, type Requirement, type Requirements } from './check-requirements.ts';

/** Hosts are the callers of the master key. The replicas of the hub are its verifiers: see `findMissingInHub`. */
const ofMaster: Requirements<RegisteredHost> = {
  planned: [],
  accept: [],
  switch: [everyHostReadable, everyHostProven],
  observe: [everyHostReadable, everyHostProven, everyHostPinned, noHostSwitchedBack],
  disable: [everyHostReadable, everyHostDisabled],
};

/** Everything that is missing before the phase can end, not sorted. */
export function findMissingOfMaster(
  rotation: Rotation,
  observations: Observations,
  policy: EvidencePolicy,
  nowMs: number,
): Blocker[] {
  const blockers = checkRequirements(
    rotation,
    observations.hosts,
    createRequirements(ofMaster, rotation, observations, policy, nowMs),
  );
  blockers.push(...findMissingInHub(rotation, observations, nowMs));
  return blockers;
}

/** Blockers of a master key rotation that concern the hub rather than hosts. */
function findMissingInHub(
  rotation: Rotation,
  { replicas, verifyUntilMs }: Observations,
  nowMs: number,
): readonly Blocker[] {
  const { phase, secret, from, to, phaseStartedAtMs: sinceMs } = rotation;
  const isOldAccepted = isWindowOpen(verifyUntilMs, nowMs);
  if (phase === 'observe' && verifyUntilMs !== null && isOldAccepted) {
    return [{ who: secret, code: 'deadline_pending', sinceMs, untilMs: verifyUntilMs }];
  }
  if (phase !== 'accept') return [];
  if (replicas.length === 0) return [{ who: 'hub', code: 'replica_missing', sinceMs }];
  // The old version is only required until its deadline. Otherwise a hub that was down until then could never continue.
  const wanted = isOldAccepted ? [from, to] : [to];
  return replicas
    .filter(({ holds }) => !wanted.every((version) => holds.includes(version)))
    .map((replica) => ({ who: replica.id, code: 'replica_outdated', sinceMs: replica.sinceMs }));
}

/** An unreadable host blocks the phase, because nothing is known about it. */
function everyHostReadable(rotation: Rotation): Requirement<RegisteredHost> {
  return everyHost(rotation, (host) => (host.unreadable.length === 0 ? null : findObstacle(host)));
}

function everyHostProven(rotation: Rotation): Requirement<RegisteredHost> {
  const missing: Reason = { code: 'version_unused', version: rotation.to };
  return everyHost(rotation, (host) => (hasProven(host, rotation.to) ? null : reasonOf(host, missing)));
}

function everyHostPinned(rotation: Rotation): Requirement<RegisteredHost> {
  return everyHost(rotation, (host) => (host.pin === 'usable' ? null : findObstacle(host)));
}

/** After a leak, the caller with the old version may be the attacker, who must not delay the rotation. */
function noHostSwitchedBack({ reason, ...rotation }: Rotation): Requirement<RegisteredHost> {
  return everyHost(rotation, (host) => (host.sendsOld && reason !== 'leak' ? { code: 'switched_back' } : null));
}

function everyHostDisabled(rotation: Rotation): Requirement<RegisteredHost> {
  return everyHost(rotation, (host) => (host.disabled ? null : reasonOf(host, { code: 'disable_unconfirmed' })));
}

function everyHost(
  { phaseStartedAtMs: sinceMs }: Pick<Rotation, 'phaseStartedAtMs'>,
  findMissing: Requirement<RegisteredHost>['findMissing'],
): Requirement<RegisteredHost> {
  return { appliesTo: () => true, findMissing, ifNoneApplies: { who: 'registry', code: 'empty_registry', sinceMs } };
}
