/**
 * Applies a secret's policy to the steps that the hub takes automatically during a rotation: how far it advances
 * without an operator, and at which hours. These rules do not restrict an operator's commands.
 */
import type { Rotation } from '../rotation/model/phases.ts';
import { type AllowedHours, nextAllowedMs } from './allowed-hours.ts';

export interface RunPolicy {
  /** Whether the hub may disable the old version without an operator, in a rotation that a schedule started. */
  readonly unattended?: boolean | undefined;
  readonly hours?: AllowedHours | undefined;
  /** Set if the hub cannot read the stored policy, or its record of the scheduled rotation. */
  readonly isUnreadable?: boolean;
  /** Whether a schedule started the rotation. */
  readonly isScheduledRun: boolean;
  /**
   * Set if an operator began the switch phase outside the allowed hours. It is the time at which the hours next open.
   * Until then, they do not delay the switch.
   */
  readonly commandedUntilMs?: number | undefined;
}

/**
 * Returns the rotation with `terms.auto` adjusted to the current policy:
 * - If the policy is unreadable, a rotation without a deadline does not advance automatically.
 * - If the policy is `unattended`, a scheduled rotation runs to its end, unless its `auto` is `off`. A rotation that an
 *   operator started keeps the operator's choice.
 *
 * The adjusted terms are never stored, so withdrawing `unattended` takes effect immediately.
 */
export function underPolicy(rotation: Rotation, { unattended, isScheduledRun, isUnreadable }: RunPolicy): Rotation {
  const { terms } = rotation;
  if (isUnreadable && terms.deadlineMs === null) return { ...rotation, terms: { ...terms, auto: 'off' } };
  return unattended && isScheduledRun && terms.auto !== 'off'
    ? { ...rotation, terms: { ...terms, auto: 'all' } }
    : rotation;
}

/**
 * Returns the time until which the allowed hours delay the rotation's next automatic step, or `undefined` if they do
 * not delay it now.
 *
 * The hours apply only to planned rotations without a deadline. They delay disabling the old version at the end of the
 * observe phase. They also delay switching hosts, unless an operator started the rotation or its switch.
 */
export function findHoldMs(rotation: Rotation, policy: RunPolicy, nowMs: number): number | undefined {
  const { phase, reason, terms } = rotation;
  // Hosts that waited would be locked out by a deadline, or exceed the time limits of a rehearsal.
  if (reason !== 'planned' || terms.deadlineMs !== null) return undefined;
  const isCommanded = !policy.isScheduledRun || nowMs < (policy.commandedUntilMs ?? 0);
  const switches = !isCommanded && (phase === 'accept' || phase === 'switch');
  if (!switches && phase !== 'observe') return undefined;
  const opensMs = nextAllowedMs(policy.hours, nowMs);
  return opensMs > nowMs ? opensMs : undefined;
}
