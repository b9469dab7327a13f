/** Installs the chart and the program of 0.3.0 as its documentation said, in the namespace `upgraded`, and upgrades both. */
import { mkdtempSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { ListHostsAnswer } from '@rollcall/protocol';
import { expect } from 'vitest';
import { buildRelease, hasCommit, releases } from '../harness/previous-release.ts';
import type { TestCluster } from './harness/cluster.ts';
import { packImage } from './harness/pack-image.ts';

const commit = releases.find(({ name }) => name === '0.3.0')?.commit ?? '';
const IN_HUB = 'exec -i -n upgraded rollcall-hub-0 -c hub -- rollcall';
const UPGRADE = 'upgrade rollcall deploy/helm/rollcall -n upgraded --reuse-values';

export const hasFirstChart: boolean = hasCommit(commit);

export async function upgradeFromFirstChart(cluster: TestCluster): Promise<void> {
  const { helm, kubectl, get, until } = cluster;
  const secret = async (name: string): Promise<Record<string, string>> =>
    (await get<{ data: Record<string, string> }>(`secret ${name} -n upgraded`)).data;
  const stored = (): Promise<string> =>
    until('the agent has written the Secret', async () => (await secret('app'))['send'], { refusals: ['NotFound'] });
  const hosts = async (): Promise<ListHostsAnswer['hosts']> =>
    JSON.parse(await kubectl(`${IN_HUB} host list --json`)).hosts;

  await installFirstChart(cluster);
  const token = await stored();
  const kek = await secret('rollcall-kek');
  const [before] = await hosts();

  await helm(`${UPGRADE} --wait --timeout 8m --set image.repository=rollcall,image.tag=`);
  // Only the new agent reports its pod.
  const after = await until('the new agent reports', async () => (await hosts()).find(({ inventory }) => inventory));
  expect(after).toMatchObject({ id: before?.id, incarnation: 1, pin: before?.pin });
  await kubectl('delete secret app -n upgraded');
  expect([await stored(), await secret('rollcall-kek')]).toEqual([token, kek]);
  expect(await kubectl(`${IN_HUB} export`)).toContain('jwks');

  const claims = [{ claim: 'sub', values: ['system:serviceaccount:upgraded:rollcall-agent'] }];
  const fleet = { version: 1, pools: { kubernetes: { jwt: { platform: 'kubernetes', claims } } } };
  await helm(`${UPGRADE} -f -`, JSON.stringify({ fleet }));
  await until('the pool follows the cluster', async () => !(await kubectl(`${IN_HUB} export`)).includes('jwks'));
}

async function installFirstChart({ directory, shell, kubectl, loadImage }: TestCluster): Promise<void> {
  const cwd = mkdtempSync(join(directory, 'upgraded-'));
  const main = await buildRelease(commit);
  const chart = join(main, '../../../../../deploy/helm/rollcall');
  writeFileSync(join(cwd, 'launcher'), `#!/bin/node\nimport(${JSON.stringify(main)});\n`, { mode: 0o755 });
  const programs = { '/bin/node': process.execPath, '/bin/rollcall': join(cwd, 'launcher') };
  const image = { name: 'rollcall-0.3', programs, directories: [dirname(main)], entrypoint: ['rollcall'], command: [] };
  await loadImage(await packImage(cwd, image));
  const store = { name: 'app', secret: 'fleet', store: 'kubernetes://upgraded/app' };
  const values = {
    image: { repository: image.name, tag: 'local' },
    hub: { config: { heartbeat: '2s' } },
    agent: { resources: { requests: { cpu: '50m' } }, config: { token_files: [store] } },
  };
  writeFileSync(join(cwd, 'values.json'), JSON.stringify(values));
  const { issuer } = JSON.parse(await kubectl('get --raw /.well-known/openid-configuration')) as { issuer: string };
  await shell(
    `openssl rand -base64 32 | tr '+/' '-_' | tr -d = > kek
    kubectl create namespace upgraded
    kubectl create secret generic rollcall-kek -n upgraded --from-file kek
    helm install rollcall '${chart}' -n upgraded --wait --timeout 8m -f values.json
    kubectl ${IN_HUB} hub export hub-root > hub-root.json
    kubectl ${IN_HUB} secret create fleet
    kubectl get --raw /openid/v1/jwks |
      kubectl ${IN_HUB} pool add kubernetes --platform kubernetes --issuer '${issuer}' --service-account upgraded:rollcall-agent --jwks-file -
    helm upgrade rollcall '${chart}' -n upgraded --reuse-values --set agent.enabled=true --set-file agent.hubRoot=hub-root.json`,
    cwd,
  );
}
