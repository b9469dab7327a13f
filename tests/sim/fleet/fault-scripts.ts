/** Scripts for the faults of hosts, disks, links and the hub. */
import { actAsOperator } from '../acts/operator.ts';
import type { Cue, Script } from '../scripts/script.ts';
import type { World } from '../world.ts';
import { command, fault, MILD, refused, settled } from './cues.ts';

const DAY_MS = 86_400_000;

/** Gives agents something to write. */
function rotateHostKeys(until: string): Cue<World> {
  return { until, act: (world) => actAsOperator(world, 'pin rotate'), everyMs: 2_000 };
}

const endDiskFaults: Cue<World> = {
  act: ({ broken }) => {
    broken.fullDisks.clear();
    broken.badDisks.clear();
    broken.isHubDiskFull = false;
  },
};

const restartAgents: Cue<World> = {
  act: ({ agents }) => {
    for (const machine of agents.values()) {
      machine.crash();
      machine.start();
    }
  },
};

/** Renews the fault whenever it has ended. */
function during(name: string, isOver: (world: World) => boolean, { act, ...cue }: Cue<World>): Cue<World> {
  const renewAndAct = (world: World): void => {
    if (isOver(world)) fault(name).act?.(world);
    act?.(world);
  };
  return { ...cue, act: renewAndAct };
}

const onFullDisk = (cue: Cue<World>): Cue<World> =>
  during('a disk is full', ({ broken }) => broken.fullDisks.size === 0, cue);
const onFullHub = (cue: Cue<World>): Cue<World> =>
  during('the disk of the hub is full', ({ broken }) => !broken.isHubDiskFull, cue);

export const faultScripts: readonly Script<World>[] = [
  {
    name: 'host-faults',
    knobs: MILD,
    cues: [
      settled,
      ...['the wall clock of a host is set', 'a clock drifts'].map((name) => fault(name)),
      fault('a slot is damaged', 'an exemption ended: earlier disk'),
      fault('a link fails', 'a broken link dropped an answer'),
      fault('a link fails', 'a broken link dropped a request'),
      fault('the state of a host cannot be read', 'an agent ended: state_unreadable'),
      ...[
        'a host goes back to an earlier disk',
        'a host is cloned',
        'an agent is killed',
        'the power of a host is cut',
        'a host vanishes',
      ].map((name) => fault(name)),
    ],
  },
  {
    name: 'full-disks',
    knobs: { ...MILD, hosts: 2 },
    cues: [
      settled,
      onFullDisk({ ...restartAgents, until: 'an agent was started on a full disk' }),
      onFullDisk({ until: 'a host with a full disk was accepted' }),
      onFullDisk(rotateHostKeys('a full disk rejected a write')),
      onFullHub({ until: 'a hub with a full disk accepted a host' }),
      onFullHub(command('host add', 'the full disk of the hub rejected a write')),
      endDiskFaults,
    ],
  },
  {
    name: 'failing-disks',
    knobs: { ...MILD, lost: 0.1, late: 0.1, doubled: 0.2 },
    choices: { failingOperations: ['sync', 'rename'] },
    cues: ['rename', 'sync'].map((operation) => ({
      until: `a disk failed: ${operation}`,
      act: (world) => {
        for (const _ of world.agents) fault('a disk fails now and then').act?.(world);
        actAsOperator(world, 'host add');
        actAsOperator(world, 'pin rotate');
      },
      everyMs: 5_000,
    })),
  },
  {
    name: 'hub-faults',
    knobs: MILD,
    cues: [
      settled,
      fault('the hub is backed up', ({ backup }) => backup !== undefined),
      fault('the wall clock of the hub is set forward'),
      during(
        'the hub runs with a clock that is far ahead',
        ({ hub: { hub } }) => (hub?.clock.read().aheadMs ?? Number.POSITIVE_INFINITY) < DAY_MS / 2,
        command('host rejoin', refused('hub_time_jumped')),
      ),
      command('hub accept-time'),
      command('host add'),
      fault('the hub is restored from a backup'),
      command('hub accept-restore'),
      fault('the database is down', '/v1/heartbeat 503'),
      fault('the wall clock of the hub is set back'),
      fault('the hub is killed'),
    ],
  },
];
