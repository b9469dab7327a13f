import { utf8 } from '@rollcall/core/bytes';
import { dependentId } from '@rollcall/core/internal/dependents';
import { templatesOf } from '@rollcall/core/wording';
import type { HeartbeatBody } from '@rollcall/protocol';
import { beforeEach, describe, expect, it } from 'vitest';
import { addWebPool, EXPIRE_AFTER_MS, joinWith, leave, recover, runFor } from '../../fleet/pools/pool.fixture.ts';
import { readPool, writePool } from '../../fleet/pools/pool-rows.ts';
import type { TestHost } from '../../host.fixture.ts';
import { auditOf, codeOf, createTestHub, HOUR_MS, MINUTE_MS, operator, type TestHub } from '../../hub.fixture.ts';
import { evictHost, removeHost } from '../../operations/manage-hosts/end-host.ts';
import { suspendHost } from '../../operations/manage-hosts/suspend-host.ts';
import { setPool } from '../../operations/manage-pools/manage-pools.ts';
import { changeParticipants } from '../../operations/manage-secrets/create-secret.ts';
import { deleteSecret } from '../../operations/manage-secrets/delete-secret.ts';
import { acceptUnverified } from '../../operations/rotate/accept-unverified.ts';
import { observeRotations } from '../../operations/rotate/observe-rotations.ts';
import { retireDependents } from '../../operations/rotate/retire-dependents.ts';
import { importToken, probeHub, rotateSecret } from '../../operations/rotate/rotation.fixture.ts';
import { advanceRotation, rollBackRotation, stepRotations } from '../../operations/rotate/rotation.ts';
import { showRotation } from '../../operations/rotate/show-rotation.ts';
import { startRehearsal } from '../../operations/schedule/rehearse.ts';
import { expireSilentHosts } from '../../operations/turnover/expire-hosts.ts';
import { commitChange } from '../../transactions/refresh.ts';
import { digestsOf } from '../assignments/value-digests.ts';
import { listDependents, listUnhealthyDependents } from './list-dependents.ts';

const URI = 'vault://secret/ci';
type Role = 'service' | 'store' | 'nothing';
type Case = [string, () => Promise<unknown>];

let hub: TestHub;
let token: string;
let running: Map<TestHost, Role>;
/** The host that is lost. */
let lost: TestHost;

async function setUp(role: Role): Promise<() => Promise<void>> {
  hub = await createTestHub({ settings: { quietWindowMs: 20_000 }, ask: { replica: (text) => probeHub(hub, text) } });
  token = await addWebPool(hub);
  await importToken(hub, ['pool:web']);
  running = new Map();
  await launch('web-1', 'service');
  lost = await launch('web-2', role);
  await pass(10_000);
  running.delete(lost);
  return () => hub.close();
}

async function launch(id: string, role: Role): Promise<TestHost> {
  const host = await joinWith(hub, token, id);
  running.set(host, role);
  return host;
}

function reportOf(host: TestHost, role: Role): Partial<HeartbeatBody> {
  const secret = 'fleet';
  const { revision = 0, accept = [], refuse = [], send: version = null } = host.tokens.get(secret) ?? {};
  if (role === 'nothing') return {};
  if (role === 'store') {
    const [digest = null] = digestsOf(
      hub,
      { id: host.id, incarnation: 1, master: 1 },
      secret,
      utf8(host.tokenText(secret)),
    );
    const store = { uri: URI, site: host.id === 'web-abroad' ? 'second' : 'first' };
    const file = { name: 'ci', secret, version, revision, digest, checksTokens: false, store };
    return { tokenFiles: [{ ...file, state: 'reloaded' }] };
  }
  const accepts = accept.map((one) => one.version);
  const refuses = refuse.map((one) => one.version);
  const probe = { secret, revision, accepts, refuses, randomRefused: true, at: new Date(0).toISOString() };
  const usage = {
    secret,
    counter: host.instance,
    uses: accepts.map((one) => ({ version: one, count: 0 })),
    samples: [],
  };
  return { services: [{ name: 'api', secret, probe, usage }] };
}

function pass(ms: number): Promise<void> {
  return runFor(hub, ms, async () => {
    for (const [host, role] of [...running, ...running]) await host.heartbeat(hub, { body: reportOf(host, role) });
    do await observeRotations(hub, new AbortController().signal);
    while (await stepRotations(hub));
  });
}

/** The phase after a minute, and what it names. Items that stop nothing are in parentheses. */
async function settle(): Promise<string[]> {
  await pass(MINUTE_MS);
  const { rotation, unverified = [] } = await showRotation(hub, 'fleet');
  return [rotation.phase, ...unverified.map(({ code, accepted }) => (accepted === undefined ? code : `(${code})`))];
}

const unhealthy = async (at = hub) =>
  (await listUnhealthyDependents(at, at.db)).map((one) => `${dependentId(one)} ${one.problem}`);
const retire = (...dependents: string[]) => retireDependents(hub, 'fleet', { dependents, reason: 'gone' }, operator);
const start = () => rotateSecret(hub, { secret: 'fleet', auto: 'to_disable', batch: 10 });
const advance = () => advanceRotation(hub, 'fleet', undefined, operator);
const expire = () => pass(EXPIRE_AFTER_MS + MINUTE_MS);
const remove = () => removeHost(hub, lost.id, operator);
const evict = () => evictHost(hub, lost.id, false, operator);

describe('a store', () => {
  beforeEach(() => setUp('store'));

  it('only warns on a hub from 0.3.0, until that hub opts in', async () => {
    await hub.db.deleteFrom('meta').where('key', '=', 'strict_dependents').execute();
    await remove();
    await start();
    expect(await settle()).toEqual(['observe', '(store_orphaned)']);
    Object.assign(hub.settings, { unverified: 'stop' });
    expect(await settle()).toEqual(['observe', 'store_orphaned']);
  });

  it.each<Case>([
    ['removed', remove],
    ['evicted', evict],
  ])('of a host that is %s is not taken over by the writer of its namesake at another site', async (_how, lose) => {
    await launch('web-abroad', 'store');
    await lose();
    await pass(10_000);
    expect(await unhealthy()).toEqual(['web-2/ci store_orphaned']);
    await launch('web-3', 'store');
    await pass(10_000);
    expect(await unhealthy()).toEqual([]);
  });

  it.each<Case>([
    ['its host is removed', remove],
    ['its host is evicted', evict],
    ['its host is evicted and removed', () => evict().then(remove)],
    ['its host leaves', () => leave(hub, lost, reportOf(lost, 'store'))],
    ['its host expires', expire],
    ['its host moves out of the pool', () => setPool(hub, 'web', { removeHosts: [lost.id] }, operator)],
    ['its host is reinstalled without it', () => lost.rejoin(hub).then(() => lost.heartbeat(hub))],
    ['its agent stops reporting it', () => lost.heartbeat(hub)],
  ])('stays when %s, until it is retired', async (_how, lose) => {
    expect(await codeOf(retire(URI))).toBe('dependent_attended');
    await lose();
    hub = await hub.restart();
    expect(await codeOf(retire(URI, 'vault://other'))).toBe('dependent_unknown');
    expect(await unhealthy()).toEqual(['web-2/ci store_orphaned']);
    await retire('web-2/ci');
    expect(await auditOf(hub)).toContain('secret.dependents_retired fleet done');
    await codeOf(remove());
    expect(await unhealthy()).toEqual([]);
  });

  it('stops the rotation until another agent takes it over', async () => {
    await start();
    await remove();
    expect(await settle()).toEqual(['observe', 'store_orphaned']);
    const heir = await launch('web-3', 'store');
    expect(await settle()).toEqual(['observe']);
    // The store has the new version now, so only a rollback would harm it.
    running.delete(heir);
    await removeHost(hub, heir.id, operator);
    expect([await settle(), await unhealthy()]).toEqual([['observe'], ['web-3/ci store_orphaned']]);
    await rollBackRotation(hub, 'fleet', 'test', operator);
    expect(await settle()).toEqual(['reverting', 'store_orphaned']);
  });

  it('is named by a rotation that excludes its suspended host', async () => {
    await suspendHost(hub, lost.id, operator);
    await rotateSecret(hub, { secret: 'fleet', auto: 'to_disable', exclude: [lost.id] });
    expect(await settle()).toEqual(['observe', '(store_excluded)']);
  });

  it.each(['host_offline', 'store_excluded'])('can be taken over, says the advice for %s', async (code) => {
    await pass(MINUTE_MS);
    await rotateSecret(hub, { secret: 'fleet', auto: 'to_disable', exclude: code === 'host_offline' ? [] : [lost.id] });
    await settle();
    const { blockers, unverified = [] } = await showRotation(hub, 'fleet');
    expect([...blockers, ...unverified]).toContainEqual(expect.objectContaining({ code, place: URI }));
    expect(templatesOf({ code, names: [], place: URI })[1]).toContain('take over the store');
  });

  it('is kept by a replica that never heard from the host', async () => {
    const other = await hub.replica('b');
    await removeHost(other, lost.id, operator);
    await hub.registry.catchUp();
    expect([await unhealthy(), await unhealthy(other)]).toEqual(Array(2).fill(['web-2/ci store_orphaned']));
    await other.close();
  });

  it.each(['list', 'report'])('counts a damaged %s as a gap, until an operator retires it', async (what) => {
    if (what === 'report') hub.tamper("update host_reports set report = '{}' where host = 'web-2'");
    hub = await hub.restart();
    await remove();
    if (what === 'list') hub.tamper("update meta set value = '[]' where key = 'orphans fleet'");
    await start();
    expect(await settle()).toEqual(['accept', 'dependents_forgotten']);
    await retire('unlisted');
    expect(await settle()).toEqual(['observe']);
  });

  it('ends with its secret', async () => {
    running.set(lost, 'nothing');
    await changeParticipants(hub, 'fleet', { remove: ['pool:web'] }, operator);
    await pass(10_000);
    expect(await unhealthy()).toEqual(['web-2/ci store_orphaned']);
    await deleteSecret(hub, 'fleet', operator);
    expect(await listDependents(hub, hub.db, 'fleet')).toEqual([]);
  });
});

describe('a service', () => {
  beforeEach(() => setUp('service'));

  it.each<Case>([
    ['its agent returns', () => recover(hub, lost).then(() => running.set(lost, 'service'))],
    ['its host returns without it', () => recover(hub, lost).then(() => running.set(lost, 'nothing'))],
    ['it is retired', () => retire('pool:web/api')],
    ['its host is removed', remove],
  ])('stops the switch until %s', async (_what, fix) => {
    await expire();
    await start();
    expect([await settle(), await unhealthy()]).toEqual([
      ['accept', 'service_vanished'],
      ['web-2/api service_vanished'],
    ]);
    await fix();
    expect([await settle(), await unhealthy()]).toEqual([['observe'], []]);
  });

  it.each<Case>([
    ['an orderly leave', () => leave(hub, lost, reportOf(lost, 'service'))],
    ['an eviction', evict],
    ['`pool expire`', () => pass(MINUTE_MS).then(() => expireSilentHosts(hub, 'web', operator))],
  ])('ends with %s', async (_what, end) => {
    await end();
    expect((await listDependents(hub, hub.db, 'fleet')).map(dependentId)).toEqual(['web-1/api']);
  });

  it.each<Case>([
    ['the rule warn', () => setPool(hub, 'web', { vanishedHosts: 'warn' }, operator)],
    [
      'an accepted risk',
      () =>
        acceptUnverified(
          hub,
          'fleet',
          { code: 'hosts_vanished', who: ['all'], inAdvance: true, reason: 'spot' },
          operator,
        ),
    ],
    ['an acceptance', () => acceptUnverified(hub, 'fleet', { code: 'hosts_vanished', reason: 'spot' }, operator)],
    [
      'no rule, as in 0.3.0',
      () =>
        commitChange(hub, async (tx) =>
          writePool(tx, hub.vault, { ...(await readPool(tx, hub.vault, 'web')), vanishedHosts: undefined }),
        ),
    ],
  ])('is only named in a pool with %s, and ends with the rotation', async (_what, choose) => {
    await choose();
    await expire();
    await start();
    expect([await settle(), await unhealthy()]).toEqual([['observe', '(service_vanished)'], []]);
    await advance();
    expect(await settle()).toEqual(['done']);
    expect(await auditOf(hub)).toContain('secret.dependents_retired fleet done');
  });

  it('keeps a rehearsal from switching, but is only named after a leak', async () => {
    await expire();
    await startRehearsal(hub, { secret: 'fleet' }, operator);
    await pass(10_000);
    expect((await showRotation(hub, 'fleet')).rotation.phase).toMatch(/reverting|withdrawing|rolled_back/);
    expect(await settle()).toEqual(['rolled_back']);
    await rotateSecret(hub, {
      secret: 'fleet',
      auto: 'to_disable',
      reason: 'leak',
      deadlineMs: hub.clock.now() + HOUR_MS,
    });
    expect(await settle()).toEqual(['observe', '(service_vanished)']);
    await advance();
    expect(await settle()).toEqual(['done', '(service_vanished)']);
  });
});
