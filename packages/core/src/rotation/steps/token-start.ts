/**
 * Decides the start of a shared token's rotation, and sets and evaluates its "deadline": the time at which the old
 * version is refused, regardless of blockers. A rotation after a leak must have a deadline. A participant is "stranded"
 * if the deadline would lock it out.
 */

import { RollcallError } from '../../errors.ts';
import { coverExclude } from '../model/exclude.ts';
import type { Participant } from '../model/participant.ts';
import { type Auto, isRunning, type Phase, phases, type Rotation, type RotationReason } from '../model/phases.ts';
import { isEvicted } from '../model/registry.ts';
import { isWindowOpen } from '../model/window.ts';
import { assertTimeTrusted, type HubTime } from '../time/hub-time.ts';
import { assertTimeToSwitch, shortestDeadlineMs } from '../time/shortest-deadline.ts';
import { assertReal } from './rehearsal.ts';

type Terms = Rotation['terms'];

export interface TokenStartRequest {
  readonly id: string;
  readonly secret: string;
  readonly reason: RotationReason;
  readonly exclude: readonly string[];
  /** When the old version is refused even if it is still used. Required after a leak. */
  readonly deadlineMs: number | null;
  readonly auto: Auto;
  /** How many callers switch at a time. */
  readonly batch: number;
  /** The heartbeat interval, which determines the shortest safe deadline. */
  readonly heartbeatMs: number;
  readonly deadlineMaxMs: number;
}

/**
 * Returns a new rotation in the accept phase, from the current version to a version number that was never used.
 * `latest` is the secret's newest rotation, running or ended. Pass `null` if there is none, or if the new rotation
 * supersedes it.
 *
 * Throws `rotation_running` (a secret has only one rotation at a time), `no_participant`, `exclude_unknown`, or an
 * error of `readDeadline`. A planned rotation also throws `hosts_without_pin`, with the hosts that have no pinned key
 * and are not excluded.
 */
export function decideTokenStart(
  latest: Rotation | null,
  currentVersion: number,
  highestVersion: number,
  request: TokenStartRequest,
  participants: readonly Participant[],
  time: HubTime,
): Rotation {
  if (latest !== null && isRunning(latest)) {
    throw new RollcallError('rotation_running', { hosts: [], ...(request.reason === 'leak' && hintAfterLeak(latest)) });
  }
  const deadlineMs = readDeadline(request, time);
  const hosts = participants.filter(({ kind }) => kind === 'host');
  if (participants.every(({ kind }) => kind === 'replica')) throw new RollcallError('no_participant');
  // Hosts without a pinned key cannot get the new version. After a leak or in a rehearsal, they are only blockers.
  const concerned = hosts.filter((host) => host.pin !== 'usable' && !isEvicted(host)).map(({ id }) => id);
  const ids = participants.map(({ id }) => id);
  const waitedFor = request.reason === 'planned' ? concerned : [];
  return {
    id: request.id,
    secret: request.secret,
    from: currentVersion,
    // The number of a version is never reused, not even after a rollback.
    to: highestVersion + 1,
    phase: 'accept',
    reason: request.reason,
    startedAtMs: time.nowMs,
    phaseStartedAtMs: time.nowMs,
    excluded: coverExclude({ exclude: request.exclude, excluded: [] }, waitedFor, ids, 'hosts_without_pin'),
    pausedBecause: null,
    canary: null,
    terms: withDeadline(request, deadlineMs),
  };
}

/** Returns what to do for an operator who cannot start a rotation after a leak, because this rotation is running. */
export function hintAfterLeak({ secret, phase, pausedBecause }: Rotation): { readonly hint: string } {
  const resume = pausedBecause === null ? '' : `Run \`rollcall rotation resume ${secret}\`. `;
  const next = isBeforeDisable(phase)
    ? `Give the old version a deadline: \`rollcall rotation set-deadline ${secret} --until 10m\`. ` +
      'If the leak includes the new version, repeat this command after the deadline.'
    : `The running rotation finishes when no host blocks it: see \`rollcall rotation status ${secret}\`. To stop waiting for a host, run ` +
      `\`rollcall rotation exclude ${secret} HOST --reason leak\`. Then repeat this command.`;
  return { hint: resume + next };
}

/**
 * Returns the terms with this deadline. A deadline raises `auto` from `off` to `to_disable`, because a rotation that
 * waited for an operator until its deadline would cut off every host at once.
 */
export function withDeadline({ auto, batch }: Pick<Terms, 'auto' | 'batch'>, deadlineMs: number | null): Terms {
  return { auto: deadlineMs !== null && auto === 'off' ? 'to_disable' : auto, batch, deadlineMs };
}

/**
 * Whether the old version is still accepted: until the deadline, if there is one. After a leak, a missing deadline
 * counts as expired. No deadline applies before the new version exists.
 */
export function oldTokenVerifies({ reason, terms, lacksValue }: Rotation, nowMs: number): boolean {
  if (lacksValue) return true;
  if (reason !== 'leak' && terms.deadlineMs === null) return true;
  return isWindowOpen(terms.deadlineMs, nowMs);
}

/** Whether the deadline has passed before `disable`: then the rotation stops waiting and disables the old version. */
export function isDisableDue(rotation: Rotation, nowMs: number): boolean {
  return isBeforeDisable(rotation.phase) && !oldTokenVerifies(rotation, nowMs);
}

/**
 * Returns whether the rotation reached `disable` on evidence, and not because its deadline passed. Every host that it
 * waited for has then switched, even one that has not yet confirmed the assignment of this phase.
 */
export function hasEveryoneSwitched(rotation: Rotation): boolean {
  const { phase, phaseStartedAtMs } = rotation;
  return (phase === 'disable' || phase === 'done') && oldTokenVerifies(rotation, phaseStartedAtMs);
}

export interface TokenDeadlineRequest {
  readonly untilMs: number;
  readonly exclude: readonly string[];
  readonly heartbeatMs: number;
}

/**
 * Returns the rotation with the deadline of `rotation set-deadline --until TIME --exclude NAME…`. Hosts that have not
 * switched, and all declared callers, must be excluded. Throws `only_a_rehearsal`, or an error of `shortenDeadline`.
 */
export function decideTokenDeadline(
  rotation: Rotation,
  request: TokenDeadlineRequest,
  participants: readonly Participant[],
  nowMs: number,
): Rotation {
  assertReal(rotation);
  const stranded = participants.filter((participant) => isStranded(participant, rotation)).map(({ id }) => id);
  const ids = participants.map(({ id }) => id);
  return shortenDeadline(rotation, request, { stranded, participants: ids }, nowMs);
}

export interface DeadlineParticipants {
  /** Participants that the deadline locks out unless they switch in time. */
  readonly stranded: readonly string[];
  readonly participants: readonly string[];
}

/**
 * Returns the rotation with a first or an earlier deadline. A time slightly in the past counts as now. Throws:
 * - `rotation_moved_on` from `disable` on, and during a rollback.
 * - `window_not_shortened` if the deadline is not earlier than the current one.
 * - `deadline_passed` if the time is well in the past.
 * - `would_strand` unless all `stranded` participants are excluded, or `window_out_of_bounds` if the deadline is also
 *   too near for them to switch.
 * - `exclude_unknown` if an excluded name is not a participant.
 */
export function shortenDeadline(
  rotation: Rotation,
  { untilMs, exclude, heartbeatMs }: TokenDeadlineRequest,
  { stranded, participants }: DeadlineParticipants,
  nowMs: number,
): Rotation {
  const { phase, terms, excluded: before } = rotation;
  if (!isBeforeDisable(phase)) throw new RollcallError('rotation_moved_on', { phase });
  const deadlineMs = Math.max(untilMs, nowMs);
  if (!(deadlineMs < (terms.deadlineMs ?? Number.POSITIVE_INFINITY))) {
    throw new RollcallError('window_not_shortened', { untilMs: terms.deadlineMs });
  }
  assertTimeToSwitch({ untilMs, heartbeatMs, excluded: [...exclude, ...before] }, stranded, nowMs);
  const excluded = coverExclude({ exclude, excluded: before }, stranded, participants, 'would_strand');
  return { ...rotation, excluded, terms: withDeadline(terms, deadlineMs) };
}

/**
 * Whether the participant would be cut off without the old version. Nothing is known about declared callers, so they
 * always count.
 */
function isStranded(participant: Participant, { to }: Rotation): boolean {
  if (isEvicted(participant)) return false;
  return participant.kind === 'caller' || (participant.sends && participant.provenVersion !== to);
}

/** Returns whether the phase is `planned`, `accept`, `switch` or `observe`. */
export function isBeforeDisable(phase: Phase): boolean {
  return phase === 'planned' || phases[phase].rollback !== null;
}

/**
 * Validates the requested deadline, and returns it, or `null` if there is none. Throws `deadline_missing` after a leak
 * without a deadline, `window_out_of_bounds` if it is too near or too far, and `hub_time_jumped` if it has already
 * passed by a wall clock that the hub has not confirmed.
 */
export function readDeadline(
  {
    reason,
    deadlineMs,
    heartbeatMs,
    deadlineMaxMs,
  }: Pick<TokenStartRequest, 'reason' | 'deadlineMs' | 'heartbeatMs' | 'deadlineMaxMs'>,
  time: HubTime,
): number | null {
  if (deadlineMs === null) {
    if (reason === 'leak') throw new RollcallError('deadline_missing');
    return null;
  }
  // The negation refuses an unreadable time (NaN), which would otherwise count as passed and cut off everyone.
  const minMs = shortestDeadlineMs(heartbeatMs);
  if (!(deadlineMs >= time.nowMs + minMs && deadlineMs <= time.nowMs + deadlineMaxMs)) {
    throw new RollcallError('window_out_of_bounds', { minMs, maxMs: deadlineMaxMs });
  }
  assertTimeTrusted(time, deadlineMs);
  return deadlineMs;
}
