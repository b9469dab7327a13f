/**
 * Computes the desired state (`IssuerOrder`) that the hub sends to an issuer, the agent component that creates and
 * disables the credentials of a database login or an API key. The desired state lists a goal for each version. It
 * contains no steps, so the issuer can safely apply it any number of times.
 */

import { retiringVersion, stayingVersion } from '../../rotation/model/participant.ts';
import { isRunning, phases, type Rotation } from '../../rotation/model/phases.ts';
import { isEnabled, isLeaked, type TokenVersion } from '../../rotation/versions/disabled-versions.ts';
import type { OldPasswords } from './detour.ts';

/**
 * The state that a version should have in the database or the vendor's system.
 *
 * - `working`: it must work, and the issuer tests it.
 * - `retiring`: the issuer leaves it alone, because a test would count as a use.
 * - `enabled`: an operator has temporarily enabled this disabled version.
 * - `disabled`: it must be refused.
 * - `destroyed`: it must be removed permanently.
 */
export type Goal = 'working' | 'retiring' | 'enabled' | 'disabled' | 'destroyed';

export interface OrderedVersion {
  readonly version: number;
  /**
   * Identifies the version. Unlike the version number, it is not reused after a secret is deleted and created again.
   */
  readonly id: string;
  readonly goal: Goal;
  /** The credential. It is absent if the goal is `destroyed`. */
  readonly value?: string | undefined;
  /** Whether disabling the version closes its open connections, without waiting until the other version works. */
  readonly isUrgent: boolean;
  /**
   * Whether this is an old password that was enabled again after its login had another one. Such a version has a new
   * `id`, because its earlier `id` stays destroyed.
   */
  readonly isRestored?: boolean;
}

export interface IssuerOrder {
  readonly versions: readonly OrderedVersion[];
  /** The id of the newest rotation, and its phase. Each phase needs new tests. */
  readonly rotation: string | null;
  readonly phase: string | null;
  /** The id of the request for a new value, or `null` if no rotation needs one. */
  readonly request: string | null;
  /** Whenever this value changes, the issuer checks whether it would be able to create a new value. */
  readonly check?: string | undefined;
  /** Whether rotations finish on the original login. The issuer's own settings can override this. */
  readonly returns?: boolean;
  /** Whether the running rotation is the response to a leak. */
  readonly isLeak?: boolean;
  /** Whether a disconnected standby blocks rotations. It is absent for a secret or a hub from release 0.3. */
  readonly isStrict?: boolean;
  /** How long hosts may delay their tests of the new login, rounded down. */
  readonly testSpreadMs?: number;
  /** The interval at which the issuer should report. */
  readonly everyMs: number;
}

export interface OrderFacts {
  readonly versions: readonly (TokenVersion & { readonly createdAtMs: number; readonly text: string | undefined })[];
  readonly rotation: Rotation | undefined;
  /** The old versions of the last rotations that were completed. */
  readonly replaced?: readonly number[];
  /** The versions that are revoked in the trust record, a file that restoring the hub's database does not roll back. */
  readonly revoked: readonly number[];
  readonly request: { readonly id: string; readonly isLeak: boolean } | undefined;
  readonly check?: string | undefined;
  readonly returns?: boolean;
  readonly oldPasswords?: Pick<OldPasswords, 'displaced' | 'restoredAtMs'> | undefined;
  readonly isStrict?: boolean;
  readonly testSpreadMs?: number;
  readonly heartbeatMs: number;
}

/**
 * `testSpreadMs` is rounded down to this step. It grows with the fleet, and the desired state must not change with each
 * host that joins.
 */
const SPREAD_STEP_MS = 10_000;
/** The number of heartbeat intervals between reports while no rotation is running and no value is requested. */
const IDLE_INTERVALS = 6;
/** Limits the disabled and destroyed versions in a desired state. Versions in use are always included. */
const ENDED_VERSIONS = 6;

/**
 * Returns the desired state for an issuer. A displaced version (a disabled one whose login is given to another version)
 * has the goal `destroyed`, although the hub keeps its value. A version is urgent after a leak, or if it is the old
 * version of a running rotation with a deadline.
 */
export function decideOrder(facts: OrderFacts, nowMs: number): IssuerOrder {
  const { rotation, request, heartbeatMs } = facts;
  const running = rotation !== undefined && isRunning(rotation) ? rotation : undefined;
  const versions = facts.versions.map((one): OrderedVersion => {
    const { version } = one;
    const isDisplaced = one.state === 'disabled' && facts.oldPasswords?.displaced?.includes(version) === true;
    const restoredAtMs = facts.oldPasswords?.restoredAtMs?.[version];
    const goal = isDisplaced ? 'destroyed' : goalOf(one, running, nowMs);
    const hasDeadline = running?.from === version && running.terms.deadlineMs !== null;
    return {
      version,
      id: [version, one.createdAtMs, restoredAtMs ?? []].flat().join('-'),
      // Restoring the hub's database from a backup must not enable a version that was disabled after the backup.
      goal: goal === 'enabled' && facts.revoked.includes(version) ? 'disabled' : goal,
      value: isDisplaced ? undefined : one.text,
      ...(restoredAtMs !== undefined && { isRestored: true }),
      isUrgent: hasDeadline || request?.isLeak === true || isLeaked(version, rotation === undefined ? [] : [rotation]),
    };
  });
  const testSpreadMs = Math.floor((facts.testSpreadMs ?? 0) / SPREAD_STEP_MS) * SPREAD_STEP_MS;
  return {
    versions: [...chooseEnded(versions, facts), ...versions.filter((one) => !hasEnded(one))],
    rotation: rotation?.id ?? null,
    phase: rotation?.phase ?? null,
    request: request?.id ?? null,
    ...(facts.check !== undefined && { check: facts.check }),
    ...(facts.returns === true && { returns: true }),
    ...(running?.reason === 'leak' && { isLeak: true }),
    ...(facts.isStrict === true && { isStrict: true }),
    ...(running?.phase === 'accept' && testSpreadMs > 0 && { testSpreadMs }),
    everyMs: heartbeatMs * (running === undefined && request === undefined ? IDLE_INTERVALS : 1),
  };
}

/**
 * Chooses the disabled and destroyed versions to include: the newest ones, and the old versions of recent rotations.
 * The second group is needed because, after many rehearsals, the version that was disabled last has one of the lowest
 * numbers.
 */
function chooseEnded(versions: readonly OrderedVersion[], { rotation, replaced = [] }: OrderFacts): OrderedVersion[] {
  const ended = versions.filter(hasEnded);
  const disabled = ended.filter(({ goal }) => goal === 'disabled');
  const restored = ended.filter(({ isRestored }) => isRestored);
  const newest = new Set([ended, disabled, restored].flatMap((some) => some.slice(-ENDED_VERSIONS)));
  return ended.filter((one) => newest.has(one) || one.version === rotation?.from || replaced.includes(one.version));
}

/** Returns whether the goal of a version is `disabled` or `destroyed`. */
export function hasEnded({ goal }: Pick<OrderedVersion, 'goal'>): boolean {
  return goal === 'disabled' || goal === 'destroyed';
}

function goalOf(one: TokenVersion, running: Rotation | undefined, nowMs: number): Goal {
  if (one.state === 'destroyed') return 'destroyed';
  if (running === undefined)
    return one.state === 'current' ? 'working' : isEnabled(one, nowMs) ? 'enabled' : 'disabled';
  if (running.phase === 'planned') {
    if (one.version === running.from) return 'working';
    return one.version === running.to || isEnabled(one, nowMs) ? 'retiring' : 'disabled';
  }
  if (one.version === stayingVersion(running)) return 'working';
  const isAccepted = one.version === retiringVersion(running) && phases[running.phase].verifierAccepts.length === 2;
  return isAccepted ? 'retiring' : 'disabled';
}
