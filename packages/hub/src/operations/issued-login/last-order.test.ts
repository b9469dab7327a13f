import { openOrder } from '@rollcall/core/issuers';
import type { JsonObject } from '@rollcall/core/json';
import { expect, it, onTestFinished } from 'vitest';
import { joinNew } from '../../host.fixture.ts';
import { createTestHub, operator } from '../../hub.fixture.ts';
import { deleteSecret } from '../manage-secrets/delete-secret.ts';
import { setIssuer } from './set-issuer.ts';

it('orders an issuer to forget its values only while its secret is deleted', async () => {
  const hub = await createTestHub();
  onTestFinished(() => hub.close());
  const host = await joinNew(hub, 'ops');
  const offer = { secret: 'api', nonce: 'A'.repeat(22) };
  const own = { hostKeys: [host.key], hubRoot: hub.identity.hubTrust.root, hubKeySerial: 1 };
  const countVersions = async (canForget = true) => {
    const body = { agent: { version: '0.4.0' }, issuers: [{ ...offer, canForget }] };
    const sealed = (await host.heartbeat(hub, { body })).issuers?.[0]?.order as JsonObject | undefined;
    return sealed && openOrder(sealed, { ...offer, host: 'ops' }, own).order.versions.length;
  };
  const importKey = (value: string) => setIssuer(hub, 'api', { host: 'ops', value, usedBy: [] }, operator);

  expect(await countVersions()).toBeUndefined();
  await importKey('the-first-key-abcdefghijklmnopqrstuvwxyz');
  await deleteSecret(hub, 'api', operator);
  expect([await countVersions(), await countVersions(false)]).toEqual([0, undefined]);
  await importKey('the-second-key-abcdefghijklmnopqrstuvwxyz');
  expect(await countVersions()).toBe(1);
});
