/**
 * The simulated operator who manages hosts, pins (the hub's records of the hosts' public keys) and rotations of the
 * master key. The commands call the hub's functions directly. Most are plausible in the current state, but some are
 * wrong or concurrent, and the hub may refuse any of them.
 *
 * The file also exports helpers such as `perform` for the other simulated operators.
 */

import { isRollcallError } from '@rollcall/core/errors';
import { SecretBytes } from '@rollcall/core/keys';
import {
  type Actor,
  acceptFirstUse,
  acceptRestore,
  acceptTime,
  addHost,
  advanceRotation,
  approvePin,
  confirmPin,
  evictHost,
  excludeRotation,
  type Hub,
  pauseRotation,
  rejectPin,
  rejoinHost,
  removeHost,
  resumeHost,
  resumeRotation,
  retireRotation,
  setDeadline,
  showExposure,
  startRotation,
  suspendHost,
  unbanHost,
} from '@rollcall/hub/parts';
import { Violation } from '../engine/scheduler.ts';
import type { AgentMachine } from '../machines/agent-machine.ts';
import type { HostRow, RotationRow } from '../machines/store-snapshot.ts';
import { isWanted } from '../scripts/script.ts';
import type { World } from '../world.ts';
import { stealToken } from './attacker.ts';
import { joinWithDowngrade, recoveryActs } from './recovery.ts';

/** The identity under which simulated commands run. */
export const operator: Actor = { id: 'ada', kind: 'operator', authMethod: 'unix-socket', verified: false };

/** The only command that can move the hub's time backward. */
export const ACCEPT_TIME = 'hub accept-time';

/** The only simulated command that the hub accepts while its database may be an older copy. */
export const ACCEPT_RESTORE = 'hub accept-restore';

const MOST_HOSTS = 5;

/** One command that a simulated operator can run. */
export interface Act {
  readonly name: string;
  /** The relative probability in the current state. */
  readonly weight: (world: World) => number;
  readonly perform: (world: World, hub: Hub) => Promise<unknown>;
}

/**
 * Starts one random command, and sometimes two concurrent copies of it. With `wanted`, starts that command if its
 * weight is currently above zero, and otherwise does nothing.
 */
export function actAsOperator(world: World, wanted?: string): void {
  const act = pickAct(world, acts, wanted);
  if (act === undefined) return;
  const times = world.dice.chance(0.15) ? 2 : 1;
  if (times === 2) world.coverage.note('two operators acted at once');
  for (let time = 0; time < times; time += 1) perform(world, act);
}

/**
 * Picks a random command by weight, or the command named `wanted`. Returns `undefined` if every candidate has weight 0.
 */
export function pickAct(world: World, all: readonly Act[], wanted?: string): Act | undefined {
  return world.dice.weigh(all, ({ name, weight }) => if_(isWanted(name, wanted), weight(world)));
}

/**
 * Starts the command as a new task on a random replica, and does nothing if that replica is down. The command's success
 * or refusal is counted as an event, and database errors are ignored. Any other error fails the run.
 */
export function perform(world: World, { name, perform: act }: Act): void {
  const replica = world.select();
  replica.act(`operator: ${name}`, async (hub) => {
    try {
      if (name !== ACCEPT_RESTORE) hub.trust.assertConfirmed();
      await act(world, hub);
      if (name !== 'secret show') world.record(`operator at ${replica.name}: ${name}`);
      world.coverage.note(`operator: ${name}`);
    } catch (error) {
      if (isStoreError(error)) return;
      if (!isRollcallError(error)) throw new Violation('operator', `${name}: ${String((error as Error).stack)}`);
      // After faults have stopped, the operator retries so often that refusals would flood the trace.
      if (!world.faultsStopped) world.record(`operator: ${name}: refused, ${error.code}`);
      world.coverage.note(`operator was refused: ${error.code}`);
    }
  });
}

/** The error codes with which the simulated database fails during an outage. */
export const storeErrors = ['SQLITE_IOERR', 'SQLITE_FULL', 'SQLITE_BUSY'] as const;
const STORE_ERRORS: ReadonlySet<string> = new Set(storeErrors);

/** Whether the error comes from the database. The hub's functions do not wrap such errors in a `RollcallError`. */
function isStoreError(error: unknown): boolean {
  const code = String((error as { readonly code?: unknown }).code);
  return STORE_ERRORS.has(code) || code.startsWith('POSTGRES_');
}

/** Returns the ids of the hosts whose status is one of `states`. */
export const hostsIn = (world: World, ...states: readonly HostRow['status'][]) =>
  [...world.snapshot.hosts.values()].filter(({ status }) => states.includes(status)).map(({ id }) => id);

const banned = ({ snapshot }: World) =>
  [...snapshot.hosts.values()].filter(({ banned: isBanned }) => isBanned === 1).map(({ id }) => id);

/** Returns the ids of all hosts that have not been removed. */
export const registered = (world: World) => hostsIn(world, 'invited', 'active', 'suspended', 'evicted');

/** Returns the unfinished rotation of the master key, if there is one. */
const running = ({ snapshot }: World): RotationRow | undefined =>
  snapshot.rotations.find(({ phase }) => phase !== 'done' && phase !== 'rolled_back');

/** Returns `weight` if the condition is true, and otherwise 0, so that the command is never picked. */
export const if_ = (condition: boolean, weight: number) => (condition ? weight : 0);

export const acceptingTime: Act = {
  name: ACCEPT_TIME,
  // The weight is low even while the clock is ahead, because operators take a while to think of this command.
  weight: ({ hub: { hub } }) => ((hub?.clock.read().aheadMs ?? 0) > 0 ? 1 : 0.1),
  perform: (_world, hub) => acceptTime(hub, operator),
};

export const acceptingRestore: Act = {
  name: ACCEPT_RESTORE,
  weight: ({ hub: { hub } }) => if_((hub?.trust.problem ?? null) !== null, 3),
  perform: (_world, hub) => acceptRestore(hub, operator),
};

const resuming: Act = {
  name: 'rotation resume',
  weight: (world) => if_(typeof running(world)?.paused_because === 'string', 5),
  perform: (_world, hub) => resumeRotation(hub, 'master', operator),
};

const acts: readonly Act[] = [
  // Hosts
  {
    name: 'host add',
    weight: (world) => if_(registered(world).length < MOST_HOSTS, 1),
    perform: (world, hub) => addNew(world, hub, newName(world)),
  },
  {
    name: 'host rejoin',
    weight: (world) => 0.5 + hostsIn(world, 'evicted').length + 2 * hostsIn(world, 'invited').length,
    perform: (world, hub) => rejoin(world, hub, world.dice.pick([...registered(world), 'agent-404'])),
  },
  {
    name: 'host suspend',
    weight: (world) => if_(hostsIn(world, 'active').length > 1, 0.4),
    perform: (world, hub) => suspendHost(hub, world.dice.pick(registered(world)), operator),
  },
  {
    name: 'host resume',
    weight: (world) => 3 * hostsIn(world, 'suspended').length,
    perform: (world, hub) => resumeHost(hub, world.dice.pick(registered(world)), operator),
  },
  {
    name: 'host evict',
    weight: (world) => if_(hostsIn(world, 'active').length > 1, 0.25),
    perform: (world, hub) =>
      evictHost(hub, world.dice.pick(registered(world)), world.knobs.choices.bans ?? world.dice.chance(0.6), operator),
  },
  {
    name: 'host unban',
    weight: (world) => 0.2 * hostsIn(world, 'evicted').length + 10 * banned(world).length,
    perform: (world, hub) => {
      const some = banned(world);
      return unbanHost(hub, world.dice.pick(some.length > 0 ? some : hostsIn(world, 'evicted')), operator);
    },
  },
  {
    name: 'host remove',
    weight: (world) => if_(registered(world).length > 2, 0.2),
    perform: (world, hub) => removeHost(hub, world.dice.pick(registered(world)), operator),
  },
  // The hub
  acceptingTime,
  acceptingRestore,
  // Pins
  {
    name: 'pin approve',
    weight: (world) => 0.4 + if_(unpinned(world).length > 0, 2),
    perform: async (world, hub) => {
      const host = world.dice.pick([...registered(world), ...unpinned(world), ...unpinned(world)]);
      const fingerprint = fingerprintToEnter(world, host);
      world.ledger.approvals.add(`${host} ${fingerprint}`);
      return approvePin(hub, host, fingerprint, operator);
    },
  },
  {
    name: 'pin confirm',
    weight: () => 0.2,
    perform: (world, hub) => {
      const host = world.dice.pick(registered(world));
      return confirmPin(hub, host, fingerprintToEnter(world, host), operator);
    },
  },
  {
    name: 'pin reject',
    weight: () => 0.2,
    perform: (world, hub) => {
      const host = world.dice.pick(registered(world));
      return rejectPin(hub, host, fingerprintToEnter(world, host), operator);
    },
  },
  {
    name: 'pin accept-first-use',
    weight: (world) => if_(world.knobs.existingFleet, 2),
    perform: async (world, hub) => {
      if (world.dice.chance(0.2)) return acceptFirstUse(hub, { on: false }, operator);
      const { exposed } = await showExposure(hub);
      const until = new Date(hub.clock.now() + world.dice.between(30_000, 600_000)).toISOString();
      const counted = world.dice.chance(0.9) ? exposed : exposed + 1;
      return acceptFirstUse(hub, { on: true, exposed: counted, until }, operator);
    },
  },
  ...recoveryActs(operator),
  // Rotations
  {
    name: 'rotation start',
    weight: (world) => if_(running(world) === undefined, 4) + 0.3,
    perform: async (world, hub) => {
      const reason = world.knobs.choices.masterReason ?? (world.dice.chance(0.3) ? 'leak' : 'planned');
      const exclude = world.dice.chance(0.5) ? unpinned(world) : [];
      // Includes deadlines that are too short for hosts to switch. The hub must refuse those.
      const inMs = world.knobs.heartbeatMs * world.dice.between(1, 16);
      const deadlineMs = (world.knobs.choices.hasDeadline ?? world.dice.chance(0.5)) ? hub.clock.now() + inMs : null;
      return startRotation(hub, { secret: 'master', reason, exclude, deadlineMs }, operator);
    },
  },
  {
    name: 'rotation advance',
    weight: (world) => if_(running(world) !== undefined, 0.5),
    perform: (world, hub) =>
      advanceRotation(hub, 'master', world.dice.pick([undefined, 'switch', 'observe']), operator),
  },
  {
    name: 'rotation pause',
    weight: (world) => if_(running(world) !== undefined, 0.2),
    perform: async (world, hub) => {
      await pauseRotation(hub, 'master', 'to look at it', operator);
      // Usually schedule the resume, because most runs finish before an operator picks `rotation resume` by chance.
      if (world.dice.chance(0.7))
        world.scheduler.after(world.dice.below(world.knobs.heartbeatMs), 'a pause ends', () => {
          if (!world.faultsStopped) perform(world, resuming);
        });
    },
  },
  resuming,
  {
    name: 'rotation exclude',
    weight: (world) => if_(running(world) !== undefined, 0.3),
    perform: (world, hub) =>
      excludeRotation(
        hub,
        'master',
        { exclude: [world.dice.pick(registered(world))], reason: 'it is in repair' },
        operator,
      ),
  },
  {
    name: 'rotation set-deadline',
    weight: (world) => if_(running(world) !== undefined, 0.6),
    perform: (world, hub) => {
      const untilMs = hub.clock.now() + world.dice.between(-1_000, 1.5 * world.knobs.gracePeriodMs);
      return setDeadline(
        hub,
        'master',
        { untilMs, exclude: (world.knobs.choices.excludes ?? world.dice.chance(0.3)) ? registered(world) : [] },
        operator,
      );
    },
  },
  {
    name: 'rotation retire',
    weight: (world) => if_(world.snapshot.rotations.length > 0, 1),
    perform: (world, hub) => {
      const exclude = (world.knobs.choices.excludes ?? world.dice.chance(0.2)) ? unproven(world) : [];
      return retireRotation(hub, 'master', { now: world.dice.chance(0.7), exclude }, operator);
    },
  },
];

/**
 * Adds a host to the hub, creates its machine if necessary, and starts its agent. With `existing`, the host belongs to
 * an existing fleet, and receives the master key instead of a join token.
 */
export async function addNew(world: World, hub: Hub, host: string, existing = false): Promise<void> {
  const { token } = await addHost(
    hub,
    { host, ...(existing ? { existing } : {}), ...world.tokens?.addressOf(host) },
    operator,
  );
  const machine = world.agents.get(host) ?? world.addMachine(host, host);
  if (existing) {
    const master = [...world.ledger.masters.values()].at(-1)?.bytes as Uint8Array;
    machine.fleet = {
      host,
      hubRoot: world.initialHub.hubTrust,
      master: new SecretBytes('master', master),
      incarnation: 1,
    };
    machine.start();
  }
  giveToken(world, host, token);
}

/** Creates a new join token for a registered host, and restarts its agent with that token. */
export async function rejoin(world: World, hub: Hub, host: string): Promise<void> {
  giveToken(world, host, (await rejoinHost(hub, host, undefined, operator)).token);
}

/** Copies the join token to the host and restarts its agent. An attacker may intercept the token. */
function giveToken(world: World, host: string, text: string | undefined): void {
  if (text === undefined) return;
  world.ledger.tokens.push({ text, host });
  stealToken(world, host, text);
  joinWithDowngrade(world, host, text);
  const machine = world.agents.get(host);
  if (machine === undefined) return;
  machine.tokenText = text;
  machine.crash();
  if (!machine.isGone) machine.start();
}

/** Returns a new name, the name of a removed host, or a name that differs from an existing one only in case. */
function newName(world: World): string {
  const removed = hostsIn(world, 'removed');
  if (removed.length > 0 && world.dice.chance(0.5)) return world.dice.pick(removed);
  if (world.dice.chance(0.1)) return 'AGENT-1';
  return `agent-${world.snapshot.hosts.size + 1}`;
}

/** Returns the registered hosts for which the hub has not pinned a key. */
export function unpinned(world: World): readonly string[] {
  return registered(world).filter((host) => !world.snapshot.pins.has(host));
}

/** Returns the registered hosts that have not proven to the hub that they use the newest master key. */
export function unproven(world: World): readonly string[] {
  const current = Math.max(...world.snapshot.masterVersions.keys());
  return registered(world).filter((host) => (world.snapshot.hosts.get(host)?.proven_version ?? 0) < current);
}

/** Usually returns the real fingerprint of the host, and sometimes a wrong one. */
function fingerprintToEnter(world: World, host: string): string {
  const machine: AgentMachine | undefined = world.agents.get(host);
  const read = machine?.state?.durable.hostKeys[0]?.public.fingerprint;
  if (read !== undefined && world.dice.chance(0.9)) return read;
  world.coverage.note('an operator entered a wrong fingerprint');
  return Buffer.from(world.dice.bytes(32)).toString('hex');
}
