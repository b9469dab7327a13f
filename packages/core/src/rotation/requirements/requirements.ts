/** What each phase requires before it can end: one table for each kind of secret. */

import assert from 'node:assert/strict';
import type { Blocker, Reason } from '../model/blocker.ts';
import { findObstacle, reasonOf } from '../model/host-reason.ts';
import { isWindowOpen } from '../model/master-versions.ts';
import type { EvidencePolicy, Observations } from '../model/observations.ts';
import type { Participant } from '../model/participant.ts';
import type { Phase, Rotation } from '../model/phases.ts';
import { hasProven, type RegisteredHost } from '../model/registry.ts';
import { isRehearsal } from '../steps/rehearsal.ts';
import { checkRequirements, type Requirement, type RequirementFactory } from './check-requirements.ts';
import {
  everyCallerReturned,
  everyCallerSwitched,
  everyHostAdmitted,
  everyHostHasBoth,
  everyHostSearched,
  everyReaderKnown,
  everyTokenFileCurrent,
  everyTokenFileReloaded,
  everyVerifierAcceptsBoth,
  everyVerifierQuiet,
  everyVerifierRefusesRetiring,
  everyWrapperQuiet,
  noCallerAtSilentVerifier,
} from './token-requirements.ts';

type Table<T extends RegisteredHost> = Partial<Record<Phase, readonly RequirementFactory<T>[]>>;

/** Hosts are the callers of the master key. The replicas of the hub are its verifiers: see `findMissingInHub`. */
const ofMaster: Table<RegisteredHost> = {
  planned: [],
  accept: [],
  switch: [everyHostReadable, everyHostProven],
  observe: [everyHostReadable, everyHostProven, everyHostPinned, noHostSwitchedBack],
  disable: [everyHostReadable, everyHostDisabled],
};

/** Verifiers are the replicas of the hub and the listeners of hosts. Callers are hosts and declared callers. */
const ofToken: Table<Participant> = {
  planned: [everyCallerReturned, everyTokenFileReloaded],
  accept: [everyVerifierAcceptsBoth, everyTokenFileReloaded, everyHostAdmitted, everyReaderKnown],
  switch: [everyCallerSwitched],
  observe: [
    everyCallerSwitched,
    everyVerifierQuiet,
    everyTokenFileCurrent,
    everyHostSearched,
    noCallerAtSilentVerifier,
  ],
  disable: [everyVerifierRefusesRetiring, everyTokenFileReloaded],
  // A rollback disables the new version, so it has the same requirements.
  reverting: [
    everyCallerSwitched,
    everyVerifierQuiet,
    everyTokenFileCurrent,
    everyHostSearched,
    noCallerAtSilentVerifier,
  ],
  withdrawing: [everyVerifierRefusesRetiring, everyTokenFileReloaded],
};

/** A rehearsal reports every caller of the old version in observe, so programs must have reloaded before that phase. */
const ofRehearsal: Table<Participant> = { ...ofToken, switch: [everyCallerSwitched, everyTokenFileReloaded] };

/**
 * Every holder of a key may read what any other has written. So all need the new version before the first switch, and a
 * stray copy shows one that would not get it. `uses/end-of-key.ts` takes the place of the quiet window, except
 * behind a wrapper, where both apply.
 */
const ofKey: Table<Participant> = {
  ...ofToken,
  accept: [everyVerifierAcceptsBoth, everyHostHasBoth, everyTokenFileReloaded, everyHostSearched],
  switch: [everyCallerSwitched, everyTokenFileReloaded],
  observe: [everyCallerSwitched, everyTokenFileReloaded, everyHostSearched, everyWrapperQuiet],
  reverting: [everyCallerSwitched, everyTokenFileReloaded, everyHostSearched, everyWrapperQuiet],
};

/** Everything that is missing before the phase can end, not sorted. */
export function findMissing(
  rotation: Rotation,
  observations: Observations,
  policy: EvidencePolicy,
  nowMs: number,
): Blocker[] {
  const find = <T extends RegisteredHost>(table: Table<T>, participants: readonly T[]) => {
    const factories = table[rotation.phase];
    assert(factories !== undefined, `${rotation.secret} has no phase ${rotation.phase}`);
    const requirements = factories.map((create) => create(rotation, observations, policy, nowMs));
    return checkRequirements(rotation, participants, requirements);
  };
  if (policy.isKey === true) return find(ofKey, observations.participants);
  if (rotation.secret !== 'master')
    return find(isRehearsal(rotation) ? ofRehearsal : ofToken, observations.participants);
  const blockers = find(ofMaster, observations.hosts);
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
