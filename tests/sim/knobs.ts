/** The settings of a run, drawn from its seed. */
import { shortestDeadlineMs } from '@rollcall/core/rotation';
import type { Dice } from './engine/dice.ts';
import type { Choices } from './scripts/choices.ts';

/** Probabilities: `forged` for each request, the others for each wake-up. */
export interface WakeupFaults {
  readonly lost: number;
  readonly repeated: number;
  readonly forged: number;
}

export interface Knobs {
  /** What the run's script has fixed. */
  readonly choices: Choices;
  /** Without it, agents ask for no wake-ups, like those of earlier releases. */
  readonly wakeups?: WakeupFaults | undefined;
  readonly hosts: number;
  readonly heartbeatMs: number;
  readonly gracePeriodMs: number;
  readonly firstUseMinAgeMs: number;
  /** Whether recoveries, key rotations and copied disks are frequent. Otherwise they rarely meet a fault or each other. */
  readonly manyKeyProofs: boolean;
  readonly recovery: 'automatic' | 'operator';
  /** The maximum latency of a message that is not late. */
  readonly latencyMs: number;
  /** Probabilities per message. */
  readonly lost: number;
  readonly late: number;
  readonly doubled: number;
  /** The probability that a database or disk operation is slow, and its maximum delay. */
  readonly slow: number;
  readonly slowMs: number;
  /** The probability of a fault after each step. */
  readonly faultPerStep: number;
  readonly operatorEveryMs: number;
  /** The mean time between attacks; 0 in runs without an attacker. */
  readonly attackerEveryMs: number;
  readonly attacker: AttackerKind;
  /** The maximum delay of the hub's timers. Late timers model a busy machine and make runs cheaper. */
  readonly hubTimerLateMs: number;
  /** Events until faults stop. */
  readonly faultyEvents: number;
  /** Whether hosts belong to an existing fleet, and start without a pin. */
  readonly existingFleet: boolean;
  /** Whether wall clocks are wrong from the start. */
  readonly wrongClocks: boolean;
  /** With it, two replicas run. Agents know both addresses, or a load balancer chooses for each request. */
  readonly routing?: 'addresses' | 'balancer';
  /** Runs with shared tokens draw their own. */
  readonly quietWindowMs?: number;
  /** Without it, agents ask for no lease. */
  readonly leaseTimeoutMs?: number;
  /** Without it, agents request no certificates. */
  readonly certificateLifetimeMs?: number;
}

/** What the attacker has stolen or controls. The master key does the most harm, so it is listed twice. */
const attackers = ['master', 'master', 'bearer', 'recording', 'network', 'disk', 'token', 'database'] as const;

export type AttackerKind = (typeof attackers)[number];

/** Consecutive seeds take the attackers in turn, so that a short run meets every kind. */
export function withAttackerOf(seed: string, knobs: Knobs): Knobs {
  return { ...knobs, attacker: attackers[Number(seed) % attackers.length] ?? knobs.attacker };
}

export function drawKnobs(dice: Dice): Knobs {
  const isRough = dice.chance(0.6);
  const heartbeatMs = dice.pick([5_000, 10_000, 20_000, 30_000]);
  const manyKeyProofs = dice.chance(0.15);
  return {
    choices: {},
    hosts: dice.between(2, 4),
    heartbeatMs,
    // The hub rejects a shorter grace period in its configuration.
    gracePeriodMs: Math.max(dice.pick([2, 4, 10]) * 60_000 + dice.below(60_000), shortestDeadlineMs(heartbeatMs)),
    firstUseMinAgeMs: dice.pick([0, 30_000]),
    latencyMs: dice.pick([2, 50, 500]),
    lost: isRough ? dice.pick([0.02, 0.1, 0.3]) : 0,
    late: isRough ? dice.pick([0.02, 0.1]) : 0,
    doubled: isRough ? dice.pick([0, 0.05, 0.2]) : 0,
    slow: dice.pick([0, 0.02, 0.1]),
    slowMs: dice.pick([100, 3_000]),
    faultPerStep: isRough ? dice.pick([0.002, 0.006, 0.015]) : 0,
    operatorEveryMs: manyKeyProofs ? 5_000 : dice.pick([5_000, 15_000, 40_000]),
    attackerEveryMs: dice.chance(0.65) ? dice.pick([5_000, 15_000]) : 0,
    attacker: dice.pick(attackers),
    hubTimerLateMs: dice.pick([1_000, 5_000, 15_000]),
    faultyEvents: dice.between(150, 450),
    existingFleet: dice.chance(0.2),
    wrongClocks: dice.chance(0.3),
    manyKeyProofs,
    recovery: dice.chance(0.2) ? 'operator' : 'automatic',
    wakeups: dice.chance(0.5) ? { lost: dice.pick([0, 0.3]), repeated: 0.1, forged: 0.05 } : undefined,
  };
}
