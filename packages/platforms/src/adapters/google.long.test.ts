import { gaxios, gcpMetadata } from 'google-auth-library';
import { afterAll, afterEach, beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { scratchDirectory, scratchServer } from '../../../../tests/contracts/scratch.ts';
import { startGoogleSecretManager } from '../../../../tests/e2e/harness/google-secret-manager.ts';
import { openGoogleStore } from '../stores/google/driver.ts';
import { isolateFromClouds } from './cloud.fixture.ts';
import { crc32c } from './google.ts';
import { withGoogleFetch } from './google-transport.ts';

const server = await startGoogleSecretManager();
afterAll(() => server.stop());
server.secrets.set('app', [{ state: 'ENABLED', payload: { data: 'YQ==' } }]);
/** Answers with the status in its path. As a proxy, it closes every tunnel. */
const failing = await scratchServer(({ url = '' }, response) => {
  const body = JSON.stringify({ error: 'invalid_grant', error_description: 'secret-identity is stale' });
  response.writeHead(Number(url.split('/')[1])).end(body);
});
const write = isolateFromClouds(scratchDirectory(), server.url);
// On a Google VM, the library ignores METADATA_SERVER_DETECTION.
beforeEach(() => gcpMetadata.setGCPResidency(false));
afterEach(() => {
  gcpMetadata.setGCPResidency();
  Object.assign(server, { tokensIssued: 0, hasScope: true }).withheld.clear();
});

const { signal } = new AbortController();
const federation = (token_url = `${server.url}/token`, file = write('secret-identity')) =>
  JSON.stringify({
    type: 'external_account',
    audience: 'a',
    subject_token_type: 'jwt',
    token_url,
    credential_source: { file },
  });
const env = (keyFile = write(federation())) => ({
  CLOUDSDK_API_ENDPOINT_OVERRIDES_SECRETMANAGER: server.url,
  GOOGLE_APPLICATION_CREDENTIALS: keyFile,
});
const open = (environment = env(), id = 'app') => openGoogleStore(`projects/shop/secrets/${id}`, environment);
const FOUND = { version: '1' };

it('computes the check value of CRC32C', () => {
  expect(crc32c(Buffer.from('123456789'))).toBe(String(0xe3069283));
});

it("applies Rollcall's proxy rules to metadata and to the token exchange", async () => {
  gcpMetadata.setGCPResidency(true);
  vi.stubEnv('HTTPS_PROXY', failing);
  expect(await open(env('')).read(signal)).toMatchObject(FOUND);
  expect(await open().read(signal)).toMatchObject(FOUND);
});

it('leaves the transport of other users of the library alone', async () => {
  const ask = async () =>
    (await gaxios.request({ url: failing, fetchImplementation: async () => new Response('theirs') })).data;
  expect(await Promise.all([withGoogleFetch(async () => new Response('ours'), ask), ask()])).toEqual([
    'ours',
    'theirs',
  ]);
});

it('shares a token among stores, and replaces it when Google refuses it', async () => {
  const environment = env();
  await Promise.all([open(environment).read(signal), open(environment, 'other').read(signal)]);
  expect(server.tokensIssued).toBe(1);
  server.token = 'a-later-token';
  expect(await open(environment).read(signal)).toMatchObject(FOUND);
});

it.each(['utf8', 'utf16le'] as const)('reads a key file in %s with a byte-order mark, silently', async (encoding) => {
  const warn = vi.spyOn(console, 'warn');
  onTestFinished(() => warn.mockRestore());
  expect(await open(env(write(Buffer.from(`\ufeff${federation()}\r\n`, encoding)))).read(signal)).toMatchObject(FOUND);
  expect(warn).not.toHaveBeenCalled();
});

it.each([
  ['denied', 'application-default login', ''],
  ['misconfigured', 'no such file', '{"private_key":"secret-identity"}'],
  ['misconfigured', 'not a valid JSON credential', write('secret-identity')],
  ['misconfigured', 'more than', write(Buffer.alloc(4 * 2 ** 20 + 1))],
  ['misconfigured', 'a file that it refers to', write(federation(undefined, `${write('')}.absent`))],
  ['denied', 'invalid_grant: [redacted] is stale', write(federation(`${failing}/400`))],
  ['denied', 'answered', write(federation(`${failing}/404`))],
  ['unreachable', 'answered', write(federation(`${failing}/503`))],
])('reports a failed login as %s with "%s"', async (kind, words, keyFile) => {
  const error = await open(env(keyFile))
    .read(signal)
    .catch((thrown: unknown) => thrown);
  expect(error).toMatchObject({ kind, message: expect.stringContaining(words), permission: undefined });
  expect(String(error)).not.toContain('secret-identity');
});

const lacking = async (id: string, isEmpty: boolean, retiresVersions = false) =>
  (await open(env(), id).checkAccess({ isEmpty, retiresVersions }, signal))
    .filter(({ result }) => result !== 'allowed')
    .map(({ permission, result }) => `${permission.split('.').at(-1)} ${result}`);

it('names the missing permissions that the agent needs', async () => {
  server.withheld.add('secretmanager.versions.destroy');
  expect(await lacking('app', false)).toEqual([]);
  expect(await lacking('app', false, true)).toEqual(['destroy denied']);
  expect(await lacking('absent', true)).toEqual(['add unchecked', 'create unchecked']);
  server.withheld.add('secretmanager.versions.access');
  await expect(open(env(), 'absent').read(signal)).rejects.toMatchObject({
    permission: 'secretmanager.versions.access',
  });
  expect(await lacking('absent', false)).toEqual(['access denied', 'add denied']);
});

it('names the scope that a VM lacks', async () => {
  server.hasScope = false;
  await expect(open().read(signal)).rejects.toMatchObject({ permission: expect.stringContaining('cloud-platform') });
  expect(await lacking('app', false)).toEqual(['access unchecked', 'add unchecked']);
});
