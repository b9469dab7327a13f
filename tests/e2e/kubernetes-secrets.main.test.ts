/** An agent with the chart's roles writes a Secret of a real API server, and searches there. `kubernetes/` has the tests with running pods. */
import { gzipSync } from 'node:zlib';
import { publishKey } from '@rollcall/agent/internal/publish-key';
import type { ScanAnswer } from '@rollcall/protocol';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { createFleet, type Fleet } from './harness/fleet.ts';
import { hasHelm, installChart } from './harness/helm.ts';
import { type Cluster, startCluster } from './harness/kubernetes.ts';

const OLD = 'the-token-that-the-cluster-has-always-had';
const SHOP = '/api/v1/namespaces/shop';
const LONG = { withinMs: 120_000, everyMs: 250 };

let cluster: Cluster;
let fleet: Fleet;
let settings: object;

const item = { name: 'api', secret: 'fleet', store: 'kubernetes://shop/fleet' };

// Skipped where Kubernetes and Helm are not installed.
describe.skipIf(!hasHelm)('a token in a Kubernetes Secret', () => {
  beforeAll(async () => {
    cluster = await startCluster();
    const { api } = cluster;
    for (const name of ['shop', 'archive']) await api('POST', '/api/v1/namespaces', { metadata: { name } });
    await api('POST', `${SHOP}/serviceaccounts`, { metadata: { name: 'default' } });
    await api('POST', `${SHOP}/secrets`, { metadata: { name: 'fleet' }, stringData: { send: OLD, theirs: 'kept' } });
    const config = { token_files: [item], scan_namespaces: ['shop', 'archive', 'kube-node-lease'] };
    await installChart(cluster, 'default', 'rollcall', { agent: { enabled: true, hubRoot: '{}', config } });
    const KUBECONFIG = cluster.kubeconfigWith(await cluster.tokenOf('default', 'rollcall-agent'));
    fleet = await createFleet({ hubFlags: ['--heartbeat', '500ms', '--quiet-window', '2s'], env: { KUBECONFIG } });
    settings = { token_files: [item], scan_namespaces: ['shop'] };
  }, 300_000);
  afterAll(async () => {
    await Promise.allSettled([fleet?.close()]);
    await cluster?.close();
  });

  it('is imported, as far as the role allows', async () => {
    const from = (name: string) =>
      fleet.rollcall('secret', 'import', 'fleet', '--store', `kubernetes://shop/${name}`, '--key', 'send');
    expect((await from('other')).stderr).toContain('Forbidden');
    expect(await from('fleet')).toMatchObject({ code: 0 });
  });

  it('is taken over, beside the keys of others', async () => {
    const token = fleet.write('join', await fleet.addHost('k8s'));
    fleet.startAgent('k8s', '--config', fleet.write('agent.yaml', JSON.stringify(settings)), '--join', token);
    await fleet.waitUntil('the Secret is written', async () => (await stored('accept')).includes(OLD));
    expect([await stored('send'), await stored('theirs')]).toEqual([OLD, 'kept']);
  });

  it('gets the public key of each agent once, also if the role may not patch pods', async () => {
    vi.stubEnv('KUBECONFIG', cluster.kubeconfigWith(await cluster.tokenOf('default', 'rollcall-agent')));
    onTestFinished(() => void vi.unstubAllEnvs());
    const keys = ['a'.repeat(43), 'b'.repeat(43)];
    // The running agent may write in between, which is a conflict.
    for (const key of [...keys, ...keys])
      await vi.waitFor(() => publishKey('shop/fleet', key, ['api-1']), LONG.withinMs);
    expect([await stored('rollcall.pub'), await stored('send')]).toEqual([keys.join(' '), OLD]);
  });

  it('finds copies on every page, and says what it could not search', async () => {
    const create = (at: string, name: string, body: object) => cluster.api('POST', at, { ...body, metadata: { name } });
    const secrets = '/api/v1/namespaces/archive/secrets';
    // Together they exceed the size limit of a response.
    for (let n = 0; n < 13; n += 1) await create(secrets, `large-${n}`, { stringData: { a: ' '.repeat(1_000_000) } });
    await create(secrets, 'release', { stringData: { release: gzipSync(`token: ${btoa(OLD)}`).toString('base64') } });
    await create(`${SHOP}/configmaps`, 'settings', { data: { 'app.env': `TOKEN=${OLD}` } });
    await create(`${SHOP}/pods`, 'literal', { spec: { containers: [{ name: 'app', image: 'app', args: [OLD] }] } });
    await cluster.api('PATCH', `${SHOP}/secrets/fleet`, { stringData: { theirs: OLD } });
    const scan_namespaces = ['shop', 'archive', 'kube-node-lease', 'kube-system'];
    await reloadWith({ scan_namespaces });

    await fleet.ask('POST', '/v1/secrets/fleet/scan', {});
    const scanned = async () =>
      (await fleet.ask<ScanAnswer>('GET', '/v1/secrets/fleet/scan')).hosts.find(({ isPending }) => !isPending);
    const host = await fleet.waitUntil('the scan has ended', scanned, LONG);
    expect(host.copies.map(({ place }) => place).sort()).toEqual([
      'kubernetes://archive/secrets/release#release',
      'kubernetes://shop/configmaps/settings#app.env',
      'kubernetes://shop/pods/literal#spec',
      'kubernetes://shop/secrets/fleet#theirs',
    ]);
    expect(host.skipped).toContainEqual(
      expect.objectContaining({ place: 'kubernetes://kube-system/secrets (denied)' }),
    );
    expect(JSON.stringify(host)).toContain('namespace_empty');
  });

  it('has a clean scan once the operator follows the advice', async () => {
    // These only make each scan slow.
    for (let n = 0; n < 13; n += 1) await cluster.api('DELETE', `/api/v1/namespaces/archive/secrets/large-${n}`);
    const advice = (await fleet.rollcall('secret', 'scan', 'fleet')).stdout.replaceAll(/\s+/g, ' ');
    expect(advice).toContain(
      'point the programs that read it at a key that an agent writes, restart them, and then remove the copy',
    );
    expect(advice).not.toContain('cron line');
    await cluster.api('DELETE', `${SHOP}/pods/literal`);
    for (const [, namespace, object, key = ''] of advice.matchAll(
      /kubernetes:\/\/(\w+)\/((?:secrets|configmaps)\/\w+)#(\S+)/g,
    ))
      await cluster.api('PATCH', `/api/v1/namespaces/${namespace}/${object}`, { data: { [key]: null } });
    expect(advice).toMatch(/Correct `?scan_namespaces`?, run `?rollcall agent reload/);
    expect(advice).toMatch(/kube-system\S+ \(denied\).*Give the agent read access/);
    for (const kind of ['roles', 'rolebindings']) {
      const rbac = '/apis/rbac.authorization.k8s.io/v1/namespaces';
      const name = 'default:rollcall-agent';
      const ofChart = await cluster.api<object>('GET', `${rbac}/archive/${kind}/${name}`);
      await cluster.api('POST', `${rbac}/kube-system/${kind}`, { ...ofChart, metadata: { name } });
    }
    await reloadWith({ scan_namespaces: ['shop', 'archive', 'kube-system'] });
    const { stdout } = await fleet.rollcall('secret', 'scan', 'fleet');
    expect(stdout).toMatch(/No copies of fleet(?!.*LOCATION)/s);
    expect(stdout).not.toContain('scan_namespaces');
  });
});

async function reloadWith(changes: object): Promise<void> {
  fleet.write('agent.yaml', JSON.stringify({ ...settings, ...changes }));
  expect(await fleet.rollcall('agent', 'reload', '--state', fleet.stateOf('k8s'))).toMatchObject({ code: 0 });
}

async function stored(key: string): Promise<string> {
  return atob((await cluster.api<{ data: Record<string, string> }>('GET', `${SHOP}/secrets/fleet`)).data[key] ?? '');
}
