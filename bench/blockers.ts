/**
 * Does the time to find blockers grow faster than the fleet? Compares the time per host in a fleet of 100,000 with that in fleets of
 * 1,000, for every phase that checks the hosts, without blockers and with every host blocking. The worse ratio counts. A hundred
 * different small fleets take part, since a single one would stay in the processor's cache.
 */
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { findBlockers, type Observations, type Phase, type Rotation } from '@rollcall/core/rotation';
import { type Kind, NOW_MS, observe, POLICY, rotationIn, type State } from './blockers/fleet.ts';
import { atMost, type BenchResult, median } from './measure.ts';

const MANY = 100_000;
const FEW = 1_000;
const MIN_ROUNDS = 7;
/** A round can take 4 ms, so a single disturbance could span most of seven rounds and move the median. */
const MIN_MS = 1_500;

setFlagsFromString('--expose-gc');
const collectGarbage = runInNewContext('gc') as NodeJS.GCFunction;

/** The accept phase of the master key checks only replicas, so it does not grow with the fleet. */
const phasesOf: Readonly<Record<Kind, readonly Phase[]>> = {
  token: ['accept', 'switch', 'observe', 'disable', 'reverting', 'withdrawing'],
  master: ['switch', 'observe', 'disable'],
};

export async function benchBlockers(): Promise<BenchResult[]> {
  const kinds = Object.entries(phasesOf) as [Kind, readonly Phase[]][];
  return kinds.flatMap(([kind, phases]) =>
    phases.map((phase) => {
      const free = measure(kind, phase, 'free');
      const blocked = measure(kind, phase, 'blocked');
      const unit = `times per host of 1,000; 100,000 take ${free.manyMs.toFixed(0)} ms without blockers, ${blocked.manyMs.toFixed(0)} ms with`;
      return atMost(`blockers.${kind}.${phase}`, Math.max(free.ratio, blocked.ratio), unit, 1.5);
    }),
  );
}

/** Both sides check the same number of hosts. CPU time includes garbage collection and excludes other programs. */
function measure(kind: Kind, phase: Phase, state: State): { readonly ratio: number; readonly manyMs: number } {
  const few = Array.from({ length: MANY / FEW }, () => finderOf(kind, phase, state, FEW));
  const many = [finderOf(kind, phase, state, MANY)];
  const rounds: { readonly ratio: number; readonly manyMs: number }[] = [];
  const untilMs = performance.now() + MIN_MS;
  for (let round = 0; round <= MIN_ROUNDS || performance.now() < untilMs; round += 1) {
    const fewMs = timeOf(few);
    const manyMs = timeOf(many);
    // The first one warms up.
    if (round > 0) rounds.push({ ratio: manyMs / fewMs, manyMs });
  }
  return { ratio: median(rounds.map(({ ratio }) => ratio)), manyMs: median(rounds.map(({ manyMs }) => manyMs)) };
}

/** Also asserts the expected blockers: none, or every host that is not excluded. */
function finderOf(kind: Kind, phase: Phase, state: State, hosts: number): () => unknown {
  const rotation: Rotation = rotationIn(kind, phase, hosts);
  const observations: Observations = observe(kind, phase, state, hosts);
  const evaluate = () => findBlockers(rotation, observations, POLICY, NOW_MS);
  const lacking = new Set(evaluate().map(({ who }) => who)).size;
  const expected = state === 'free' ? 0 : hosts - rotation.excluded.length;
  if (lacking !== expected)
    throw new Error(`blockers: ${lacking} of ${hosts} hold up ${kind} ${phase}, not ${expected}`);
  return evaluate;
}

function timeOf(evaluations: readonly (() => unknown)[]): number {
  const results: unknown[] = [];
  const before = process.cpuUsage();
  // The results stay alive, so that the garbage collector copies the same number of blockers on both sides.
  for (const evaluate of evaluations) results.push(evaluate());
  // Each side pays for its own garbage. By itself, V8 can collect during the same side in almost every round.
  collectGarbage({ type: 'minor' });
  // Using the results here keeps them alive during the collection.
  results.length = 0;
  const { user, system } = process.cpuUsage(before);
  return (user + system) / 1_000;
}
