/** Each provider runs its suite, and the suites notice faults. The command issuer's own test has the faulty issuers. */

import { generateKeyPairSync, randomUUID, sign } from 'node:crypto';
import { globSync, readFileSync } from 'node:fs';
import { RollcallError } from '@rollcall/core/errors';
import { issuerProviders, issuerSettings } from '@rollcall/platforms/internal/issuers';
import { type KmsKey, kmsProviders } from '@rollcall/platforms/internal/kms';
import type { ChecksAccess } from '@rollcall/platforms/internal/stores';
import { storeProviders, storeSettings } from '@rollcall/platforms/internal/stores';
import { PlatformError, type SecretStore, type StoredSecret } from '@rollcall/platforms/secret-store';
import { changedValue, entriesOfValue } from '@rollcall/platforms/single-value';
import { expect, it } from 'vitest';
import { root } from '../repo/source-tree.ts';
import { kmsCases } from './kms.ts';
import { storeCases } from './store.ts';

it.each([
  ['issuers', 'issuerContract(', issuerProviders],
  ['stores', 'storeContract(', storeProviders],
  ['kms', 'kmsContract(', kmsProviders],
])('each folder in %s is registered, runs the suite, and loads its driver on demand', (kind, call, providers) => {
  const read = (name: string) =>
    globSync(`${root}/packages/platforms/src/${kind}/*/${name}`).map((path) => readFileSync(path, 'utf8'));
  expect(read('contract*.test.ts').filter((text) => text.includes(call))).toHaveLength(providers.length);
  expect(read('provider.ts')).toHaveLength(providers.length);
  for (const text of read('provider.ts')) expect(text).not.toMatch(/^import (?!type).*(?:driver|adapters)/m);
});

it('no provider replaces the setting of another', () => {
  for (const { settings } of issuerProviders) expect(issuerSettings).toMatchObject(settings);
  for (const { settings } of storeProviders) expect(storeSettings).toMatchObject(settings);
});

async function failuresOf(cases: [string, () => Promise<void>][]): Promise<string> {
  const failed: string[] = [];
  for (const [name, run] of cases) await run().catch(() => failed.push(name));
  return failed.join('\n');
}

it.each([
  ['none', /^$/],
  ['drops other keys', /keeps all others/],
  ['overwrites', /^does not write over.*$/],
  ['writes during a check', /^checks its access.*$/],
  ['retires nothing', /^retires.*$/],
  ['takes a failure for absence', /^reports a failure.*$/],
])('a store with the fault "%s"', async (fault, failures) => {
  const secrets: Record<string, (StoredSecret & { isRetired?: boolean })[]> = {};
  const open = async (name: string): Promise<SecretStore & ChecksAccess> => {
    secrets[name] ??= [];
    const versions = secrets[name];
    return {
      read: async (_signal, version = '-1') => [versions.at(Number(version))].find((one) => !one?.isRetired),
      async write(changes, over, signal) {
        signal.throwIfAborted();
        if (over !== versions.at(-1) && fault !== 'overwrites') throw new PlatformError('conflict', 'changed');
        const value = changedValue(changes, fault === 'drops other keys' ? undefined : over);
        const version = String(versions.length);
        versions.push({ version, entries: entriesOfValue(Buffer.from(value)) });
        return version;
      },
      async checkAccess() {
        const last = versions.at(-1);
        if (last && fault === 'writes during a check') versions.push({ ...last, version: String(versions.length) });
        return [{ permission: 'write', result: 'allowed' }];
      },
      async setState(version, state) {
        if (fault !== 'retires nothing')
          Object.assign(versions[Number(version)] ?? {}, { isRetired: state !== 'enabled' });
      },
    };
  };
  const deny = () => Promise.reject(new PlatformError('denied', 'denied'));
  const openFailing = async () => ({ write: deny, read: fault.endsWith('absence') ? async () => undefined : deny });
  const can = { wholeValue: true, servesVerifiers: false, conditionalWrite: true, exactValues: true };
  expect(await failuresOf(storeCases({ ...can, earlierVersions: 'retired' }, { open, openFailing }))).toMatch(failures);
});

it.each([
  ['none', /^$/],
  ['only encodes', /^hides.*$/],
  ['follows an alias', /^signs.*$/],
  ['creates keys', /^refuses a lost key.*$/],
])('a KMS with the fault "%s"', async (fault, failures) => {
  const newPair = () => generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const refuse = () => Promise.reject(new RollcallError('kms_refused'));
  const plaintexts = new Map<string, Uint8Array>();
  let pair = newPair();
  let isLost = false;
  const key: KmsKey = {
    async encrypt(plaintext) {
      const wrapped = fault === 'only encodes' ? Buffer.from(plaintext).toString('base64') : randomUUID();
      plaintexts.set(wrapped, plaintext);
      return isLost && fault !== 'creates keys' ? refuse() : wrapped;
    },
    decrypt: async (wrapped) => (!isLost && plaintexts.get(wrapped)) || refuse(),
    readPublicKey: async () => ({ uri: '', spkiDer: pair.publicKey.export({ format: 'der', type: 'spki' }) }),
    sign: async (data, hash) => sign(hash, data, pair.privateKey),
  };
  const cases = kmsCases(true, {
    open: () => key,
    create: async (name) => name,
    rotate: async () => {
      if (fault === 'follows an alias') pair = newPair();
    },
    destroy: () => {
      isLost = true;
    },
  });
  expect(await failuresOf(cases)).toMatch(failures);
});
