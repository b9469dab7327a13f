/** A hub that starts with an older copy of its database still rejects hosts and versions that were banned or disabled since. */
import { copyFileSync, rmSync } from 'node:fs';
import { utf8 } from '@rollcall/core/bytes';
import { limits } from '@rollcall/core/limits';
import { beforeEach, describe, expect, it } from 'vitest';
import { attackerBearer, createTestHost, joinNew, type TestHost } from '../../host.fixture.ts';
import { createTestTls } from '../../http/fleet-tls.fixture.ts';
import { auditOf, codeOf, createTestHub, HOUR_MS, MINUTE_MS, operator, type TestHub } from '../../hub.fixture.ts';
import { certify, newRequest, proofBody } from '../../keys/certificates/certificate.fixture.ts';
import { createTestChecks, runSelfCheck } from '../../monitoring/health/self-checks.fixture.ts';
import { addHost, rejoinHost } from '../../operations/join/add-host.ts';
import { addOperator, removeOperator, rotateOperatorToken } from '../../operations/manage-access/manage-operators.ts';
import { evictHost, removeHost } from '../../operations/manage-hosts/end-host.ts';
import { resumeHost, suspendHost } from '../../operations/manage-hosts/suspend-host.ts';
import { createSecret } from '../../operations/manage-secrets/create-secret.ts';
import { acceptRestore, showRestore } from '../../operations/restore/accept-restore.ts';
import { setDeadline } from '../../operations/rotate/change-rotation.ts';
import { observeRotations } from '../../operations/rotate/observe-rotations.ts';
import { importToken, OLD_TOKEN, probeHub, rotateSecret } from '../../operations/rotate/rotation.fixture.ts';
import { rollBackRotation, stepRotations } from '../../operations/rotate/rotation.ts';
import { retireRotation } from '../../secrets/master-key/retire.ts';
import { findRotation } from '../../secrets/rotation/rotations.ts';
import { createOperatorSocket, createOperatorTcp } from '../../server/operator-listener.ts';

let hub: TestHub;
let good: TestHost;
let bad: TestHost;
beforeEach(async () => {
  hub = await createTestHub();
  good = await joinNew(hub, 'good');
  bad = await joinNew(hub, 'bad');
  await hub.trust.save();
  hub.tamper(`vacuum into '${hub.file}.backup'`);
});

/** Restores the database from the backup. */
async function restore(): Promise<void> {
  await hub.close();
  for (const journal of ['-wal', '-shm']) rmSync(`${hub.file}${journal}`, { force: true });
  copyFileSync(`${hub.file}.backup`, hub.file);
  hub = await hub.restart();
}

function backUpAgain(): void {
  rmSync(`${hub.file}.backup`);
  hub.tamper(`vacuum into '${hub.file}.backup'`);
}

const heartbeats = (host: TestHost) => codeOf(host.heartbeat(hub));
const check = async () => {
  return runSelfCheck(hub, 'trust_record');
};

describe('an older copy of the database', () => {
  it.each([
    ['evicted', () => evictHost(hub, 'bad', false, operator)],
    ['suspended', () => suspendHost(hub, 'bad', operator)],
    ['removed', () => removeHost(hub, 'bad', operator)],
  ])('does not accept a host that was %s since', async (_what, ban) => {
    await ban();
    expect([await heartbeats(good), await heartbeats(bad)]).toEqual(['done', 'unauthenticated']);
    await restore();
    expect([await heartbeats(good), await heartbeats(bad)]).toEqual(['done', 'unauthenticated']);
  });

  it.each([
    ['removed', removeOperator],
    ['given a new token', rotateOperatorToken],
  ])('does not accept the token of an operator who was %s since', async (_what, revoke) => {
    const admins = [await addOperator(hub, 'ada', 'admin', operator), await addOperator(hub, 'eve', 'admin', operator)];
    const statuses = () => {
      const app = createOperatorTcp(hub, createTestTls(), createTestChecks(hub), () =>
        Promise.reject(new Error('not asked')),
      );
      const ask = (token: string) =>
        app.inject({ url: '/v1/operators', headers: { authorization: `Bearer ${token}` } });
      return Promise.all(admins.map(async ({ token }) => (await ask(token)).statusCode));
    };
    backUpAgain();
    expect(await statuses()).toEqual([200, 200]);
    await revoke(hub, 'eve', operator);
    await restore();
    expect(await statuses()).toEqual([200, 401]);
    expect(await acceptRestore(hub, operator)).toMatchObject({ problem: 'behind', operators: ['eve'] });
    admins.push(await addOperator(hub, 'eve', 'admin', operator));
    expect(await statuses()).toEqual([200, 401, 200]);
  });

  const suspend = () => suspendHost(hub, 'bad', operator);
  const evict = () => evictHost(hub, 'bad', false, operator);
  it.each<[string, (() => unknown)[], string]>([
    ['suspended before the copy', [suspend, backUpAgain], 'done'],
    ['suspended since', [suspend], 'done'],
    ['suspended before the copy and evicted since', [suspend, backUpAgain, evict], 'unauthenticated'],
  ])('lets an operator resume only a host that is still suspended: %s', async (_what, steps, afterResume) => {
    for (const step of steps) await step();
    await restore();
    await acceptRestore(hub, operator);
    expect(await heartbeats(bad)).toBe('unauthenticated');
    await codeOf(resumeHost(hub, 'bad', operator));
    expect(await heartbeats(bad)).toBe(afterResume);
  });

  it('accepts that host if there is no trust record: the control', async () => {
    await evictHost(hub, 'bad', false, operator);
    hub.trustStorage.bytes = undefined;
    await restore();
    expect([await heartbeats(good), await heartbeats(bad)]).toEqual(['done', 'done']);
    expect(hub.trust.problem).toBe('missing');
  });

  it('renews certificates before the confirmation, if the trust record shows that the host is not banned', async () => {
    const bodyOf = (host: TestHost) => proofBody(hub, host, newRequest().csr);
    const renew = (host: TestHost) => codeOf(certify(hub, bodyOf(host)));
    await evictHost(hub, 'bad', false, operator);
    await restore();
    expect([await renew(good), await renew(bad)]).toEqual(['done', 'unauthenticated']);
    hub.trustStorage.bytes = undefined;
    await restore();
    expect([await renew(good), await renew(bad)]).toEqual(['unavailable', 'unavailable']);
  });

  it('does not accept a master key version that was retired since', async () => {
    const stolen = attackerBearer(hub, 'good', 1, 1);
    expect(await codeOf(good.heartbeat(hub, { bearer: stolen }))).toBe('done');
    await rotateSecret(hub, { reason: 'leak' });
    await retireRotation(hub, 'master', { now: true, exclude: ['good', 'bad'] }, operator);
    while (await stepRotations(hub));
    expect(await codeOf(good.heartbeat(hub, { bearer: stolen }))).toBe('unauthenticated');
    await restore();
    expect(await codeOf(good.heartbeat(hub, { bearer: stolen }))).toBe('unauthenticated');
    expect((await showRestore(hub)).versions).toEqual([{ secret: 'master', version: 1, action: 'rotate' }]);
  });

  it('does not accept a version of a shared token that was disabled since', async () => {
    await importToken(hub, ['caller:deploy']);
    backUpAgain();
    expect(await probeHub(hub, OLD_TOKEN)).toBe('accepted');
    const deadlineMs = hub.clock.now() + HOUR_MS;
    await rotateSecret(hub, { secret: 'fleet', reason: 'leak', deadlineMs });
    await hub.wall.advance(HOUR_MS);
    while (await stepRotations(hub));
    expect(await probeHub(hub, OLD_TOKEN)).toBe('refused');
    await restore();
    expect(await probeHub(hub, OLD_TOKEN)).toBe('refused');
    expect((await showRestore(hub)).versions).toEqual([{ secret: 'fleet', version: 1, action: 'adopt' }]);
  });

  it('is reported with the command to continue, even after later changes and another start', async () => {
    expect(await check()).toMatchObject({ ok: true });
    await evictHost(hub, 'bad', false, operator);
    await restore();
    const behind = { ok: false, hint: expect.stringContaining('rollcall hub accept-restore') };
    expect(await check()).toMatchObject(behind);
    hub.tamper(`update changes set version = version + 1000`);
    hub = await hub.restart();
    expect(await check()).toMatchObject(behind);
  });

  it('does not allow changes of trust until an operator accepts it, which evicts those hosts again', async () => {
    const { token = '' } = await addHost(hub, { host: 'new' }, operator);
    hub.tamper(`vacuum into '${hub.file}.later'`);
    await evictHost(hub, 'bad', false, operator);
    copyFileSync(`${hub.file}.later`, `${hub.file}.backup`);
    await restore();
    const app = createOperatorSocket(hub, createTestChecks(hub), () => Promise.reject(new Error('not asked')));
    const post = async (url: string, payload: object) =>
      (await app.inject({ method: 'POST', url, payload })).json<{ readonly code?: string }>();
    expect((await post('/v1/hosts', { host: 'newer' })).code).toBe('trust_unconfirmed');
    expect(await codeOf(createTestHost('new').join(hub, token))).toBe('unavailable');
    expect((await app.inject({ url: '/v1/hosts' })).statusCode).toBe(200);
    const hosts = [{ host: 'bad', status: 'active', incarnation: 1, lowestIncarnation: 2 }];
    expect((await app.inject({ url: '/v1/restore' })).json()).toMatchObject({ problem: 'behind', hosts });

    expect(await post('/v1/restore', {})).toMatchObject({ problem: 'behind', hosts });
    expect(await auditOf(hub)).toEqual(
      expect.arrayContaining(['host.evicted bad done', 'hub.restore_accepted hub done']),
    );
    expect((await post('/v1/hosts', { host: 'newer' })).code).toBeUndefined();
    expect(await check()).toMatchObject({ ok: true });
    expect([await heartbeats(good), await heartbeats(bad)]).toEqual(['done', 'unauthenticated']);
    const { token: again = '' } = await rejoinHost(hub, 'bad', undefined, operator);
    await bad.join(hub, again);
    expect(await heartbeats(bad)).toBe('done');
  });
});

describe('a rotation in an older copy of the database', () => {
  const runJobs = async () => {
    await observeRotations(hub, new AbortController().signal);
    while (await stepRotations(hub));
  };
  const phase = async () => (await findRotation(hub.db, hub.vault, 'fleet'))?.phase;

  /** Makes the copy in the accept phase. */
  async function restoreAfter(change: () => Promise<void>): Promise<void> {
    const replica = (token: string) => probeHub(hub, token);
    hub = await createTestHub({ ask: { replica, host: () => Promise.reject(new Error('not asked')) } });
    await createSecret(hub, { name: 'fleet', usedBy: ['caller:deploy'] }, operator);
    await rotateSecret(hub, { secret: 'fleet' });
    hub.tamper(`vacuum into '${hub.file}.backup'`);
    await change();
    await runJobs();
    await hub.trust.save();
    await restore();
    await acceptRestore(hub, operator);
    await runJobs();
  }

  it('finishes if its old version was disabled since', async () => {
    await restoreAfter(async () => {
      const untilMs = hub.clock.now() + HOUR_MS;
      await setDeadline(hub, 'fleet', { untilMs, exclude: ['caller:deploy'] }, operator);
      await hub.wall.advance(HOUR_MS);
    });
    await runJobs();
    expect(await phase()).toBe('done');
  });

  it('rolls back if its new version was disabled since', async () => {
    await restoreAfter(() => rollBackRotation(hub, 'fleet', 'too early', operator));
    await runJobs();
    expect(await phase()).toBe('rolled_back');
  });
});

describe('a crash', () => {
  it('between a suspension and its trust record does not undo the suspension', async () => {
    const before = hub.trustStorage.bytes;
    await suspendHost(hub, 'bad', operator);
    expect(hub.trustStorage.bytes).not.toEqual(before);
    hub.trustStorage.bytes = before;
    hub = await hub.restart();
    expect(hub.trust.problem).toBeNull();
    await restore();
    expect([await heartbeats(good), await heartbeats(bad)]).toEqual(['done', 'unauthenticated']);
  });

  it('with a restart after a planned deadline still leaves hosts time to get the new master key', async () => {
    const heartbeatOld = () => codeOf(good.heartbeat(hub, { version: 1, lost: true }));
    const before = hub.trustStorage.bytes;
    await rotateSecret(hub);
    const endsMs = hub.secrets.masterVersion('previous')?.verifyUntilMs ?? 0;
    await hub.wall.advance(endsMs - MINUTE_MS - hub.wall.now());
    await hub.clock.save(hub.db);
    // The next start adds the rotation to the trust record, and then moves its deadline.
    hub.trustStorage.bytes = before;
    await hub.wall.advance(2 * MINUTE_MS);
    hub = await hub.restart();
    expect(await heartbeatOld()).toBe('done');
    // Control: the old version ends at the new deadline.
    await hub.wall.advance(limits.gracePeriodMs);
    expect(await heartbeatOld()).toBe('unauthenticated');
  });

  it('between resuming a host and its trust record does not lock the host out', async () => {
    await suspendHost(hub, 'bad', operator);
    const before = hub.trustStorage.bytes;
    hub = await hub.restart();
    expect([hub.trust.problem, await heartbeats(bad)]).toEqual([null, 'unauthenticated']);
    await resumeHost(hub, 'bad', operator);
    expect(await heartbeats(bad)).toBe('done');
    hub.trustStorage.bytes = before;
    hub = await hub.restart();
    expect([hub.trust.problem, await heartbeats(bad)]).toEqual([null, 'done']);
  });
});

describe('a trust record', () => {
  it.each([
    ['missing', () => Object.assign(hub.trustStorage, { bytes: undefined })],
    ['unreadable', () => Object.assign(hub.trustStorage, { error: 'EACCES' })],
    ['unreadable', () => Object.assign(hub.trustStorage, { bytes: utf8('{}') })],
    ['unreadable', changeOneIncarnation],
  ] as const)('that is %s does not affect heartbeats, and is replaced only by an operator', async (problem, spoil) => {
    await suspendHost(hub, 'bad', operator);
    spoil();
    hub = await hub.restart();
    expect([hub.trust.problem, await heartbeats(good), await heartbeats(bad)]).toEqual([
      problem,
      'done',
      'unauthenticated',
    ]);
    hub.trustStorage.error = undefined;
    await acceptRestore(hub, operator);
    hub = await hub.restart();
    expect([hub.trust.problem, await heartbeats(good), await heartbeats(bad)]).toEqual([
      null,
      'done',
      'unauthenticated',
    ]);
  });

  function changeOneIncarnation(): void {
    const text = Buffer.from(hub.trustStorage.bytes ?? []).toString();
    expect(text).toContain('"bad"');
    hub.trustStorage.bytes = utf8(text.replace('"bad"', '"god"'));
  }

  it('is created without an operator if the database has never had one', async () => {
    hub.trustStorage.bytes = undefined;
    hub.tamper(`delete from meta where key = 'trust_record'`);
    hub = await hub.restart();
    expect(hub.trust.problem).toBeNull();
    expect(hub.trustStorage.bytes).toBeDefined();
  });

  it('that cannot be written causes a warning, and is written later', async () => {
    hub.trustStorage.error = 'ENOSPC';
    await suspendHost(hub, 'bad', operator);
    expect(await check()).toMatchObject({ ok: false, isWarning: true, hint: expect.stringContaining('ENOSPC') });
    hub.trustStorage.error = undefined;
    await hub.trust.save();
    expect(await check()).toMatchObject({ ok: true });
    await restore();
    expect(await heartbeats(bad)).toBe('unauthenticated');
  });

  it('still rejects an evicted host if an attacker restores its row', async () => {
    hub.tamper('create table kept as select * from hosts');
    await evictHost(hub, 'bad', false, operator);
    hub.tamper(`insert or replace into hosts select * from kept where id = 'bad'`);
    expect([await heartbeats(good), await heartbeats(bad)]).toEqual(['done', 'unauthenticated']);
  });
});
