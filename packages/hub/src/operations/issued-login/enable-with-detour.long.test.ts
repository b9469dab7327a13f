import { copyFileSync, rmSync } from 'node:fs';
import { type Database, loginOf, withLogin } from '@rollcall/core/internal/credentials';
import { encodeCredential, type IssuerOrder, type IssuerReport, openOrder, sealReport } from '@rollcall/core/issuers';
import type { JsonObject } from '@rollcall/core/json';
import { afterEach, expect, it } from 'vitest';
import { joinNew, type TestHost } from '../../host.fixture.ts';
import { codeOf, createTestHub, HOUR_MS, MINUTE_MS, operator, type TestHub } from '../../hub.fixture.ts';
import { readRotation } from '../../secrets/master-key/view.ts';
import { destroyDisabledVersion, endEnabledVersion } from '../manage-secrets/disabled-versions.ts';
import { showSecret } from '../manage-secrets/show-secret.ts';
import { acceptRestore } from '../restore/accept-restore.ts';
import { setDeadline } from '../rotate/change-rotation.ts';
import { observeRotations } from '../rotate/observe-rotations.ts';
import { rotateSecret } from '../rotate/rotation.fixture.ts';
import { rollBackRotation, stepRotations } from '../rotate/rotation.ts';
import { showRotation } from '../rotate/show-rotation.ts';
import { findRotationRow } from '../schedule/calendar.ts';
import { changePolicy } from '../schedule/policies.ts';
import { startDueRuns } from '../schedule/start-due-runs.ts';
import { enableWithDetour } from './enable-with-detour.ts';
import { setIssuer } from './set-issuer.ts';

type IssuerRefusal = NonNullable<NonNullable<IssuerReport['usage']>['refusals']>[number];

const ROUND_MS = 10_000;
const OLD = encodeCredential({ user: 'app', password: 'the-first-password-0123456789-abcdef' });
let hub: TestHub;
let host: TestHost;
let kind: Database;
let restores: boolean;
/** The database: the one credential with which each user can log in. */
let users: Map<string, string>;
/** As in an agent's journal: the values by id, and `null` for an id that is destroyed for good. */
let journal: Map<string, string | null>;
let pending: string | undefined;
let refusals: IssuerRefusal[];

const userOf = (value: string): string => loginOf(value, kind)?.user ?? '';
const works = (value: string): boolean => users.get(userOf(value)) === value;
const programs = (): string => userOf(host.tokenText('db'));
const show = () => showSecret(hub, hub.db, 'db');
const newest = () => readRotation(hub, hub.db, 'db');
const enable = (forMs = 10 * ROUND_MS, version = 1) => enableWithDetour(hub, 'db', { version, forMs }, operator);
const disable = () => endEnabledVersion(hub, 'db', 1, operator);
const rotate = () => rotateSecret(hub, { secret: 'db', auto: 'all' });
const leak = () =>
  rotateSecret(hub, { secret: 'db', auto: 'all', reason: 'leak', deadlineMs: hub.clock.now() + 10 * MINUTE_MS });

afterEach(() => hub.close());

async function setUp(system: Database = 'postgres'): Promise<void> {
  [kind, restores, users, journal, pending] = [system, true, new Map([['app', OLD]]), new Map(), undefined];
  refusals = [];
  const replica = async (token: string) =>
    hub.secrets.accepts('db').includes(hub.secrets.findToken(token)?.version ?? 0) ? 'accepted' : 'refused';
  hub = await createTestHub({ settings: { quietWindowMs: 2 * ROUND_MS }, ask: { replica } });
  host = await joinNew(hub, 'web-1');
  await setIssuer(hub, 'db', { host: host.id, value: OLD }, operator);
  await round();
  await rotate();
}

async function afterTwoPasses(system?: Database): Promise<void> {
  await setUp(system);
  await reach('done', 3);
  expect([programs(), works(OLD)]).toEqual(['app', false]);
}

function follow({ versions, request, returns = false }: IssuerOrder): IssuerReport {
  const live = versions.filter(({ goal }) => goal !== 'disabled' && goal !== 'destroyed');
  const end = (value: string): unknown =>
    live.some((one) => userOf(one.value ?? '') === userOf(value)) || users.delete(userOf(value));
  for (const { id, goal, value } of versions) {
    if (value === pending) pending = undefined;
    if (value !== undefined && !journal.has(id)) journal.set(id, value);
    const known = journal.get(id);
    if (known && (goal === 'disabled' || goal === 'destroyed')) end(known);
    if (goal === 'destroyed') journal.set(id, null);
  }
  for (const { id, goal, value = '' } of versions)
    if (goal === 'enabled' && journal.get(id) && !users.has(userOf(value))) users.set(userOf(value), value);
  if (request === null && pending !== undefined) end(pending);
  if (request === null) pending = undefined;
  else if (pending === undefined) {
    const user = userOf(live[0]?.value ?? '') === 'app' ? 'app_a' : 'app';
    expect(users.has(user)).toBe(false);
    pending = withLogin(OLD, { user, password: Buffer.from(hub.random(20)).toString('hex') });
    users.set(user, pending);
  }
  const tested = (wanted: boolean): number[] =>
    versions.flatMap(({ version, value }) => (value !== undefined && works(value) === wanted ? version : []));
  const away = live.filter(({ value = '' }) => userOf(value) !== 'app').map(({ version }) => version);
  return {
    kind,
    ageMs: 0,
    accepts: tested(true),
    refuses: tested(false),
    usage: { session: 's', delayMs: 0, callers: [], gaps: [], refusals },
    created: pending,
    original: { login: 'app', returns, away, restores },
  };
}

/** The issuer follows one order, and the hub takes one step. The login of the host must work throughout. */
async function round({ isReportLost = false } = {}): Promise<void> {
  const offer = { secret: 'db', nonce: 'A'.repeat(22) };
  await hub.wall.advance(ROUND_MS);
  await hub.replicas.renew();
  await hub.secrets.catchUp();
  await hub.registry.catchUp();
  const sent = host.tokens.has('db') ? host.tokenText('db') : OLD;
  const { issuers } = await host.heartbeat(hub, { body: { issuers: [offer] } });
  const own = { hostKeys: [host.key], hubRoot: hub.identity.hubTrust.root, hubKeySerial: 1 };
  const { order, replyKey } = openOrder(issuers?.[0]?.order as JsonObject, { ...offer, host: host.id }, own);
  const report = sealReport(follow(order), replyKey, hub.random);
  if (!isReportLost) await host.heartbeat(hub, { body: { issuers: [{ ...offer, report }] } });
  expect([works(sent), works(host.tokenText('db'))]).toEqual([true, true]);
  await observeRotations(hub, new AbortController().signal);
  await stepRotations(hub);
}

async function until(isReached: () => boolean | Promise<boolean>): Promise<void> {
  for (let left = 60; left > 0 && !(await isReached()); left -= 1) await round();
  expect(await isReached(), JSON.stringify(await showRotation(hub, 'db'))).toBe(true);
}

function reach(phase: string, to: number): Promise<void> {
  return until(() => newest().then((rotation) => rotation.phase === phase && rotation.to === to));
}

async function expectReturn(): Promise<void> {
  await until(async () => (await newest()).phase === 'done' && programs() === 'app');
  await round();
  expect([works(OLD), [...users.keys()], (await show()).detour]).toEqual([false, ['app'], undefined]);
}

it.each(['postgres', 'mysql', 'redis'] as const)(
  '%s: moves, enables for the whole time, and returns',
  async (system) => {
    await afterTwoPasses(system);
    const { versions, detour } = await enable();
    expect([versions[0]?.state, detour?.waitsFor?.rotation]).toEqual(['enabled', (await newest()).id]);
    expect((await showRotation(hub, 'db')).leg).toEqual({ number: 1, login: 'app', enables: 1 });
    await reach('done', 4);
    const verifyUntil = new Date(hub.clock.now() + 10 * ROUND_MS).toISOString();
    await round();
    const shown = await show();
    expect([works(OLD), programs(), shown.detour]).toEqual([true, 'app_a', { version: 1, login: 'app' }]);
    expect([shown.versions[0]?.verifyUntil, shown.issuer?.warnings]).toEqual([verifyUntil, undefined]);
    await expectReturn();
  },
);

it('returns after `secret disable`, survives restarts, and can be repeated until the next rotation', async () => {
  await afterTwoPasses();
  for (let count = 0; count < 2; count += 1) {
    await enable(HOUR_MS);
    hub = await hub.restart();
    await until(() => works(OLD));
    await disable();
    hub = await hub.restart();
    await expectReturn();
  }
  await rotate();
  await reach('done', 9);
  expect(await codeOf(enable())).toBe('version_destroyed');
});

it.each(['planned', 'accept', 'observe', 'disable'])('works while the way back is in %s', async (phase) => {
  await setUp();
  await reach('observe', 2);
  expect(await codeOf(enable())).toBe('rotation_running');
  await reach(phase, 3);
  await enable();
  await until(() => works(OLD));
  expect(await newest()).toMatchObject({ phase: phase === 'disable' ? 'done' : 'rolled_back' });
  await expectReturn();
});

it('lets the issuer take back a password of which the hub has not heard', async () => {
  await setUp();
  await reach('planned', 3);
  await round();
  await round({ isReportLost: true });
  expect([users.has('app'), works(OLD), (await newest()).lacksValue]).toEqual([true, false, true]);
  await enable();
  await until(() => works(OLD));
});

it.each([
  ['the version is disabled', disable],
  ['the move is rolled back', () => rollBackRotation(hub, 'db', 'test', operator)],
  ['a leak takes over', leak],
])('never enables if %s during the move', async (_what, interrupt) => {
  await afterTwoPasses();
  await enable();
  expect(await codeOf(enable(HOUR_MS, 2))).toBe('version_enabled');
  expect(await codeOf(destroyDisabledVersion(hub, 'db', 1, operator))).toBe('version_enabled');
  await interrupt();
  expect((await show()).versions[0]?.state).toBe('disabled');
  for (let left = 35; left > 0; left -= 1) {
    await round();
    expect(works(OLD)).toBe(false);
  }
  expect([programs(), [...users.keys()], (await show()).detour]).toEqual(['app', ['app'], undefined]);
});

it('ends the old password for good after a leak', async () => {
  await afterTwoPasses();
  await enable(HOUR_MS);
  await until(() => works(OLD));
  await leak();
  await round();
  expect(works(OLD)).toBe(false);
  await expectReturn();
  expect(await codeOf(enable())).toBe('version_leaked');
});

it('makes a scheduled rotation wait, which the way back then replaces', async () => {
  await afterTwoPasses();
  await enable(2 * HOUR_MS);
  await until(() => works(OLD));
  await changePolicy(hub, 'db', { set: { every: '1h' } }, operator);
  await hub.wall.advance(HOUR_MS);
  await round();
  await startDueRuns(hub);
  expect([works(OLD), (await findRotationRow(hub, 'db'))?.problem]).toEqual([true, 'version_enabled']);
  await hub.wall.advance(HOUR_MS);
  await expectReturn();
  await startDueRuns(hub);
  expect([(await newest()).to, (await findRotationRow(hub, 'db'))?.problem]).toEqual([5, null]);
});

it('waits for the allowed hours only to return', async () => {
  await afterTwoPasses();
  const hour = String((new Date(hub.clock.now()).getUTCHours() + 12) % 24).padStart(2, '0');
  await changePolicy(hub, 'db', { set: { allowedHours: [`${hour}:00-${hour}:30`] } }, operator);
  await enable();
  await until(() => works(OLD));
  await until(async () => (await showRotation(hub, 'db')).policy?.heldUntil !== undefined);
  expect([works(OLD), programs(), (await newest()).to]).toEqual([false, 'app_a', 5]);
});

it('does not blame a refused job on a later password of its user', async () => {
  const refuse = async (version: number, isVersionValid: boolean) => {
    const serial = (refusals[0]?.serial ?? 0) + 1;
    refusals = [{ version, address: '10.0.0.7', userAgent: '', isVersionValid, count: serial, serial }];
    await round();
    return (await show()).refusedCallers;
  };
  await afterTwoPasses();
  expect(await refuse(3, true)).toMatchObject([{ version: 3, earlierVersion: 1 }]);
  await enable();
  await reach('observe', 4);
  expect(await refuse(3, false)).toMatchObject([{ version: 3, isVersionValid: true }]);
  await until(() => works(OLD));
  // This report comes late.
  expect(await refuse(3, false)).toEqual([]);
  await expectReturn();
  expect(await refuse(5, true)).toMatchObject([{ version: 5, earlierVersion: 1 }]);
  // Control: the second login has no earlier password.
  expect((await refuse(4, false))?.map(({ isVersionValid }) => isVersionValid)).toEqual([undefined, true]);
});

it('can be hastened as the status says', async () => {
  await afterTwoPasses();
  await changePolicy(hub, 'db', { set: { quietWindow: '50h' } }, operator);
  await enable();
  await reach('observe', 4);
  await setDeadline(hub, 'db', { untilMs: hub.clock.now(), exclude: [] }, operator);
  await until(() => works(OLD));
  await reach('observe', 5);
  await enable();
  await reach('reverting', 5);
  await changePolicy(hub, 'db', { set: { quietWindow: '1m' } }, operator);
  await until(() => works(OLD));
});

it('does not move programs for an issuer that cannot restore a password', async () => {
  await afterTwoPasses();
  restores = false;
  await round();
  expect([await codeOf(enable()), (await newest()).to]).toEqual(['agents_too_old', 3]);
  restores = true;
  await round();
  await enable();
  expect((await newest()).to).toBe(4);
});

it('does not enable for a request that a restore brings back', async () => {
  await afterTwoPasses();
  await enable();
  await reach('observe', 4);
  const backup = `${hub.file}.backup`;
  hub.tamper(`vacuum into '${backup}'`);
  await disable();
  await hub.close();
  for (const end of ['-wal', '-shm']) rmSync(hub.file + end, { force: true });
  copyFileSync(backup, hub.file);
  hub = await hub.restart();
  await acceptRestore(hub, operator);
  await until(async () => {
    expect(works(OLD)).toBe(false);
    return programs() === 'app';
  });
});
