/** Three hosts run a service with two secrets. Their heartbeats say what its wrappers do. */

import { describePlan } from '@rollcall/core/internal/plan-wording';
import { parseReceivers } from '@rollcall/core/internal/webhook';
import type { ProgramReport } from '@rollcall/protocol';
import { beforeEach, expect, it } from 'vitest';
import { joinNew, type TestHost } from '../../host.fixture.ts';
import { createTestHub, HOUR_MS, MINUTE_MS, operator, type TestHub } from '../../hub.fixture.ts';
import { createWebhook } from '../../monitoring/webhook/webhook.ts';
import { suspendHost } from '../../operations/manage-hosts/suspend-host.ts';
import { createSecret } from '../../operations/manage-secrets/create-secret.ts';
import { syncReplica } from '../../operations/replicate/sync-replica.ts';
import { acceptUnverified } from '../../operations/rotate/accept-unverified.ts';
import { excludeRotation } from '../../operations/rotate/change-rotation.ts';
import { observeRotations } from '../../operations/rotate/observe-rotations.ts';
import { planRotation } from '../../operations/rotate/plan.ts';
import { probeHub, rotateSecret } from '../../operations/rotate/rotation.fixture.ts';
import { rollBackRotation, stepRotations } from '../../operations/rotate/rotation.ts';
import { showRotation } from '../../operations/rotate/show-rotation.ts';
import { startRehearsal } from '../../operations/schedule/rehearse.ts';
import { showHost } from '../../operations/show-fleet/show-host.ts';

const SECRETS = ['db', 'queue'];

interface Machine {
  readonly host: TestHost;
  /** `undefined`: no wrapper is running. */
  program: Partial<ProgramReport> | undefined;
  versions: (number | undefined)[];
  hasTurn: boolean;
  restarts: number;
  shutDown?: string[];
  /** Its program reads each secret from two files. */
  hasSecondFiles?: boolean;
  /** The state of a connected proxy, which uses only the secret `queue`. */
  proxy?: string;
  /** A command on it wants to restart a unit. */
  asks?: { service?: string; budget?: string } | undefined;
  waitsFor?: string | undefined;
  /** Another tool keeps reverting its files. */
  isReverted?: boolean;
}

let hub: TestHub;
let machines: [Machine, Machine, Machine];

const sendsOf = ({ host }: Machine) => SECRETS.map((secret) => host.tokens.get(secret)?.send);
const holders = () => machines.filter(({ hasTurn }) => hasTurn).map(({ host }) => host.id);
const blockers = async (secret = 'db') => (await showRotation(hub, secret)).blockers;

const listProxy = ({ proxy }: Machine): ProgramReport[] =>
  proxy ? [{ id: 'unit-2', service: 'proxy', state: proxy, isBehind: false, handover: 'closes', budget: '1' }] : [];

async function beat(machine: Machine): Promise<void> {
  const { host, program, versions, hasTurn, shutDown = [] } = machine;
  const tokenFiles = [...host.tokens.values()].map(({ secret, send, revision }) => {
    const isBehind = program !== undefined && versions[SECRETS.indexOf(secret)] !== send;
    const state = hasTurn && isBehind ? 'restarting' : 'up';
    const own = {
      id: 'run-1',
      service: 'web',
      state,
      isBehind,
      handover: 'closes',
      budget: '1',
      restartMs: 2_000,
      ...program,
    };
    return {
      ...{
        name: `run-${secret}`,
        secret,
        version: send,
        revision,
        digest: null,
        restartsAtSwitch: true,
        checksTokens: false,
      },
      state: isBehind ? ('unreloaded' as const) : ('reloaded' as const),
      ...(isBehind && own.state === 'up' && { problem: 'token_file_restart_waiting' }),
      ...(machine.isReverted && { state: 'drifted' as const, problem: 'managed_file_reverted' }),
      programs: [...(program === undefined ? [] : [own]), ...(secret === 'queue' ? listProxy(machine) : [])],
    };
  });
  if (machine.hasSecondFiles) tokenFiles.push(...tokenFiles.map((file) => ({ ...file, name: `${file.name}-user` })));
  const asked = machine.asks && {
    askedTurns: [{ id: 'connect-1', service: 'web', secrets: SECRETS, budget: '1', ...machine.asks }],
  };
  const { turns, turnHolders } = await host.heartbeat(hub, { body: { tokenFiles, shutDown, ...asked } });
  [machine.hasTurn, machine.waitsFor] = [turns?.length === 1, turnHolders?.[0]?.host];
}

/** Lets the hub and the hosts do all that they can without a restart. */
async function settle(ms = 0, rounds = 12): Promise<void> {
  await hub.wall.advance(ms);
  for (let round = 0; round < rounds; round += 1) {
    await hub.wall.advance(500);
    for (const machine of machines) await beat(machine);
    await observeRotations(hub, new AbortController().signal);
    while (await stepRotations(hub));
  }
}

/** Returns the hosts that had a turn together, for each round of restarts. */
async function restartAll(): Promise<string[]> {
  const rounds: string[] = [];
  for (await settle(); holders().length > 0 && rounds.length < 10; await settle()) {
    rounds.push(holders().join('+'));
    for (const machine of machines.filter(({ hasTurn }) => hasTurn))
      Object.assign(machine, { versions: sendsOf(machine), restarts: machine.restarts + 1 });
  }
  return rounds;
}

async function rotate(secret: string, changes: object = {}): Promise<void> {
  await rotateSecret(hub, { secret, auto: 'to_disable', ...changes });
}

beforeEach(async () => {
  hub = await createTestHub({ ask: { replica: (token) => probeHub(hub, token) } });
  const start = async (id: string): Promise<Machine> => {
    return { host: await joinNew(hub, id), program: {}, versions: [1, 1], hasTurn: false, restarts: 0 };
  };
  machines = [await start('a'), await start('b'), await start('c')];
  for (const name of SECRETS) {
    await createSecret(hub, { name, usedBy: ['all'] }, operator);
    await acceptUnverified(
      hub,
      name,
      { code: 'no_service', who: ['all'], inAdvance: true, reason: 'only sent' },
      operator,
    );
  }
  await settle(0, 3);
  return () => hub.close();
});

it('restarts one instance at a time, once for two secrets that are due together', async () => {
  await rotate('db');
  await rotate('queue');
  expect(await restartAll()).toEqual(['a', 'b', 'c']);
  expect(machines.map(({ versions }) => versions.join())).toEqual(['2,2', '2,2', '2,2']);
});

it.each([
  [true, ['a', 'b', 'c']],
  [false, ['a', 'b+c']],
])('shares the budget of a connected unit that systemd restarts too: %s', async (isTied, rounds) => {
  const tiedUnits = isTied ? [{ unit: 'proxy.service', program: 'unit-2' }] : [];
  for (const machine of machines)
    Object.assign(machine, { proxy: 'up', program: { budget: '3', handover: 'holds', tiedUnits } });
  await settle();
  const plan = describePlan(await planRotation(hub, 'db'), String).join('\n');
  expect(plan.includes('systemd also restarts proxy.service')).toBe(isTied);
  await rotate('db', { batch: 3 });
  expect(await restartAll()).toEqual(rounds);
});

it('does not restart a unit while the tied unit is down on another host', async () => {
  const [a, b, c] = machines;
  const program = { tiedUnits: [{ unit: 'proxy.service', program: 'unit-2' }] };
  for (const machine of [a, b]) Object.assign(machine, { proxy: 'up', program });
  c.proxy = 'starting';
  await rotate('db');
  await settle();
  expect(holders()).toEqual([]);
  c.proxy = 'up';
  expect(await restartAll()).toEqual(['a', 'b', 'c']);
});

it('gives commands that connect a service their turns one after another, and names the holder', async () => {
  const [a, b, c] = machines;
  for (const machine of machines) machine.asks = { service: machine === c ? 'other' : 'new', budget: '3' };
  await settle();
  expect([holders(), b.waitsFor]).toEqual([['a', 'c'], 'a']);
  a.asks = undefined;
  await settle();
  expect([holders(), b.waitsFor]).toEqual([['b', 'c'], undefined]);
});

it('lets a command and a rotation wait for each other', async () => {
  const [a, , c] = machines;
  c.asks = {};
  await settle();
  await rotate('db');
  await settle();
  expect(holders()).toEqual(['c']);
  c.asks = undefined;
  await settle();
  c.asks = {};
  await settle();
  expect([holders(), c.waitsFor]).toEqual([[a.host.id], a.host.id]);
});

it('does not let a command wait for instances that are down anyway', async () => {
  const [a, b, c] = machines;
  [a.program, b.program, c.asks] = [{ state: 'crashed' }, { state: 'starting' }, {}];
  await settle();
  expect(holders()).toEqual(['c']);
});

it('keeps the budget for a secret that becomes due during a restart', async () => {
  await rotate('db');
  await settle();
  machines[0].versions = [2, 1];
  await settle();
  await rotate('queue');
  await settle();
  expect(holders()).toEqual(['b']);
  expect(await blockers('queue')).toContainEqual(
    expect.objectContaining({ who: 'a', code: 'restart_waiting', waitsFor: 'b' }),
  );
});

it('reports the fault that keeps a restarted program from releasing its slot', async () => {
  const [a] = machines;
  await rotate('db');
  await settle();
  Object.assign(a, { versions: sendsOf(a), isReverted: true });
  await settle(10_000);
  expect(await blockers()).toContainEqual(expect.objectContaining({ code: 'restart_waiting', waitsFor: 'a' }));
  expect(await blockers()).toContainEqual(expect.objectContaining({ who: 'a', problem: 'managed_file_reverted' }));
  a.isReverted = false;
  expect(await restartAll()).toEqual(['b', 'c']);
});

it('keeps the turn of a suspended host, whose program may be down, until that host is excluded', async () => {
  const [, b] = machines;
  await rotate('db', { deadlineMs: hub.clock.now() + HOUR_MS });
  await settle();
  expect(holders()).toEqual(['a']);
  await suspendHost(hub, 'a', operator);
  await beat(b);
  expect(b.hasTurn).toBe(false);
  expect(await blockers()).toContainEqual(expect.objectContaining({ who: 'b', waitsFor: 'a' }));
  await excludeRotation(hub, 'db', { exclude: ['a'], reason: 'under investigation' }, operator);
  await beat(b);
  expect(b.hasTurn).toBe(true);
});

it('lets the turn of a suspended host delay no restart past the deadline of a leak', async () => {
  const [, b] = machines;
  await rotate('db', { reason: 'leak', deadlineMs: hub.clock.now() + HOUR_MS });
  await settle();
  await suspendHost(hub, 'a', operator);
  await hub.wall.advance(HOUR_MS - MINUTE_MS);
  await beat(b);
  expect(b.hasTurn).toBe(false);
  await hub.wall.advance(45_000);
  await beat(b);
  expect(b.hasTurn).toBe(true);
});

it('stops the last instance that has reported since a step only once another one has', async () => {
  const [a, b] = machines;
  await hub.wall.advance(1_000);
  await rotate('db');
  a.program = { isBehind: true };
  for (let beats = 0; beats < 3; beats += 1) await beat(a);
  expect(holders()).toEqual([]);
  // Its report is still about the previous assignment.
  await beat(b);
  await beat(a);
  expect(holders()).toEqual(['a']);
});

it('does not wait for a suspended host that has no turn', async () => {
  await rotate('db', { deadlineMs: hub.clock.now() + HOUR_MS });
  await settle();
  await suspendHost(hub, 'b', operator);
  machines[0].versions = [2, 1];
  for (const machine of [machines[0], machines[2]]) await beat(machine);
  expect(holders()).toEqual(['c']);
});

it('stays within the restart budget in a rehearsal, and in its rollback', async () => {
  await startRehearsal(hub, { secret: 'db', observeMs: 1_000 }, operator);
  expect(await restartAll()).toEqual(['a', 'b', 'c']);
  await settle(HOUR_MS);
  expect([await restartAll(), machines.map(({ versions }) => versions[0])]).toEqual([
    ['a', 'b', 'c'],
    [1, 1, 1],
  ]);
});

it.each([
  ['a larger budget', { budget: '67%' }, { batch: 2 }, ['a', 'b+c']],
  ['--batch 2', {}, { batch: 2 }, ['a', 'b+c']],
  ['a distant deadline', {}, { deadline: HOUR_MS }, ['a', 'b', 'c']],
  ['a distant deadline and a larger budget', { budget: '2' }, { deadline: HOUR_MS }, ['a+b', 'c']],
])('paces restarts with %s', async (_what, program, terms: { batch?: number; deadline?: number }, expected) => {
  for (const machine of machines) machine.program = program;
  await rotate('db', terms.deadline === undefined ? terms : { deadlineMs: hub.clock.now() + terms.deadline });
  expect(await restartAll()).toEqual(expected);
});

it.each([
  ['restarting', ['a', 'b', 'c']],
  ['failed', ['a']],
])('gives up the budget just before a deadline, if the first instance is still %s', async (state, expected) => {
  await rotate('db', { deadlineMs: hub.clock.now() + HOUR_MS });
  await settle();
  machines[0].program = { state };
  await settle(HOUR_MS - MINUTE_MS);
  expect(holders()).toEqual(['a']);
  await settle(35_000);
  expect(holders()).toEqual(expected);
});

function receiveNotices() {
  const sent: { text: string }[] = [];
  const post = async ({ body }: { body: string }) => ({ status: 200, detail: `${sent.push(JSON.parse(body))}` });
  const read = () => parseReceivers('standard https://people.invalid/', true);
  const webhook = createWebhook(hub, { read, post }, new AbortController().signal);
  const notify = async (ms = 0) => {
    await settle(ms);
    await syncReplica(hub);
    await webhook.round();
    await webhook.settled();
  };
  return { sent, notify };
}

it.each([
  ['nobody if it runs again soon', true, []],
  ['an operator if it stays down', false, [{ text: expect.stringContaining('`a/web` did not become healthy') }]],
])('a program whose host reboots during its restart slot alerts %s', async (_what, returns, expected) => {
  const { sent, notify } = receiveNotices();
  for (const secret of SECRETS) await rotate(secret);
  await notify();
  expect(holders()).toEqual(['a']);
  machines[0].program = undefined;
  for (const ms of [0, MINUTE_MS, 20_000]) await notify(ms);
  expect([sent, holders()]).toEqual([[], []]);
  if (returns) Object.assign(machines[0], { program: { id: 'run-2' }, versions: [2, 2] });
  await notify(MINUTE_MS);
  expect([sent, holders()]).toMatchObject([expected, returns ? ['b'] : []]);
});

it('stops restarts at a program that does not become healthy, alerts once, and continues when it runs again', async () => {
  const { sent, notify } = receiveNotices();
  for (const secret of SECRETS) await rotate(secret, { deadlineMs: hub.clock.now() + 9 * HOUR_MS });
  await notify();
  machines[0].program = { state: 'lost', cause: 'exited with status 3' };
  await notify();
  expect(sent).toMatchObject([
    { text: expect.stringMatching(/`a\/web` did not become healthy.*status 3\. It is not running/) },
  ]);

  machines[0].program = undefined;
  for (const ms of [MINUTE_MS, 20 * MINUTE_MS, HOUR_MS]) await notify(ms);
  expect([sent.length, holders()]).toEqual([1, []]);
  expect(JSON.stringify(await blockers())).toContain('web exited with status 3, and is not running');

  Object.assign(machines[0], { program: { id: 'run-2', state: 'starting' }, versions: [2, 2] });
  await settle();
  expect(holders()).toEqual([]);
  machines[0].program = { id: 'run-2' };
  expect(await restartAll()).toEqual(['b', 'c']);
});

it.each([
  ['restarting', ['a', 'b']],
  ['failed', ['a']],
])('allows a second restart in one turn only if no instance has failed: the other is %s', async (state, expected) => {
  for (const machine of machines) machine.program = { budget: '2' };
  await startRehearsal(hub, { secret: 'db' }, operator);
  await settle();
  expect(holders()).toEqual(['a', 'b']);
  machines[0].program = { budget: '2', state };
  await rollBackRotation(hub, 'db', 'not today', operator);
  for (const machine of machines.slice(0, 2)) machine.versions = [2, 1];
  machines[1].program = { budget: '2', state: 'restarting' };
  await settle();
  expect(holders()).toEqual(expected);
});

it.each([
  ['in its turn stops the others', false, []],
  ['outside a turn only uses the budget', true, ['c']],
])('a program that vanishes unreported %s', async (_what, isBack, expected) => {
  for (const machine of machines) machine.program = { budget: '2', handover: 'holds', state: 'up' };
  await rotate('db', { deadlineMs: hub.clock.now() + HOUR_MS });
  await settle();
  expect(holders()).toEqual(['a', 'b']);
  machines[1].versions = [2, 1];
  if (isBack) {
    machines[0].versions = [2, 1];
    await beat(machines[0]);
  }
  machines[0].program = undefined;
  await settle();
  expect(holders()).toEqual(expected);
});

it('lets one of two instances with a turn go first, once the healthy third has left', async () => {
  for (const machine of machines) machine.program = { budget: '2', state: 'up' };
  await rotate('db', { deadlineMs: hub.clock.now() + HOUR_MS });
  await settle();
  expect(holders()).toEqual(['a', 'b']);
  machines[2].program = undefined;
  await settle();
  expect(holders()).toEqual([]);
  await excludeRotation(hub, 'db', { exclude: ['c'], reason: 'retired' }, operator);
  expect(await restartAll()).toEqual(['a', 'b']);
});

it('names a crashed instance, also after a restart of the hub, until its host is excluded', async () => {
  machines[2].program = undefined;
  await settle();
  hub = await hub.restart();
  await settle(0, 1);
  const down = { code: 'instance_down', waitsFor: 'c', place: 'web' };
  expect((await planRotation(hub, 'db')).blockers).toContainEqual(expect.objectContaining(down));
  expect((await showHost(hub, 'c')).dependents).toContainEqual(
    expect.objectContaining({ health: 'failing', cause: 'web has exited, and is not running' }),
  );
  await rotate('db');
  expect(await restartAll()).toEqual([]);
  expect(await blockers()).toContainEqual(expect.objectContaining({ who: 'a', code: 'instance_down', waitsFor: 'c' }));
  await excludeRotation(hub, 'db', { exclude: ['c'], reason: 'retired' }, operator);
  expect(await restartAll()).toEqual(['a', 'b']);
});

it('does not miss an instance that was stopped', async () => {
  machines[2].program = { state: 'stopped' };
  await settle();
  machines[2].program = undefined;
  await rotate('db');
  expect(await restartAll()).toEqual(['a', 'b']);
});

/** The program does not start after the boot. */
async function reboot(machine: Machine): Promise<void> {
  await beat(Object.assign(machine, { shutDown: ['run-1'] }));
  await beat(Object.assign(machine, { shutDown: [], program: undefined }));
}

it('continues after a host has shut down in its turn', async () => {
  await rotate('db');
  await settle();
  expect(holders()).toEqual(['a']);
  await reboot(machines[0]);
  expect(hub.restartTurns.hasTurn('a')).toBe(false);
  expect(await restartAll()).toEqual(['b', 'c']);
});

it('keeps the last healthy instance running until one that was shut down is back', async () => {
  const down = expect.objectContaining({ code: 'instance_down', waitsFor: 'c' });
  await reboot(machines[2]);
  expect((await planRotation(hub, 'db')).blockers).not.toContainEqual(down);
  await reboot(machines[1]);
  hub = await hub.restart();
  await settle(0, 1);
  expect((await planRotation(hub, 'db')).blockers).toContainEqual(down);
  await rotate('db');
  expect(await restartAll()).toEqual([]);
  expect(await blockers()).toContainEqual(down);
  machines[1].program = { id: 'run-2' };
  expect((await restartAll()).sort()).toEqual(['a', 'b']);
});

it('counts a restart whose turn the database has lost', async () => {
  await rotate('db', { deadlineMs: hub.clock.now() + HOUR_MS });
  await settle();
  await hub.db.deleteFrom('restart_turns').execute();
  hub = await hub.restart();
  for (const machine of machines.toReversed()) await beat(machine);
  expect([holders(), await restartAll()]).toEqual([['a'], ['a', 'b', 'c']]);
});

it('does not grant a second restart slot because of an outdated cache', async () => {
  const [a, b] = machines;
  await rotate('db', { deadlineMs: hub.clock.now() + HOUR_MS });
  await settle();
  a.versions = [2, 1];
  await beat(a);
  // As another replica would.
  await hub.db.insertInto('restart_turns').values({ token_file: 'db web c run-9', host: 'c' }).execute();
  await beat(b);
  expect(holders()).toEqual([]);
  // Control: the next heartbeat of c ends that turn.
  expect((await restartAll()).sort()).toEqual(['b', 'c']);
});

it('lists the restarts in the plan, with their losses and their time', async () => {
  machines[1].program = { restartMs: 7_000 };
  machines[2].program = { id: 'run-2', service: 'api', handover: 'overlaps' };
  await settle();
  const plan = await planRotation(hub, 'db');
  expect(describePlan(plan, String).map(([, text]) => text)).toEqual(
    expect.arrayContaining([
      'api: 1 instance, last took 2 s. The new process starts before the old one stops',
      'With TLS, HTTP/2, WebSockets or any other protocol, a busy connection can lose a request',
      'web: 2 instances, 1 at a time, last took 7 s. If it serves requests, they fail during the restart, unless a load balancer tries another instance',
    ]),
  );
  expect(plan.duration.switchMs).toBeGreaterThan(2 * 37_000);
});

it('counts a program with two files of a secret as one instance in the plan', async () => {
  machines[0].hasSecondFiles = true;
  await settle();
  expect((await planRotation(hub, 'db')).restarts).toMatchObject([{ service: 'web', instances: 3 }]);
});

it('says in the plan that a port held on demand can lose a request, unless an instance holds nothing', async () => {
  const read = async () => describePlan(await planRotation(hub, 'db'), String).join('\n');
  for (const machine of machines) machine.program = { handover: 'holds' };
  await settle();
  expect(await read()).toContain('lost only if');
  machines[0].program = { handover: 'closes', holdsOnDemand: true };
  await settle();
  expect(await read()).toMatch(/New connections wait during the restart\n.*a connection that stays open can be lost/);
  expect(await read()).not.toContain('lost only if');
  machines[1].program = { handover: 'closes' };
  await settle();
  expect(await read()).toContain('they fail during the restart');
});

it('says in the plan what a program behind --hold refuses, but only of a token that it may check', async () => {
  const read = async (changes: object = {}) =>
    describePlan({ ...(await planRotation(hub, 'db')), ...changes }, String).join('\n');
  expect(await read()).not.toMatch(/refused|Open (streams|connections)/);
  for (const machine of machines) machine.program = { handover: 'holds' };
  await settle();
  expect(await read()).toMatch(/Open connections are closed.*\nrefused,only if web checks this token/);
  expect(await read({ kind: 'issued' })).not.toContain('refused');
  const restarts = (await planRotation(hub, 'db')).restarts?.map((one) => ({ ...one, front: 'listen' }));
  expect(await read({ restarts })).toMatch(/Open streams are closed.*memory\nduration/);
});
