/**
 * Decides when the hub temporarily returns all hosts to the old version, because a verifier (a program that checks the
 * token) refuses the new one. Unlike a rollback, a "return" only pauses the rotation, which resumes by itself once the
 * verifier has accepted the new version for a while.
 *
 * Only probes count as evidence, because anyone can cause a refused request. Verifiers keep both versions throughout,
 * so a return does not make any version valid again.
 */
import { acceptsOneVersion } from '../evidence/checked-services.ts';
import type { Blocker } from '../model/blocker.ts';
import { isExcluded, type Participant, type Probe } from '../model/participant.ts';
import { causeOfReturn, type Rotation, refusingVerifier } from '../model/phases.ts';
import { isEvicted } from '../model/registry.ts';

/** The latest probe of a verifier that the rotation waits for; `null` if there is no current one. */
export interface Answer {
  readonly who: string;
  readonly probe: Pick<Probe, 'accepts' | 'refuses'> | null;
}

/** How often the hosts of one rotation have been returned to the old version. */
export interface Returns {
  readonly count: number;
  /** Since when the cause of the last return has been fixed, or `null` if it is not fixed. */
  readonly fixedAtMs: number | null;
}

export interface ReturnStep {
  readonly kind: 'returned' | 'resumed' | 'waiting';
  readonly rotation: Rotation;
  readonly returns: Returns;
}

interface ReturnFacts {
  readonly answers: readonly Answer[];
  readonly returns: Returns;
  /** The trust record rejects the old version. */
  readonly isOldRevoked: boolean;
}

const FIRST_WAIT_HEARTBEATS = 3;
const LONGEST_WAIT_MS = 86_400_000;

/**
 * Returns whether the hub may return hosts to the old version: only in the switch or observe phase of a planned
 * rotation without a deadline. A deadline would lock out the hosts that had returned.
 */
export function mayReturn({ reason, terms, phase }: Rotation): boolean {
  return reason === 'planned' && terms.deadlineMs === null && (phase === 'switch' || phase === 'observe');
}

/** Returns the latest probe result of each service that the rotation waits for, and of the issuer if one is given. */
export function answersOf(rotation: Rotation, participants: readonly Participant[], issuer?: Answer): Answer[] {
  const excluded = new Set(rotation.excluded);
  const answers = participants
    .filter((one) => one.kind === 'service' && one.verifies === true && !isEvicted(one))
    .map((service): Answer => {
      const { id, fresh, status, isGone, problem, probeError, probe } = service;
      const isCurrent = fresh && status === 'active' && isGone !== true && (problem ?? probeError) === undefined;
      if (!isCurrent || probe === null) return { who: id, probe: null };
      // A server with one version is expected to reject the new one until its host switches.
      const isExpected = acceptsOneVersion(service) && !service.switched;
      return { who: id, probe: isExpected ? { accepts: probe.accepts, refuses: [] } : probe };
    });
  return answers.concat(issuer ?? []).filter(({ who }) => !isExcluded(who, excluded));
}

/** Returns a blocker for each verifier that accepts the old version and refuses the new one. */
export function findRefusals(rotation: Rotation, answers: readonly Answer[]): Blocker[] {
  const { from, to, phaseStartedAtMs: sinceMs } = rotation;
  return answers
    .filter((answer) => acceptsOnly(answer, from, to))
    .map(({ who }) => ({ who, code: 'version_rejected', version: to, sinceMs }));
}

/**
 * Returns the next step, or `null` if nothing changes:
 * - `returned`: a verifier refuses the new version, so the rotation pauses and goes back to the switch phase.
 * - `waiting`: the rotation stays paused, but the verifier that it waits for, or the time of the fix, has changed.
 * - `resumed`: the fix has lasted long enough, or a return is no longer allowed.
 *
 * No return starts during an operator's pause, or while another verifier accepts only the new version.
 */
export function decideReturn(
  rotation: Rotation,
  facts: ReturnFacts,
  nowMs: number,
  heartbeatMs: number,
): ReturnStep | null {
  const { answers, returns, isOldRevoked } = facts;
  const { from, to, pausedBecause } = rotation;
  const isAllowed = mayReturn(rotation) && !isOldRevoked;
  if (refusingVerifier(rotation) !== undefined)
    return isAllowed ? awaitFix(rotation, facts, nowMs, heartbeatMs) : resume(rotation, returns, nowMs);
  const [refusal] = findRefusals(rotation, answers);
  const isHeldByOperator = pausedBecause !== null && 'reason' in pausedBecause;
  if (!isAllowed || refusal === undefined || isHeldByOperator) return null;
  // If a verifier accepts only the new version, a return would just move the outage to that verifier.
  if (answers.some((answer) => acceptsOnly(answer, to, from))) return null;
  return {
    kind: 'returned',
    // Use `switch` and not `accept`, whose rollback would withdraw the new version while an offline host still sends
    // it.
    rotation: { ...pauseFor(rotation, refusal.who), phase: 'switch', phaseStartedAtMs: nowMs, canary: null },
    returns: { count: returns.count + 1, fixedAtMs: null },
  };
}

/**
 * Resumes the rotation once no verifier has refused the new version for three heartbeats. That wait is four times as
 * long after each further return, up to one day.
 */
function awaitFix(
  rotation: Rotation,
  { answers, returns }: ReturnFacts,
  nowMs: number,
  heartbeatMs: number,
): ReturnStep | null {
  const wait = (fixedAtMs: number | null, after = rotation): ReturnStep | null =>
    fixedAtMs === returns.fixedAtMs && after === rotation
      ? null
      : { kind: 'waiting', rotation: after, returns: { ...returns, fixedAtMs } };
  const cause = answers.find(({ who }) => who === refusingVerifier(rotation));
  if (cause !== undefined && cause.probe?.accepts.includes(rotation.to) !== true) return wait(null);
  const [other] = findRefusals(rotation, answers);
  if (other !== undefined) return wait(null, pauseFor(rotation, other.who));
  if (returns.fixedAtMs === null || returns.fixedAtMs > nowMs) return wait(nowMs);
  // Each switch may restart programs, so a verifier that fails again must pass for longer.
  const waitMs = Math.min(FIRST_WAIT_HEARTBEATS * heartbeatMs * 4 ** Math.max(0, returns.count - 1), LONGEST_WAIT_MS);
  return nowMs - returns.fixedAtMs < waitMs ? null : resume(rotation, returns, nowMs);
}

function resume(rotation: Rotation, returns: Returns, nowMs: number): ReturnStep {
  return { kind: 'resumed', rotation: { ...rotation, pausedBecause: null, phaseStartedAtMs: nowMs }, returns };
}

/**
 * Returns the rotation after `rotation resume`. If the operator paused it while hosts had been returned to the old
 * version, it goes back to waiting for that verifier.
 */
export function endPause(rotation: Rotation): Rotation {
  const who = refusingVerifier(rotation) === undefined ? causeOfReturn(rotation) : undefined;
  return who === undefined ? { ...rotation, pausedBecause: null } : pauseFor(rotation, who);
}

function pauseFor(rotation: Rotation, refusedBy: string): Rotation {
  // The reason of a pause has at most 200 characters.
  const reason = `${refusedBy.slice(-120)} rejected version ${rotation.to}, so hosts return to version ${rotation.from}.`;
  return { ...rotation, pausedBecause: { reason, refusedBy } };
}

function acceptsOnly({ probe }: Answer, accepted: number, refused: number): boolean {
  return probe?.accepts.includes(accepted) === true && probe.refuses.includes(refused);
}
