/** The chart with two hubs on PostgreSQL. */
import { expect } from 'vitest';
import { createNamespace } from './harness/application.ts';
import type { TestCluster } from './harness/cluster.ts';
import { podsOf } from './harness/pods.ts';
import { startPostgres } from './harness/postgres.ts';
import { installRelease } from './harness/release.ts';

export async function runReplicas(cluster: TestCluster): Promise<void> {
  const { kubectl, until } = cluster;
  const pods = podsOf(cluster, 'replicas');
  const first = pods.rollcallIn('ha-hub-0');
  const second = pods.rollcallIn('ha-hub-1');
  await createNamespace(cluster, 'replicas');
  await expect(installRelease(cluster, 'replicas', 'ha', { hub: { replicas: 2 } })).rejects.toThrow('need PostgreSQL');
  const database = await startPostgres(cluster, 'replicas');
  await installRelease(cluster, 'replicas', 'ha', { hub: { replicas: 2, database } });
  await pods.ready('ha-hub-1');
  expect(await kubectl('logs -n replicas ha-hub-1 -c prepare')).toContain('Prepared another replica');
  await second('secret create shared');
  await until('the first replica has the secret', () => first('secret show shared'), { refusals: ['secret_unknown'] });

  await kubectl('scale -n replicas statefulset/ha-hub --replicas 0');
  await kubectl('delete -n replicas persistentvolumeclaims --all');
  await kubectl('scale -n replicas statefulset/ha-hub --replicas 1');
  await pods.ready('ha-hub-0');
  expect(await first('hub status').catch(String)).toContain('accept-restore');
}
