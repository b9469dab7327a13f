/** Decides the next step of a cutover from the reports of its hosts. */
import type { Blocker } from '../model/blocker.ts';
import type { Participant } from '../model/participant.ts';
import type { Rotation } from '../model/phases.ts';
import { isAssignable } from '../model/registry.ts';
import { needsFix } from '../model/verdict.ts';
import { isLastChance } from '../steps/late-switch.ts';
import { answersOf, findRefusals, mayReturn } from '../steps/return-hosts.ts';
import { awaitsReturn, type Cutover, type CutoverStep, isPreparation, type TrialRestart } from './cutover.ts';
import {
  chooseTrials,
  findObstacles,
  findSlowestRestartMs,
  findStarting,
  findUnchecked,
  findUnconfirmed,
  findUnloaded,
  findUnprepared,
  findUnset,
  hasMoved,
  haveRestartsBegun,
  hostsOf,
  listAffected,
  listSetters,
} from './requirements.ts';

export interface CutoverFacts {
  readonly rotation: Rotation;
  readonly participants: readonly Participant[];
  readonly nowMs: number;
  readonly heartbeatMs: number;
  /** How long this hub has been running. */
  readonly hubUptimeMs: number;
  /** The allowed hours forbid a switch now. */
  readonly isOutsideHours: boolean;
  /** The trust record rejects the old version. */
  readonly isOldRevoked: boolean;
}

export type CutoverDecision =
  /** `blockers` may be empty while an operator's pause or the allowed hours hold the cutover. */
  | { readonly is: 'waiting'; readonly blockers: readonly Blocker[] }
  /** `moves`: the hosts that get the version that stays. `asksAll`: every host gets a new revision, and reports on it again. */
  | { readonly is: 'next'; readonly cutover: Cutover; readonly moves?: readonly string[]; readonly asksAll?: true }
  | { readonly is: 'failed'; readonly failure: Blocker };

/** For how long a trial restart and the confirmations of the hosts count. After a longer wait, the hub repeats them. */
export const PREPARED_FOR_MS = 300_000;
/** A check repeats after 3 and 15 seconds, and a server may need that long to answer again. */
export const ANSWERS_WITHIN_MS = 30_000;
/** An agent tries to reach a hub that was down at least once a minute. */
export const RECONNECTS_WITHIN_MS = 90_000;

/** Returns the first state of the cutover of a rotation that enters the switch phase. */
export function beginCutover({ id }: Rotation, nowMs: number): Cutover {
  return { rotation: id, step: { name: 'testing', trials: [] }, trialId: `${id}.${Math.floor(nowMs)}`, sinceMs: nowMs };
}

/** Returns what follows for a cutover in the phase `switch`, `observe` or `reverting`. */
export function decideCutover(cutover: Cutover, facts: CutoverFacts): CutoverDecision {
  if (facts.rotation.phase === 'reverting') return goBack(cutover, facts);
  const { step } = cutover;
  switch (step.name) {
    case 'testing':
      return test(cutover, step.trials, facts);
    case 'preparing':
      return prepare(cutover, facts);
    case 'setting':
      return set(cutover, facts);
    case 'switching':
      return awaitPrograms(cutover, step, { ...facts, participants: listAffected(facts.participants) });
    case 'verifying':
      return verify(cutover, { ...facts, participants: listAffected(facts.participants) });
    default:
      return failOrWait(facts, findLostVersion(facts)[0], []);
  }
}

function test(cutover: Cutover, ordered: readonly TrialRestart[], facts: CutoverFacts): CutoverDecision {
  const { rotation, participants } = facts;
  if (mustBeginNow(facts)) return beginSwitch(cutover, facts);
  const obstacles = findObstacles(rotation, participants);
  // A trial interrupts a program, so none begins unless the switch could follow.
  if (isHeld(facts) || obstacles.length > 0) return orderTrials(cutover, ordered, [], obstacles);
  if (ordered.length === 0 && isOutdated(cutover, facts)) return testAgain(cutover, facts);
  return awaitTrials(cutover, ordered, facts) ?? { ...enter(cutover, { name: 'preparing' }, facts), asksAll: true };
}

/** Returns `undefined` once no trial restart is missing. */
function awaitTrials(
  cutover: Cutover,
  ordered: readonly TrialRestart[],
  { rotation, participants }: CutoverFacts,
): CutoverDecision | undefined {
  const needed = chooseTrials(rotation, participants, cutover.trialId, ordered);
  const hosts = participants.filter(({ id }) => needed.some(({ host }) => host === id));
  const blockers = findUnloaded(rotation, hosts);
  return needed.length === 0 ? undefined : orderTrials(cutover, ordered, needed, blockers);
}

function orderTrials(
  cutover: Cutover,
  ordered: readonly TrialRestart[],
  trials: readonly TrialRestart[],
  blockers: readonly Blocker[],
): CutoverDecision {
  if (JSON.stringify(trials) === JSON.stringify(ordered)) return { is: 'waiting', blockers };
  return { is: 'next', cutover: { ...cutover, step: { name: 'testing', trials } } };
}

function testAgain(cutover: Cutover, { rotation, nowMs }: CutoverFacts): CutoverDecision {
  return { is: 'next', cutover: { ...cutover, ...beginCutover(rotation, nowMs) } };
}

function isOutdated({ sinceMs }: Cutover, { nowMs }: CutoverFacts): boolean {
  return Math.abs(nowMs - sinceMs) > PREPARED_FOR_MS;
}

function prepare(cutover: Cutover, facts: CutoverFacts): CutoverDecision {
  const { rotation, participants } = facts;
  if (mustBeginNow(facts)) return beginSwitch(cutover, facts);
  const blockers = [
    ...findObstacles(rotation, participants),
    ...findUnprepared(rotation, participants),
    ...findStarting(rotation, participants),
    ...findLostVersion(facts),
  ];
  if (blockers.length > 0 || isHeld(facts)) return { is: 'waiting', blockers };
  const hasNewInstance = chooseTrials(rotation, participants, cutover.trialId).length > 0;
  return isOutdated(cutover, facts) || hasNewInstance ? testAgain(cutover, facts) : beginSwitch(cutover, facts);
}

/** After a restore of the hub, hosts can have switched already. Waiting would then only prolong the interruption. */
function mustBeginNow({ rotation, participants, nowMs, heartbeatMs }: CutoverFacts): boolean {
  const isOutOfTime = isLastChance(rotation, nowMs, heartbeatMs) && rotation.pausedBecause === null;
  return isOutOfTime || participants.some(({ switched }) => switched);
}

function isHeld({ rotation, isOutsideHours }: CutoverFacts): boolean {
  return isOutsideHours || rotation.pausedBecause !== null;
}

function beginSwitch(cutover: Cutover, facts: CutoverFacts): CutoverDecision {
  const setting = enter(cutover, { name: 'setting' }, facts);
  const next = set(setting.cutover, facts);
  return next.is === 'next' ? next : setting;
}

function set(cutover: Cutover, facts: CutoverFacts): CutoverDecision {
  const blockers = findUnset(facts.rotation, facts.participants);
  // An absent host may have changed its server or not, so only that host can tell which way to go.
  const failure = blockers.find(({ code }) => code === 'set_command_failed');
  if (blockers.length > 0) return failOrWait(facts, failure, blockers);
  return moveSetters(cutover, facts) ?? moveAll(cutover, { name: 'switching', beganAtMs: cutover.sinceMs }, facts);
}

/** One host goes first. If the others have a command for the same server, their checks then show that it is not needed. */
function moveSetters(cutover: Cutover, { rotation, participants }: CutoverFacts): CutoverDecision | undefined {
  const setters = listSetters(rotation, participants).filter(isAssignable);
  const waiting = hostsOf(setters.filter((one) => !hasMoved(rotation, one)));
  if (waiting.length === 0) return undefined;
  return { is: 'next', cutover, moves: setters.some((one) => hasMoved(rotation, one)) ? waiting : waiting.slice(0, 1) };
}

/** The new revision also wakes the hosts that have moved already, whose programs may now restart. */
function moveAll(cutover: Cutover, step: CutoverStep, facts: CutoverFacts): CutoverDecision {
  return { ...enter(cutover, step, facts), moves: listUnmoved(facts), asksAll: true };
}

function listUnmoved({ rotation, participants }: CutoverFacts): string[] {
  const isMovable = (one: Participant): boolean => one.sends && !one.isReleased && isAssignable(one);
  return hostsOf(participants.filter((one) => isMovable(one) && !hasMoved(rotation, one)));
}

function awaitPrograms(
  cutover: Cutover,
  step: Extract<CutoverStep, { readonly name: 'switching' }>,
  facts: CutoverFacts,
): CutoverDecision {
  const { rotation, participants, nowMs, hubUptimeMs } = facts;
  const unconfirmed = findUnconfirmed(rotation, participants);
  const unloaded = findUnloaded(rotation, participants);
  // A host that has confirmed the order finishes it by itself. One that has not may still run with the old version.
  const mayStillReconnect = hubUptimeMs < RECONNECTS_WITHIN_MS && hubUptimeMs < nowMs - cutover.sinceMs;
  const missed = unconfirmed.find((one) => needsFix(one) && !(one.code === 'host_offline' && mayStillReconnect));
  const failure = missed ?? unloaded.find(isFaultOfFile);
  if (unconfirmed.length > 0 || failure !== undefined) return failOrWait(facts, failure, [...unconfirmed, ...unloaded]);
  const { confirmedAfterMs } = step;
  if (confirmedAfterMs === undefined && unloaded.length > 0 && !haveRestartsBegun(rotation, participants))
    return { is: 'waiting', blockers: unloaded };
  if (confirmedAfterMs === undefined)
    return {
      is: 'next',
      cutover: { ...cutover, step: { ...step, confirmedAfterMs: Math.max(0, nowMs - step.beganAtMs) } },
    };
  if (unloaded.length > 0) return { is: 'waiting', blockers: unloaded };
  const interruptionMs = Math.ceil(confirmedAfterMs + findSlowestRestartMs(rotation, participants));
  // A check that has run so far may have met a peer that was still restarting.
  return { ...enter({ ...cutover, interruptionMs }, { name: 'verifying' }, facts), asksAll: true };
}

function verify(cutover: Cutover, facts: CutoverFacts): CutoverDecision {
  const { rotation, participants, nowMs } = facts;
  const absent = findObstacles(rotation, participants).filter(({ code }) => code === 'host_offline');
  const unloaded = findUnloaded(rotation, participants);
  const unchecked = findUnchecked(rotation, participants);
  const unconfirmed = findUnconfirmed(rotation, participants);
  const blockers = [...unconfirmed, ...unloaded, ...unchecked, ...findLostVersion(facts)];
  if (blockers.length === 0) return enter(cutover, { name: 'verified' }, facts);
  // While a host is away, a check may fail only because its server is on that host. Before a host has confirmed, its problem is outdated.
  const isSilenceFinal =
    absent.length + unconfirmed.length === 0 && Math.abs(nowMs - cutover.sinceMs) >= ANSWERS_WITHIN_MS;
  const isFailedCheck = ({ code, problem }: Blocker): boolean =>
    code === 'version_rejected' || (code === 'service_not_probed' && problem !== undefined && isSilenceFinal);
  return failOrWait(facts, blockers.find(isFailedCheck) ?? unloaded.find(isFaultOfFile), blockers);
}

/** A paused program could not return with the others, so the cutover waits for its operator. */
function isFaultOfFile(blocker: Blocker): boolean {
  return blocker.code === 'token_file_not_reloaded' && blocker.problem !== 'service_paused' && needsFix(blocker);
}

/** Returns the servers that accept only the old version, although they should accept the new one. */
function findLostVersion({ rotation, participants }: CutoverFacts): Blocker[] {
  return findRefusals(rotation, answersOf(rotation, participants));
}

/** A deadline would lock out the hosts that have returned, and an operator who has paused the rotation is in charge. */
function failOrWait(facts: CutoverFacts, failure: Blocker | undefined, blockers: readonly Blocker[]): CutoverDecision {
  const { rotation, isOldRevoked } = facts;
  const mayRollBack = mayReturn(rotation) && !isOldRevoked && rotation.pausedBecause === null;
  return failure !== undefined && mayRollBack ? { is: 'failed', failure } : { is: 'waiting', blockers };
}

/** A rollback takes the same order as the switch: a trial restart unless there just was one, the set commands, and then all hosts. */
function goBack(cutover: Cutover, facts: CutoverFacts): CutoverDecision {
  const { rotation, participants } = facts;
  const { step } = cutover;
  if (!awaitsReturn(rotation, cutover)) {
    const pending = [...findUnconfirmed(rotation, participants), ...findUnloaded(rotation, participants)];
    const hasReturned = step.name === 'returning' && pending.length === 0;
    if (!hasReturned) return { is: 'waiting', blockers: [] };
    // A check that has run so far may have met a peer that had yet to return.
    return { ...enter(cutover, { name: 'returned' }, facts), asksAll: true };
  }
  if (isPreparation(step) && listUnmoved(facts).length === 0) return enter(cutover, { name: 'returned' }, facts);
  if (step.name === 'verified' && isOutdated(cutover, facts)) return testAgain(cutover, facts);
  if (step.name !== 'setting') {
    // An absent host must not keep the others from returning.
    const online = { ...facts, participants: participants.filter(({ fresh }) => fresh) };
    const trial = step.name === 'testing' ? awaitTrials(cutover, step.trials, online) : undefined;
    // The new version may be why the program does not start, so the rollback must not wait for it.
    const hasFailedTrial = trial?.is === 'waiting' && trial.blockers.some(needsFix);
    return trial === undefined || hasFailedTrial ? enter(cutover, { name: 'setting', hasFailedTrial }, facts) : trial;
  }
  const blockers = findUnset(rotation, participants);
  if (blockers.length > 0) return { is: 'waiting', blockers };
  return (
    moveSetters(cutover, facts) ?? moveAll(cutover, { name: step.hasFailedTrial ? 'returned' : 'returning' }, facts)
  );
}

function enter(cutover: Cutover, step: CutoverStep, { nowMs }: CutoverFacts): Extract<CutoverDecision, { is: 'next' }> {
  return { is: 'next', cutover: { ...cutover, step, sinceMs: nowMs } };
}
