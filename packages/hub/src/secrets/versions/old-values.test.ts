/** The reminder to revoke an old value. One host sends the secret, and may have a check of the server. */
import { encodeBase64url, utf8 } from '@rollcall/core/bytes';
import type { ServiceReport } from '@rollcall/protocol';
import { beforeEach, describe, expect, it } from 'vitest';
import { joinNew, type TestHost } from '../../host.fixture.ts';
import { auditOf, codeOf, createTestHub, HOUR_MS, operator, type TestHub } from '../../hub.fixture.ts';
import { readSummaries } from '../../monitoring/summaries/read-summaries.ts';
import { listNotices } from '../../monitoring/webhook/notices.ts';
import { createSecret } from '../../operations/manage-secrets/create-secret.ts';
import { declareSecret } from '../../operations/manage-secrets/declare-secret.ts';
import { enableVersion, endEnabledVersion } from '../../operations/manage-secrets/disabled-versions.ts';
import { showSecret } from '../../operations/manage-secrets/show-secret.ts';
import { acceptUnverified } from '../../operations/rotate/accept-unverified.ts';
import { observeRotations } from '../../operations/rotate/observe-rotations.ts';
import { OLD_TOKEN, probeHub, rotateSecret } from '../../operations/rotate/rotation.fixture.ts';
import { rollBackRotation, stepRotations } from '../../operations/rotate/rotation.ts';
import { showRotation } from '../../operations/rotate/show-rotation.ts';
import { writePolicy } from '../../operations/schedule/policies.ts';
import { commitChange } from '../../transactions/refresh.ts';
import { readRotation } from '../master-key/view.ts';
import type { StartInput } from '../rotation/rotator.ts';
import { recordLaterTests } from '../shared-tokens/test-old-values.ts';

const heartbeatMs = 10_000;
const SECOND = 'the-second-key-that-the-operator-supplies';
let hub: TestHub;
let host: TestHost;
/** Returns the versions that the checked server accepts. Absent without a check. */
let server: (() => number[]) | undefined;
let check: string;

beforeEach(async () => {
  [server, check] = [undefined, 'one_version'];
  hub = await createTestHub({
    settings: { quietWindowMs: 2 * heartbeatMs, heartbeatMs },
    ask: { replica: (token) => probeHub(hub, token) },
  });
  host = await joinNew(hub, 'a');
});

function listServices(): ServiceReport[] {
  const { revision = 0, accept = [], refuse = [] } = host.tokens.get('fleet') ?? {};
  const valid = server?.();
  if (valid === undefined) return [];
  const known = [...accept, ...refuse].map(({ version }) => version);
  const { accepts = [], refuses = [] } = Object.groupBy(known, (one) => (valid.includes(one) ? 'accepts' : 'refuses'));
  const probe = { secret: 'fleet', revision, accepts, refuses, randomRefused: true, at: new Date(0).toISOString() };
  return [{ name: 'check', secret: 'fleet', check, probe, usage: null }];
}

async function rounds(times: number): Promise<void> {
  for (let round = 0; round < times; round += 1) {
    await hub.wall.advance(heartbeatMs);
    await host.heartbeat(hub, { body: { services: listServices() } });
    do await observeRotations(hub, new AbortController().signal);
    while (await stepRotations(hub));
    await recordLaterTests(hub);
  }
}

const status = () => showRotation(hub, 'fleet');
const states = async () => (await status()).oldValues?.map(({ version, state }) => `${version} ${state}`) ?? [];
const reminded = async () =>
  (await listNotices(hub, 0)).filter(({ data }) => data['reason'] === 'unrevoked').map(({ data }) => data['version']);
const confirm = (revoked: number, secret = 'fleet') => codeOf(declareSecret(hub, secret, { revoked }, operator));
const rollBack = () => codeOf(rollBackRotation(hub, 'fleet', 'the new key lacks a permission', operator));

async function reach(wanted: string): Promise<void> {
  for (let round = 0; round < 40 && (await status()).rotation.phase !== wanted; round += 1) await rounds(1);
  const { rotation, blockers, unverified } = await status();
  expect(rotation.phase, JSON.stringify([blockers, unverified])).toBe(wanted);
}

async function create(declared: { expires?: string } = { expires: 'never' }): Promise<void> {
  const value = encodeBase64url(utf8(OLD_TOKEN));
  await createSecret(hub, { name: 'fleet', value, usedBy: ['all'], ...declared }, operator);
  await commitChange(hub, (tx) => writePolicy(hub, tx, 'fleet', { unattended: true }, operator));
  await rounds(2);
}

async function rotate(terms: Partial<StartInput>, until = 'done'): Promise<void> {
  await rotateSecret(hub, { secret: 'fleet', auto: 'all', exclude: ['replica:local'], ...terms });
  await reach(until);
}

it('shows the reminder as soon as the rotation is done, also before the cache has followed that commit', async () => {
  await create();
  await rotate({ value: SECOND, expires: 'never' }, 'accept');
  const { secrets } = hub;
  const { catchUp } = secrets;
  const shown: string[][] = [];
  secrets.catchUp = async () => {
    if (secrets.rotation('fleet')?.phase === 'disable' && (await readRotation(hub, hub.db, 'fleet')).phase === 'done') {
      secrets.catchUp = catchUp;
      shown.push(await states());
    }
    await catchUp();
  };
  await reach('done');
  expect(shown).toEqual([['1 unrevoked']]);
});

describe('after a supplied value that nothing has tested', () => {
  beforeEach(async () => {
    await create();
    await rotate({ value: SECOND, expires: 'never' });
  });

  it('the hub reminds the operator, also after a later rotation and a restart', async () => {
    expect([(await status()).verification?.verified, await states()]).toEqual([false, ['1 unrevoked']]);
    await rotate({ value: `${SECOND}-again`, expires: 'never' });
    hub = await hub.restart();
    expect(await reminded()).toEqual([1, 2]);
    expect([await confirm(2), await reminded()]).toEqual(['done', [1]]);
    expect((await showSecret(hub, hub.db, 'fleet')).oldValues).toContainEqual({ version: 1, state: 'unrevoked' });
    expect((await readSummaries(hub)).find(({ name }) => name === 'fleet')?.needs).toEqual([
      { text: expect.stringContaining('rollcall secret declare fleet --revoked 1') },
    ]);
  });

  it('a confirmation is audited once, and forbids the rollback', async () => {
    expect((await status()).actions?.rollBack).toBe(true);
    expect([await confirm(1), await confirm(1), await reminded()]).toEqual(['done', 'done', []]);
    expect((await auditOf(hub)).filter((line) => line.startsWith('version.revoked fleet'))).toHaveLength(1);
    expect([(await status()).actions, await rollBack()]).toEqual([undefined, 'version_revoked']);
  });

  it('a rollback ends the reminder, because callers return to that version', async () => {
    expect([await rollBack(), await reminded(), await confirm(1)]).toEqual(['done', [], 'version_accepted']);
  });

  it('a confirmation is refused for a version that is in use or unknown, and for the master key', async () => {
    await enableVersion(hub, 'fleet', { version: 1, forMs: HOUR_MS }, operator);
    expect([await confirm(1), await confirm(2), await confirm(3), await confirm(1, 'master')]).toEqual([
      'version_enabled',
      'version_accepted',
      'version_unknown',
      'declaration_unsupported',
    ]);
    await endEnabledVersion(hub, 'fleet', 1, operator);
    expect(await confirm(1)).toBe('done');
  });

  it('a check that is added later ends the reminder once the server rejects the old value', async () => {
    server = () => [1, 2];
    await rounds(2);
    expect(await reminded()).toEqual([1]);
    server = () => [2];
    await rounds(2);
    expect([await reminded(), await rollBack()]).toEqual([[], 'version_revoked']);
  });

  it('a damaged record keeps the reminder, and a confirmation repairs it', async () => {
    hub.tamper("update meta set value = '[]' where key = 'old_values fleet'");
    expect([await reminded(), await rollBack()]).toEqual([[1], 'store_unreadable']);
    expect([await confirm(1), await states()]).toEqual(['done', ['1 revoked']]);
  });

  it('a rotation that an earlier release finished causes no reminder', async () => {
    hub.tamper("delete from meta where key like 'old_values %' or key like 'supplied %'");
    expect(await reminded()).toEqual([]);
  });
});

it('a check of the vendor blocks the disable phase until the old key is revoked', async () => {
  server = () => [1, 2];
  await create();
  await rotate({ value: SECOND, expires: 'never' }, 'disable');
  await rounds(3);
  expect((await status()).blockers).toMatchObject([{ code: 'version_accepted', version: 1 }]);
  server = () => [2];
  await reach('done');
  expect([await states(), await rollBack()]).toEqual([['1 revoked'], 'version_revoked']);
});

it.each(['one_version', 'two_versions'])(
  'one check of the vendor forbids the rollback, although another one has no result (%s)',
  async (coverage) => {
    [server, check] = [() => [1, 2], coverage];
    await create();
    const lost = await joinNew(hub, 'b');
    await lost.heartbeat(hub);
    await lost.heartbeat(hub, { body: { services: listServices().map((one) => ({ ...one, probe: null })) } });
    await acceptUnverified(
      hub,
      'fleet',
      { code: 'usage_unreported', reason: 'a test', inAdvance: true, who: ['all'] },
      operator,
    );
    await rotate({ value: SECOND, expires: 'never', exclude: ['replica:local', 'b'] }, 'disable');
    server = () => [2];
    await reach('done');
    expect([await reminded(), (await status()).actions, await rollBack()]).toEqual([[1], undefined, 'version_revoked']);
  },
);

it('an excluded check does not forbid the rollback, because Rollcall may manage its server', async () => {
  server = () => [host.tokens.get('fleet')?.send ?? 0];
  await create();
  const lost = await joinNew(hub, 'b');
  await lost.heartbeat(hub);
  await lost.heartbeat(hub, { body: { services: listServices().map((one) => ({ ...one, probe: null })) } });
  await rotate({ value: SECOND, expires: 'never', exclude: ['replica:local', 'a/check', 'b'] });
  await rounds(2);
  expect(await rollBack()).toBe('done');
});

it('a server that Rollcall manages needs no reminder, and its rotation stays reversible', async () => {
  [server, check] = [() => host.tokens.get('fleet')?.accept.map(({ version }) => version) ?? [], 'front'];
  await create();
  await rotate({ value: SECOND, expires: 'never' });
  expect([await states(), await reminded(), await rollBack()]).toEqual([['1 rejected'], [], 'done']);
});

it('only a supplied value of a shared token causes a reminder', async () => {
  await create({});
  await rotate({});
  expect(await reminded()).toEqual([]);
  await rotate({ value: SECOND });
  expect(await reminded()).toEqual([2]);
});

it('a leaked value causes a reminder, although the hub has destroyed it', async () => {
  await create();
  await rotate({ value: SECOND, expires: 'never', reason: 'leak', deadlineMs: hub.clock.now() + 20 * heartbeatMs });
  expect([await reminded(), await confirm(1), await reminded()]).toEqual([[1], 'done', []]);
});
