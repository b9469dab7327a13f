import { encodeBase64url, utf8 } from '@rollcall/core/bytes';
import type { CreateSecretBody } from '@rollcall/protocol';
import type { DeclareBody } from '@rollcall/protocol/internal/declaration';
import { beforeEach, expect, it } from 'vitest';
import { joinNew, type TestHost } from '../../host.fixture.ts';
import { codeOf, createTestHub, DAY_MS, HOUR_MS, operator, type TestHub } from '../../hub.fixture.ts';
import { ageValues } from '../../monitoring/metrics/age-values.ts';
import { SecretList } from '../../monitoring/summaries/secret-list.ts';
import { listNotices } from '../../monitoring/webhook/notices.ts';
import { describeTurnover } from '../../secrets/shared-tokens/departed-evidence.ts';
import { createVersion, disableVersion } from '../../secrets/versions/secrets.ts';
import { textOf } from '../../secrets/versions/value-text.ts';
import { commitChange } from '../../transactions/refresh.ts';
import { setIssuer } from '../issued-login/set-issuer.ts';
import { planRotation } from '../rotate/plan.ts';
import { probeHub, rotateSecret } from '../rotate/rotation.fixture.ts';
import { removeSchedule, scheduleRehearsals, scheduleRotations } from '../schedule/schedules.ts';
import { createSecret } from './create-secret.ts';
import { declareSecret } from './declare-secret.ts';
import { previewDataLoss } from './preview-change.ts';
import { showSecret } from './show-secret.ts';

const KEY = 'q83vEjRWeJCrze8SNFZ4kA==';
const SIGNS = { use: 'signs', lifetime: '1h' } as const;
let hub: TestHub;
let host: TestHost;

beforeEach(async () => {
  hub = await createTestHub();
  host = await joinNew(hub, 'agent-7');
});

async function add(fields: Partial<CreateSecretBody> = {}, value: string | null = KEY) {
  const imported = value !== null && { value: encodeBase64url(utf8(value)) };
  const row = await createSecret(hub, { name: 'app', usedBy: ['all'], ...imported, ...fields }, operator);
  await host.heartbeat(hub);
  await host.heartbeat(hub);
  return row;
}

const declare = (body: DeclareBody) => declareSecret(hub, 'app', body, operator);
const rotate = (changes = {}) => rotateSecret(hub, { secret: 'app', ...changes });
const value = (version: number) => textOf(hub.secrets.read('app', version));

it('delivers a new use and list, but no revision for other fields', async () => {
  await add();
  await declare({ ...SIGNS, list: 'OLD_KEYS=json' });
  await host.heartbeat(hub);
  expect(await declare({ lifetime: '2h' })).toMatchObject({ use: 'signs', lifetime: '2h', list: 'OLD_KEYS=json' });
  await host.heartbeat(hub);
  expect(host.tokens.get('app')).toMatchObject({ revision: 2, isKey: true, list: { variable: 'OLD_KEYS' } });
});

it.each<[Partial<CreateSecretBody>, RegExp]>([
  [{}, /^rcf_/],
  [{ variable: 'GOSSIP_KEY' }, /^[A-Za-z\d]{22}==$/],
  [SIGNS, /^[A-Za-z\d]{22}==$/],
  [{ format: 'whsec_+hex:16' }, /^whsec_[\da-f]{32}$/],
])('generates the next value of an import with %j, also after a leak', async (fields, pattern) => {
  await add(fields);
  await rotate();
  expect(value(2)).toMatch(pattern);
  await rotate({ reason: 'leak', deadlineMs: hub.clock.now() + HOUR_MS });
  expect(value(3)).toMatch(pattern);
});

it.each([null, KEY])('tells a generated value from an imported one (%s)', async (given) => {
  expect(await add({ format: 'base64:16' }, given)).toMatchObject({ weak: false });
  await declare(SIGNS);
  expect(value(1)).toHaveLength(24);
  expect(describeTurnover(hub, 'app').isImported).toBe(given !== null);
});

it('allows only harmless changes during a rotation', async () => {
  await add(SIGNS);
  await rotate();
  await declare({ lifetime: '2h', format: 'hex:32', list: 'comma' });
  for (const body of [{ use: 'sent' }, { list: 'json' }, { list: 'none' }] as const)
    expect(await codeOf(declare(body))).toBe('rotation_running');
});

it('refuses a use under which a schedule could not run', async () => {
  await add();
  const schedule = { secret: 'app', cron: '0 9 1 * *' };
  await scheduleRotations(hub, schedule, operator);
  await scheduleRehearsals(hub, schedule, operator);
  expect(await codeOf(declare(SIGNS))).toBe('declaration_scheduled');
  await removeSchedule(hub, 'rehearsal', 'app', operator);
  expect(await codeOf(declare({ expires: '2040-01-01' }))).toBe('declaration_scheduled');
  await declare(SIGNS);
  expect(await codeOf(declare({ use: 'fixed' }))).toBe('declaration_scheduled');
  await removeSchedule(hub, 'rotation', 'app', operator);
  expect(await declare({ use: 'fixed' })).not.toHaveProperty('lifetime');
});

it('refuses to declare the master key or a secret with an issuer as a signing key', async () => {
  await add(SIGNS);
  const issue = () => setIssuer(hub, 'app', { host: 'agent-7' }, operator);
  expect(await codeOf(declareSecret(hub, 'master', SIGNS, operator))).toBe('declaration_unsupported');
  expect(await codeOf(issue())).toBe('declaration_unsupported');
  await declare({ use: 'sent', format: 'keep' });
  expect(await issue()).not.toHaveProperty('format');
  for (const body of [SIGNS, { format: 'hex:32' }]) expect(await codeOf(declare(body))).toBe('declaration_unsupported');
});

it('needs a confirmation before the timer may destroy kept versions', async () => {
  await add({ use: 'encrypts' });
  const fields = { secret: 'app', version: 2, state: 'disabled', scheme: null, createdAtMs: 0 } as const;
  await commitChange(hub, (tx) => disableVersion(tx, hub.vault, createVersion(hub.vault, utf8(`x${KEY}`), fields), 1));
  expect((await declare({ use: 'fixed' })).versions[1]).not.toHaveProperty('destroyAt');
  expect(await codeOf(declare({ use: 'sent' }))).toBe('declaration_unconfirmed');
  expect((await declare({ use: 'sent', destroysOldVersions: true })).versions[1]).toHaveProperty('destroyAt');
});

it('replaces a damaged record only with a use', async () => {
  await add(SIGNS);
  await hub.db.updateTable('meta').set({ value: '{}' }).where('key', '=', 'declaration app').execute();
  await expect(rotate()).rejects.toMatchObject({ details: { hint: expect.stringContaining('declare app --use') } });
  expect(await codeOf(declare({ format: 'keep' }))).toBe('store_unreadable');
  await declare(SIGNS);
  expect(await codeOf(rotate())).toBe('done');
});

it('warns in each plan until the use and the format are declared', async () => {
  await add({ variable: 'DATA_ENCRYPTION_KEY', format: 'none' });
  expect(await planRotation(hub, 'app')).toMatchObject({ likelyUse: 'encrypts', formatChange: { to: 'rcf' } });
  expect(previewDataLoss(hub, { deleteSecret: 'app' })).toEqual({ neededByData: 'app' });
  await declare({ use: 'sent' });
  expect(previewDataLoss(hub, { deleteSecret: 'app' })).toEqual({});
  await declare({ use: 'encrypts' });
  const { likelyUse, formatChange, refusal } = await planRotation(hub, 'app');
  expect([likelyUse, formatChange, refusal?.hint]).toEqual([
    undefined,
    undefined,
    expect.stringContaining('declare app'),
  ]);
  expect(previewDataLoss(hub, { deleteSecret: 'app' })).toEqual({ neededByData: 'app' });
});

it('lists a fixed value without a problem', async () => {
  await add({ use: 'fixed', weak: true }, 'salt');
  const [summary] = await new SecretList(hub).read({ name: 'app' });
  expect(summary).toMatchObject({ use: 'fixed', readiness: 'fixed', overdue: false, needs: [] });
  expect(summary).not.toHaveProperty('obstacle');
});

const inDays = (days: number) => new Date(hub.clock.now() + days * DAY_MS).toISOString();
const reminders = async () =>
  (await listNotices(hub, 0)).filter(({ type }) => type === 'secret.expiring').map(({ data }) => data['reason']);

it('reminds of an expiry in time', async () => {
  const expires = inDays(31);
  await add({ expires });
  expect(await reminders()).toEqual([]);
  expect((await ageValues(hub)).rollcall_secret_expiry_timestamp_seconds).toMatchObject([
    { value: Math.floor(Date.parse(expires) / 1_000) },
  ]);
  for (const [date, reason] of [
    [inDays(29), 'expiring'],
    [inDays(-1), 'expired'],
    ['unknown', 'expiry_unknown'],
  ] as const) {
    await declare({ expires: date });
    expect(await reminders()).toEqual([reason]);
  }
});

it.each([undefined, '2099-01-01'])('gives the next version of a vendor’s key its own date (%s)', async (expires) => {
  await add({ expires: inDays(3) });
  expect(await codeOf(rotate())).toBe('issuer_value_missing');
  expect(await codeOf(rotate({ value: 'x'.repeat(30), expires: 'soon' }))).toBe('declaration_invalid');
  await rotate({ value: 'x'.repeat(30), expires });
  expect((await showSecret(hub, hub.db, 'app')).expires).toBe(expires ?? 'unknown');
  expect(await reminders()).toEqual(['expiring']);
});

it('waits until no replica of an older release runs', async () => {
  await add();
  await hub.db.updateTable('replicas').set({ version: '0.4.0' }).execute();
  expect(await codeOf(declare(SIGNS))).toBe('replicas_too_old');
  await hub.db.updateTable('replicas').set({ version: '0.10.0' }).execute();
  expect(await codeOf(declare(SIGNS))).toBe('done');
});

it.each<DeclareBody>([{ use: 'fixed' }, { expires: 'never' }])(
  'does not authenticate callers with a short value that is declared with %j',
  async (body) => {
    await add({ weak: true }, 'salt');
    expect(await probeHub(hub, 'salt')).toBe('accepted');
    await declare(body);
    expect(await probeHub(hub, 'salt')).toBe('refused');
  },
);
