import { parseCredential } from '@rollcall/core/internal/credentials';
import { expect, it, onTestFinished } from 'vitest';
import { createTestHost, joinNew } from '../host.fixture.ts';
import { createTestHub, operator } from '../hub.fixture.ts';
import { setIssuer } from '../operations/issued-login/set-issuer.ts';
import { addHost } from '../operations/join/add-host.ts';
import { changeParticipants } from '../operations/manage-secrets/create-secret.ts';

it('hands an agent of 0.3 only what it can write', async () => {
  const hub = await createTestHub();
  onTestFinished(() => hub.close());
  const db = await joinNew(hub, 'db');
  const web = await joinNew(hub, 'web');
  const runs = (version: string, host = web): Promise<unknown> => host.heartbeat(hub, { body: { agent: { version } } });
  const add = (name: string, url: string, usedBy = ['all']): Promise<unknown> =>
    setIssuer(hub, name, { host: db.id, value: parseCredential(url), usedBy }, operator);
  const tooOld = { code: 'agents_too_old', details: { hosts: ['web'] } };
  await runs('0.4.0', db);
  await runs('0.3.0');

  await add('plain', 'postgres://app:p@db/shop');
  await expect(add('shaped', 'mysql://app:p@db/shop')).rejects.toMatchObject(tooOld);
  await add('shaped', 'mysql://app:p@db/shop', ['db']);
  await expect(changeParticipants(hub, 'shaped', { add: ['web'] }, operator)).rejects.toMatchObject(tooOld);

  await runs('0.4.0');
  await changeParticipants(hub, 'shaped', { add: ['all'] }, operator);
  const late = createTestHost('late');
  await late.join(hub, (await addHost(hub, { host: late.id }, operator)).token ?? '');
  await runs('0.3.0', late);
  expect([late.tokens.has('plain'), late.tokens.has('shaped')]).toEqual([true, false]);
  await runs('0.4.0', late);
  expect(late.tokens.has('shaped')).toBe(true);
});
