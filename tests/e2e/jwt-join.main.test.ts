/** Hosts join pools with JWTs from a real kube-apiserver and from stand-ins for the clouds. */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { generateHostKey } from '@rollcall/core/seal';
import { fetchIdentityToken } from '@rollcall/platforms/adapters/identity-token';
import type { JwtRule, PoolRow } from '@rollcall/protocol';
import { afterAll, describe, expect, it, onTestFinished } from 'vitest';
import { exchange } from './harness/exchange.ts';
import { freePort } from './harness/fleet.ts';
import { startJwtIssuer } from './harness/jwt-issuer.ts';
import { hasKubernetes, startCluster } from './harness/kubernetes.ts';
import { random, toPublished } from './harness/raw-host.ts';
import { azure } from './harness/token-endpoints.ts';
import { useFleet } from './harness/use-fleet.ts';

const issuer = await startJwtIssuer();
afterAll(issuer.close);
const fleet = useFleet({ env: issuer.env, hubFlags: [] });
const aud = 'rollcall:rollcall.internal';

const showPool = (name: string) => fleet().ask<PoolRow>('GET', `/v1/pools/${name}`);
const poolFlags = (pool: string) => ['--pool', pool, '--hub-root-file', fleet().files.hubRoot];
const hasProblem = (id: string, code: string) =>
  fleet().waitUntil(code, async () =>
    (await fleet().agentStatus(id)).problems.some((problem) => problem.code === code),
  );

function addPool(name: string, rule: Partial<JwtRule> = {}, maxHosts = 10): Promise<PoolRow> {
  const jwt = { issuer: issuer.url, claims: [{ claim: 'sub', values: ['vm-*'] }], instanceClaims: ['sub'], ...rule };
  return fleet().ask('POST', '/v1/pools', { name, maxHosts, jwt });
}

async function run(...args: string[]) {
  const ran = await fleet().rollcall(...args);
  expect(ran.code, ran.stdout + ran.stderr).toBe(0);
  return ran;
}

/** Returns the host id. */
function waitUntilOnline(id: string): Promise<string> {
  return fleet().waitUntil(`${id} is online`, async () => {
    const { host, lastAnswerAt } = await fleet().agentStatus(id);
    return lastAnswerAt !== null && host;
  });
}

function present(pool: string, jwt: string, key = generateHostKey(random)) {
  const body = JSON.stringify({ pool, jwt, hostKey: toPublished(key) });
  return exchange({ port: fleet().port }, { method: 'POST', path: '/v1/join/jwt', body }, fleet().recorder);
}

async function expectRefusal(pool: string, jwt: string, cause: string): Promise<void> {
  const store = fleet().store();
  const stored = () =>
    ['hosts', 'host_keys', 'pool_members', 'pool_joins', 'audit'].map((table) => store.rows(`select * from ${table}`));
  const before = stored();
  const { status, body } = await present(pool, jwt);
  expect([status, body]).toEqual([401, (await present('no-such-pool', jwt)).body]);
  expect((await showPool(pool)).refusedJoins[0]?.cause).toContain(cause);
  expect(stored()).toEqual(before);
  expect(fleet().hub().stderr()).not.toContain(jwt);
}

describe('the hub tells only operators why it refuses, and stores nothing', () => {
  it('for a wrong JWT', async () => {
    await addPool('strict');
    const good = { aud, sub: 'vm-strict' };
    const wrong = [
      [issuer.sign({ ...good, aud: 'vault' }), 'wrong_audience: aud is "vault"'],
      [issuer.sign({ ...good, iss: 'https://other.example' }), 'wrong_issuer'],
      [issuer.sign(good, { alg: 'HS256' }), 'wrong_algorithm'],
      [issuer.sign({ ...good, exp: Date.now() / 1_000 - 120 }), 'jwt_expired'],
      [issuer.sign(good, { alg: 'none' }).replace(/[^.]*$/, ''), 'wrong_algorithm'],
      [issuer.sign({ ...good, sub: 'laptop' }), 'wrong_claim'],
      [issuer.sign(good).replace(/[^.]*$/, issuer.sign({}).split('.')[2] ?? ''), 'wrong_signature'],
      ['some-other-secret', 'malformed_jwt'],
    ] as const;
    for (const [jwt, cause] of wrong) await expectRefusal('strict', jwt, cause);
    expect((await run('pool', 'show', 'strict')).stdout).toContain('malformed_jwt');
    expect((await present('strict', issuer.sign(good))).status).toBe(200);
  });

  it('for changed or unreachable keys', async () => {
    await addPool('pasted', { jwks: issuer.jwks() });
    await addPool('cut-off', { jwksUrl: `http://127.0.0.1:${await freePort()}/keys` });
    issuer.replaceKey();
    for (const [pool, cause] of [
      ['pasted', 'unknown_key'],
      ['cut-off', 'keys_unreachable'],
    ] as const) {
      const jwt = issuer.sign({ aud, sub: `vm-${pool}` });
      await expectRefusal(pool, jwt, cause);
      await run('pool', 'set', pool, '--jwks-file', fleet().write('jwks', `\uFEFF${issuer.jwks()}\r\n`));
      expect((await present(pool, jwt)).status).toBe(200);
    }
  });

  it('for a replay, a full pool and an instance that was banned and removed', async () => {
    await addPool('small', {}, 1);
    const first = issuer.sign({ aud, sub: 'vm-1' });
    const second = issuer.sign({ aud, sub: 'vm-2' });
    const key = generateHostKey(random);
    const { host } = (await present('small', first, key)).json<{ host: string }>();
    expect((await present('small', first, key)).json()).toMatchObject({ host });
    await expectRefusal('small', first, 'already registered');
    await expectRefusal('small', second, 'full');
    await run('host', 'remove', host, '--yes');
    expect((await present('small', first)).json()).toMatchObject({ host });
    await run('host', 'evict', host, '--ban', '--yes');
    await run('host', 'remove', host, '--yes');
    await expectRefusal('small', first, 'joined before');
    expect((await present('small', second)).status).toBe(200);
  });
});

it('refuses a rule for all customers of an issuer', async () => {
  const ran = await fleet().rollcall('pool', 'add', 'open', '--platform', 'github', '--claim', 'ref=refs/heads/main');
  expect([ran.code, ran.stderr]).toEqual([2, expect.stringContaining('repository_id')]);
  expect((await fleet().askRaw('GET', '/v1/pools/open')).status).toBe(404);
});

it.each([
  ['google', `--jwks-url ${issuer.url}/keys --claim project_id=shop`, [], '152986662232938449'],
  ['aws', `--issuer ${issuer.url} --claim sub=arn:aws:iam::1:role/web`, [], 'i-0abc'],
  [
    'azure',
    `--issuer https://sts.windows.net/${azure.tenant}/ --jwks-url ${issuer.url}/keys --audience ${azure.v1} --claim roles=web`,
    ['--jwt-audience', azure.v1],
    azure.oid,
  ],
])('an agent gets its JWT from %s', async (platform, rule, flags, name) => {
  await run('pool', 'add', platform, '--platform', platform, ...rule.split(' '));
  const agent = fleet().startAgent(platform, ...poolFlags(platform), '--jwt-from', platform, ...flags);
  expect(await waitUntilOnline(platform)).toContain(`${platform}.${name}-`);
  await agent.kill();
  expect(agent.stderr()).not.toContain('eyJhbGci');
});

it('an Azure application must exist, and its version 2 tokens have their own issuer', async () => {
  await expect(fetchIdentityToken('azure', 'api://typo', issuer.env)).rejects.toThrow(/invalid_resource.*AADSTS50001/);
  const jwt = await fetchIdentityToken('azure', azure.v2, issuer.env);
  const rule: Partial<JwtRule> = {
    platform: 'azure',
    audience: azure.v2,
    jwks: issuer.jwks(),
    claims: [{ claim: 'roles', values: ['web'] }],
  };
  await addPool('entra-1', { ...rule, issuer: `https://sts.windows.net/${azure.tenant}/` });
  await addPool('entra-2', { ...rule, issuer: `https://login.microsoftonline.com/${azure.tenant}/v2.0` });
  await expectRefusal('entra-1', jwt, 'version 2');
  expect((await present('entra-2', jwt)).status).toBe(200);
  await expectRefusal('entra-2', jwt, 'share one identity');
});

it('`agent join` joins a GitHub job once the pool exists, and can be repeated', async () => {
  const state = fleet().stateOf('job');
  const pidFile = join(state, 'agent.pid');
  onTestFinished(() => {
    if (existsSync(pidFile)) process.kill(Number.parseInt(readFileSync(pidFile, 'utf8'), 10), 'SIGKILL');
  });
  const args = ['agent', 'join', '--state', state, ...poolFlags('ci'), '--jwt-from', 'github', '--json'];
  expect((await fleet().rollcall(...args)).json()).toMatchObject({ error: { code: 'jwt_refused' } });
  await run(
    'pool',
    'add',
    'ci',
    '--platform',
    'github',
    '--jwks-url',
    `${issuer.url}/keys`,
    '--claim',
    'repository_id=74',
  );
  const { host } = (await run(...args)).json<{ host: string }>();
  expect(host).toMatch(/^ci\.9001-/);
  expect((await run(...args)).json()).toMatchObject({ host, joined: false, changed: false });
});

it('an agent sends no JWT to an unverified hub, waits for its command, and needs no JWT after a restart', async () => {
  await addPool('scripted');
  const jwt = issuer.sign({ aud, sub: 'vm-scripted' });
  const command = ['--jwt-command', `/bin/cat ${fleet().write('jwt', jwt)}`];
  const foreign = { root: '11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo', spki: ['A'.repeat(43), 'E'.repeat(43)] };
  const otherRoot = fleet().write(
    'other-root',
    JSON.stringify({ ...JSON.parse(readFileSync(fleet().files.hubRoot, 'utf8')), ...foreign }),
  );
  const misled = fleet().startAgent('scripted', '--pool', 'scripted', '--hub-root-file', otherRoot, ...command);
  await hasProblem('scripted', 'hub_untrusted');
  await misled.kill();
  expect(await showPool('scripted')).toMatchObject({ members: 0, refusedJoins: [] });

  fleet().write('jwt', 'a-password');
  const flags = [...poolFlags('scripted'), ...command, '--listen', `127.0.0.1:${await freePort()}`];
  const agent = fleet().startAgent('scripted', ...flags);
  await hasProblem('scripted', 'jwt_unavailable');
  fleet().write('jwt', `${jwt}\r\n`);
  const host = await waitUntilOnline('scripted');
  await agent.kill();
  expect(agent.stderr()).not.toContain('a-password');

  fleet().write('jwt', '');
  fleet().startAgent('scripted', ...flags);
  expect(await waitUntilOnline('scripted')).toBe(host);
});

// Skipped without etcd and kube-apiserver, which CI installs.
it.skipIf(!hasKubernetes)('a pod and a node join with tokens from kube-apiserver', async () => {
  const cluster = await startCluster();
  onTestFinished(cluster.close);
  const create = (path: string, name: string, more = {}) => cluster.api('POST', path, { metadata: { name }, ...more });
  await create('/api/v1/namespaces', 'shop');
  await create('/api/v1/nodes', 'node-1');
  for (const name of ['agent', 'other']) await create('/api/v1/namespaces/shop/serviceaccounts', name);
  const spec = { serviceAccountName: 'agent', nodeName: 'node-1', containers: [{ name: 'a', image: 'a' }] };
  await create('/api/v1/namespaces/shop/pods', 'web-0', { spec });
  const jwt = await cluster.tokenOf('shop', 'agent', {
    audiences: [aud],
    boundObjectRef: { apiVersion: 'v1', kind: 'Pod', name: 'web-0' },
  });
  const rule = ['--platform', 'kubernetes', '--issuer', cluster.url, '--service-account', 'shop:agent'];

  await run('pool', 'add', 'nodes', ...rule, '--per-node', '--issuer-ca-file', cluster.caFile);
  await expectRefusal('nodes', jwt, 'status 403');
  await create('/apis/rbac.authorization.k8s.io/v1/clusterrolebindings', 'discovery', {
    roleRef: { kind: 'ClusterRole', name: 'system:service-account-issuer-discovery' },
    subjects: [{ kind: 'Group', name: 'system:unauthenticated' }],
  });

  const jwks = fleet().write('cluster-keys', JSON.stringify(await cluster.api('GET', '/openid/v1/jwks')));
  await run('pool', 'add', 'pods', ...rule, '--jwks-file', jwks);
  await expectRefusal('pods', await cluster.tokenOf('shop', 'agent'), 'wrong_audience');
  await expectRefusal('pods', await cluster.tokenOf('shop', 'other', { audiences: [aud] }), 'wrong_claim');
  await expectRefusal('pods', await cluster.tokenOf('shop', 'agent', { audiences: [aud] }), 'missing_claim');
  fleet().startAgent('pod', ...poolFlags('pods'), '--jwt-file', fleet().write('projected', jwt));
  expect(await waitUntilOnline('pod')).toMatch(/^pods\.web-0-/);
  const node = await fleet().waitUntil(
    'the hub has the keys',
    async () => (await present('nodes', jwt)).json()['host'],
    { everyMs: 500 },
  );
  expect(node).toMatch(/^nodes\.node-1-/);
});
