import { copyFileSync, rmSync } from 'node:fs';
import { HOSTS_RETURN_MS, type ListKind, listKinds } from '@rollcall/core/internal/signed-lists';
import { returnWaitMs } from '@rollcall/core/internal/turnover';
import type { RevocationList } from '@rollcall/core/keys';
import type { HeartbeatAnswer } from '@rollcall/protocol';
import { generateP256KeyPair } from '@rollcall/protocol/adapters/random';
import { readCrlSerials } from '@rollcall/x509/internal/crl';
import { beforeEach, expect, it } from 'vitest';
import { findHost } from '../../fleet/hosts/host-rows.ts';
import { addWebPool, joinWith, leave, recover } from '../../fleet/pools/pool.fixture.ts';
import { joinNew, type TestHost } from '../../host.fixture.ts';
import { codeOf, createTestHub, DAY_MS, operator, type TestHub } from '../../hub.fixture.ts';
import { requestAuthority } from '../../keys/authority/authority-request.ts';
import { signOffline } from '../../keys/authority/sign-offline.ts';
import { certify, leafOf, newRequest, proofBody } from '../../keys/certificates/certificate.fixture.ts';
import { signPending } from '../../keys/hub-keys/rotate-hub-keys.fixture.ts';
import { activateHubKeys, createHubKeys } from '../../keys/hub-keys/rotate-hub-keys.ts';
import { listInformedHolders } from '../../secrets/assignments/hosts-ahead.ts';
import { containHost } from '../contain/contain-host.ts';
import { describeRequest, listOpenCompromises } from '../contain/show-compromises.ts';
import { addOperator, removeOperator } from '../manage-access/manage-operators.ts';
import { evictHost, removeHost } from '../manage-hosts/end-host.ts';
import { resumeHost, suspendHost, unbanHost } from '../manage-hosts/suspend-host.ts';
import { issuePoolToken } from '../manage-pools/issue-pool-token.ts';
import { importToken } from '../rotate/rotation.fixture.ts';
import { startRotation } from '../rotate/rotation.ts';
import { acceptRestore, showRestore } from './accept-restore.ts';

type Lists = Pick<HeartbeatAnswer, ListKind>;

let hub: TestHub;
let [a, b, c] = [] as unknown as [TestHost, TestHost, TestHost];
let poolToken: string;

beforeEach(async () => {
  hub = await createTestHub();
  [a, b, c] = [await joinNew(hub, 'a'), await joinNew(hub, 'b'), await joinNew(hub, 'c')];
  poolToken = await addWebPool(hub);
  await importToken(hub);
  for (const name of ['ci', 'ops']) await addOperator(hub, name, 'admin', operator);
  for (const host of [a, b, c, a, b, c]) await beat(host);
  backUp();
});

function backUp(): void {
  rmSync(`${hub.file}.backup`, { force: true });
  hub.tamper(`vacuum into '${hub.file}.backup'`);
}

async function restore({ keepsRecord = false, accepts = true } = {}): Promise<void> {
  await hub.db.destroy();
  for (const suffix of ['-wal', '-shm']) rmSync(hub.file + suffix, { force: true });
  copyFileSync(`${hub.file}.backup`, hub.file);
  if (!keepsRecord) hub.trustStorage.bytes = undefined;
  hub = await hub.restart();
  if (accepts) await acceptRestore(hub, operator);
}

/** Reports these lists, shows them if the hub asks, and returns the hub's. */
async function beat(host: TestHost, held: Lists = {}, on: TestHub = hub): Promise<Lists> {
  await on.revocations.update();
  const each = <T>(read: (signed: NonNullable<Lists[ListKind]>) => T): Record<string, T> =>
    Object.fromEntries(listKinds.flatMap((kind) => (held[kind] ? [[kind, read(held[kind])]] : [])));
  const lists = each(({ statement, list }) => ({
    epoch: (statement as { epoch: number }).epoch,
    sequence: (JSON.parse(list) as RevocationList).sequence,
  }));
  const body = { revocations: 0, lists, bundle: on.authorities.bundleId };
  const answer = await host.heartbeat(on, { body });
  if (answer.showLists === undefined) return answer;
  expect([answer.revocations, answer.lockouts]).toEqual([undefined, undefined]);
  return host.heartbeat(on, { body: { ...body, shownLists: each((signed) => JSON.stringify(signed)) } });
}

const issue = async (host: TestHost): Promise<string> =>
  leafOf(await certify(hub, proofBody(hub, host, newRequest().csr, { use: 'caller' }))).serial;
const issuersOf = ({ revocations }: Lists): RevocationList['issuers'] =>
  (JSON.parse(revocations?.list ?? '') as RevocationList).issuers;
const isInCrl = (lists: Lists, serial: string): boolean =>
  issuersOf(lists).some(({ crl }) => readCrlSerials(Buffer.from(crl, 'base64url'))(serial));
const statusOf = async (id: string): Promise<string | undefined> => (await findHost(hub.db, hub.vault, id))?.status;

it.each([false, true])('recovers a ban and its certificate; trust record: %s', async (keepsRecord) => {
  const serial = await issue(b);
  await evictHost(hub, 'b', true, operator);
  const held = await beat(a);
  await restore({ keepsRecord, accepts: false });
  expect(isInCrl(await beat(a, held), serial)).toBe(true);
  const lockouts = [{ host: 'b', state: 'banned' }];
  expect((await showRestore(hub)).shown).toMatchObject({ reported: 1, certificates: 1, lockouts });
  await acceptRestore(hub, operator);
  hub = await hub.restart();
  expect(await findHost(hub.db, hub.vault, 'b')).toMatchObject({ status: 'evicted', banned: 1 });
  expect([await codeOf(issue(b)), await codeOf(issue(c))]).toEqual(['challenge_unopenable', 'done']);
  expect(await codeOf(beat(b))).toBe('unauthenticated');
  expect(isInCrl(await beat(c, {}, await hub.replica('other')), serial)).toBe(true);
});

it.each([false, true])(
  'repeats a ban from the trust record alone, unless it was lifted; evicted in the backup: %s',
  async (wasEvicted) => {
    if (wasEvicted) for (const id of ['b', 'c']) await evictHost(hub, id, false, operator);
    backUp();
    for (const id of ['b', 'c']) await evictHost(hub, id, true, operator);
    await unbanHost(hub, 'c', operator);
    await restore({ keepsRecord: true });
    expect(await findHost(hub.db, hub.vault, 'b')).toMatchObject({ status: 'evicted', banned: 1 });
    expect(await findHost(hub.db, hub.vault, 'c')).toMatchObject({ status: 'evicted', banned: 0 });
  },
);

it('ignores a changed list, and accepts the signed one', async () => {
  await removeHost(hub, 'b', operator);
  const held = await beat(a);
  await restore();
  const lockouts = { statement: held.lockouts?.statement, list: held.lockouts?.list.replace('"b"', '"c"') ?? '' };
  expect(await beat(a, { lockouts })).toHaveProperty('revocations');
  expect([await statusOf('b'), await statusOf('c')]).toEqual(['active', 'active']);
  await beat(a, held);
  expect([await statusOf('b'), await statusOf('c')]).toEqual(['removed', 'active']);
});

it('repeats a suspension when its host returns, and no later list undoes a resume', async () => {
  const serial = await issue(b);
  await suspendHost(hub, 'b', operator);
  const held = await beat(a);
  await evictHost(hub, 'c', false, operator);
  const later = await beat(a);
  await restore();
  expect(isInCrl(await beat(a, held), serial)).toBe(true);
  expect([await codeOf(beat(b)), isInCrl(await beat(a), serial)]).toEqual(['unauthenticated', true]);
  await resumeHost(hub, 'b', operator);
  expect([isInCrl(await beat(a, later), serial), await codeOf(beat(b))]).toEqual([false, 'done']);
});

it('does not repeat a suspension that a later list has lifted', async () => {
  const serial = await issue(b);
  await suspendHost(hub, 'b', operator);
  const old = await beat(a);
  await resumeHost(hub, 'b', operator);
  const latest = await beat(b);
  await restore();
  await beat(a, old);
  expect(isInCrl(await beat(b, latest), serial)).toBe(false);
  await hub.wall.advance(HOSTS_RETURN_MS);
  expect([isInCrl(await beat(a, old), serial), await statusOf('b')]).toEqual([false, 'active']);
});

it('keeps out evicted pool hosts that the backup lacks, but not one that has left or was added again', async () => {
  for (const id of ['web-1', 'web-2', 'web-3']) {
    await joinWith(hub, poolToken, id);
    await evictHost(hub, id, false, operator);
  }
  await leave(hub, await joinWith(hub, poolToken, 'web-4'));
  const removed = await joinWith(hub, poolToken, 'web-5');
  const healthy = await joinWith(hub, poolToken, 'web-6');
  await removeHost(hub, 'web-5', operator);
  const held = await beat(a);
  await restore();
  await joinWith(hub, poolToken, 'web-1');
  await joinNew(hub, 'web-3');
  await beat(a, held);
  expect(await codeOf(joinWith(hub, poolToken, 'web-2'))).toBe('unauthenticated');
  expect(await codeOf(joinWith(hub, poolToken, 'web-4'))).toBe('done');
  expect([await codeOf(recover(hub, removed)), await codeOf(recover(hub, healthy))]).toEqual([
    'challenge_unopenable',
    'done',
  ]);
  await hub.wall.advance(HOSTS_RETURN_MS);
  await beat(a, held);
  expect(await Promise.all(['web-1', 'web-2', 'web-3'].map(statusOf))).toEqual(['evicted', 'evicted', 'active']);
  await removeHost(hub, 'web-2', operator);
  expect(await codeOf(joinWith(hub, poolToken, 'web-2'))).toBe('done');
});

it('does not let `host add` lift a ban that the backup lacks', async () => {
  await joinNew(hub, 'd');
  await evictHost(hub, 'd', true, operator);
  const held = await beat(a);
  await restore();
  const added = await joinNew(hub, 'd');
  await beat(a, held);
  expect(await codeOf(beat(added))).toBe('unauthenticated');
  expect(await findHost(hub.db, hub.vault, 'd')).toMatchObject({ status: 'evicted', banned: 1 });
});

it('revokes a pool token and an operator again', async () => {
  await issuePoolToken(hub, 'web', { overlapMs: 0 }, operator);
  await removeOperator(hub, 'ci', operator);
  const held = await beat(a);
  await restore();
  expect(await codeOf(joinWith(hub, poolToken, 'web-1'))).toBe('done');
  await beat(a, held);
  expect(await codeOf(joinWith(hub, poolToken, 'web-2'))).toBe('unauthenticated');
  expect(await hub.db.selectFrom('operators').select('name').execute()).toEqual([{ name: 'ops' }]);
  expect((await showRestore(hub)).shown?.credentials).toEqual(['pool web', 'operator ci']);
});

it('lists a lost intermediate with its CRL until its certificates have expired', async () => {
  const { request } = await requestAuthority(hub, operator);
  const ports = { random: hub.random, nowMs: hub.clock.now(), generateKeyPair: generateP256KeyPair };
  const { chain } = signOffline(request, { trustDomain: 'fleet.example' }, ports);
  await startRotation(hub, { secret: 'authority', chain, reason: 'planned', exclude: [], deadlineMs: null }, operator);
  const held = await beat(a);
  const [restored, lost] = issuersOf(held);
  await hub.wall.advance(1_000);
  await restore();
  expect(issuersOf(await beat(a, held))).toEqual([{ ...lost, lost: 'in_use' }, restored]);
  for (const host of [b, c]) await beat(host);
  expect(issuersOf(await beat(a))[0]?.lost, 'pool hosts may be on their way').toBe('in_use');
  await hub.wall.advance(returnWaitMs(0));
  expect(issuersOf(await beat(a))).toEqual([{ ...lost, lost: 'replaced' }, restored]);
  await hub.wall.advance(2 * DAY_MS);
  expect(issuersOf(await beat(a))).toEqual([restored]);
});

it('gives a new host no token while the others are silent or ahead, until most agree with the hub', async () => {
  await restore();
  const joined = await joinNew(hub, 'new');
  const hasTokenAfter = async (ms: number): Promise<boolean> => {
    await hub.wall.advance(ms);
    await joined.heartbeat(hub);
    return joined.tokens.has('fleet');
  };
  expect(await hasTokenAfter(0)).toBe(false);
  await a.heartbeat(hub, { body: { held: { fleet: { epoch: 1, revision: 9 } } } });
  expect(await hasTokenAfter(HOSTS_RETURN_MS)).toBe(false);
  expect((await listInformedHolders(hub, 'fleet')).map(({ id }) => id)).toEqual(['a', 'b', 'c']);
  for (const host of [b, c]) await host.heartbeat(hub);
  expect(await hasTokenAfter(1_000)).toBe(true);
});

it.each([false, true])(
  'admits the successors of removed pool hosts, unless they were ended too; trust record: %s',
  async (keepsRecord) => {
    const ids = ['web-early', 'web-late', 'web-evicted', 'web-suspended', 'web-frozen', 'web-accepted'];
    const hosts: TestHost[] = [];
    for (const id of ids) hosts.push(await joinWith(hub, poolToken, id));
    await removeHost(hub, 'web-early', operator);
    await evictHost(hub, 'web-evicted', false, operator);
    await beat(a);
    backUp();
    for (const id of ids.slice(1)) await removeHost(hub, id, operator);
    await beat(a);
    for (const id of ids) hosts.push(await joinWith(hub, poolToken, id));
    await suspendHost(hub, 'web-suspended', operator);
    const held = await beat(a);
    await restore({ keepsRecord, accepts: false });
    await removeHost(hub, 'web-frozen', operator);
    await acceptRestore(hub, operator);
    await evictHost(hub, 'web-accepted', false, operator);
    await beat(a, held);
    const back: TestHost[] = [];
    for (const host of hosts) if ((await codeOf(recover(hub, host))) === 'done') back.push(host);
    expect(back.map((host) => hosts.indexOf(host) - ids.length)).toEqual([0, 1, 2]);
    hub = await hub.restart();
    for (const host of back) expect(await codeOf(beat(host, held))).toBe('done');
  },
);

const requests = async (): Promise<string[]> =>
  (await listOpenCompromises(hub)).flatMap((row) => describeRequest(row) ?? []);

it('suspends and names hosts that joined with a revoked pool token before any host showed that', async () => {
  await restore();
  const earlier = await joinWith(hub, poolToken, 'web-0');
  await hub.wall.advance(DAY_MS);
  backUp();
  await issuePoolToken(hub, 'web', { overlapMs: 0 }, operator);
  const held = await beat(a);
  await evictHost(hub, 'c', false, operator);
  const later = await beat(a);
  await restore();
  const own = await joinWith(hub, poolToken, 'web-1');
  const intruder = await joinWith(hub, poolToken, 'web-2');
  await leave(hub, intruder, { keepsKey: true });
  const healthy = await joinWith(hub, (await issuePoolToken(hub, 'web', { overlapMs: 0 }, operator)).token, 'web-3');
  await beat(a, held);
  expect([await codeOf(beat(own)), await codeOf(recover(hub, intruder))]).toEqual([
    'unauthenticated',
    'unauthenticated',
  ]);
  expect(await requests()).toEqual(
    ['web-1', 'web-2'].map((id) => expect.stringContaining(`rollcall host resume ${id}`)),
  );
  await resumeHost(hub, 'web-1', operator);
  expect((await containHost(hub, 'web-2', {}, operator)).changes.evicted).toEqual(['web-2']);
  await beat(b, later);
  for (const host of [earlier, own, healthy]) expect(await codeOf(beat(host))).toBe('done');
  expect(await requests()).toEqual([]);
});

it.each([false, true])('asks operators to repeat a lost compromise report; trust record: %s', async (keepsRecord) => {
  await evictHost(hub, 'b', true, operator);
  await beat(a);
  backUp();
  await joinWith(hub, poolToken, 'web-1');
  await evictHost(hub, 'c', true, operator);
  for (const id of ['b', 'web-1']) await containHost(hub, id, {}, operator);
  const held = await beat(a);
  await restore({ keepsRecord, accepts: false });
  await beat(a, held);
  await acceptRestore(hub, operator);
  expect(await requests()).toEqual(
    ['b', 'web-1'].map((id) => expect.stringContaining(`rollcall host compromised ${id}\` again`)),
  );
  expect((await containHost(hub, 'web-1', { done: ['report:web-1'] }, operator)).changes.rotated).toEqual([]);
  expect(await containHost(hub, 'b', { dryRun: true }, operator)).not.toHaveProperty('hasRejoined');
  expect((await containHost(hub, 'b', {}, operator)).changes.rotated).toEqual(['fleet']);
  await hub.wall.advance(HOSTS_RETURN_MS);
  await beat(a, held);
  expect([await requests(), await statusOf('web-1')]).toEqual([[], 'evicted']);
});

it('accepts a compromise report about a pool host that the restore has lost', async () => {
  const stolen = await joinWith(hub, poolToken, 'web-1');
  await restore();
  expect(await codeOf(containHost(hub, 'db-1', {}, operator))).toBe('host_unknown');
  expect(await containHost(hub, 'web-1', { dryRun: true }, operator)).toMatchObject({ isUnknown: true });
  expect((await containHost(hub, 'web-1', {}, operator)).changes).toMatchObject({
    revokedPoolTokens: ['web'],
    rotated: ['fleet'],
  });
  expect(await codeOf(recover(hub, stolen))).toBe('challenge_unopenable');
});

it('recovers lockouts that a lost hub key has signed, but not those of a key that it has replaced', async () => {
  const rotateTo = async (serial: number): Promise<void> => {
    await createHubKeys(hub, operator);
    await activateHubKeys(hub, signPending(hub, serial), operator);
  };
  await evictHost(hub, 'b', false, operator);
  const byReplaced = await beat(a);
  await rotateTo(2);
  const byLost = await beat(a);
  await restore();
  await rotateTo(3);
  await beat(a, byReplaced);
  expect(await statusOf('b')).toBe('active');
  await beat(a, byLost);
  expect(await statusOf('b')).toBe('evicted');
  const position = { epoch: hub.epoch, sequence: hub.revocations.list.lockouts?.sequence ?? 0 };
  for (const hasFormerKey of [false, true])
    expect(
      'lockouts' in (await a.heartbeat(hub, { body: { lists: { lockouts: { ...position, hasFormerKey } } } })),
    ).toBe(hasFormerKey);
});
