/** The scripts of the scenario `replicas`, one for each subject. Random faults of replicas also strike between the cues. */
import { command, settled, tokenCommand } from '../fleet/cues.ts';
import { advanceUntil } from '../fleet/token-scripts.ts';
import type { Knobs } from '../knobs.ts';
import type { Cue, Script } from '../scripts/script.ts';
import type { World } from '../world.ts';
import { restartAgents, type Stage } from './scenario.ts';

const RELIABLE: Partial<Knobs> = { lost: 0, late: 0.01, latencyMs: 50 };

/** Plays a cue of the fleet. */
function inFleet({ until, act, everyMs = 1_000 }: Cue<World>): Cue<Stage> {
  const goal = typeof until === 'function' ? ({ world }: Stage): boolean => until(world) : until;
  return { ...(goal && { until: goal }), act: ({ world }) => act?.(world), everyMs };
}

/** Injects the fault whenever no other one lasts. */
function fault(name: string, until = `fault: ${name}`): Cue<Stage> {
  return { until, act: ({ world, faults }) => void faults.inject(world.dice.pick(world.replicas), name), when: isCalm };
}

function isCalm({ faults }: Stage): boolean {
  return faults.calmForMs > 0;
}

/** Advances the rotation of the token to the phase, and then injects a random fault for a short time. */
function hitPhase(phase: string): readonly Cue<Stage>[] {
  const hit = ({ world, faults }: Stage): void => {
    faults.heal();
    if (faults.inject(world.dice.pick(world.replicas)) === undefined) return;
    world.coverage.note(`a fault hit the phase ${phase}`);
    world.scheduler.after(3_000, 'a fault ends', () => faults.heal());
  };
  const isInPhase = ({ world }: Stage): boolean => world.snapshot.tokenRotations.get('api')?.phase === phase;
  return [
    inFleet(advanceUntil(`token phase: ${phase}`)),
    { until: `a fault hit the phase ${phase}`, act: hit, when: isInPhase, everyMs: 100 },
  ];
}

const endFaults: Cue<Stage> = { act: ({ faults }) => faults.heal() };

export const replicaScripts: readonly Script<Stage>[] = [
  {
    name: 'master',
    knobs: { ...RELIABLE, routing: 'addresses' },
    choices: {
      subject: 'master',
      clocksApartMs: 120_000,
      masterReason: 'planned',
      hasDeadline: false,
      excludes: false,
    },
    cues: [
      inFleet(settled),
      inFleet({ until: 'all hosts reconnected at once', act: restartAgents }),
      inFleet(command('rotation start')),
      fault('a replica is killed'),
      inFleet(settled),
      inFleet(command('rotation retire', 'check: master key lockout: applied')),
      fault('a replica is upgraded'),
      fault('a replica is paused'),
    ],
    events: ['a host changed its replica: addresses', 'clocks were two minutes apart'],
  },
  {
    name: 'tokens',
    // This attacker cannot impersonate a host, which would exempt the only run with tokens from their convergence.
    knobs: { ...RELIABLE, routing: 'balancer', attacker: 'recording' },
    choices: { subject: 'tokens', tokens: { secrets: ['api'], quietWindowMs: 8_000 }, reason: 'planned', auto: 'off' },
    cues: [
      inFleet(tokenCommand('token rotation start')),
      ...['accept', 'switch', 'observe', 'disable'].flatMap(hitPhase),
    ],
    events: [
      'a host changed its replica: balancer',
      'a heartbeat skipped a settled secret',
      'check: proof by use: applied',
      'check: token convergence: applied',
    ],
  },
  {
    name: 'leases',
    knobs: { routing: 'balancer' },
    choices: { subject: 'leases' },
    cues: [
      fault('the database restarts'),
      fault('commits fail'),
      endFaults,
      fault('a replica is cut off', 'a replica without a database answered 503'),
    ],
    events: ['replicas ran with leases'],
  },
  {
    name: 'failover',
    choices: { subject: 'failover', hasRandomFaults: false },
    events: ['a revocation survived a failover'],
  },
  {
    name: 'certificates',
    knobs: RELIABLE,
    choices: { subject: 'certificates', reason: 'planned', auto: 'all' },
    cues: [
      {
        until: 'a fault hit an open transaction',
        when: ({ world }) => world.database.holder !== undefined,
        act: ({ world, faults }) => {
          const holder = world.replicas.find(({ process }) => process === world.database.holder);
          if (holder !== undefined) faults.inject(holder);
        },
      },
    ],
    events: ['check: trust before signing: applied'],
  },
];
