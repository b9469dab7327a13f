/**
 * The state machine of a cutover, in which all hosts switch to the new version at the same moment. From the hosts'
 * reports, it decides whether the hub waits, enters the next step, or rolls back. The steps are:
 *
 * 1. `testing`: one instance of each service with several instances restarts with its present version (a "trial").
 * 2. `preparing`: every host confirms that it is ready.
 * 3. `setting`: the hosts with a "set command", which changes the value that a server stores, switch and run it.
 * 4. `switching`: all other hosts switch, and all programs restart together.
 * 5. `verifying`: the check commands run again. When they pass, the step is `verified`.
 *
 * `decideRollbackStep` handles the rollback, and `requirements.ts` lists what each step waits for.
 */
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
  /** Whether the policy's allowed hours forbid a switch now. */
  readonly isOutsideHours: boolean;
  /** Whether the trust record rejects the old version, which rules out an automatic rollback. */
  readonly isOldRevoked: boolean;
}

export type CutoverDecision =
  /** `blockers` may be empty, for example while an operator's pause or the allowed hours delay the cutover. */
  | { readonly is: 'waiting'; readonly blockers: readonly Blocker[] }
  /**
   * The hub stores the new state. `moves` lists the hosts that must now send the target version: the new one, or the
   * old one in a rollback. With `asksAll`, every host gets a new revision of its assignment, and must report on it
   * again.
   */
  | { readonly is: 'next'; readonly cutover: Cutover; readonly moves?: readonly string[]; readonly asksAll?: true }
  /** The hub rolls the rotation back. */
  | { readonly is: 'failed'; readonly failure: Blocker };

/** For how long a trial restart and the confirmations of the hosts count. After a longer wait, the hub repeats them. */
export const PREPARED_FOR_MS = 300_000;
/**
 * How long a check may fail with both versions before the cutover fails. A check repeats after 3 and 15 seconds, and a
 * server may need that long to answer again.
 */
export const ANSWERS_WITHIN_MS = 30_000;
/** How long hosts have to reconnect after the hub starts. An agent retries at least once a minute. */
export const RECONNECTS_WITHIN_MS = 90_000;

/** Returns the first state of the cutover of a rotation that enters the switch phase. */
export function beginCutover({ id }: Rotation, nowMs: number): Cutover {
  return { rotation: id, step: { name: 'testing', trials: [] }, trialId: `${id}.${Math.floor(nowMs)}`, sinceMs: nowMs };
}

/**
 * Returns the next decision for a cutover whose rotation is in the phase `switch`, `observe` or `reverting`. Even a
 * verified cutover fails if a server is later seen to accept only the old version.
 */
export function decideCutover(cutover: Cutover, facts: CutoverFacts): CutoverDecision {
  if (facts.rotation.phase === 'reverting') return decideRollbackStep(cutover, facts);
  const { step } = cutover;
  switch (step.name) {
    case 'testing':
      return decideTesting(cutover, step.trials, facts);
    case 'preparing':
      return decidePreparing(cutover, facts);
    case 'setting':
      return decideSetting(cutover, facts);
    case 'switching':
      return awaitPrograms(cutover, step, { ...facts, participants: listAffected(facts.participants) });
    case 'verifying':
      return decideVerifying(cutover, { ...facts, participants: listAffected(facts.participants) });
    default:
      return failOrWait(facts, findLostVersion(facts)[0], []);
  }
}

function decideTesting(cutover: Cutover, requested: readonly TrialRestart[], facts: CutoverFacts): CutoverDecision {
  const { rotation, participants } = facts;
  if (mustBeginNow(facts)) return beginSwitch(cutover, facts);
  const obstacles = findObstacles(rotation, participants);
  // A trial interrupts a program, so none begins unless the switch could follow.
  if (isDelayed(facts) || obstacles.length > 0) return requestTrials(cutover, requested, [], obstacles);
  if (requested.length === 0 && isOutdated(cutover, facts)) return testAgain(cutover, facts);
  return awaitTrials(cutover, requested, facts) ?? { ...enter(cutover, { name: 'preparing' }, facts), asksAll: true };
}

/** Requests the trial restarts that are still needed, or waits for them. Returns `undefined` once none is needed. */
function awaitTrials(
  cutover: Cutover,
  requested: readonly TrialRestart[],
  { rotation, participants }: CutoverFacts,
): CutoverDecision | undefined {
  const needed = chooseTrials(rotation, participants, cutover.trialId, requested);
  const hosts = participants.filter(({ id }) => needed.some(({ host }) => host === id));
  const blockers = findUnloaded(rotation, hosts);
  return needed.length === 0 ? undefined : requestTrials(cutover, requested, needed, blockers);
}

/** Stores `trials` as the requested trial restarts, or waits with the blockers if they are already requested. */
function requestTrials(
  cutover: Cutover,
  requested: readonly TrialRestart[],
  trials: readonly TrialRestart[],
  blockers: readonly Blocker[],
): CutoverDecision {
  if (JSON.stringify(trials) === JSON.stringify(requested)) return { is: 'waiting', blockers };
  return { is: 'next', cutover: { ...cutover, step: { name: 'testing', trials } } };
}

function testAgain(cutover: Cutover, { rotation, nowMs }: CutoverFacts): CutoverDecision {
  return { is: 'next', cutover: { ...cutover, ...beginCutover(rotation, nowMs) } };
}

function isOutdated({ sinceMs }: Cutover, { nowMs }: CutoverFacts): boolean {
  return Math.abs(nowMs - sinceMs) > PREPARED_FOR_MS;
}

function decidePreparing(cutover: Cutover, facts: CutoverFacts): CutoverDecision {
  const { rotation, participants } = facts;
  if (mustBeginNow(facts)) return beginSwitch(cutover, facts);
  const blockers = [
    ...findObstacles(rotation, participants),
    ...findUnprepared(rotation, participants),
    ...findStarting(rotation, participants),
    ...findLostVersion(facts),
  ];
  if (blockers.length > 0 || isDelayed(facts)) return { is: 'waiting', blockers };
  const hasNewInstance = chooseTrials(rotation, participants, cutover.trialId).length > 0;
  return isOutdated(cutover, facts) || hasNewInstance ? testAgain(cutover, facts) : beginSwitch(cutover, facts);
}

/**
 * Returns whether to skip the rest of the preparation, because the deadline is near or a host has already switched. The
 * latter can happen after the hub was restored from a backup, and waiting would then only prolong the interruption.
 */
function mustBeginNow({ rotation, participants, nowMs, heartbeatMs }: CutoverFacts): boolean {
  const isOutOfTime = isLastChance(rotation, nowMs, heartbeatMs) && rotation.pausedBecause === null;
  return isOutOfTime || participants.some(({ switched }) => switched);
}

function isDelayed({ rotation, isOutsideHours }: CutoverFacts): boolean {
  return isOutsideHours || rotation.pausedBecause !== null;
}

function beginSwitch(cutover: Cutover, facts: CutoverFacts): CutoverDecision {
  const setting = enter(cutover, { name: 'setting' }, facts);
  const next = decideSetting(setting.cutover, facts);
  return next.is === 'next' ? next : setting;
}

function decideSetting(cutover: Cutover, facts: CutoverFacts): CutoverDecision {
  const blockers = findUnset(facts.rotation, facts.participants);
  // An offline host is not a failure. Its set command may or may not have run, so only that host can tell whether to
  // continue or roll back.
  const failure = blockers.find(({ code }) => code === 'set_command_failed');
  if (blockers.length > 0) return failOrWait(facts, failure, blockers);
  return moveSetters(cutover, facts) ?? moveAll(cutover, { name: 'switching', beganAtMs: cutover.sinceMs }, facts);
}

/**
 * Switches the hosts that have a set command, or returns `undefined` if all have switched. One host goes first. If the
 * others have a command for the same server, their checks then show that they need not run it.
 */
function moveSetters(cutover: Cutover, { rotation, participants }: CutoverFacts): CutoverDecision | undefined {
  const setters = listSetters(rotation, participants).filter(isAssignable);
  const waiting = hostsOf(setters.filter((one) => !hasMoved(rotation, one)));
  if (waiting.length === 0) return undefined;
  return { is: 'next', cutover, moves: setters.some((one) => hasMoved(rotation, one)) ? waiting : waiting.slice(0, 1) };
}

/**
 * Enters the step, and switches all remaining hosts. The new revision also wakes the hosts that have already switched,
 * whose programs may now restart.
 */
function moveAll(cutover: Cutover, step: CutoverStep, facts: CutoverFacts): CutoverDecision {
  return { ...enter(cutover, step, facts), moves: listUnmoved(facts), asksAll: true };
}

function listUnmoved({ rotation, participants }: CutoverFacts): string[] {
  const isMovable = (one: Participant): boolean => one.sends && !one.isReleased && isAssignable(one);
  return hostsOf(participants.filter((one) => isMovable(one) && !hasMoved(rotation, one)));
}

/** Decides the step `switching`: waits until every host has confirmed the version and every program has loaded it. */
function awaitPrograms(
  cutover: Cutover,
  step: Extract<CutoverStep, { readonly name: 'switching' }>,
  facts: CutoverFacts,
): CutoverDecision {
  const { rotation, participants, nowMs, hubUptimeMs } = facts;
  const unconfirmed = findUnconfirmed(rotation, participants);
  const unloaded = findUnloaded(rotation, participants);
  // A host that has confirmed the instruction completes it by itself. A host that has not may still be running with the
  // old version, so the cutover fails if it is offline, unless the hub itself has only just restarted.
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
  // Run all checks again, because an earlier check may have reached a peer that was still restarting.
  return { ...enter({ ...cutover, interruptionMs }, { name: 'verifying' }, facts), asksAll: true };
}

function decideVerifying(cutover: Cutover, facts: CutoverFacts): CutoverDecision {
  const { rotation, participants, nowMs } = facts;
  const absent = findObstacles(rotation, participants).filter(({ code }) => code === 'host_offline');
  const unloaded = findUnloaded(rotation, participants);
  const unchecked = findUnchecked(rotation, participants);
  const unconfirmed = findUnconfirmed(rotation, participants);
  const blockers = [...unconfirmed, ...unloaded, ...unchecked, ...findLostVersion(facts)];
  if (blockers.length === 0) return enter(cutover, { name: 'verified' }, facts);
  // A check that fails with both versions counts as a failure only if all hosts are online and have confirmed. Its
  // server may be on an offline host, and the problem reported by a host that has not confirmed is outdated.
  const isSilenceFinal =
    absent.length + unconfirmed.length === 0 && Math.abs(nowMs - cutover.sinceMs) >= ANSWERS_WITHIN_MS;
  const isFailedCheck = ({ code, problem }: Blocker): boolean =>
    code === 'version_rejected' || (code === 'service_not_probed' && problem !== undefined && isSilenceFinal);
  return failOrWait(facts, blockers.find(isFailedCheck) ?? unloaded.find(isFaultOfFile), blockers);
}

/**
 * Returns whether a program has failed to load its file in a way that fails the cutover. A paused program does not
 * count: it could not roll back with the others, so the cutover waits for its operator.
 */
function isFaultOfFile(blocker: Blocker): boolean {
  return blocker.code === 'token_file_not_reloaded' && blocker.problem !== 'service_paused' && needsFix(blocker);
}

/** Returns the servers that accept only the old version, although they should accept the new one. */
function findLostVersion({ rotation, participants }: CutoverFacts): Blocker[] {
  return findRefusals(rotation, answersOf(rotation, participants));
}

/**
 * Fails the cutover if there is a failure and an automatic rollback is allowed, and waits otherwise. There is no
 * automatic rollback with a deadline, which would lock out the hosts that had returned to the old version. There is
 * also none if the old version is revoked, or if an operator has paused the rotation and so is in charge.
 */
function failOrWait(facts: CutoverFacts, failure: Blocker | undefined, blockers: readonly Blocker[]): CutoverDecision {
  const { rotation, isOldRevoked } = facts;
  const mayRollBack = mayReturn(rotation) && !isOldRevoked && rotation.pausedBecause === null;
  return failure !== undefined && mayRollBack ? { is: 'failed', failure } : { is: 'waiting', blockers };
}

/**
 * Decides the next step of a rollback. It follows the same sequence as the switch: a trial restart unless there was a
 * recent one, then the set commands, and then all hosts.
 */
function decideRollbackStep(cutover: Cutover, facts: CutoverFacts): CutoverDecision {
  const { rotation, participants } = facts;
  const { step } = cutover;
  if (!awaitsReturn(rotation, cutover)) {
    const pending = [...findUnconfirmed(rotation, participants), ...findUnloaded(rotation, participants)];
    const hasReturned = step.name === 'returning' && pending.length === 0;
    if (!hasReturned) return { is: 'waiting', blockers: [] };
    // Run all checks again, because an earlier check may have reached a peer that had not returned yet.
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
