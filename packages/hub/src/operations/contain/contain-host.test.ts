import type { HeartbeatBody } from '@rollcall/protocol';
import type { CompromiseAnswer, CompromiseBody } from '@rollcall/protocol/internal/compromises';
import { beforeEach, expect, it } from 'vitest';
import { addWebPool, EXPIRE_AFTER_MS, joinWith, leave, recover, runFor } from '../../fleet/pools/pool.fixture.ts';
import { readPool } from '../../fleet/pools/pool-rows.ts';
import { addExisting, attackerBearer, createTestHost, joinNew, type TestHost } from '../../host.fixture.ts';
import { toTime } from '../../http/to-time.ts';
import {
  auditOf,
  codeOf,
  createTestHub,
  DAY_MS,
  HOUR_MS,
  MINUTE_MS,
  operator,
  type TestHub,
} from '../../hub.fixture.ts';
import { joinBodyWith, newRequest } from '../../keys/certificates/certificate.fixture.ts';
import { findRotation, updateRotation } from '../../secrets/rotation/rotations.ts';
import { commitChange } from '../../transactions/refresh.ts';
import { setIssuer } from '../issued-login/set-issuer.ts';
import { addHost, issueJoinToken } from '../join/add-host.ts';
import { admitToPool } from '../join/admit-to-pool.ts';
import { joinHost } from '../join/join-host.ts';
import { evictHost, removeHost } from '../manage-hosts/end-host.ts';
import { unbanHost } from '../manage-hosts/suspend-host.ts';
import { issuePoolToken } from '../manage-pools/issue-pool-token.ts';
import { addPool } from '../manage-pools/manage-pools.ts';
import { changeParticipants, createSecret } from '../manage-secrets/create-secret.ts';
import { declareSecret } from '../manage-secrets/declare-secret.ts';
import { acceptFirstUse } from '../pin-keys/accept-first-use.ts';
import { confirmPin } from '../pin-keys/decide-pin.ts';
import { pauseRotation, resumeRotation } from '../rotate/change-rotation.ts';
import { rotateSecret } from '../rotate/rotation.fixture.ts';
import { stepRotation } from '../rotate/rotation.ts';
import { showAccessOfHost, showAccessToSecret } from '../show-access/open-access.ts';
import { cleanUpPools } from '../turnover/clean-up.ts';
import { containHost } from './contain-host.ts';
import { continueCompromises } from './continue-compromises.ts';
import { listOpenCompromises } from './show-compromises.ts';

let hub: TestHub;
let token: string;
let older: TestHost;
let stolen: TestHost;
beforeEach(async () => {
  hub = await createTestHub();
  token = await addWebPool(hub);
  await createSecret(hub, { name: 'api', usedBy: ['pool:web'] }, operator);
  older = await join('web-1');
  stolen = await join('web-2');
});

async function join(id: string, withToken = token): Promise<TestHost> {
  await hub.wall.advance(1_000);
  return joinWith(hub, withToken, id);
}

const report = (body: CompromiseBody = {}, host = 'web-2') => containHost(hub, host, body, operator);
const rotation = (secret = 'api') => findRotation(hub.db, hub.vault, secret);
const statesOf = (row?: Pick<CompromiseAnswer, 'items'>) =>
  Object.fromEntries(row?.items.map(({ id, state }) => [id, state]) ?? []);
const states = async () => statesOf((await listOpenCompromises(hub))[0]);
const NOTHING = { evicted: [], revokedPoolTokens: [], revokedJoinTokens: [], rotated: [] };

it('revokes the pool token and rotates, as the dry run predicts, and changes nothing when repeated', async () => {
  const before = await auditOf(hub);
  const plan = await report({ dryRun: true });
  expect(await auditOf(hub)).toEqual(before);
  expect(plan.changes).toEqual({ ...NOTHING, evicted: ['web-2'], revokedPoolTokens: ['web'], rotated: ['api'] });
  expect((await report()).changes).toEqual(plan.changes);
  expect(await rotation()).toMatchObject({ reason: 'leak', terms: { deadlineMs: hub.clock.now() + 2 * HOUR_MS } });
  expect(await codeOf(stolen.heartbeat(hub))).toBe('unauthenticated');
  expect(await codeOf(join('web-3'))).toBe('unauthenticated');
  expect(await states()).toEqual({ 'pool-token:web': 'open', 'secret:api': 'running' });

  const next = (await issuePoolToken(hub, 'web', {}, operator)).token;
  await join('web-3', next);
  expect((await report()).changes).toEqual(NOTHING);
  expect(await states()).toEqual({ 'pool-token:web': 'done', 'secret:api': 'running' });
  expect([await codeOf(join('web-2', next)), await codeOf(join('web-4', next))]).toEqual(['unauthenticated', 'done']);
  await report({ windowMs: 10 * MINUTE_MS });
  expect(await rotation()).toMatchObject({ to: 2, terms: { deadlineMs: hub.clock.now() + 10 * MINUTE_MS } });
});

it('rotates nothing until each host that joined since is trusted or evicted, also across a restart', async () => {
  const healthy = await join('web-3');
  const intruder = await join('web-4');
  await createSecret(hub, { name: 'extra', usedBy: ['web-1', 'web-4'] }, operator);
  const { items } = await report();
  expect(items.filter(({ join }) => join?.address !== undefined).map(({ name }) => name)).toEqual(['web-3', 'web-4']);
  await report({ trust: ['web-1', 'web-3'] });
  hub = await hub.restart();
  await continueCompromises(hub);
  expect([await rotation(), await codeOf(intruder.heartbeat(hub))]).toEqual([undefined, 'done']);
  await evictHost(hub, 'web-4', false, operator);
  await continueCompromises(await hub.replica('b'));
  await continueCompromises(hub);
  expect([(await rotation())?.to, (await rotation('extra'))?.to]).toEqual([2, 2]);
  expect(await codeOf(healthy.heartbeat(hub))).toBe('done');
});

it.each([
  [null, undefined, 'done'],
  [HOUR_MS, ['api'], 'rotation_running'],
])('a removal lists a rotation only if it prevents a new one (deadline in %s ms)', async (inMs, named, code) => {
  await rotateSecret(hub, { secret: 'api', deadlineMs: inMs && hub.clock.now() + inMs });
  const { rotatingSecrets } = await removeHost(hub, 'web-2', operator);
  const start = rotateSecret(hub, { secret: 'api', reason: 'leak', deadlineMs: hub.clock.now() + DAY_MS });
  expect([rotatingSecrets, await codeOf(start)]).toEqual([named, code]);
  expect(statesOf(await report())).toMatchObject({ 'secret:api': 'running' });
});

it('does not claim that a version has leaked, and asks for a new file for the pool token', async () => {
  await join('web-3');
  const { items } = await report({ dryRun: true });
  expect(items.find(({ kind }) => kind === 'secret')?.text).toContain('may have a version');
  expect(items.find(({ kind }) => kind === 'pool-token')?.next).toContain('--token-out NEW_FILE');
});

it('rotates again when a trusted host turns out to be the intruder', async () => {
  await join('web-3');
  await report({ trust: ['web-3'] });
  await report({ evict: ['web-3'] });
  await hub.wall.advance(HOUR_MS);
  await stepRotation(hub, 'api');
  await continueCompromises(hub);
  expect(await rotation()).toMatchObject({ from: 2, to: 3, reason: 'leak' });
  expect((await report({ evict: ['web-3'] })).changes).toEqual(NOTHING);
});

it('lists an expired host, and prevents its return unless it is trusted', async () => {
  const healthy = await join('web-3');
  const intruder = await join('web-4');
  await runFor(hub, 2 * EXPIRE_AFTER_MS, () => Promise.all([older.heartbeat(hub), stolen.heartbeat(hub)]));
  expect((await report()).items.flatMap((item) => item.join?.status ?? [])).toEqual(['gone', 'gone']);
  await report({ trust: ['web-3'], evict: ['web-4'] });
  expect(await codeOf(recover(hub, intruder))).not.toBe('done');
  expect(await codeOf(recover(hub, healthy))).toBe('done');
});

it('counts from the first join, from --since, or from the beginning if the log lacks the joins', async () => {
  const suspects = async (body: CompromiseBody = {}) =>
    (await report({ ...body, dryRun: true })).items.filter(({ kind }) => kind === 'host').map(({ name }) => name);
  await join('web-3');
  await leave(hub, stolen);
  await join('web-2');
  expect(await suspects()).toEqual(['web-3']);
  expect(await suspects({ since: toTime(hub.clock.now()) })).toEqual([]);
  expect(await suspects({ since: toTime(0) })).toEqual(['web-1', 'web-3']);
  hub.tamper(`delete from audit where action = 'host.joined'`);
  expect(await suspects()).toEqual(['web-1', 'web-3']);
});

it('refuses a wrong request before it changes anything', async () => {
  await join('web-3');
  const before = await auditOf(hub);
  const wrong: [CompromiseBody, string][] = [
    [{ evict: ['web-1'] }, 'compromise_item_unknown'],
    [{ trust: ['web-33'] }, 'compromise_item_unknown'],
    [{ done: ['host:web-3'] }, 'compromise_item_unknown'],
    [{ trust: ['web-3'], evict: ['web-3'] }, 'usage'],
    [{ since: toTime(hub.clock.now() + HOUR_MS) }, 'usage'],
    [{ windowMs: 1 }, 'window_out_of_bounds'],
  ];
  for (const [body, code] of wrong) expect([body, await codeOf(report(body))]).toEqual([body, code]);
  expect(await codeOf(report({}, 'web-22'))).toBe('host_unknown');
  expect(await auditOf(hub)).toEqual(before);
  expect(await codeOf(report({ evict: ['web-3'] }))).toBe('done');
});

it.each<[string, () => Promise<unknown>]>([
  ['evicted', () => evictHost(hub, 'web-2', false, operator)],
  ['banned', () => evictHost(hub, 'web-2', true, operator)],
  ['removed', () => removeHost(hub, 'web-2', operator)],
  ['expired', () => runFor(hub, 2 * EXPIRE_AFTER_MS, () => older.heartbeat(hub))],
  ['damaged', async () => hub.tamper(`update hosts set added_at = 1 where id = 'web-2'`)],
  [
    'purged',
    async () => {
      await leave(hub, stolen);
      await hub.wall.advance(8 * DAY_MS);
      await cleanUpPools(hub);
    },
  ],
])('works for a host that is %s', async (state, end) => {
  await end();
  // A damaged row may have said that the host knows the master key.
  const rotated = [state === 'damaged' ? 'master' : 'api'];
  expect((await report()).changes).toMatchObject({ revokedPoolTokens: ['web'], rotated });
  expect(hub.registry.get('web-2')).toMatchObject({ status: 'evicted', isBanned: true });
  expect((await report()).changes).toEqual(NOTHING);
});

it('gives a switching rotation half the window to finish, unless it is paused, and then starts a leak rotation', async () => {
  const running = await rotateSecret(hub, { secret: 'api' });
  await commitChange(hub, (tx) => updateRotation(tx, hub.vault, { ...running, phase: 'switch' }, 'accept'));
  await pauseRotation(hub, 'api', 'lunch', operator);
  expect(statesOf(await report())['secret:api']).toBe('open');
  expect((await rotation())?.terms.deadlineMs).toBeNull();
  await resumeRotation(hub, 'api', operator);
  await continueCompromises(hub);
  expect(await rotation()).toMatchObject({ to: 2, excluded: [], terms: { deadlineMs: hub.clock.now() + HOUR_MS } });
  await hub.wall.advance(HOUR_MS);
  await stepRotation(hub, 'api');
  await continueCompromises(hub);
  expect(await rotation()).toMatchObject({ to: 3, reason: 'leak', terms: { deadlineMs: hub.clock.now() + HOUR_MS } });
});

it('rotates a secret that the host once had, but no other', async () => {
  await createSecret(hub, { name: 'once', usedBy: ['web-1', 'web-2'] }, operator);
  await createSecret(hub, { name: 'never', usedBy: ['web-1'] }, operator);
  await changeParticipants(hub, 'once', { remove: ['web-2'] }, operator);
  expect((await report()).changes.rotated).toEqual(['api', 'once']);
});

it.each([false, true])('revokes a shared join token, and lists who used it (evicted before: %s)', async (isEvicted) => {
  const shared = (await issueJoinToken(hub, { hosts: 'db-[1-4]' }, operator)).token;
  for (const id of ['db-1', 'db-2', 'db-3']) await join(id, shared);
  if (isEvicted) await evictHost(hub, 'db-2', false, operator);
  const answer = await report({}, 'db-2');
  expect(statesOf(answer)).toEqual({ 'host:db-3': 'open' });
  expect(answer.changes.revokedJoinTokens).toEqual(isEvicted ? [] : ['db-4']);
  expect([await codeOf(join('db-4', shared)), await codeOf(join('web-3'))]).toEqual(['unauthenticated', 'done']);
});

it('lists hosts that join by JWT until the platform has ended the identity', async () => {
  const jwt = {
    issuer: 'https://platform.invalid',
    claims: [{ claim: 'team', values: ['a'] }],
    instanceClaims: ['sub'],
  };
  await addPool(hub, 'vm', { jwt }, operator);
  await changeParticipants(hub, 'api', { add: ['pool:vm'] }, operator);
  const joinByJwt = async (host: string) => {
    await hub.wall.advance(1_000);
    const { hostKey } = createTestHost(host).joinBody(token);
    const pool = await readPool(hub.db, hub.vault, 'vm');
    await admitToPool(hub, { pool, method: 'jwt', host, instance: host, hostKey, from: '192.0.2.7' });
  };
  await joinByJwt('vm.a');
  expect(statesOf(await report({}, 'vm.a'))).toEqual({ 'platform:vm.a': 'open', 'secret:api': 'waiting' });
  await joinByJwt('vm.b');
  expect((await report({ done: ['platform:vm.a'] }, 'vm.a')).changes).toEqual(NOTHING);
  await joinByJwt('vm.c');
  expect((await report({ trust: ['vm.b'] }, 'vm.a')).changes.rotated).toEqual(['api']);
});

it('waits for the login of a store, even after another agent has taken the store over', async () => {
  const store = { uri: 'vault://secret/ci' };
  const tokenFiles: HeartbeatBody['tokenFiles'] = [
    { name: 'ci', secret: 'api', version: 1, revision: 1, digest: null, state: 'reloaded', store },
  ];
  await stolen.heartbeat(hub, { body: { tokenFiles } });
  await evictHost(hub, 'web-2', true, operator);
  const openAccess = { poolTokens: ['web'], stores: [{ host: 'web-2', ...store }] };
  expect([await showAccessOfHost(hub, 'web-2'), await showAccessToSecret(hub, 'api')]).toMatchObject([
    { openAccess },
    { openAccess },
  ]);
  expect(statesOf(await report())).toMatchObject({ 'store:web-2/ci': 'open', 'secret:api': 'waiting' });
  await older.heartbeat(hub, { body: { tokenFiles } });
  expect(await states()).toMatchObject({ 'store:web-2/ci': 'done', 'secret:api': 'waiting' });
  expect((await report({ done: ['store-login:web-2/ci'] })).changes.rotated).toEqual(['api']);
});

it('waits for the login and the move of an issuer, and shows why its secret cannot start', async () => {
  await setIssuer(hub, 'db', { host: 'web-2', value: 'p'.repeat(40), usedBy: ['web-1'] }, operator);
  expect((await report()).changes.rotated).toEqual(['api']);
  await setIssuer(hub, 'db', { host: 'web-1' }, operator);
  expect(await states()).toMatchObject({ 'issuer-login:db': 'open', 'issuer:db': 'done', 'secret:db': 'waiting' });
  const { items } = await report({ done: ['issuer-login:db'] });
  expect(items.find(({ id }) => id === 'secret:db')).toMatchObject({
    state: 'open',
    text: expect.stringContaining('has no current report from the issuer'),
  });
});

it('retires the old master key before it rotates tokens', async () => {
  await addExisting(hub, 'old');
  await changeParticipants(hub, 'api', { add: ['old'] }, operator);
  expect(statesOf(await report({}, 'old'))).toEqual({ 'secret:master': 'running', 'secret:api': 'waiting' });
  await hub.wall.advance(2 * HOUR_MS);
  await continueCompromises(hub);
  expect([(await rotation('master'))?.to, (await rotation())?.to]).toEqual([2, 2]);
});

it('rotates the master key only once no pin rests on first use', async () => {
  await addExisting(hub, 'old');
  const other = await addExisting(hub, 'other');
  const publish = () => other.heartbeat(hub, { bearer: attackerBearer(hub, 'other', 1, 1) });
  await publish();
  await hub.wall.advance(DAY_MS);
  await publish();
  await acceptFirstUse(hub, { on: true, exposed: 1, until: toTime(hub.clock.now() + DAY_MS) }, operator);
  const waiting = { 'pins:first-use': 'open', 'secret:master': 'waiting' };
  expect(statesOf(await report({}, 'old'))).toEqual(waiting);
  await publish();
  expect(await states()).toEqual(waiting);
  await confirmPin(hub, 'other', other.key.public.fingerprint, operator);
  expect((await report({}, 'old')).changes.rotated).toEqual(['master']);
});

it('lists certificates until they expire, and audits the whole list', async () => {
  const added = await addHost(hub, { host: 'tls' }, operator);
  await joinHost(hub, joinBodyWith(createTestHost('tls'), added.token ?? '', newRequest('tls').csr), '192.0.2.1');
  expect(statesOf(await report({}, 'tls'))).toEqual({ 'certificates:tls': 'running' });
  await hub.wall.advance(hub.settings.certificateLifetimeMs + HOUR_MS);
  await continueCompromises(hub);
  expect(await listOpenCompromises(hub)).toEqual([]);
  expect((await auditOf(hub)).filter((line) => line.startsWith('compromise.'))).toEqual(
    ['reported', 'item_added', 'item_done', 'ended'].map((action) => `compromise.${action} tls done`),
  );
});

it('leaves a reinstalled host alone while the list is finished, and can report it again', async () => {
  await report();
  await unbanHost(hub, 'web-2', operator);
  await createTestHost('web-2').rejoin(hub);
  expect((await report({ done: ['pool-token:web'] })).changes).toEqual(NOTHING);
  expect(await report({ dryRun: true })).toMatchObject({ hasRejoined: true, changes: { evicted: ['web-2'] } });
});

it.each([
  ['open', []],
  ['finished', ['pool-token:web', 'secret:api']],
])('continues a list that is %s, and locks out the reinstalled host only on request', async (_state, done) => {
  const { reportedAt } = await report({ again: false, done });
  await hub.wall.advance(MINUTE_MS);
  await unbanHost(hub, 'web-2', operator);
  const reinstalled = createTestHost('web-2');
  await reinstalled.rejoin(hub);
  const continued = { reportedAt, changes: NOTHING, isSpared: true, mayMeanNewMachine: true };
  for (const dryRun of [true, false]) expect(await report({ again: false, dryRun })).toMatchObject(continued);
  const decided = await report({ again: false, trust: ['web-1'] });
  expect(decided).toMatchObject({ ...continued, mayMeanNewMachine: done.length > 0 });
  const since = toTime(hub.clock.now());
  expect(await codeOf(report({ again: false, since }))).toBe('usage');
  expect(await codeOf(reinstalled.heartbeat(hub))).toBe('done');

  const second = await report({ again: true, since, trust: ['web-1'] });
  expect(second).toMatchObject({ reportedAt: since, isSpared: false, changes: { evicted: ['web-2'] } });
  expect(await codeOf(reinstalled.heartbeat(hub))).toBe('unauthenticated');
  expect((await report({ again: true })).changes).toEqual(NOTHING);
});

it('shows a damaged list, and replaces it', async () => {
  await joinNew(hub, 'plain');
  await report({}, 'plain');
  hub.tamper(`update meta set value = '{}' where key = 'compromise plain'`);
  expect(await states()).toEqual({ 'list:plain': 'open' });
  await report({}, 'plain');
  expect(await states()).toEqual({});
});

it('leaves pools alone that only match the id of a host without a recorded join', async () => {
  const revokedFor = async (id: string) => (await report({ dryRun: true }, id)).changes.revokedPoolTokens;
  await addExisting(hub, 'web-old');
  await removeHost(hub, 'web-old', operator);
  expect(await revokedFor('web-old')).toEqual([]);
  for (const id of ['web-db', 'web-out']) await joinNew(hub, id);
  await evictHost(hub, 'web-out', false, operator);
  await removeHost(hub, 'web-2', operator);
  hub.tamper(`delete from audit where action in ('host.joined', 'host.added')`);
  expect(await Promise.all(['web-db', 'web-out', 'web-1', 'web-2'].map(revokedFor))).toEqual([
    [],
    [],
    ['web'],
    ['web'],
  ]);
});

it('keeps a pool token that revoked the earlier ones after the host was locked out', async () => {
  await evictHost(hub, 'web-2', false, operator);
  await hub.wall.advance(1_000);
  await issuePoolToken(hub, 'web', {}, operator);
  expect((await report({ dryRun: true })).changes.revokedPoolTokens).toEqual(['web']);
  const next = (await issuePoolToken(hub, 'web', { overlapMs: 0 }, operator)).token;
  await join('web-3', next);
  expect(statesOf(await report())).toEqual({ 'secret:api': 'running' });
  expect(await codeOf(join('web-4', next))).toBe('done');
  expect((await report({}, 'web-1')).changes.revokedPoolTokens).toEqual(['web']);
});

it.each([
  [{ use: 'fixed' }, '--done secret:api'],
  [{ expires: 'never' }, 'revoke the old key'],
] as const)('promises no rotation of a secret with %j, and leaves it to a person', async (declared, advice) => {
  await declareSecret(hub, 'api', declared, operator);
  const { changes, items } = await report({ dryRun: true });
  expect(changes.rotated).toEqual([]);
  expect(items).toContainEqual(expect.objectContaining({ state: 'open', next: expect.stringContaining(advice) }));
  await report();
  expect(statesOf(await report({ done: ['secret:api'] }))).toMatchObject({ 'secret:api': 'done' });
});
