/** Each replica has its own trust record, and all give the same answer. */
import { copyFileSync, rmSync } from 'node:fs';
import { emptyTrustRecord } from '@rollcall/core/pins';
import { beforeEach, describe, expect, it } from 'vitest';
import { readLastChange } from '../../database/changes.ts';
import { prove } from '../../fleet/key-proofs/key-proof.fixture.ts';
import { attackerBearer, createHostKey, joinNew, type TestHost } from '../../host.fixture.ts';
import { auditOf, codeOf, createTestHub, operator, type TestHub } from '../../hub.fixture.ts';
import { certify, newRequest, proofBody } from '../../keys/certificates/certificate.fixture.ts';
import { signPending } from '../../keys/hub-keys/rotate-hub-keys.fixture.ts';
import { activateHubKeys, createHubKeys, showHubKeys } from '../../keys/hub-keys/rotate-hub-keys.ts';
import { decideAuthMethodRule } from '../../operations/manage-access/decide-auth-method.ts';
import { issueHostToken, revokeHostToken } from '../../operations/manage-access/issue-host-token.ts';
import { evictHost } from '../../operations/manage-hosts/end-host.ts';
import { resumeHost, suspendHost } from '../../operations/manage-hosts/suspend-host.ts';
import { syncReplica } from '../../operations/replicate/sync-replica.ts';
import { acceptRestore } from '../../operations/restore/accept-restore.ts';
import { rotateSecret } from '../../operations/rotate/rotation.fixture.ts';
import { stepRotations } from '../../operations/rotate/rotation.ts';
import { retireRotation } from '../../secrets/master-key/retire.ts';
import { refresh } from '../../transactions/refresh.ts';
import { encodeTrustRecord } from './trust-record-file.ts';

const [ACCEPTED, REFUSED] = ['done', 'unauthenticated'].map((code) => [code, code]);
let a: TestHub;
let b: TestHub;
let good: TestHost;
let bad: TestHost;
beforeEach(async () => {
  a = await createTestHub();
  good = await joinNew(a, 'good');
  bad = await joinNew(a, 'bad');
  b = await a.replica('b');
  a.tamper(`vacuum into '${a.file}.standby'`);
});

async function answers(host: TestHost, options = {}): Promise<string[]> {
  return [await codeOf(host.heartbeat(a, options)), await codeOf(host.heartbeat(b, options))];
}

/** Only `b` runs afterward. It has not seen the lost commits. */
async function failOver(): Promise<void> {
  await a.close();
  for (const journal of ['-wal', '-shm']) rmSync(`${a.file}${journal}`, { force: true });
  copyFileSync(`${a.file}.standby`, a.file);
  b = await b.restart();
}

/** A replica of the fixture starts with a copy of its origin's record, so lend `b` the record of `a`. */
async function startA(): Promise<void> {
  const { bytes } = b.trustStorage;
  b.trustStorage.bytes = a.trustStorage.bytes;
  a = await b.replica('a');
  b.trustStorage.bytes = bytes;
}

describe('a host that one replica resumes', () => {
  beforeEach(async () => {
    await suspendHost(a, 'bad', operator);
    await refresh(b);
    expect(await answers(bad)).toEqual(REFUSED);
    await resumeHost(a, 'bad', operator);
  });

  it('is accepted by the other at once', async () => {
    expect(await answers(bad)).toEqual(ACCEPTED);
  });

  it('cannot be resumed again by replaying the rows', async () => {
    a.tamper('create table kept as select * from hosts');
    await suspendHost(a, 'bad', operator);
    await refresh(b);
    a.tamper(`insert or replace into hosts select * from kept where id = 'bad'`);
    a.tamper(`insert into meta select 'lifted 0000000000009999', value, mac from meta where key like 'lifted %'`);
    for (const hub of [a, b]) await refresh(hub);
    expect(await answers(bad)).toEqual(REFUSED);
  });
});

describe('after a failover that only one replica notices', () => {
  it('both reject an evicted host, even if the other has reused the lost change numbers', async () => {
    await evictHost(a, 'bad', false, operator);
    await failOver();
    for (let n = 0; (await readLastChange(b.db)) <= a.trust.record.changes; n += 1) await joinNew(b, `new-${n}`);
    expect([b.trust.problem, await codeOf(bad.heartbeat(b))]).toEqual([null, 'done']);
    await startA();
    await b.trust.save();
    expect([a.trust.problem, b.trust.problem]).toEqual(['behind', 'behind']);
    expect([await answers(good), await answers(bad)]).toEqual([ACCEPTED, REFUSED]);

    expect(await acceptRestore(b, operator)).toMatchObject({ hosts: [{ host: 'bad', action: 'evict' }] });
    await refresh(a);
    expect([a.trust.problem, b.trust.problem]).toEqual([null, null]);
    expect([await answers(good), await answers(bad)]).toEqual([ACCEPTED, REFUSED]);
  });

  it('both reject a retired version, even if the other learns of it only after the confirmation', async () => {
    const stolen = { bearer: attackerBearer(a, 'good', 1, 1) };
    await rotateSecret(a, { reason: 'leak' });
    await retireRotation(a, 'master', { now: true, exclude: ['good', 'bad'] }, operator);
    while (await stepRotations(a));
    await failOver();
    expect(await codeOf(good.heartbeat(b, stolen))).toBe('done');
    await startA();
    await acceptRestore(a, operator);
    await b.trust.save();
    expect([b.trust.problem, await answers(good, stolen)]).toEqual([null, REFUSED]);
  });

  it('a suspended host can be resumed, and a replayed report changes nothing', async () => {
    await suspendHost(a, 'bad', operator);
    await failOver();
    await startA();
    await b.trust.save();
    a.tamper(`create table kept as select * from meta where key = 'shared_trust_record'`);
    await acceptRestore(a, operator);
    expect(await answers(bad)).toEqual(REFUSED);
    await resumeHost(a, 'bad', operator);
    await b.trust.save();
    a.tamper('insert or replace into meta select * from kept');
    await b.trust.save();
    expect([b.trust.problem, await answers(bad)]).toEqual([null, ACCEPTED]);
  });
});

it('a failover that loses nothing needs no confirmation', async () => {
  await failOver();
  await startA();
  await b.trust.save();
  expect([a.trust.problem, b.trust.problem]).toEqual([null, null]);
});

describe('a failover brings back no replaced credential', () => {
  const copyToStandby = () => {
    rmSync(`${a.file}.standby`);
    a.tamper(`vacuum into '${a.file}.standby'`);
  };

  /** Checks before and after the confirmation, and on a new replica, which has only the database. */
  async function expectAfterFailover(lost: readonly object[], check: (hub: TestHub) => Promise<void>): Promise<void> {
    await failOver();
    await startA();
    await b.trust.save();
    for (const hub of [a, b]) await check(hub);
    expect((await acceptRestore(b, operator)).lost).toMatchObject(lost);
    await refresh(a);
    b.trustStorage.bytes = encodeTrustRecord(b.vault, emptyTrustRecord);
    for (const hub of [a, b, await b.replica('c')]) await check(hub);
  }

  it('pins the host key that has replaced the stored one', async () => {
    const stolen = { ...good };
    await a.wall.advance(1);
    await prove(a, good, { next: createHostKey() });
    const rotatedAtMs = a.clock.now();
    const { fingerprint } = good.key.public;
    await expectAfterFailover([{ kind: 'host_key', host: 'good', name: fingerprint }], async (hub) => {
      const certifies = (host: TestHost) => codeOf(async () => certify(hub, proofBody(hub, host, newRequest().csr)));
      expect([await certifies(stolen), await certifies(good)]).toEqual(['challenge_unopenable', 'done']);
      expect((await good.heartbeat(hub)).pin).toEqual({ state: 'pinned', fingerprint });
      expect(hub.registry.get('good')?.pinSince).toBe(rotatedAtMs);
    });
    await prove(a, good, { next: createHostKey(), counter: 1 });
  });

  it.each(['dropped', 'replaced'])('rejects a random host token that was %s', async (how) => {
    const old = await issueHostToken(a, 'good', operator);
    const next = await issueHostToken(a, 'good', operator);
    expect(await answers(good, { bearer: old.token })).toEqual(ACCEPTED);
    copyToStandby();
    await (how === 'dropped'
      ? revokeHostToken(a, 'good', old.id, operator)
      : good.heartbeat(a, { bearer: next.token }));
    await expectAfterFailover([{ kind: 'host_token', name: old.id }], async (hub) => {
      expect(await codeOf(good.heartbeat(hub, { bearer: old.token }))).toBe('unauthenticated');
      await good.heartbeat(hub);
    });
    expect(await answers(good, { bearer: next.token })).toEqual(ACCEPTED);
  });

  it('rejects a token that was issued before the record had tokens', async () => {
    const { id, token } = await issueHostToken(a, 'good', operator);
    const earlier = { ...a.trust.record, hostTokens: new Map(), lacksCredentials: true };
    a.trustStorage.bytes = encodeTrustRecord(a.vault, earlier);
    a = await a.restart();
    copyToStandby();
    await revokeHostToken(a, 'good', id, operator);
    await failOver();
    await startA();
    expect(await codeOf(good.heartbeat(a, { bearer: token }))).toBe('unauthenticated');
  });

  it('denies an auth method again, except for a host with an override, until an operator allows it', async () => {
    await decideAuthMethodRule(a, 'host-token', { isAccepted: true, reason: 'old', host: 'good' }, operator);
    await decideAuthMethodRule(a, 'host-token', { isAccepted: false, reason: 'leak', exclude: ['bad'] }, operator);
    await expectAfterFailover([{ host: null }, { host: 'good' }], async (hub) => {
      expect([await codeOf(good.heartbeat(hub)), await codeOf(bad.heartbeat(hub))]).toEqual([
        'done',
        'unauthenticated',
      ]);
    });
    await decideAuthMethodRule(a, 'host-token', { isAccepted: true, reason: 'over' }, operator);
    expect(await answers(bad)).toEqual(ACCEPTED);
  });

  it('returns to the newest hub keys without an operator', async () => {
    const { pending } = await createHubKeys(a, operator);
    await activateHubKeys(a, signPending(a, 2), operator);
    await failOver();
    expect(b.hubKey.serial).toBe(1);
    await startA();
    await syncReplica(b);
    for (const hub of [a, b]) expect(showHubKeys(hub).current).toEqual({ ...pending, serial: 2 });
    expect(await auditOf(b)).toContain('hub.keys_recovered hub done');
  });
});
