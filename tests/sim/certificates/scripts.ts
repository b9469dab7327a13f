/** The scripts of the scenario `certificates`. */
import { supervise } from '../acts/faults.ts';
import { actAsOperator, perform, pickAct } from '../acts/operator.ts';
import { machineOf } from '../fleet/cues.ts';
import type { Knobs } from '../knobs.ts';
import type { Cue, Script } from '../scripts/script.ts';
import { attack } from './attacker.ts';
import { jumpInTime } from './convergence.ts';
import { certificateActs, excluding } from './operator.ts';
import type { Stage } from './scenario.ts';

type Goal = NonNullable<Cue<Stage>['until']>;

const HOUR_MS = 3_600_000;
const SLEEPER = 'agent-2';
const MILD: Partial<Knobs> = {
  hosts: 2,
  lost: 0.01,
  late: 0.01,
  existingFleet: false,
  wrongClocks: false,
  recovery: 'automatic',
};

function command(name: string, until: Goal = `operator: ${name}`): Cue<Stage> {
  const act = ({ world, ledger }: Stage): void => {
    const wanted = pickAct(world, certificateActs(ledger), name);
    if (wanted !== undefined) perform(world, wanted);
  };
  return { until, act, everyMs: 10_000 };
}

function fleetCommand(name: string): Cue<Stage> {
  return { until: `operator: ${name}`, act: ({ world }) => actAsOperator(world, name), everyMs: 10_000 };
}

function attackUntil(until: string): Cue<Stage> {
  return { until, act: ({ world, ledger }) => attack(world, ledger), everyMs: 200 };
}

const refusal = (flaw: string): Cue<Stage> => attackUntil(`a certificate was refused: ${flaw}`);

function setAsleep(isAsleep: boolean): Cue<Stage> {
  const act = ({ world }: Stage): void => {
    const machine = machineOf(world, SLEEPER);
    machine.isGone = isAsleep;
    machine.crash();
    supervise(world);
  };
  return { act };
}

const allAreCertified: Cue<Stage> = {
  until: ({ world, ledger }) => [...world.agents.keys()].every((host) => ledger.certificatesOf(host).length > 0),
};

export const certificateScripts: readonly Script<Stage>[] = [
  {
    name: 'new-root',
    knobs: { ...MILD, operatorEveryMs: 600_000 },
    choices: { reason: 'planned', auto: 'off', hasNewRoot: true },
    cues: [
      allAreCertified,
      command('identity assign', 'a certificate was issued: service/api'),
      command('authority rotate'),
      command('authority rollback'),
      command('authority advance', 'authority rotation: planned rolled_back'),
      setAsleep(true),
      command('authority rotate', ({ ledger }) => ledger.isRotating),
      attackUntil('a bearer reported for a host that uses mTLS'),
      {
        until: 'operator: authority exclude',
        act: ({ world, ledger }) =>
          perform(
            world,
            excluding(ledger, () => [SLEEPER]),
          ),
      },
      command('authority advance', 'a host slept through a change of the root'),
      command('authority advance', 'authority rotation: planned done'),
      setAsleep(false),
      ...['of a removed authority', 'not for clients', 'of another host'].map(refusal),
    ],
  },
  {
    name: 'leak-and-expiry',
    knobs: { ...MILD, hosts: 3, certificateLifetimeMs: HOUR_MS, manyKeyProofs: true },
    choices: { reason: 'leak', auto: 'all', masterReason: 'planned', clones: false },
    cues: [
      allAreCertified,
      { until: 'a host key was rotated' },
      // A host recovers only if it has neither a valid master key nor a valid certificate.
      {
        act: ({ world }) => {
          for (const host of world.agents.keys()) world.network.cut(host, 'out');
        },
      },
      fleetCommand('rotation without waiting for hosts'),
      { act: ({ world }) => jumpInTime(world, 1.2 * HOUR_MS), when: ({ world }) => !world.hub.isBusy },
      { act: ({ world }) => world.network.reconnect() },
      { until: 'a host recovered' },
      refusal('expired'),
      command('authority rotate'),
      command('authority advance', 'authority rotation: leak done'),
      command('auth-method deny host-token', 'a host was accepted while host tokens were disabled'),
      fleetCommand('host evict'),
      refusal('revoked'),
      attackUntil('/v1/certificates 401'),
    ],
    events: ['check: master key lockout: applied'],
  },
];
