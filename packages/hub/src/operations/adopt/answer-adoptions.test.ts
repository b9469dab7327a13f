import { copyFileSync, rmSync } from 'node:fs';
import { encodeBase64url, utf8 } from '@rollcall/core/bytes';
import { isReceiptFor, openOfferKey, sealOffer } from '@rollcall/core/internal/adoption';
import { parseCredential } from '@rollcall/core/internal/credentials';
import type { DeclaredSecret } from '@rollcall/core/internal/fleet-file';
import type { JsonObject } from '@rollcall/core/json';
import type { HeartbeatAnswer, HeartbeatBody } from '@rollcall/protocol';
import { readFleetFile, writeFleetFile } from '@rollcall/protocol/internal/fleet-file';
import { beforeEach, expect, it } from 'vitest';
import type { Operator } from '../../access/operators/operators.ts';
import { joinNew, type TestHost } from '../../host.fixture.ts';
import { auditOf, codeOf, createTestHub, operator, type TestHub } from '../../hub.fixture.ts';
import { awaitAdoption } from '../../secrets/adoption/await-adoption.ts';
import { applySetup } from '../apply/apply-setup.ts';
import { planSetup } from '../apply/plan-setup.ts';
import { exportSetup } from '../apply/read-setup.ts';
import { setIssuer } from '../issued-login/set-issuer.ts';
import { createSecret } from '../manage-secrets/create-secret.ts';
import { acceptRestore } from '../restore/accept-restore.ts';
import { rotateSecret } from '../rotate/rotation.fixture.ts';
import { showRotation } from '../rotate/show-rotation.ts';
import { showPolicy } from '../schedule/policies.ts';

type Answers = NonNullable<HeartbeatAnswer['adoptions']>;
type Answer = Answers['stores'][number] | undefined;

const TOKEN = 'the-token-that-the-shop-has-always-had';
const admin: Operator = { ...operator, role: 'admin' };
const shop = { secret: 'api', uri: 'kubernetes://shop/api' };
const job = { secret: 'api', uri: 'kubernetes://jobs/report' };
const bank = { secret: 'bank', uri: 'kubernetes://bank/api' };
const api: DeclaredSecret = {
  adopt_from: ['kubernetes://jobs/*', shop.uri],
  used_by: ['k8s'],
  policy: { every: '30d', unattended: true },
  verifiers: { edge: { url: 'https://edge.example/?key=hidden' } },
  accepted_risks: [{ code: 'usage_unreported', for: 'all', reason: 'no sidecar' }],
};

let hub: TestHub;
let host: TestHost;
let key: Uint8Array;
beforeEach(async () => {
  hub = await createTestHub();
  host = await joinNew(hub, 'k8s');
  await apply({ api, bank: { adopt_from: [bank.uri], used_by: ['k8s'] } });
  const own = { hostKeys: [host.key], hubRoot: hub.hubRoot.public, hubKeySerial: 0 };
  key = openOfferKey('k8s', (await ask([{ ...shop, wantsKey: true }])).request as JsonObject, own);
});

async function apply(secrets: Record<string, DeclaredSecret>, prune = false, actor = admin): Promise<number> {
  const body = { file: { version: 1 as const, secrets }, prune };
  const { removals } = await planSetup(hub, body, actor);
  return (await applySetup(hub, { ...body, ...(removals && { removals }) }, actor)).changes.length;
}

async function ask(adoptions: NonNullable<HeartbeatBody['adoptions']>, from = host): Promise<Answers> {
  return (await from.heartbeat(hub, { body: { adoptions }, tokens: [] })).adoptions as Answers;
}

async function offer(store: typeof shop, tokens = [TOKEN]): Promise<Answer> {
  const sealed = sealOffer(store, tokens, key, hub.random);
  const [answer] = (await ask([{ ...store, offer: sealed }])).stores;
  if (answer?.receipt !== undefined) expect(isReceiptFor(sealed, answer.receipt, key)).toBe(true);
  return answer;
}

const verdicts = async (...stores: (typeof shop)[]): Promise<string[]> =>
  (await ask(stores)).stores.map(({ verdict }) => verdict);

async function expectSettled(): Promise<void> {
  const text = writeFleetFile(await exportSetup(hub, undefined));
  expect(text).not.toContain('hidden');
  const { file } = readFleetFile({ text, file: 'fleet.yaml' });
  expect([await apply({ api }), await apply(file.secrets ?? {}, true)]).toEqual([0, 0]);
}

async function restoreAfter(lost: () => Promise<unknown>): Promise<void> {
  hub.tamper(`vacuum into '${hub.file}.backup'`);
  await lost();
  await hub.close();
  for (const journal of ['-wal', '-shm']) rmSync(`${hub.file}${journal}`, { force: true });
  copyFileSync(`${hub.file}.backup`, hub.file);
  hub = await hub.restart();
}

it('applies the declared settings at the adoption, and applying the file or an export then changes nothing', async () => {
  await expectSettled();
  await expect(showPolicy(hub, 'api')).rejects.toMatchObject({
    details: { hint: expect.stringContaining('rollcall/secret=api') },
  });
  expect(await offer(shop)).toEqual({ ...shop, verdict: 'allowed', receipt: expect.any(String) });
  expect(host.tokenText('api')).toBe(TOKEN);
  expect(await showPolicy(hub, 'api')).toMatchObject({ policy: api.policy, next: { secret: 'api' } });
  await expectSettled();
  expect(await auditOf(hub)).toEqual(
    expect.arrayContaining(['secret.adopt_from_changed api done', 'secret.store_adopted api done']),
  );
  expect(hub.logged.join()).not.toContain(TOKEN);
});

it('lets a rotation wait for the adoption, but not for an unknown secret', async () => {
  const steps = [() => offer(shop), () => verdicts(shop)];
  const impatient = { ...hub, clock: { ...hub.clock, sleep: async () => void (await steps.shift()?.()) } };
  await awaitAdoption(impatient, 'typo');
  expect(hub.secrets.tokens()).toEqual([]);
  await awaitAdoption(impatient, 'api');
  expect([hub.secrets.tokens(), steps]).toEqual([['api'], []]);
});

it('blocks the accept phase until the agent reports an adopted Secret, but not for a refused one', async () => {
  await offer(job, ['short-token']);
  await offer(shop);
  await rotateSecret(hub, { secret: 'api', auto: 'all' });
  expect((await showRotation(hub, 'api')).blockers).toContainEqual(
    expect.objectContaining({ code: 'token_file_not_reloaded', tokenFile: 'shop-api' }),
  );
  // These reports lack the Secret, as after a crash of the agent.
  await offer(job, [`${TOKEN}2`]);
  await verdicts(job);
  expect((await showRotation(hub, 'api')).unverified).toMatchObject([{ code: 'store_orphaned', place: shop.uri }]);
});

it('blocks the accept phase for a Secret in adopt_from until it is adopted or no longer listed', async () => {
  const unadopted = async (): Promise<unknown> =>
    (await showRotation(hub, 'api')).unverified
      ?.filter(({ who }) => who.startsWith('not-adopted/'))
      .map(({ place }) => place);
  await apply({ api: { ...api, adopt_from: [shop.uri, bank.uri] } });
  await offer(shop);
  await rotateSecret(hub, { secret: 'api', auto: 'all' });
  expect(await unadopted()).toEqual([bank.uri]);
  await apply({ api: { ...api, adopt_from: [shop.uri, job.uri] } });
  expect(await unadopted()).toEqual([job.uri]);
  await offer(job);
  expect(await unadopted()).toEqual([]);
});

it('changes and prunes a secret that waits', async () => {
  await apply({ api: { adopt_from: [shop.uri], used_by: ['k8s'], policy: { schedule: '0 9 * * 1' } } }, true);
  expect(await verdicts(shop, job, bank)).toEqual(['empty', 'forbidden', 'forbidden']);
  expect(await codeOf(apply({ api: { generate: true, used_by: [] } }))).toBe('fleet_file_invalid');
  await offer(shop);
  expect((await showPolicy(hub, 'api')).policy).toEqual({ schedule: '0 9 * * 1' });
});

it('refuses a Secret that the admin has not allowed, and audits the refusal once', async () => {
  expect(await offer(bank)).toHaveProperty('receipt');
  for (const secret of ['bank', 'bank', 'typo', 'master'])
    expect(await offer({ ...shop, secret })).toEqual({ ...shop, secret, verdict: 'forbidden' });
  expect(await verdicts({ ...shop, uri: `${shop.uri}2` }, { ...job, uri: 'kubernetes://jobs2/a' })).toEqual([
    'forbidden',
    'forbidden',
  ]);
  expect((await auditOf(hub)).filter((line) => line === 'secret.store_adopted bank refused')).toHaveLength(1);
  expect(await offer(shop)).toEqual({ ...shop, verdict: 'empty', refusal: 'secret_value_known' });
  const stranger = await ask([{ ...shop, wantsKey: true }, bank], await joinNew(hub, 'other'));
  expect(stranger).toEqual({ stores: [shop, bank].map((store) => ({ ...store, verdict: 'forbidden' })) });
});

it('lets only an admin change the permission', async () => {
  const team: Operator = { ...admin, role: 'operator', scope: { pools: [], secrets: ['api'] } };
  expect(await codeOf(apply({ api: { ...api, adopt_from: [bank.uri] } }, false, team))).toBe('apply_refused');
  expect(await apply({ api: { ...api, policy: { owner: 'shop' } } }, false, team)).toBe(1);
  expect(Object.keys((await exportSetup(hub, team.scope)).secrets ?? {})).toEqual(['api']);
});

it('ignores an offer that does not prove the host key, or that is for another store', async () => {
  for (const sealed of [sealOffer(shop, [TOKEN], hub.random(32), hub.random), sealOffer(job, [TOKEN], key, hub.random)])
    expect((await ask([{ ...shop, offer: sealed }])).stores).toEqual([{ ...shop, verdict: 'empty' }]);
  expect(await offer(shop)).toHaveProperty('receipt');
});

it('adopts a further Secret only if it contains a known token or no token', async () => {
  for (const tokens of [[], [TOKEN, `${TOKEN}2`]])
    expect(await offer(shop, tokens)).toMatchObject({ refusal: 'adoption_ambiguous' });
  await offer(shop);
  expect(await offer(job, [TOKEN, `${TOKEN}2`])).toEqual({
    ...job,
    verdict: 'allowed',
    refusal: 'adoption_value_differs',
  });
  expect(await offer(job)).toHaveProperty('receipt');
  expect(await offer(job, [])).toMatchObject({ isOutdated: true });
});

it('adopts a weak token once an admin has imported it', async () => {
  expect(await offer(shop, ['short-token'])).toMatchObject({ refusal: 'weak_secret' });
  await createSecret(
    hub,
    { name: 'api', value: encodeBase64url(utf8('short-token')), weak: true, usedBy: ['k8s'] },
    admin,
  );
  expect(await offer(shop, ['short-token'])).toHaveProperty('receipt');
  await expectSettled();
});

it('withdraws a permission without --prune, and a restore does not bring it back', async () => {
  await offer(shop);
  await restoreAfter(() => apply({ api: { ...api, adopt_from: [shop.uri] } }));
  expect(await verdicts(shop, job)).toEqual(['undecided', 'forbidden']);
  await acceptRestore(hub, operator);
  expect(await verdicts(shop, job)).toEqual(['allowed', 'forbidden']);
});

it('adopts the value again after a restore from before the adoption', async () => {
  await restoreAfter(() => offer(shop));
  expect(await offer(shop)).toEqual({ ...shop, verdict: 'undecided' });
  await acceptRestore(hub, operator);
  expect(await verdicts(shop)).toEqual(['empty']);
  expect(await offer(shop)).toHaveProperty('receipt');
  expect(host.tokenText('api')).toBe(TOKEN);
});

it('warns a Secret of the recently refused callers in its own namespace', async () => {
  await offer(shop);
  const use = { verifier: 'k8s/shop-api', userAgent: '', host: null, count: 1, atMs: hub.clock.now() };
  for (const address of ['shop/cronjob/legacy', 'shopping/cronjob/other', '10.0.0.1'])
    hub.refused.note('api', 1, { ...use, address });
  hub.refused.note('api', 1, { ...use, address: 'jobs/cronjob/fixed', atMs: use.atMs - 3_600_000 });
  const text = expect.stringMatching(/of api: shop\/cronjob\/legacy\. .*secretKeyRef/);
  expect((await ask([shop, job, { ...shop, uri: `${shop.uri}2` }])).stores.map(({ notes }) => notes)).toMatchObject([
    [{ reason: 'CallerRefused', warnAfterMs: 0, text }],
    undefined,
    undefined,
  ]);
});

it('adopts the URL of a login only after its import with an issuer', async () => {
  const url = `mysql://app:${TOKEN}@db/shop`;
  expect(await offer(bank, [url])).toMatchObject({ refusal: 'adoption_needs_issuer' });
  await setIssuer(hub, 'bank', { host: host.id, value: parseCredential(url) }, operator);
  expect(await offer(bank, [TOKEN])).toMatchObject({ refusal: 'adoption_value_differs' });
  expect(await offer(bank, [url])).toHaveProperty('receipt');
});
