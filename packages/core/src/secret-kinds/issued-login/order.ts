/** An order tells an issuer the state that each version should have. It names no steps, so it is safe to repeat. */

import { retiringVersion, stayingVersion } from '../../rotation/model/participant.ts';
import { isRunning, phases, type Rotation } from '../../rotation/model/phases.ts';
import { isEnabled, isLeaked, type TokenVersion } from '../../rotation/versions/disabled-versions.ts';
import type { OldPasswords } from './detour.ts';

/** `working` is tested. `retiring` is left alone, because a test would count as a use. */
export type Goal = 'working' | 'retiring' | 'enabled' | 'disabled' | 'destroyed';

export interface OrderedVersion {
  readonly version: number;
  /** Unlike the number, this is not reused after a secret was deleted. */
  readonly id: string;
  readonly goal: Goal;
  /** The hub has no value for a destroyed version. */
  readonly value?: string | undefined;
  /** Ends open connections, and does not wait until the other version works. */
  readonly isUrgent: boolean;
  /** The login has had another password since. Such a version has a new `id`, because its earlier one stays destroyed. */
  readonly isRestored?: boolean;
}

export interface IssuerOrder {
  readonly versions: readonly OrderedVersion[];
  /** The id of the newest rotation, and its phase. Each phase needs new tests. */
  readonly rotation: string | null;
  readonly phase: string | null;
  /** Set while a rotation asks for a new value. */
  readonly request: string | null;
  /** When this changes, the issuer checks whether it could create a value. */
  readonly check?: string | undefined;
  /** Rotations end on the original login, unless the issuer's settings say otherwise. */
  readonly returns?: boolean;
  /** The running rotation follows a leak. */
  readonly isLeak?: boolean;
  /** Absent for a secret or a hub of 0.3, whose rotations a disconnected standby did not hold. */
  readonly isStrict?: boolean;
  /** How long hosts may delay their tests of the new login, rounded down. */
  readonly testSpreadMs?: number;
  readonly everyMs: number;
}

export interface OrderFacts {
  readonly versions: readonly (TokenVersion & { readonly createdAtMs: number; readonly text: string | undefined })[];
  readonly rotation: Rotation | undefined;
  /** The old versions of the last rotations that were completed. */
  readonly replaced?: readonly number[];
  /** The versions that the trust record rejects. */
  readonly revoked: readonly number[];
  readonly request: { readonly id: string; readonly isLeak: boolean } | undefined;
  readonly check?: string | undefined;
  readonly returns?: boolean;
  readonly oldPasswords?: Pick<OldPasswords, 'displaced' | 'restoredAtMs'> | undefined;
  readonly isStrict?: boolean;
  readonly testSpreadMs?: number;
  readonly heartbeatMs: number;
}

/** The spread follows the size of the fleet, and the order must not change with each host that joins. */
const SPREAD_STEP_MS = 10_000;
const IDLE_INTERVALS = 6;
/** Bounds the size of an order. Versions in use are always included. */
const ENDED_VERSIONS = 6;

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
      // A restored database must not enable a version that was disabled since.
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

/** After many rehearsals, the version that has ended last has one of the lowest numbers. */
function chooseEnded(versions: readonly OrderedVersion[], { rotation, replaced = [] }: OrderFacts): OrderedVersion[] {
  const ended = versions.filter(hasEnded);
  const disabled = ended.filter(({ goal }) => goal === 'disabled');
  const restored = ended.filter(({ isRestored }) => isRestored);
  const newest = new Set([ended, disabled, restored].flatMap((some) => some.slice(-ENDED_VERSIONS)));
  return ended.filter((one) => newest.has(one) || one.version === rotation?.from || replaced.includes(one.version));
}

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
