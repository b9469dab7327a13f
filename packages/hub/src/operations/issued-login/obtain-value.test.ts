import { copyFileSync, rmSync } from 'node:fs';
import { encodeCredential, type IssuerOrder, type IssuerReport, openOrder, sealReport } from '@rollcall/core/issuers';
import type { JsonObject } from '@rollcall/core/json';
import type { Phase } from '@rollcall/core/rotation';
import { beforeEach, describe, expect, it } from 'vitest';
import { writeMeta } from '../../database/meta.ts';
import { transact } from '../../database/transaction.ts';
import { joinNew, type TestHost } from '../../host.fixture.ts';
import { auditOf, codeOf, createTestHub, HOUR_MS, MINUTE_MS, operator, type TestHub } from '../../hub.fixture.ts';
import { listNotices } from '../../monitoring/webhook/notices.ts';
import { listUnhealthyDependents } from '../../secrets/dependents/list-dependents.ts';
import { findIssuer, writeIssuer } from '../../secrets/issued-login/issuer-record.ts';
import { readRotation } from '../../secrets/master-key/view.ts';
import type { StartInput } from '../../secrets/rotation/rotator.ts';
import { evictHost } from '../manage-hosts/end-host.ts';
import { deleteSecret } from '../manage-secrets/delete-secret.ts';
import { enableVersion } from '../manage-secrets/disabled-versions.ts';
import { acceptRestore } from '../restore/accept-restore.ts';
import { excludeRotation, pauseRotation, resumeRotation } from '../rotate/change-rotation.ts';
import { observeRotations } from '../rotate/observe-rotations.ts';
import { planRotation } from '../rotate/plan.ts';
import { retireDependents } from '../rotate/retire-dependents.ts';
import { rotateSecret } from '../rotate/rotation.fixture.ts';
import { advanceRotation, rollBackRotation, stepRotation } from '../rotate/rotation.ts';
import { showRotation } from '../rotate/show-rotation.ts';
import { findRotationRow } from '../schedule/calendar.ts';
import { changePolicy } from '../schedule/policies.ts';
import { startRehearsal } from '../schedule/rehearse.ts';
import { showRehearsal } from '../schedule/show-rehearsals.ts';
import { startDueRuns } from '../schedule/start-due-runs.ts';
import { setIssuer } from './set-issuer.ts';
import { awaitValue } from './steps/await-issuer.ts';

const ROUND_MS = 10_000;
const plainKey = (serial: number): string => `key-${serial}-abcdefghijklmnopqrstuvwxyz-0123`;
let keyOf = plainKey;
let hub: TestHub;
let host: TestHost;
let orders: IssuerOrder[];
/** The other system: whether each key is enabled. It has room for two. */
let keys: Map<string, boolean>;
let issuer: { kind: string; made: number; values: Map<number, string>; fault?: Partial<IssuerReport>; away?: number[] };

beforeEach(async () => {
  await setUp(plainKey);
  return () => hub.close();
});

async function setUp(format: typeof keyOf): Promise<void> {
  keyOf = format;
  orders = [];
  keys = new Map([[keyOf(1), true]]);
  issuer = { kind: 'command', made: 1, values: new Map() };
  const replica = async (token: string) =>
    hub.secrets.accepts('api').includes(hub.secrets.findToken(token)?.version ?? 0) ? 'accepted' : 'refused';
  hub = await createTestHub({ settings: { quietWindowMs: 3 * ROUND_MS }, ask: { replica } });
  host = await joinNew(hub, 'web-1');
  await setIssuer(hub, 'api', { host: host.id, value: keyOf(1) }, operator);
  await rounds(1);
}

function follow({ versions, request, returns = false }: IssuerOrder): IssuerReport {
  for (const { version, value = issuer.values.get(version) ?? '', goal } of issuer.kind === 'manual' ? [] : versions) {
    issuer.values.set(version, value);
    if (goal === 'destroyed') keys.delete(value);
    if (goal === 'disabled' || goal === 'enabled') keys.set(value, goal === 'enabled');
  }
  const created = request === null || issuer.fault !== undefined ? undefined : keyOf(++issuer.made);
  if (created !== undefined) expect(keys.set(created, true).size).toBeLessThanOrEqual(2);
  const tested = (works: boolean): number[] =>
    versions.flatMap(({ version, value }) => (value !== undefined && keys.get(value) === works ? version : []));
  const usage = { session: 's', delayMs: 0, callers: [], gaps: [] };
  return {
    kind: issuer.kind,
    ageMs: 0,
    accepts: tested(true),
    refuses: tested(false),
    usage,
    created,
    original: issuer.away && { login: 'app', returns, away: issuer.away },
    ...issuer.fault,
  };
}

/** In each, the issuer follows one order and the hub takes one step. The key of the host must work throughout. */
async function rounds(count: number): Promise<void> {
  const offer = { secret: 'api', nonce: 'A'.repeat(22) };
  for (let round = 0; round < count; round += 1) {
    await hub.wall.advance(ROUND_MS);
    await hub.replicas.renew();
    await hub.secrets.catchUp();
    await hub.registry.catchUp();
    const sent = host.tokens.has('api') ? host.tokenText('api') : keyOf(1);
    const { issuers } = await host.heartbeat(hub, { body: { issuers: [offer] } });
    const own = { hostKeys: [host.key], hubRoot: hub.identity.hubTrust.root, hubKeySerial: 1 };
    const { order, replyKey } = openOrder(issuers?.[0]?.order as JsonObject, { ...offer, host: host.id }, own);
    orders.push(order);
    const report = sealReport(follow(order), replyKey, hub.random);
    await host.heartbeat(hub, { body: { issuers: [{ ...offer, report }] } });
    expect([keys.get(sent), keys.get(host.tokenText('api'))]).toEqual([true, true]);
    await observeRotations(hub, new AbortController().signal);
    await stepRotation(hub, 'api');
  }
}

const status = () => showRotation(hub, 'api');
const start = (input: Partial<StartInput> = {}) => rotateSecret(hub, { secret: 'api', auto: 'all', ...input });
const leak = (input: Partial<StartInput> = {}) =>
  start({ reason: 'leak', deadlineMs: hub.clock.now() + 10 * MINUTE_MS, ...input });
const rehearse = () => startRehearsal(hub, { secret: 'api', phaseTimeoutMs: 6 * ROUND_MS }, operator);
const valid = (): string[] => [...keys].flatMap(([key, isEnabled]) => (isEnabled ? key : []));

async function reach(phase: Phase): Promise<void> {
  for (let left = 40; left > 0 && (await readRotation(hub, hub.db, 'api')).phase !== phase; left -= 1) await rounds(1);
  const { rotation, blockers, unverified } = await status();
  expect(rotation.phase, JSON.stringify([blockers, unverified])).toBe(phase);
}

it('is verified by the login test of its issuer', async () => {
  await start();
  await reach('done');
  expect((await status()).verification).toEqual({ verified: true, reasons: [] });
});

it('notifies of refused logins after the rotation is done, and counts each once', async () => {
  await start();
  await reach('done');
  const job = { version: 1, address: '10.0.0.7', userAgent: '', isVersionValid: false, count: 2, serial: 1 };
  const refusals = [job, { ...job, version: 2, isVersionValid: true, serial: 2 }];
  issuer.fault = { usage: { session: 's', delayMs: 0, callers: [], gaps: [], refusals } };
  await rounds(2);
  await hub.refused.flush();
  expect((await status()).refusedCallers).toMatchObject([{ version: 1, address: '10.0.0.7', count: 2 }]);
  const notices = JSON.stringify(await listNotices(hub, 0));
  for (const what of ['The disabled version 1', 'A login with the user of version 2'])
    expect(notices).toContain(`${what} of api was refused for 1 caller at \`10.0.0.7\``);
});

async function restoreAfter(lose: () => Promise<void>): Promise<void> {
  const backup = `${hub.file}.backup`;
  hub.tamper(`vacuum into '${backup}'`);
  await lose();
  await hub.close();
  for (const end of ['-wal', '-shm']) rmSync(hub.file + end, { force: true });
  copyFileSync(backup, hub.file);
  hub = await hub.restart();
  await acceptRestore(hub, operator);
}

describe('a rotation without its value', () => {
  it('is blocked with the cause, cannot be forced on, and continues after a restart', async () => {
    issuer.fault = { problem: 'create: denied' };
    const { id } = await start({ auto: 'off' });
    await rounds(1);
    await excludeRotation(hub, 'api', { exclude: ['web-1'], reason: 'test' }, operator);
    expect((await status()).blockers).toMatchObject([{ code: 'issuer_problem', place: 'create: denied' }]);
    expect(await codeOf(advanceRotation(hub, 'api', undefined, operator))).toBe('phase_blocked');
    expect(await start()).toMatchObject({ id, to: 2, excluded: [] });
    hub = await hub.restart();
    delete issuer.fault;
    await reach('done');
    expect(valid()).toEqual([keyOf(2)]);
  });

  it.each([{ obstacle: 'check: denied' }, { problem: 'test version 2: timed out' }])(
    'keeps the disabled version after %o, and skips the number of a canceled rotation',
    async (fault) => {
      await start();
      await reach('done');
      expect((await planRotation(hub, 'api')).destroys).toEqual([1]);
      await start();
      await stepRotation(hub, 'api');
      issuer.fault = fault;
      await rounds(3);
      await rollBackRotation(hub, 'api', 'test', operator);
      delete issuer.fault;
      await enableVersion(hub, 'api', { version: 1, forMs: 2 * ROUND_MS }, operator);
      await rounds(1);
      expect(valid()).toEqual([keyOf(1), keyOf(2)]);
      await rounds(2);
      expect(await start()).toMatchObject({ from: 2, to: 4 });
      await reach('done');
      expect([...keys.keys()]).toEqual([keyOf(2), keyOf(3)]);
    },
  );

  it('gets it through another replica, but does not start beside one of 0.3', async () => {
    const first = hub;
    const second = await hub.replica('second');
    hub.tamper(`update replicas set version = '0.3.0' where name = 'second'`);
    expect(await codeOf(start())).toBe('replicas_too_old');
    await second.replicas.renew();
    await start();
    hub = second;
    await rounds(1);
    hub = first;
    expect([(await status()).rotation.phase, issuer.made]).toEqual(['accept', 2]);
  });

  it('asks for nothing while paused', async () => {
    await start();
    await pauseRotation(hub, 'api', 'freeze', operator);
    await rounds(2);
    expect([issuer.made, await codeOf(start())]).toEqual([1, 'rotation_paused']);
    await resumeRotation(hub, 'api', operator);
    await reach('accept');
  });

  it('stays blocked after an unusable value, until the start is repeated', async () => {
    await start();
    issuer.fault = { created: keyOf(1) };
    await rounds(1);
    delete issuer.fault;
    await rounds(1);
    expect((await status()).blockers).toMatchObject([{ code: 'issued_value_unusable' }]);
    await start();
    await reach('accept');
  });

  it.each(['arrives', 'is canceled'])('keeps the old version past the deadline until the value %s', async (end) => {
    issuer.fault = { problem: 'create: denied' };
    await leak();
    await hub.wall.advance(HOUR_MS);
    await rounds(2);
    expect([hub.secrets.accepts('api'), await codeOf(start())]).toEqual([[1], 'issuer_pending']);
    if (end === 'is canceled') await setIssuer(hub, 'api', { host: host.id }, operator);
    delete issuer.fault;
    await reach(end === 'arrives' ? 'done' : 'rolled_back');
    await rounds(1);
    const version = end === 'arrives' ? 2 : 1;
    expect([hub.secrets.accepts('api'), valid(), (await status()).cutOff]).toEqual([[version], [keyOf(version)], []]);
  });

  it.each([true, false])(
    'gives hosts time after a restore has lost a leak; the issuer reports the lost key: %s',
    async (isReported) => {
      await restoreAfter(async () => {
        await leak();
        await reach('done');
        await hub.wall.advance(HOUR_MS);
      });
      await rounds(2);
      await start({ overwrite: true, auto: 'off' });
      keys.set(keyOf(3), true);
      issuer.fault = { created: keyOf(3), unknown: isReported ? [{ name: 'version 2', isHeld: true }] : [] };
      await rounds(1);
      const { phase, terms } = await readRotation(hub, hub.db, 'api');
      expect([phase, terms.deadlineMs === null]).toEqual(['accept', isReported]);
      delete issuer.fault;
      await rounds(2);
      expect(host.tokenText('api')).toBe(keyOf(3));
      // The host already sends the new key, so no rotation may take it away.
      expect(await codeOf(leak())).toBe('rotation_running');
    },
  );

  it('ends if a restore brings it back after it was answered', async () => {
    await start();
    await restoreAfter(() => reach('done'));
    await rounds(2);
    expect([(await status()).rotation.phase, issuer.made, hub.secrets.unreadable()]).toEqual(['rolled_back', 2, []]);
  });

  it.each(['works', 'fails'])('is made from a request that release 0.3 has stored, if the issuer %s', async (state) => {
    if (state === 'fails') issuer.fault = { problem: 'create: denied' };
    const input = { secret: 'api', reason: 'leak', exclude: [], deadlineMs: hub.clock.now(), auto: 'all' };
    const request = { id: '0011223344556677', atMs: hub.clock.now(), input, actor: operator };
    await writeMeta(
      hub.db,
      hub.vault,
      'issuer api',
      JSON.stringify({ ...(await findIssuer(hub, hub.db, 'api')), request }),
    );
    await rounds(1);
    expect((await status()).rotation.phase === 'planned').toBe(state === 'fails');
    delete issuer.fault;
    await reach('done');
    await rounds(2);
    expect([(await status()).rotation.reason, [...keys.keys()]]).toEqual(['leak', [keyOf(2)]]);
  });
});

describe('following the advice', () => {
  it('issuer_gone: a leak rotation continues when another agent takes over', async () => {
    host = await joinNew(hub, 'web-2');
    await evictHost(hub, 'web-1', false, operator);
    expect(await codeOf(start())).toBe('issuer_unavailable');
    const { id } = await leak();
    await expect(awaitValue(hub, 'api', id)).rejects.toMatchObject({
      details: { hint: expect.stringContaining('rollcall secret issuer api') },
    });
    expect((await status()).blockers).toMatchObject([{ code: 'issuer_gone' }]);
    await setIssuer(hub, 'api', { host: host.id }, operator);
    await reach('done');
    expect([(await status()).rotation.id, valid()]).toEqual([id, [keyOf(2)]]);
  });

  it('issuer_gone: a retired issuer is not listed, and no random value replaces its key', async () => {
    await joinNew(hub, 'web-2');
    await evictHost(hub, 'web-1', false, operator);
    expect(await listUnhealthyDependents(hub, hub.db)).toMatchObject([{ problem: 'issuer_gone' }]);
    await retireDependents(hub, 'api', { dependents: ['issuer'], reason: 'unused' }, operator);
    expect([await listUnhealthyDependents(hub, hub.db), await codeOf(start())]).toEqual([[], 'issuer_unavailable']);
  });

  it('waits for a slow issuer, but not for one whose host is offline', async () => {
    await start();
    const codes = async (): Promise<string[]> =>
      (await status()).blockers.filter(({ who }) => who.startsWith('issuer:')).map(({ code }) => code);
    await hub.wall.advance(2 * MINUTE_MS);
    expect(await codes()).toEqual(['issuer_silent']);
    await host.heartbeat(hub);
    expect(await codes()).toEqual(['issuer_report_pending']);
  });

  it.each(['restarts', 'is replaced'])('issuer_silent: the issuer %s', async (repair) => {
    await start();
    await reach('accept');
    const first = host;
    await hub.wall.advance(10 * MINUTE_MS);
    await first.heartbeat(hub);
    expect((await status()).blockers).toContainEqual(expect.objectContaining({ code: 'issuer_silent' }));
    if (repair === 'restarts') host.newInstance();
    else {
      host = await joinNew(hub, 'web-2');
      await setIssuer(hub, 'api', { host: host.id }, operator);
    }
    await reach('switch');
    expect(valid()).toContain(first.tokenText('api'));
  });

  it.each(['upgraded', 'excluded'])('agent_outdated: the host is %s', async (repair) => {
    const withFields = (serial: number): string => encodeCredential({ id: `id-${serial}`, key: plainKey(serial) });
    await hub.close();
    await setUp(withFields);
    await start();
    await reach('observe');
    const late = await joinNew(hub, 'web-2');
    const blockersAs = async (version: string): Promise<string[]> => {
      await rounds(1);
      await late.heartbeat(hub, { body: { agent: { version } } });
      expect(valid()).toContain(late.tokenText('api'));
      return (await status()).blockers.flatMap(({ who, code }) => (who === late.id ? code : []));
    };
    expect(await blockersAs('0.2.0')).toContain('agent_outdated');
    if (repair === 'excluded') await excludeRotation(hub, 'api', { exclude: [late.id], reason: 'old' }, operator);
    expect(await blockersAs(repair === 'upgraded' ? '0.3.0' : '0.2.0')).toEqual([]);
  });
});

describe('a rehearsal', () => {
  it('creates a real key, and disables it again', async () => {
    await rehearse();
    await reach('rolled_back');
    expect(await showRehearsal(hub, 'api')).toMatchObject({ outcome: 'completed', found: 0 });
    expect([issuer.made, valid()]).toEqual([2, [keyOf(1)]]);
  });

  it('does not crowd the old version out of later orders', async () => {
    for (let count = 0; count < 7; count += 1) {
      await rehearse();
      await reach('switch');
      await rollBackRotation(hub, 'api', 'test', operator);
      await reach('rolled_back');
    }
    for (const serial of [9, 10]) {
      await start();
      await reach('done');
      expect(valid()).toEqual([keyOf(serial)]);
    }
    expect([...keys.keys()]).toEqual([keyOf(9), keyOf(10)]);
  });

  it('ends with a finding if the issuer fails, and can be canceled before', async () => {
    issuer.fault = { problem: 'create: denied' };
    await rehearse();
    await rollBackRotation(hub, 'api', 'test', operator);
    expect((await showRehearsal(hub, 'api')).outcome).toBe('canceled');
    await rehearse();
    await reach('rolled_back');
    expect(await showRehearsal(hub, 'api')).toMatchObject({
      outcome: 'blocked',
      findings: [{ code: 'issuer_problem' }],
    });
  });
});

describe('a rehearsal whose issuer is offline in the last phase', () => {
  beforeEach(async () => {
    await rehearse();
    await reach('withdrawing');
    for (let round = 0; round < 3; round += 1) {
      await hub.wall.advance(10 * MINUTE_MS);
      await hub.replicas.renew();
      await host.heartbeat(hub);
      await stepRotation(hub, 'api');
    }
  });

  it('has a finding, and ends only when its key is refused', async () => {
    const { rotation, findings } = await showRehearsal(hub, 'api');
    expect([rotation.phase, valid()]).toEqual(['withdrawing', [keyOf(1), keyOf(2)]]);
    expect(findings.filter(({ who }) => who === 'issuer:web-1')).toMatchObject([{ code: 'issuer_silent' }]);
    await reach('rolled_back');
    expect(valid()).toEqual([keyOf(1)]);
  });

  it('ends if an operator excludes the issuer', async () => {
    await excludeRotation(hub, 'api', { exclude: ['issuer:web-1'], reason: 'revoked by hand' }, operator);
    await stepRotation(hub, 'api');
    expect((await status()).rotation.phase).toBe('rolled_back');
  });

  it('gives way to a leak at once', async () => {
    host = await joinNew(hub, 'web-2');
    await evictHost(hub, 'web-1', false, operator);
    expect(await leak()).toMatchObject({ reason: 'leak', phase: 'planned' });
    // The new issuer knows only the values in its orders.
    issuer.values.clear();
    await setIssuer(hub, 'api', { host: host.id }, operator);
    await reach('done');
    expect(valid()).toEqual([keyOf(3)]);
  });
});

describe('a leak', () => {
  it.each([
    ...(['planned', 'accept', 'observe', 'reverting', 'withdrawing'] as const).map(
      (phase) => ['rehearsal', phase] as const,
    ),
    ...(['planned', 'accept', 'disable'] as const).map((phase) => ['rotation', phase] as const),
  ])('during a %s in %s leaves only a new key', async (what, phase) => {
    await (what === 'rehearsal' ? rehearse() : start());
    await reach(phase);
    const next = keyOf(issuer.made + 1);
    await leak();
    await reach('done');
    await rounds(1);
    expect([...keys.keys()]).toEqual([next]);
  });

  it('of a key by hand also waits for the revocation of the superseded key', async () => {
    issuer.kind = 'manual';
    await rounds(1);
    keys.set(keyOf(2), true).set(keyOf(3), true);
    await start({ value: keyOf(2) });
    await leak({ value: keyOf(3) });
    await reach('disable');
    keys.set(keyOf(1), false);
    await rounds(2);
    expect((await status()).blockers).toMatchObject([{ code: 'revoke_by_hand', version: 2 }]);
    keys.set(keyOf(2), false);
    await reach('done');
  });
});

describe('a plan', () => {
  it.each(['api', 'master', 'authority', 'auth-method:shared-token'])(
    'of %s changes nothing, and has the refusal of a start',
    async (secret) => {
      const before = await auditOf(hub);
      const { refusal, blockers, senders } = await planRotation(hub, secret);
      expect([refusal, blockers, senders, await auditOf(hub)]).toEqual([undefined, [], ['web-1'], before]);
      hub.trustStorage.error = 'ENOSPC';
      expect((await planRotation(hub, secret)).refusal?.code).toBe(await codeOf(start({ secret })));
    },
  );

  it('names the obstacle of an issuer, a silent issuer, and an offline host', async () => {
    issuer.fault = { obstacle: 'check: denied' };
    await rounds(1);
    expect((await planRotation(hub, 'api')).blockers).toMatchObject([{ place: 'check: denied' }]);
    await hub.wall.advance(10 * MINUTE_MS);
    expect((await planRotation(hub, 'api')).refusal).toMatchObject({ code: 'issuer_unavailable', hosts: ['web-1'] });
    expect(await codeOf(start())).toBe('issuer_unavailable');
    expect((await planRotation(hub, 'authority')).blockers).toMatchObject([{ who: 'web-1', code: 'host_offline' }]);
  });
});

it('says which versions stay valid when their secret is deleted', async () => {
  await setIssuer(hub, 'spare', { host: host.id, value: keyOf(9), usedBy: ['caller:ci'] }, operator);
  expect(await deleteSecret(hub, 'spare', operator)).toEqual({
    name: 'spare',
    stillValid: { issuer: 'web-1', versions: [1] },
  });
});

describe('the way back to the original login', () => {
  const ended = async () =>
    (await listNotices(hub, 0)).flatMap(({ type, data }) => (type === 'rotation.ended' ? [data['to']] : []));
  const reachSecondPass = () => reach('disable').then(() => reach('planned'));
  beforeEach(() => {
    issuer.away = [2];
  });

  it('follows with the same terms, survives a restart, and is announced as one rotation', async () => {
    await rounds(1);
    expect((await planRotation(hub, 'api')).originalLogin).toEqual({ name: 'app', returns: true, legs: 2 });
    await joinNew(hub, 'off');
    const { id, terms } = await start({ batch: 7, exclude: ['off'] });
    expect((await status()).leg).toEqual({ number: 1, login: 'app' });
    await reachSecondPass();
    expect(await status()).toMatchObject({ rotation: { excluded: ['off'] }, leg: { number: 2, other: id } });
    expect((await showRotation(hub, id)).leg?.other).toBe(`${id}-back`);
    hub = await hub.restart();
    await reach('accept');
    expect(await codeOf(start({ exclude: ['off'] }))).toBe('rotation_running');
    await reach('done');
    expect(await readRotation(hub, hub.db, 'api')).toMatchObject({ from: 2, to: 3, terms });
    expect([valid(), keys.has(keyOf(1)), await ended()]).toEqual([[keyOf(3)], false, [3]]);
  });

  it.each([
    ['postgres', 'off', 'done'],
    ['postgres', 'to_disable', 'done'],
    ['postgres', 'all', 'planned'],
    ['mysql', 'off', 'planned'],
  ] as const)('of %s with auto %s: the phase after disable is %s', async (kind, auto, expected) => {
    issuer.kind = kind;
    await rounds(1);
    const { id } = await start({ auto });
    for (let left = 40; left > 0 && (await showRotation(hub, id)).rotation.phase !== 'done'; left -= 1) {
      await rounds(1);
      await codeOf(advanceRotation(hub, id, undefined, operator));
    }
    expect((await status()).rotation.phase).toBe(expected);
    if (expected !== 'done') return;
    await enableVersion(hub, 'api', { version: 1, forMs: 2 * ROUND_MS }, operator);
    await rounds(1);
    expect(valid()).toEqual([keyOf(1), keyOf(2)]);
    await rounds(2);
    expect((await status()).issuer?.warnings).toEqual([expect.stringContaining('To move them back to app')]);
    await start({ auto });
    await reach('accept');
    expect(orders.findLast(({ request }) => request !== null)?.returns).toBe(true);
  });

  it.each([
    [false, []],
    [true, ['not_recorded']],
  ])('is verified only together with its first leg (record lost: %s)', async (isLost, codes) => {
    await start();
    await reachSecondPass();
    if (isLost) hub.tamper("delete from meta where key like 'verification %'");
    await reach('done');
    expect((await status()).verification?.reasons.map(({ code }) => code)).toEqual(codes);
  });

  it('announces no end for a first leg that ends while the notices are read', async () => {
    await start();
    await reach('disable');
    let queries = 0;
    const db = hub.db.withPlugin({
      transformQuery: ({ node }) => node,
      async transformResult({ result }) {
        if (++queries === 1) await reach('planned');
        return result;
      },
    });
    const notices = await listNotices({ ...hub, db }, 0);
    expect(notices.filter(({ type }) => type === 'rotation.ended')).toEqual([]);
    await reach('done');
    expect(await ended()).toEqual([3]);
  });

  it('has no deadline after a leak, and gives way to another leak', async () => {
    issuer.away = [2, 3];
    const { id } = await leak();
    await reachSecondPass();
    expect(await status()).toMatchObject({ verifyUntil: null, leg: { followsLeak: true } });
    expect(await ended()).toEqual([2]);
    expect((await listNotices(hub, 0))[0]?.text).toContain('has disabled the leaked version. Programs then return');
    await leak();
    await reach('done');
    expect(await status()).toMatchObject({ rotation: { id: `${id}-back2`, to: 4 }, leg: { other: `${id}-back` } });
  });

  it('does not return to a leaked login whose sessions may go on', async () => {
    await leak();
    await reach('disable');
    issuer.fault = { usage: { session: 's', delayMs: 0, callers: [], gaps: [{ code: 'sessions_unseen' }] } };
    await reach('done');
    expect(await status()).toMatchObject({ rotation: { to: 2 }, unverified: [{ code: 'sessions_unseen' }] });
    await rounds(2);
    expect((await status()).issuer?.warnings).toEqual([
      expect.stringContaining('first close any sessions with the leaked password'),
    ]);
  });

  it('follows no rehearsal, no rollback and no other way back', async () => {
    issuer.away = [2, 3, 4, 5, 6];
    await rehearse();
    await reach('rolled_back');
    await start();
    await reachSecondPass();
    await rollBackRotation(hub, 'api', 'test', operator);
    await rounds(2);
    expect(await status()).toMatchObject({
      rotation: { phase: 'rolled_back' },
      issuer: { warnings: [expect.stringContaining('To move them back to app')] },
    });
    await start();
    await reach('done');
    expect((await status()).rotation.to).toBe(6);
  });

  it('belongs to the scheduled run, and does not move the next one', async () => {
    await changePolicy(hub, 'api', { set: { every: '1d', unattended: true } }, operator);
    await hub.wall.advance(24 * HOUR_MS);
    await rounds(1);
    await startDueRuns(hub);
    const due = (await findRotationRow(hub, 'api'))?.due;
    await reachSecondPass();
    expect((await status()).policy?.isScheduled).toBe(true);
    await reach('done');
    expect(await findRotationRow(hub, 'api')).toMatchObject({ due, overdue: false, problem: null });
  });

  it.each(['of 0.3', 'adopted on a second login'])('is not taken by a secret %s', async (origin) => {
    if (origin === 'of 0.3') await transact(hub.db, (tx) => writeIssuer(tx, hub.vault, 'api', { host: host.id }));
    else issuer.away = [1, 2];
    await setIssuer(hub, 'api', { host: host.id }, operator);
    await rounds(2);
    await start();
    await reach('done');
    expect(valid()).toEqual([keyOf(2)]);
  });
});

describe('what an issuer foresees', () => {
  it.each(['pooler_unseen', 'login_unproven'] as const)(
    '%s only warns for a secret of 0.3, unless it is unattended',
    async (code) => {
      issuer.fault = { usage: { session: 's', delayMs: 0, callers: [], gaps: [{ code, place: 'there' }] } };
      const warns = async (): Promise<boolean[]> => {
        await rounds(1);
        return (await planRotation(hub, 'api')).unverified.flatMap((one) =>
          one.code === code ? one.isWarning === true : [],
        );
      };
      expect(await warns()).toEqual([false]);
      expect(orders.at(-1)?.isStrict).toBe(true);
      await transact(hub.db, (tx) => writeIssuer(tx, hub.vault, 'api', { host: host.id }));
      expect(await warns()).toEqual([true]);
      expect(orders.at(-1)).not.toHaveProperty('isStrict');
      await changePolicy(hub, 'api', { set: { every: '1d', unattended: true } }, operator);
      expect(await warns()).toEqual([false]);
    },
  );

  it('names a host that switches untested, and does not wait for it', async () => {
    await start({ auto: 'off' });
    await reach('accept');
    await rounds(3);
    const after = async (result: string): ReturnType<typeof status> => {
      await host.heartbeat(hub, {
        body: { tokenFiles: [], logins: [{ secret: 'api', version: 2, result, cause: 'timeout' }] },
      });
      return status();
    };
    expect((await after('refused')).blockers).toMatchObject([{ code: 'new_login_refused' }]);
    const { blockers, unverified } = await after('untestable');
    expect(blockers).toEqual([]);
    expect(unverified).toContainEqual(
      expect.objectContaining({ who: host.id, code: 'login_untested', place: 'timeout', isWarning: true }),
    );
  });

  it('refuses in the plan for an obstacle, and keeps a warning through the rotation', async () => {
    issuer.fault = { obstacle: 'denied' };
    await rounds(1);
    expect((await planRotation(hub, 'api')).refusal?.code).toBe('issuer_pending');
    issuer.fault = { warnings: ['Jobs stop.'] };
    await rounds(1);
    const plan = await planRotation(hub, 'api');
    expect([plan.refusal, plan.issuer?.warnings]).toEqual([undefined, ['Jobs stop.']]);
    delete issuer.fault;
    await start();
    await reach('switch');
    expect((await status()).issuer?.warnings).toEqual(['Jobs stop.']);
  });

  it.each([
    ['planned', { verdict: 'blocked', blockers: [{ place: 'for over 5 minutes, a standby lags' }] }],
    ['leak', { rotation: { phase: 'switch' } }],
  ])('waits for a standby, but not for ever (%s)', async (reason, later) => {
    await (reason === 'leak' ? leak() : start());
    await reach('accept');
    issuer.fault = { waitsFor: 'a standby lags', accepts: [] };
    await rounds(3);
    expect(await status()).toMatchObject({
      rotation: { phase: 'accept' },
      verdict: 'waiting',
      issuer: { waitsFor: 'a standby lags' },
    });
    await hub.wall.advance(5 * MINUTE_MS);
    await rounds(1);
    expect(await status()).toMatchObject(later);
  });
});
