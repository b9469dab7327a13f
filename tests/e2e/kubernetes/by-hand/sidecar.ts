/** deploy/kubernetes/sidecar.yaml, beside a program that verifies with the Go library and also calls itself. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { SecretRow } from '@rollcall/protocol';
import { expect } from 'vitest';
import { parseAllDocuments } from 'yaml';
import { root } from '../../harness/child.ts';
import { APP_IMAGE } from '../harness/app-image.ts';
import { createApplication } from '../harness/application.ts';
import { service } from '../harness/manifests.ts';
import { podsOf } from '../harness/pods.ts';
import { HUB_URL, type Hub } from './hub.ts';
import { hurryKubelet, RELAYED, replaceInOutage, startRelayed } from './relay.ts';

const TOKENS = '/run/rollcall/token';

export async function rotateBySidecar(hub: Hub): Promise<void> {
  const { cluster, rollcall } = hub;
  const { kubectl } = cluster;
  const pods = podsOf(cluster, 'sidecar');
  const app = await createApplication(cluster, 'sidecar');
  await hub.addPool('api --service-account sidecar:api --expire-after 10m');
  await hub.addPool('keeper --service-account sidecar:keeper-agent');
  await rollcall('secret create fleet-token --used-by pool:api pool:keeper');
  await rollcall('secret policy fleet-token --unattended');
  await kubectl([
    ...'create -n sidecar configmap rollcall-hub-root --from-literal'.split(' '),
    `hub-root.json=${hub.root}`,
  ]);
  await startRelayed(hub, app);
  await cluster.apply('sidecar', service('api'), ...readExample());
  const pod = await pods.ready('api');
  const onToken = (command: string): Promise<string> =>
    kubectl(`exec -n sidecar ${pod} -c api -- ${command} ${TOKENS}/send`);
  expect(await onToken('stat -L -c %g:%a')).toBe('7443:640\n');

  const old = await onToken('cat');
  await app.untilAnswered(200, 'none', 'http://api/healthz');
  // All at once: calls that are minutes apart look like a rare job, and the hub would wait for its next run.
  expect(await app.ask(old, 'http://api', RELAYED)).toEqual([200, 200]);
  await untilCallsAreReported(hub);
  await app.expectServed('api');
  await rollcall('rotation start fleet-token --auto all');
  await hurryKubelet(hub, rollcall('rotation watch fleet-token'));
  await app.expectServed('api');
  expect(await app.ask(old, 'http://api', RELAYED)).toEqual([401, 401]);

  for (const owner of ['deployment/api', 'replicasets -l app=api'])
    await kubectl(`delete -n sidecar ${owner} --cascade=orphan`);
  expect(await pods.delete(pod)).toBe(0);
  expect(await hub.hostsOf('api')).toEqual([]);
  await replaceInOutage(hub, app, old);
}

/** A call that the hub learns of after the start belongs to the rotation, and its caller would have to switch. */
async function untilCallsAreReported({ cluster, rollcall }: Hub): Promise<void> {
  const tally = ['sidecar/pod/tally', await cluster.kubectl('get -n sidecar pod/tally -o jsonpath={.status.podIP}')];
  await cluster.until('both services have reported the call', async () => {
    const { recentCallers = [] }: SecretRow = JSON.parse(await rollcall('secret show fleet-token --json'));
    return (
      new Set(recentCallers.flatMap(({ address, verifier }) => (tally.includes(address) ? verifier : []))).size > 1
    );
  });
}

function readExample(): object[] {
  const text = readFileSync(join(root, 'deploy/kubernetes/sidecar.yaml'), 'utf8')
    .replace('https://rollcall-hub.rollcall.svc:7443', HUB_URL)
    .replace('registry.example.org/api:1', APP_IMAGE)
    .replace('registry.example.org/', '')
    .replaceAll('#probe_', 'probe_');
  const objects = parseAllDocuments(text).map((one) => one.toJS());
  const { spec } = objects.find(({ kind }) => kind === 'Deployment').spec.template;
  const [api] = spec.containers;
  const url = 'http://127.0.0.1:8080';
  const call = `until wget -q -O- ${url}/healthz; do sleep 1; done; exec app call file:${TOKENS}/send ${url} ${RELAYED}`;
  spec.containers = [
    { ...api, command: ['app', 'verify', `library:${TOKENS}`], ports: [{ name: 'http', containerPort: 8080 }] },
    { ...api, name: 'caller', command: ['sh', '-c', call], env: [{ name: 'TALLY', value: 'http://tally' }] },
  ];
  return objects;
}
