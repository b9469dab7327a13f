/** docs/reference/library-in-a-pod.md, as a second service in the rotation of the sidecar example. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'vitest';
import { parse } from 'yaml';
import { root } from '../../harness/child.ts';
import { APP_IMAGE } from '../harness/app-image.ts';
import type { Application } from '../harness/application.ts';
import { service } from '../harness/manifests.ts';
import { podsOf } from '../harness/pods.ts';
import type { Hub } from './hub.ts';

export const RELAYED = 'http://library';

export async function startRelayed({ cluster, installAgent }: Hub, app: Application): Promise<void> {
  const [, values = ''] = /```yaml\n(.*?)```/s.exec(read('docs/reference/library-in-a-pod.md')) ?? [];
  await installAgent('sidecar', 'keeper', parse(values).agent);
  await cluster.kubectl('wait -n sidecar secret/library-token --for=create --timeout=7m');
  // So short that only the pod's own answers protect its callers.
  await cluster.kubectl('annotate -n sidecar secret/library-token rollcall/mount-delay=1s');
  const manifest = read('deploy/kubernetes/library.yaml')
    .replace(/( +)image: \S+library:1/, `$1image: ${APP_IMAGE}\n$1command: [app, verify, "library:/token"]`)
    .replace('registry.example.org/', '');
  await cluster.apply('sidecar', service('library'), manifest);
  await app.untilAnswered(200, 'none', `${RELAYED}/healthz`);
}

/** A changed pod gets its mounts updated, which saves a minute in each phase. */
export async function hurryKubelet({ cluster }: Hub, rotation: Promise<string>): Promise<void> {
  while ((await Promise.race([rotation, sleep(8_000)])) === undefined)
    await cluster.kubectl(`annotate -n sidecar pods -l app=library --overwrite hurried=${Date.now()}`);
}

/** The pod's only link to the hub is the agent. The hub itself stays up for the other scenarios. */
export async function replaceInOutage({ cluster, rollcall }: Hub, app: Application, old: string): Promise<void> {
  const { kubectl, until } = cluster;
  const pods = podsOf(cluster, 'sidecar');
  await kubectl('scale -n sidecar deployment/keeper-agent --replicas=0');
  await kubectl('wait -n sidecar pods -l app.kubernetes.io/name=rollcall --for=delete --timeout=7m');
  expect(await pods.delete(await pods.ready('library'))).toBe(0);
  await app.untilAnswered(401, old, RELAYED);
  const call = `wget -q -O- -U early-caller/1 --header "X-Node-Token: $(cat)" ${RELAYED}`;
  await kubectl([...'exec -i -n sidecar tally -- sh -c'.split(' '), call], (await app.stored('library-token'))['send']);
  await kubectl('scale -n sidecar deployment/keeper-agent --replicas=1');
  await pods.ready('keeper-agent');
  const isListed = async (): Promise<boolean> => (await rollcall('secret show fleet-token')).includes('early-caller/1');
  await until('the hub knows the caller from the outage', isListed, { everyMs: 5_000 });
}

function read(path: string): string {
  return readFileSync(join(root, path), 'utf8')
    .replaceAll(/\bapi\b/g, 'library')
    .replaceAll('shop', 'sidecar');
}
