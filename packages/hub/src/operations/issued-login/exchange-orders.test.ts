import { encodeCredential, type KeyedOrder, openOrder, sealReport } from '@rollcall/core/issuers';
import type { JsonObject } from '@rollcall/core/json';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { transact } from '../../database/transaction.ts';
import { joinNew, type TestHost } from '../../host.fixture.ts';
import { auditOf, codeOf, createTestHub, MINUTE_MS, operator, type TestHub } from '../../hub.fixture.ts';
import { writeIssuer } from '../../secrets/issued-login/issuer-record.ts';
import type { StartInput } from '../../secrets/rotation/rotator.ts';
import { rotateSecret } from '../rotate/rotation.fixture.ts';
import { setIssuer } from './set-issuer.ts';

const nonce = 'A'.repeat(22);
const created = encodeCredential({ user: 'b', password: 'the-second-password' });
let hub: TestHub;
let db: TestHost;
let web: TestHost;

async function exchange(host: TestHost, report?: string): Promise<JsonObject | undefined> {
  const answer = await host.heartbeat(hub, {
    body: { agent: { version: '0.3.0' }, issuers: [{ secret: 'db', nonce, ...(report && { report }) }] },
  });
  return answer.issuers?.[0]?.order as JsonObject | undefined;
}

async function fetchOrder(binding = {}, own = {}): Promise<KeyedOrder> {
  const keys = { hostKeys: [db.key], hubRoot: hub.identity.hubTrust.root, hubKeySerial: 1, ...own };
  return openOrder((await exchange(db)) ?? {}, { host: db.id, secret: 'db', nonce, ...binding }, keys);
}

const answer = (host: TestHost, { replyKey }: Pick<KeyedOrder, 'replyKey'>) =>
  exchange(host, sealReport({ kind: 'command', ageMs: 0, accepts: [1], refuses: [], created }, replyKey, hub.random));
const request = (input: Partial<StartInput> = {}) => rotateSecret(hub, { secret: 'db', ...input });

beforeEach(async () => {
  hub = await createTestHub();
  [db, web] = [await joinNew(hub, 'db-1'), await joinNew(hub, 'web-1')];
  for (const host of [db, web]) await exchange(host);
  await setIssuer(
    hub,
    'db',
    { host: db.id, value: encodeCredential({ user: 'a', password: 'the-first-password' }) },
    operator,
  );
  await answer(db, await fetchOrder());
});

afterEach(() => hub.close());

it('accepts only a requested value, from the chosen host, under the key of the current desired state', async () => {
  const earlier = await fetchOrder();
  await request();
  const current = await fetchOrder();
  await answer(db, earlier);
  await answer(db, { replyKey: new Uint8Array(32) });
  expect(await answer(web, current)).toBeUndefined();
  expect(hub.secrets.versions('db')).toHaveLength(1);
  await answer(db, current);
  await answer(db, current);
  expect((await fetchOrder()).order).toMatchObject({
    phase: 'accept',
    request: null,
    versions: [{ goal: 'retiring' }, { value: created }],
  });
  expect((await auditOf(hub)).join()).toMatch(/issuer\.set.*issuer\.asked.*rotation\.started.*issuer\.created/);
});

it('binds the desired state to the host key, the hub key, the secret and the nonce', async () => {
  await expect(fetchOrder({ nonce: 'B'.repeat(22) })).rejects.toThrow();
  await expect(fetchOrder({ secret: 'other' })).rejects.toThrow();
  await expect(fetchOrder({}, { hostKeys: [web.key] })).rejects.toThrow();
  await expect(fetchOrder({}, { hubKeySerial: 2 })).rejects.toThrow();
  expect((await fetchOrder()).order.versions).toHaveLength(1);
});

it('lists agents that are too old, and refuses an invalid start, before it asks the issuer', async () => {
  await web.heartbeat(hub, { body: { agent: { version: '0.2.0' } } });
  const refusal = { code: 'agents_too_old', details: { hosts: ['web-1'] } };
  await expect(request()).rejects.toMatchObject(refusal);
  await expect(setIssuer(hub, 'other', { host: db.id, value: created }, operator)).rejects.toMatchObject(refusal);
  expect(hub.secrets.tokens()).toEqual(['db']);
  expect(await codeOf(request({ reason: 'leak' }))).toBe('deadline_missing');
  expect((await fetchOrder()).order.request).toBeNull();
  await exchange(web);
  expect(await request()).toMatchObject({ phase: 'planned' });
});

it('keeps the old version past its deadline until hosts can have a new one', async () => {
  await request({ reason: 'leak', deadlineMs: hub.clock.now() + 10 * MINUTE_MS });
  await hub.wall.advance(20 * MINUTE_MS);
  await answer(db, await fetchOrder());
  expect(hub.secrets.accepts('db').toSorted((a, b) => a - b)).toEqual([1, 2]);
});

it('sends nothing to a former issuer whose row is put back, until an operator chooses it again', async () => {
  await setIssuer(hub, 'db', { host: web.id }, operator);
  await transact(hub.db, (tx) => writeIssuer(tx, hub.vault, 'db', { host: db.id }));
  expect(await exchange(db)).toBeUndefined();
  await setIssuer(hub, 'db', { host: db.id }, operator);
  expect(await exchange(db)).toBeDefined();
});
