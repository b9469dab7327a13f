/**
 * Finds what each step of a cutover waits for, for `decide-cutover.ts`. In a cutover, all hosts switch to another
 * version at the same moment.
 *
 * The "version that stays" is the new version, or the old one during a rollback. A "set command" changes the value that
 * a server stores. In a "trial restart", one instance restarts with its present version, to show that its service can
 * still start.
 */
import { hasEnded } from '../../run/programs.ts';
import { hostOfParticipant } from '../evidence/turnover.ts';
import type { Blocker, Reason } from '../model/blocker.ts';
import { reasonOf } from '../model/host-reason.ts';
import { isExcluded, type Participant, serviceId, stayingVersion } from '../model/participant.ts';
import type { Rotation } from '../model/phases.ts';
import { isEvicted } from '../model/registry.ts';
import { checkRequirements, type Requirement } from '../requirements/check-requirements.ts';
import {
  everyCheckPassed,
  everyTokenFileReloaded,
  everyVerifierAcceptsBoth,
} from '../requirements/token-requirements.ts';
import type { TrialRestart } from './cutover.ts';

type Participants = readonly Participant[];
type Instance = NonNullable<NonNullable<Participant['tokenFiles']>[number]['programs']>[number] & {
  readonly host: string;
};

/**
 * Returns what prevents the hosts from switching together, in any phase: a host that is offline or otherwise
 * unavailable, a program with a drain command, a service that cannot have a trial restart, or the exclusion of all set
 * commands.
 */
export function findObstacles(rotation: Rotation, participants: Participants): Blocker[] {
  const sinceMs = rotation.phaseStartedAtMs;
  const unsupported = ({ host, service }: Instance, code: Blocker['code']): Blocker => ({
    who: host,
    code,
    place: service,
    sinceMs,
  });
  const untestable = listSharedServices(rotation, participants).filter((all) => !all.some(canPassTrial));
  return [
    ...checkRequirements(rotation, participants, [everyHostOnline()]),
    ...listInstances(rotation, participants).flatMap((one) => (one.drains ? unsupported(one, 'cutover_drains') : [])),
    ...untestable.flatMap(([first]) => (first ? unsupported(first, 'cutover_start_untestable') : [])),
    ...findExcludedSetters(rotation, participants),
  ];
}

/**
 * Returns a blocker for each set command if the rotation excludes all of them. All callers would otherwise switch while
 * their server keeps the old version.
 */
function findExcludedSetters(rotation: Rotation, participants: Participants): Blocker[] {
  const excluded =
    listSetters(rotation, participants).length > 0 ? [] : listSetters({ ...rotation, excluded: [] }, participants);
  return excluded.map(({ id }) => ({ who: id, code: 'set_command_excluded', sinceMs: rotation.phaseStartedAtMs }));
}

/**
 * Returns the participants that a switch can interrupt. It leaves out hosts that have not joined, and hosts without
 * files and services, so that those do not delay the verification.
 */
export function listAffected(participants: Participants): Participant[] {
  const withService = new Set(hostsOf(participants.filter(({ kind }) => kind === 'service')));
  const isIdle = ({ id, kind, status, tokenFiles }: Participant): boolean =>
    kind === 'host' && (status === 'invited' || (tokenFiles?.length === 0 && !withService.has(id)));
  return participants.filter((one) => !isIdle(one));
}

/** Returns the blockers of the step `preparing`. Only reports about each host's latest assignment count. */
export function findUnprepared(rotation: Rotation, participants: Participants): Blocker[] {
  const acceptsOld = everyVerifierAcceptsBoth(rotation);
  // The accept phase has probed the other verifiers, and their probes repeat by themselves.
  const everyCheck = {
    ...acceptsOld,
    appliesTo: (one: Participant) => one.check !== undefined && acceptsOld.appliesTo(one),
    ifNoneApplies: null,
  };
  return checkRequirements(rotation, participants, [
    everyHostConfirmed(rotation.from),
    everyTokenFileReloaded(rotation),
    everyCheck,
    everyServerSet(),
  ]);
}

/**
 * Returns the trial restarts that are still needed: one for each service that has several instances, none of which has
 * passed a trial for this `trialId`. `ordered` lists the trials that were already requested, whose instances are chosen
 * again.
 */
export function chooseTrials(
  rotation: Rotation,
  participants: Participants,
  trialId: string,
  ordered: readonly TrialRestart[] = [],
): TrialRestart[] {
  const isOrdered = ({ host, id }: Instance): boolean => ordered.some((one) => one.host === host && one.program === id);
  return listSharedServices(rotation, participants).flatMap((all) => {
    if (all.some(({ passedTrials }) => passedTrials?.includes(trialId))) return [];
    const chosen = all.find(isOrdered) ?? all.find(canPassTrial);
    return chosen?.id === undefined ? [] : { host: chosen.host, program: chosen.id };
  });
}

/** Returns the checks with a set command that the rotation waits for. */
export function listSetters({ excluded }: Rotation, participants: Participants): Participant[] {
  const skipped = new Set(excluded);
  return participants.filter((one) => hasSetCommand(one) && !isEvicted(one) && !isExcluded(one.id, skipped));
}

/** Returns whether the host of this participant has been told to send the version that stays. */
export function hasMoved(rotation: Rotation, { switched }: Participant): boolean {
  return switched === (stayingVersion(rotation) === rotation.to);
}

/** Returns the servers that do not accept the version that stays, although their set command is due. */
export function findUnset(rotation: Rotation, participants: Participants): Blocker[] {
  return checkRequirements(
    rotation,
    participants.filter((one) => hasMoved(rotation, one)),
    [everyServerSet()],
  );
}

/** Returns the hosts that have not confirmed the version that stays. */
export function findUnconfirmed(rotation: Rotation, participants: Participants): Blocker[] {
  return checkRequirements(rotation, participants, [everyHostConfirmed(stayingVersion(rotation))]);
}

/**
 * Returns the hosts whose programs have not loaded their files. A job that is still running does not count, because it
 * keeps its version.
 */
export function findUnloaded(rotation: Rotation, participants: Participants): Blocker[] {
  const loaded = everyTokenFileReloaded(rotation);
  const findMissing = (host: Participant): Reason | null => {
    const tokenFiles = host.tokenFiles?.filter(
      ({ problem }) => problem !== 'run_process_running' && problem !== 'jobs_running',
    );
    return loaded.findMissing({ ...host, tokenFiles: tokenFiles ?? null });
  };
  return checkRequirements(rotation, participants, [{ ...loaded, findMissing }]);
}

/** Returns the checks that have not passed with the new version. */
export function findUnchecked(rotation: Rotation, participants: Participants): Blocker[] {
  return checkRequirements(rotation, participants, [everyCheckPassed(rotation)]);
}

/**
 * Returns the programs that have only just started. `rollcall run` would not restart them yet, and they may be in a
 * crash loop.
 */
export function findStarting(rotation: Rotation, participants: Participants): Blocker[] {
  return listInstances(rotation, participants)
    .filter(({ state }) => state === 'starting')
    .map(({ host, service }) => ({
      ...{ who: host, code: 'cutover_pending', sinceMs: rotation.phaseStartedAtMs },
      place: `waits until ${service} on ${host} has stayed up`,
    }));
}

/** Returns whether every program that still needs a restart has begun it. */
export function haveRestartsBegun(rotation: Rotation, participants: Participants): boolean {
  return listInstances(rotation, participants).every(({ isBehind, state }) => !isBehind || state === 'restarting');
}

/** Returns how long the slowest of the running programs took at its last restart, or 0 if none has been timed. */
export function findSlowestRestartMs(rotation: Rotation, participants: Participants): number {
  return listInstances(rotation, participants).reduce((slowest, { restartMs = 0 }) => Math.max(slowest, restartMs), 0);
}

/** Returns the distinct hosts of these participants, sorted. */
export function hostsOf(participants: Participants): string[] {
  return [...new Set(participants.map(({ id }) => hostOfParticipant(id)))].sort();
}

function everyHost(findMissing: Requirement<Participant>['findMissing']): Requirement<Participant> {
  return { appliesTo: ({ sends, isReleased }) => sends && !isReleased, findMissing, ifNoneApplies: null };
}

function everyHostOnline(): Requirement<Participant> {
  return everyHost((host) => {
    const reason = reasonOf(host, { code: 'cutover_pending' });
    return reason.code === 'cutover_pending' ? null : reason;
  });
}

function everyHostConfirmed(version: number): Requirement<Participant> {
  return everyHost((host) =>
    host.provenVersion === version ? null : reasonOf(host, { code: 'delivery_unconfirmed' }),
  );
}

function everyServerSet(): Requirement<Participant> {
  return {
    appliesTo: hasSetCommand,
    findMissing: (check) => {
      const { state, cause } = check.setCommand ?? {};
      if (check.isGone === true) return reasonOf(check, { code: 'service_missing' });
      if (state === 'live') return null;
      return reasonOf(
        check,
        state === 'failed'
          ? { code: 'set_command_failed', ...(cause && { place: cause }) }
          : { code: 'set_command_pending' },
      );
    },
    ifNoneApplies: null,
  };
}

function hasSetCommand({ setCommand }: Participant): boolean {
  return setCommand !== undefined;
}

/** Returns whether the instance reports its trial restarts, which only connected units and Compose services do. */
function canPassTrial({ passedTrials }: Instance): boolean {
  return passedTrials !== undefined;
}

/** Returns the instances of each service that has more than one. */
function listSharedServices(rotation: Rotation, participants: Participants): Instance[][] {
  const byService = Map.groupBy(listInstances(rotation, participants), ({ service }) => service);
  return [...byService.values()].filter((instances) => instances.length > 1);
}

/** Returns the running programs that restart at the switch, each once, ordered by host. */
function listInstances({ excluded }: Rotation, participants: Participants): Instance[] {
  const skipped = new Set(excluded);
  const instances = participants
    .filter((host) => !isEvicted(host))
    .flatMap(({ id: host, tokenFiles }) =>
      (tokenFiles ?? [])
        .filter(({ name }) => !isExcluded(serviceId(host, name), skipped))
        .flatMap(({ programs = [] }) => programs.map((program): Instance => ({ ...program, host }))),
    )
    .filter(({ state }) => state === undefined || !hasEnded(state));
  const distinct = new Map(instances.map((one) => [`${one.host} ${one.id}`, one]));
  return [...distinct].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, one]) => one);
}
