/** Which names and values a shared token can have, and how many tokens a host can have. */

import { encodeBase64url, utf8 } from '@rollcall/core/bytes';
import { limits } from '@rollcall/core/limits';
import { beforeEach, describe, expect, it } from 'vitest';
import { transact } from '../../database/transaction.ts';
import { joinNew, type TestHost } from '../../host.fixture.ts';
import { codeOf, createTestHub, operator, type TestHub } from '../../hub.fixture.ts';
import { runSelfCheck } from '../../monitoring/health/self-checks.fixture.ts';
import { destroyVersion, listVersions, type VersionRecord } from '../../secrets/versions/secrets.ts';
import { addHost } from '../join/add-host.ts';
import { removeHost } from '../manage-hosts/end-host.ts';
import { importToken, OLD_TOKEN } from '../rotate/rotation.fixture.ts';
import { changeParticipants, createSecret } from './create-secret.ts';

let hub: TestHub;
let host: TestHost;

beforeEach(async () => {
  hub = await createTestHub();
  host = await joinNew(hub, 'a');
  await importToken(hub);
});

describe('a shared token', () => {
  it('cannot be named `host-token`, and is reported by the self-checks if it can be guessed', async () => {
    expect(await codeOf(createSecret(hub, { name: 'host-token' }, operator))).toBe('secret_reserved');
    expect(hub.secrets.weak()).toEqual([]);
    const value = encodeBase64url(utf8('short'));
    expect(await codeOf(createSecret(hub, { name: 'old', value }, operator))).toBe('weak_secret');
    await createSecret(hub, { name: 'old', value, weak: true, usedBy: ['all'] }, operator);
    expect(hub.secrets.weak()).toEqual(['old']);
    expect(await runSelfCheck(hub, 'weak_secrets')).toMatchObject({ ok: false, isWarning: true });
  });

  it('can contain spaces only if it is a key', async () => {
    const body = {
      name: 'wp',
      value: encodeBase64url(utf8('x#K{ 9$v|Lq)7 +Zp;w<2@Rt^m8 ,Ye~4Bn!c6&Hs')),
      usedBy: ['all'],
    };
    expect(await codeOf(createSecret(hub, body, operator))).toBe('malformed_token');
    await createSecret(hub, { ...body, use: 'signs', lifetime: '1d' }, operator);
    expect([hub.secrets.tokens().includes('wp'), [...hub.secrets.unreadable()]]).toEqual([true, []]);
  });

  it('cannot have a value that another token has or had', async () => {
    const importAs = (name: string, text: string) =>
      codeOf(createSecret(hub, { name, value: encodeBase64url(utf8(text)), usedBy: ['all'] }, operator));
    expect(await importAs('ci', OLD_TOKEN)).toBe('secret_value_known');
    expect(await importAs('ci', ` ${OLD_TOKEN}\n`)).toBe('secret_value_known');
    const [version] = await listVersions(hub.db, hub.vault, 'fleet');
    await transact(hub.db, (tx) => destroyVersion(tx, hub.vault, version as VersionRecord));
    // The digest remains after the value is destroyed.
    expect(await importAs('ci', OLD_TOKEN)).toBe('secret_value_known');
    expect(await importAs('ci', `${OLD_TOKEN}-of-another`)).toBe('done');
  });

  it('is rejected if a host would have more tokens than its released agent can send', async () => {
    const released = { body: { agent: { version: '0.3.0' } } };
    const names = Array.from({ length: limits.presentedTokens - 1 }, (_, at) => `more-${at}`);
    for (const name of names.slice(1)) await createSecret(hub, { name, usedBy: ['all'] }, operator);
    await createSecret(hub, { name: 'more-0', usedBy: ['a'] }, operator);
    await host.heartbeat(hub);
    await host.heartbeat(hub, released);
    const create = (name: string, usedBy: string[]) => codeOf(createSecret(hub, { name, usedBy }, operator));
    expect(await create('too-many', ['a'])).toBe('held_secrets_full');
    expect(await create('too-many', ['all'])).toBe('held_secrets_full');
    await addHost(hub, { host: 'b' }, operator);
    expect(await create('of-b', ['b'])).toBe('done');
    // A heartbeat with the maximum number of tokens is accepted.
    expect(await codeOf(host.heartbeat(hub))).toBe('done');
    expect(host.tokens.size).toBe(limits.presentedTokens);
  });

  it('cannot be given to `all` while a host has that id', async () => {
    await createSecret(hub, { name: 'a-token' }, operator);
    const change = () => changeParticipants(hub, 'a-token', { add: ['all'] }, operator);
    await addHost(hub, { host: 'all' }, operator);
    expect(await codeOf(change())).toBe('malformed_participant');
    await removeHost(hub, 'all', operator);
    expect(await codeOf(change())).toBe('done');
  });
});
