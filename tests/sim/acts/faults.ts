/**
 * The simulator's general faults, which affect processes, power, network links, disks, clocks and the database.
 * Scenarios call `injectFault` between two steps of the scheduler, so a fault can occur at any await of the product.
 * `supervise` restarts crashed processes, and `heal` stops the faults before the run checks that the hosts converge.
 */

import type { AgentMachine } from '../machines/agent-machine.ts';
import { Disk, type DiskOperation } from '../machines/disk.ts';
import { isWanted } from '../scripts/script.ts';
import type { World } from '../world.ts';
import { storeErrors } from './operator.ts';
import { cloneHost } from './recovery.ts';
import { backUp, restore } from './restores.ts';
import { repair } from './tamper.ts';

interface Fault {
  readonly name: string;
  /** The fault's probability, relative to the other faults. */
  readonly weight: number;
  readonly injectFault: (world: World) => void;
}

const LONGEST_ABSENCE_MS = 240_000;
const DAY_MS = 86_400_000;
/** A full disk often goes unnoticed for a long time. */
const LONGEST_FULL_MS = 1_800_000;

/** Injects the fault named `wanted`, or a random fault if none is named. Never injects a fault listed in `skipped`. */
export function injectFault(world: World, skipped: readonly string[] = [], wanted?: string): void {
  const fault = world.dice.weigh(faults, ({ name, weight }) =>
    skipped.includes(name) || !isWanted(name, wanted) ? 0 : weight,
  );
  if (fault === undefined) return;
  world.record(`fault: ${fault.name}`);
  world.coverage.note(`fault: ${fault.name}`);
  fault.injectFault(world);
}

/**
 * Stops the faults: repairs the database, disks, links and forged rows, and removes the offset of a hub clock that is
 * far ahead. Then starts the hub and each host's own machine, and kills all other machines, such as copies.
 */
export function heal(world: World): void {
  world.faultsStopped = true;
  world.broken.store = undefined;
  world.storeDownSinceMs = undefined;
  world.broken.isHubDiskFull = false;
  world.broken.fullDisks.clear();
  world.broken.badDisks.clear();
  world.network.reconnect();
  world.network.impostors.clear();
  repair(world);
  world.setHubAhead(0);
  for (const replica of world.replicas) replica.start();
  for (const machine of world.agents.values()) {
    machine.disk.makeReadable();
    if (machine.name !== machine.host) machine.crash();
    else machine.start();
  }
}

/** Restarts the agents and replicas that have exited, as systemd would, except those that a fault keeps down. */
export function supervise(world: World): void {
  for (const machine of world.agents.values()) {
    if (!machine.isUp && !machine.isGone && machine.name === machine.host) machine.start();
  }
  for (const replica of world.replicas) if (!replica.isHeldDown || world.faultsStopped) replica.start();
}

/**
 * The ways in which a disk can fail: the probability for each operation, optionally limited to one kind of operation.
 */
const troubles: readonly { readonly chance: number; readonly only?: DiskOperation }[] = [
  { chance: 0.1 },
  { chance: 0.5 },
  { chance: 0.7, only: 'sync' },
  { chance: 0.7, only: 'rename' },
  { chance: 0.7, only: 'syncDirectory' },
];

const anyMachine = (world: World): AgentMachine => world.dice.pick([...world.agents.values()]);

/**
 * Calls `begin` now, and `end` after a random time between one second and `longestMs`, unless `heal` has run by then.
 */
function forAWhile(world: World, longestMs: number, begin: () => void, end: () => void): void {
  begin();
  world.scheduler.after(world.dice.between(1_000, longestMs), 'a fault ends', () => {
    if (!world.faultsStopped) end();
  });
}

const faults: readonly Fault[] = [
  {
    name: 'the hub is killed',
    weight: 3,
    injectFault: (world) => {
      const { hub } = world;
      hub.crash();
      forAWhile(
        world,
        20_000,
        () => {
          hub.isHeldDown = true;
        },
        () => {
          hub.isHeldDown = false;
          hub.start();
        },
      );
    },
  },
  { name: 'an agent is killed', weight: 3, injectFault: (world) => anyMachine(world).crash() },
  { name: 'the power of a host is cut', weight: 3, injectFault: (world) => anyMachine(world).cutPower() },
  {
    name: 'a host vanishes',
    weight: 1,
    injectFault: (world) => {
      const machine = anyMachine(world);
      forAWhile(
        world,
        LONGEST_ABSENCE_MS,
        () => {
          machine.isGone = true;
          machine.crash();
        },
        () => {
          machine.isGone = false;
        },
      );
    },
  },
  {
    name: 'a link fails',
    weight: 3,
    injectFault: (world) => {
      const { name } = anyMachine(world);
      const ways = world.dice.pick([['out'], ['in'], ['out', 'in']] as const);
      forAWhile(
        world,
        90_000,
        () => {
          for (const way of ways) world.network.cut(name, way);
        },
        () => world.network.reconnect(name),
      );
    },
  },
  {
    name: 'a disk is full',
    weight: 2,
    injectFault: (world) => {
      const machine = anyMachine(world);
      const { fullDisks } = world.broken;
      forAWhile(
        world,
        world.dice.chance(0.5) ? 90_000 : LONGEST_FULL_MS,
        () => fullDisks.add(machine.name),
        () => fullDisks.delete(machine.name),
      );
      // Sometimes restart the agent while its disk is full, because that is the first thing that operators try.
      if (world.dice.chance(0.3)) machine.crash();
    },
  },
  {
    name: 'the disk of the hub is full',
    weight: 1,
    injectFault: (world) => {
      const { broken } = world;
      forAWhile(
        world,
        world.dice.chance(0.5) ? 90_000 : LONGEST_FULL_MS,
        () => {
          broken.isHubDiskFull = true;
        },
        () => {
          broken.isHubDiskFull = false;
        },
      );
      if (world.dice.chance(0.3)) world.hub.crash();
    },
  },
  {
    name: 'a disk fails now and then',
    weight: 3,
    injectFault: (world) => {
      const machine = anyMachine(world);
      const { badDisks } = world.broken;
      const { failingOperations: wanted } = world.knobs.choices;
      const possible = troubles.filter(({ only }) => wanted?.some((operation) => operation === only) ?? true);
      // Restart in half of the cases, so that disk errors also hit the startup code.
      if (world.dice.chance(0.5)) machine.crash();
      forAWhile(
        world,
        60_000,
        () => badDisks.set(machine.name, world.dice.pick(possible)),
        () => badDisks.delete(machine.name),
      );
    },
  },
  {
    name: 'the state of a host cannot be read',
    weight: 1,
    injectFault: (world) => {
      const machine = anyMachine(world);
      // The agent writes its state alternately to two small files ("slots"). One bad block in the file system's
      // metadata can make both unreadable.
      const slots = world.dice.pick([['state-a'], ['state-b'], ['state-a', 'state-b']]);
      // Kill the agent, because it reads its state only when it starts.
      machine.crash();
      forAWhile(
        world,
        60_000,
        () => machine.disk.makeUnreadable(slots),
        () => machine.disk.makeReadable(),
      );
    },
  },
  {
    name: 'a slot is damaged',
    weight: 0.5,
    injectFault: (world) => {
      const machine = anyMachine(world);
      const names = [...machine.disk.contents().keys()];
      machine.crash();
      if (names.length > 0) machine.disk.damage(world.dice.pick(names), world.dice);
      machine.lineage = {};
      world.exemptions.begin(machine.host, 'earlier disk');
      world.ledger.copied.add(machine.host);
    },
  },
  {
    name: 'the wall clock of a host is set',
    weight: 1,
    injectFault: (world) => anyMachine(world).clock.step(world.dice.between(-7_200_000, 7_200_000)),
  },
  {
    name: 'the wall clock of the hub is set back',
    weight: 1,
    injectFault: (world) => world.hub.clock.step(-world.dice.below(7_200_000)),
  },
  {
    name: 'the wall clock of the hub is set forward',
    weight: 0.5,
    injectFault: (world) => {
      const byMs = world.dice.chance(0.3) ? world.dice.below(3_600_000) : world.dice.below(60_000);
      world.tokens?.ledger.hubJumps.push({ atMs: world.scheduler.nowMs, byMs });
      world.noteStep(byMs);
      world.hub.clock.step(byMs);
    },
  },
  {
    name: 'the hub runs with a clock that is far ahead',
    weight: 1.5,
    injectFault: (world) => {
      const { dice } = world;
      const restart = () => {
        world.hub.crash();
        world.hub.start();
      };
      const isAtStart = dice.chance(0.5);
      forAWhile(
        world,
        60_000,
        () => {
          world.setHubAhead(dice.pick([1, 30]) * DAY_MS);
          if (isAtStart) restart();
        },
        () => {
          world.setHubAhead(0);
          if (isAtStart) restart();
        },
      );
    },
  },
  {
    name: 'a clock drifts',
    weight: 1,
    injectFault: (world) => anyMachine(world).clock.drift(1 + (world.dice.next() - 0.5) / 50),
  },
  {
    name: 'the database is down',
    weight: 1,
    injectFault: (world) => {
      if (world.storeDownSinceMs !== undefined) return;
      forAWhile(
        world,
        60_000,
        () => {
          world.broken.store = world.dice.pick(storeErrors);
          world.storeDownSinceMs = world.scheduler.nowMs;
        },
        () => {
          world.broken.store = undefined;
          world.storeDownSinceMs = undefined;
        },
      );
    },
  },
  { name: 'the hub is backed up', weight: 2, injectFault: backUp },
  { name: 'the hub is restored from a backup', weight: 3, injectFault: restore },
  { name: 'a host is cloned', weight: 0.5, injectFault: cloneHost },
  {
    name: 'a host goes back to an earlier disk',
    weight: 0.5,
    injectFault: (world) => {
      const machine = anyMachine(world);
      const earlier = world.keptDisks.get(machine.name);
      world.keptDisks.set(machine.name, machine.disk.contents());
      if (earlier === undefined || earlier.size === 0) return;
      world.exemptions.begin(machine.host, 'earlier disk');
      world.ledger.copied.add(machine.host);
      machine.replaceDisk(new Disk(earlier));
    },
  },
];
