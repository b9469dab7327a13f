import { hash } from 'node:crypto';
import { copyFileSync, rmSync } from 'node:fs';
import { RETURN_MS } from '@rollcall/core/internal/turnover';
import { describeWaiting } from '@rollcall/core/wording';
import { beforeEach, describe, expect, it } from 'vitest';
import { listTables } from '../../database/table-rows.ts';
import {
  addWebPool,
  EXPIRE_AFTER_MS,
  joinWith,
  leave,
  recover,
  runFor,
  tickets,
} from '../../fleet/pools/pool.fixture.ts';
import { readPool, writePool } from '../../fleet/pools/pool-rows.ts';
import { createTestHost, joinNew, open, type TestHost } from '../../host.fixture.ts';
import { auditOf, codeOf, createTestHub, MINUTE_MS, operator, type TestHub } from '../../hub.fixture.ts';
import { signPending } from '../../keys/hub-keys/rotate-hub-keys.fixture.ts';
import { activateHubKeys, createHubKeys } from '../../keys/hub-keys/rotate-hub-keys.ts';
import { listHostsAhead } from '../../secrets/assignments/hosts-ahead.ts';
import { commitChange } from '../../transactions/refresh.ts';
import { exportSetup } from '../apply/read-setup.ts';
import { containHost, lockOutSuspect } from '../contain/contain-host.ts';
import { addHost } from '../join/add-host.ts';
import { admitToPool } from '../join/admit-to-pool.ts';
import { evictHost, removeHost } from '../manage-hosts/end-host.ts';
import { resumeHost, suspendHost, unbanHost } from '../manage-hosts/suspend-host.ts';
import { issuePoolToken } from '../manage-pools/issue-pool-token.ts';
import { removePool, setPool } from '../manage-pools/manage-pools.ts';
import { createSecret } from '../manage-secrets/create-secret.ts';
import { acceptRestore } from '../restore/accept-restore.ts';
import { rotateSecret } from '../rotate/rotation.fixture.ts';
import { stepRotations } from '../rotate/rotation.ts';
import { showRotation } from '../rotate/show-rotation.ts';
import { cleanUpPools } from './clean-up.ts';
import { expirePool } from './expire-hosts.ts';
import { challengeAnyHost } from './return-host.ts';

let hub: TestHub;
let token: string;
beforeEach(async () => {
  hub = await createTestHub();
  token = await addWebPool(hub);
  const jwt = {
    issuer: 'https://platform.invalid',
    claims: [{ claim: 'sub', values: ['vm'] }],
    instanceClaims: ['sub'],
  };
  await setPool(hub, 'web', { jwt }, operator);
  await createSecret(hub, { name: 'api', usedBy: ['pool:web'] }, operator);
});

const byToken = (name: string) => joinWith(hub, token, `web-${name}`);

/** Begins after the verification of the JWT. */
async function byJwt(name: string, isLongLived = false): Promise<TestHost> {
  const instance = hash('sha256', name);
  const host = createTestHost(`web.${name}-${instance.slice(0, 10)}`);
  const pool = await readPool(hub.db, hub.vault, 'web');
  const { deliveries, membership } = await admitToPool(hub, {
    pool,
    method: 'jwt',
    host: host.id,
    instance,
    isLongLived,
    hostKey: host.key.public.published,
    from: '192.0.2.1',
  });
  for (const opened of deliveries.map((one) => open(hub, host, one)))
    if (opened.kind === 'new' && opened.assignment.secret === 'master') host.assignment = opened.assignment;
  tickets.set(host, membership?.ticket);
  await host.heartbeat(hub);
  return host;
}

const stop = (host: TestHost) => leave(hub, host, { keepsKey: true });
const expire = () => runFor(hub, EXPIRE_AFTER_MS + 20_000, async () => undefined);

async function purge(): Promise<void> {
  await hub.wall.advance(RETURN_MS + 1);
  await cleanUpPools(hub);
}

async function expectBack(host: TestHost): Promise<void> {
  host.tokens.clear();
  await host.heartbeat(hub);
  expect([hub.registry.get(host.id)?.pool, host.tokens.get('api')?.send]).toEqual(['web', 1]);
}

async function expectRefusal(attempt: Promise<unknown>, code: string, hint: string): Promise<void> {
  expect([await codeOf(attempt), hub.pools.refusalsOf('web')[0]?.cause]).toEqual([code, expect.stringContaining(hint)]);
}

describe('a reimaged machine with a JWT', () => {
  const remove = ({ id }: TestHost) => removeHost(hub, id, operator);
  const suspect = ({ id }: TestHost) => commitChange(hub, (tx) => lockOutSuspect(hub, tx, id, operator));

  it.each([
    ['registered', false],
    ['expired', false],
    ['registered', true],
  ])('joins once after an operator has removed its %s host; long-lived JWT: %s', async (state, isLongLived) => {
    const former = await byJwt('a', isLongLived);
    if (state === 'expired') await expire();
    await expectRefusal(byJwt('a', isLongLived), 'unauthenticated', `rollcall host remove ${former.id}`);
    await remove(former);
    await expectBack(await byJwt('a', isLongLived));
    expect(await codeOf(former.heartbeat(hub))).toBe('unauthenticated');
    expect((await exportSetup(hub, undefined)).pools?.['web']?.members ?? []).toEqual([]);
    await expire();
    await expectRefusal(byJwt('a', isLongLived), 'unauthenticated', 'has already joined');
  });

  it.each<[string, (host: TestHost) => Promise<unknown>]>([
    ['evicted and removed', (host) => evictHost(hub, host.id, false, operator).then(() => remove(host))],
    ['banned and removed', (host) => evictHost(hub, host.id, true, operator).then(() => remove(host))],
    [
      'compromised, unbanned and removed',
      async (host) => {
        await containHost(hub, host.id, {}, operator);
        await unbanHost(hub, host.id, operator);
        await remove(host);
      },
    ],
    ['locked out as a suspect while it was away', (host) => expire().then(() => suspect(host))],
    ['removed, and then locked out as a suspect', (host) => remove(host).then(() => suspect(host))],
  ])('needs `host add` if it was %s', async (_, end) => {
    const { id } = await byJwt('a');
    const machine = createTestHost(id);
    await end(machine);
    await expectRefusal(byJwt('a'), 'unauthenticated', `rollcall host add ${id}`);
    const added = await addHost(hub, { host: id }, operator);
    await setPool(hub, 'web', { addHosts: [id] }, operator);
    await machine.join(hub, added.token ?? '');
    await expectBack(machine);
  });
});

describe.each([
  ['a pool token', byToken],
  ['a JWT', byJwt],
] as const)('a host that joined with %s', (_, join) => {
  let host: TestHost;
  beforeEach(async () => {
    host = await join('a');
  });
  const expectKeptOut = (hint: string) => expectRefusal(recover(hub, host), 'challenge_unopenable', hint);

  it('returns after a stop or expiry, although the pool admits nobody, and without a ticket', async () => {
    await setPool(hub, 'web', { revokeTokens: true, jwt: null }, operator);
    for (const goAway of [stop, expire]) {
      await goAway(host);
      expect(hub.registry.size).toBe(0);
      await recover(hub, host);
      await expectBack(host);
      tickets.delete(host);
    }
  });

  it('returns to a full pool once the maximum is raised', async () => {
    await stop(host);
    await setPool(hub, 'web', { maxHosts: 1 }, operator);
    await join('b');
    await expectRefusal(recover(hub, host), 'pool_full', 'rollcall pool set web --max-hosts');
    await setPool(hub, 'web', { maxHosts: 2 }, operator);
    await recover(hub, host);
    await expectBack(host);
  });

  it('is told to join again after 7 days, and then receives a higher fencing number and revision', async () => {
    const numberOf = async (one: TestHost) =>
      (await one.heartbeat(hub, { body: { leaseHolder: one.instance } })).lease?.fencingNumber;
    expect(await numberOf(host)).toBe(1);
    await stop(host);
    await runFor(hub, 10 * MINUTE_MS, () => hub.leases.expire());
    await purge();
    await expectRefusal(recover(hub, host), 'host_forgotten', 'rollcall agent join');
    const next = await join('a');
    await expectBack(next);
    expect([await codeOf(host.heartbeat(hub)), await numberOf(next)]).toEqual(['unauthenticated', 2]);
    expect(next.tokens.get('api')?.revision).toBeGreaterThan(host.tokens.get('api')?.revision ?? Infinity);
  });

  it('needs `host resume` while it is suspended', async () => {
    await suspendHost(hub, host.id, operator);
    await expectRefusal(recover(hub, host), 'unauthenticated', `rollcall host resume ${host.id}`);
    await resumeHost(hub, host.id, operator);
    await expectBack(host);
  });

  it('needs `host rejoin` if it was evicted while it was away, and cannot return after a ban', async () => {
    await stop(host);
    await evictHost(hub, host.id, false, operator);
    await purge();
    await expectKeptOut(`rollcall host rejoin ${host.id}`);
    await host.rejoin(hub);
    await expectBack(host);
    await evictHost(hub, host.id, true, operator);
    await expectKeptOut('is banned');
    await expectRefusal(join('a'), 'unauthenticated', 'is banned');
  });

  it('needs `host add` if it was removed while it was away', async () => {
    await stop(host);
    await removeHost(hub, host.id, operator);
    await purge();
    await expectKeptOut(`rollcall host add ${host.id}`);
    const added = await addHost(hub, { host: host.id }, operator);
    await setPool(hub, 'web', { addHosts: [host.id] }, operator);
    await host.join(hub, added.token ?? '');
    await expectBack(host);
  });

  it.each(['registered', 'expired'])(
    'rejoins after it has lost its disk while %s, and the old disk finds its id taken',
    async (state) => {
      if (state === 'expired') await expire();
      // With a pool token, it would simply join.
      if (state === 'registered' || join === byJwt)
        await expectRefusal(join('a'), 'unauthenticated', `rollcall host rejoin ${host.id}`);
      const blank = createTestHost(host.id);
      await blank.rejoin(hub);
      await expectBack(blank);
      await expectKeptOut('another --host');
      expect(await codeOf(host.heartbeat(hub))).toBe('unauthenticated');
    },
  );
});

it('reports a pool token that is no longer valid', async () => {
  const next = await issuePoolToken(hub, 'web', { overlapMs: 0 }, operator);
  await expectRefusal(byToken('a'), 'unauthenticated', 'rollcall pool token web');
  await expectBack(await joinWith(hub, next.token, 'web-a'));
});

it('records a copied state once, and only with the ticket of that host', async () => {
  const host = await byToken('a');
  const other = await byToken('b');
  const report = async (ticket = '') => {
    await challengeAnyHost(hub, { host: host.id, purpose: 'recovery', ticket, isCopy: true });
    return (await auditOf(hub)).filter((line) => line.startsWith('host.cloned')).length;
  };
  expect([
    await report('junk'),
    await report(tickets.get(other)),
    await report(tickets.get(host)),
    await report(tickets.get(host)),
  ]).toEqual([0, 0, 1, 1]);
  expect(hub.registry.get(host.id)?.cloneAlertedAt).toBeNull();
  await expectBack(host);
});

describe('the purge', () => {
  it('keeps every table but the audit log, and the trust record, from growing with turnover', async () => {
    const sizes: Record<string, number>[] = [];
    for (const week of [1, 2, 3]) {
      const hosts = [await byToken(`${week}a`), await byJwt(`${week}b`), await byToken(`${week}c`)] as const;
      for (const host of hosts) await host.heartbeat(hub, { body: { leaseHolder: host.instance } });
      await hub.liveness.writeAll();
      await leave(hub, hosts[0]);
      await stop(hosts[1]);
      await expire();
      ({ token } = await issuePoolToken(hub, 'web', { overlapMs: 0 }, operator));
      await purge();
      await hub.trust.save();
      const { lowestIncarnations, pins, policies } = hub.trust.record;
      const size: Record<string, number> = { recorded: lowestIncarnations.size + pins.size + policies.size };
      // `updates` keeps a fixed number of rows.
      for (const table of (await listTables(hub.db)).filter((name) => !/^audit|^updates$/.test(name)))
        size[table] = (
          await hub.db
            .selectFrom(table as 'hosts')
            .selectAll()
            .execute()
        ).length;
      sizes.push(size);
    }
    expect(sizes[2]).toEqual(sizes[0]);
    expect(sizes[2]).toMatchObject({ recorded: 0, hosts: 0, pool_members: 0, pool_joins: 0, leases: 0, changes: 1 });
  });

  it('revives no credential: neither a JWT that is still valid, nor the token of an id that `host add` reuses', async () => {
    const host = await byJwt('a', true);
    await leave(hub, host);
    await purge();
    await expectRefusal(byJwt('a', true), 'unauthenticated', `rollcall host add ${host.id}`);
    await joinNew(hub, host.id);
    expect(await codeOf(host.heartbeat(hub))).toBe('unauthenticated');
  });
});

describe('a host that joined after the backup', () => {
  const backUp = () => hub.tamper(`vacuum into '${hub.file}.backup'`);
  async function restore(beforeAccepting?: () => Promise<unknown>): Promise<void> {
    await hub.trust.save();
    await hub.close();
    for (const journal of ['-wal', '-shm']) rmSync(`${hub.file}${journal}`, { force: true });
    copyFileSync(`${hub.file}.backup`, hub.file);
    hub = await hub.restart();
    await beforeAccepting?.();
    await acceptRestore(hub, operator);
  }

  it('returns once the restore is accepted, also to another replica, and only with its key', async () => {
    backUp();
    const hosts = [await byToken('a'), await byJwt('b')] as const;
    await setPool(hub, 'web', { revokeTokens: true }, operator);
    await restore(async () => expect(await codeOf(recover(hub, hosts[0]))).toBe('unavailable'));
    const keyless = createTestHost('web-a');
    tickets.set(keyless, tickets.get(hosts[0]));
    expect([await codeOf(recover(hub, keyless)), hub.registry.size]).toEqual(['challenge_unopenable', 0]);
    await recover(hub, hosts[0]);
    await recover(await hub.replica('b'), hosts[1]);
    for (const host of hosts) await expectBack(host);
  });

  it('returns with the ticket of a heartbeat, which it gets after --add-hosts and from each hub key', async () => {
    const ask = async (one: TestHost, ticketStamp = '') =>
      (await one.heartbeat(hub, { body: { ticketStamp } })).membership;
    backUp();
    const host = await joinNew(hub, 'web-a');
    expect(await ask(host)).toBeUndefined();
    await setPool(hub, 'web', { addHosts: [host.id] }, operator);
    expect(await host.heartbeat(hub), 'an older agent').not.toHaveProperty('membership');
    const first = await ask(host);
    expect([first?.pool, await ask(host, first?.stamp)]).toEqual(['web', undefined]);
    await createHubKeys(hub, operator);
    await activateHubKeys(hub, signPending(hub, 2), operator);
    const second = await ask(host, first?.stamp);
    await restore();
    tickets.set(host, first?.ticket);
    expect(await codeOf(recover(hub, host))).toBe('host_forgotten');
    tickets.set(host, second?.ticket);
    await recover(hub, host);
    await expectBack(host);
  });

  it('replaces its predecessor in the backup', async () => {
    const former = await byToken('a');
    backUp();
    await leave(hub, former);
    const host = await byToken('a');
    await restore();
    await recover(hub, host);
    await expectBack(host);
    await expectRefusal(recover(hub, former), 'challenge_unopenable', 'with another key');
  });

  it.each([false, true])(
    'keeps a version that the restore has lost (the old one is rejected after a leak: %s)',
    async (hasEnded) => {
      backUp();
      await byToken('a');
      const leak = hasEnded && ({ reason: 'leak', deadlineMs: hub.clock.now() + 2 * MINUTE_MS } as const);
      await rotateSecret(hub, { secret: 'api', ...leak });
      await hub.wall.advance(2 * MINUTE_MS);
      await stepRotations(hub);
      const host = await byToken('b');
      const held = host.tokens.get('api');
      await restore();
      await recover(hub, host);
      await host.heartbeat(hub);
      expect(hub.secrets.refused('api')).toEqual(hasEnded ? [1] : []);
      expect([host.tokens.get('api') === held, (await listHostsAhead(hub)).get('api')]).toEqual([true, ['web-b']]);
    },
  );

  it.each<[string, () => Promise<unknown>]>([
    ['evicted', () => evictHost(hub, 'web-a', false, operator)],
    ['removed', () => removeHost(hub, 'web-a', operator)],
    ['suspended', () => suspendHost(hub, 'web-a', operator)],
    ['taken out of the pool', () => setPool(hub, 'web', { removeHosts: ['web-a'] }, operator)],
  ])('stays out if it was %s', async (_, end) => {
    backUp();
    const host = await byToken('a');
    await end();
    await restore();
    await expectRefusal(recover(hub, host), 'challenge_unopenable', 'rollcall host add web-a');
  });

  it.each<[string, () => Promise<unknown>]>([
    ['7 days', purge],
    ['its pool was replaced', () => removePool(hub, 'web', operator).then(() => addWebPool(hub))],
    [
      'the tickets of its pool were ended',
      () =>
        commitChange(hub, async (tx) =>
          writePool(tx, hub.vault, { ...(await readPool(tx, hub.vault, 'web')), ticketsFromEpoch: hub.epoch }),
        ),
    ],
  ])('must join again after %s', async (_, change) => {
    backUp();
    const host = await byToken('a');
    await restore();
    await change();
    expect(await codeOf(recover(hub, host))).toBe('host_forgotten');
  });

  it('is not confused with one that was purged before the backup', async () => {
    const host = await byToken('a');
    await stop(host);
    await purge();
    backUp();
    await restore();
    expect(await codeOf(recover(hub, host))).toBe('host_forgotten');
  });

  it.each(['four minutes', '`pool expire`'])('blocks a rotation across a restart, until %s', async (end) => {
    const host = await byToken('a');
    backUp();
    await restore(() => host.heartbeat(hub));
    await rotateSecret(hub, { secret: 'api' });
    hub = await hub.restart();
    const codes = async () => (await showRotation(hub, 'api')).blockers.map(({ code }) => code);
    await hub.wall.advance(4 * MINUTE_MS - 1_000);
    expect(await codes()).toContain('pool_hosts_returning');
    const summary = async (): Promise<string> => describeWaiting((await showRotation(hub, 'api')).blockers, 0);
    expect(await summary()).toContain('run `rollcall pool expire web`');
    if (end === 'four minutes') await hub.wall.advance(1_000);
    else expect((await expirePool(hub, 'web', operator)).endedWait).toBe(true);
    expect(await codes()).not.toContain('pool_hosts_returning');
    expect(await summary()).not.toContain('pool expire');
    expect((await expirePool(hub, 'web', operator)).endedWait).toBeUndefined();
  });
});
