/** Everything that needs a kubelet. The scenarios mostly wait, so they run side by side on one cluster. */
import { afterAll, beforeAll, describe, it } from 'vitest';
import { adoption } from './adoption.ts';
import { keepPinOfNode, leaveWithPod } from './by-hand/daemon-sets.ts';
import { type Hub, installHub, takeOfflineKeys } from './by-hand/hub.ts';
import { rotateListedStore } from './by-hand/listed-store.ts';
import { rotateBySidecar } from './by-hand/sidecar.ts';
import type { TestCluster } from './harness/cluster.ts';
import { hasCluster, type OpenCluster, openCluster } from './harness/open-cluster.ts';
import { hasPostgres } from './harness/postgres.ts';
import { describeNamespace } from './harness/report.ts';
import { followOperationsPage } from './operations-page.ts';
import { runReplicas } from './replicas.ts';
import { followGuideAndRotate } from './story/story.ts';
import { hasFirstChart, upgradeFromFirstChart } from './upgrade.ts';

let cluster: OpenCluster;
let central: Promise<Hub> | undefined;

// Skipped without root, cgroup v1 and the programs of a Kubernetes node, unless ROLLCALL_TEST_KUBECONFIG names a cluster.
describe.skipIf(!hasCluster)('a real cluster', { concurrent: true, timeout: 1_500_000 }, () => {
  beforeAll(async () => {
    cluster = await openCluster();
  }, 900_000);
  afterAll(async () => {
    if (central !== undefined) await remove(['central']);
    await cluster?.close();
  }, 400_000);

  // This runs before the other scenarios. It expects `doctor` to find nothing, but their rotations on the same hub cause
  // findings for a moment.
  it('creates a hub under an arbitrary user, and hands out its offline keys', { concurrent: false }, () =>
    withHub([], takeOfflineKeys),
  );

  it('follows the guides, and rotates unattended across deleted pods, upgrades and a rollback, refusing no request', () =>
    run(['shop', 'billing', 'reports', 'rollcall'], followGuideAndRotate));

  it('blocks on pods that it may not restart, rolls back, and finishes once the advice is followed', () =>
    withHub(['listed'], rotateListedStore));

  it('installs, backs up, restores and uninstalls as the documentation says', () =>
    run(['operated'], followOperationsPage));

  // Skipped in a shallow clone, which lacks that release.
  it.skipIf(!hasFirstChart)('upgrades an installation of 0.3.0 in place', () =>
    run(['upgraded'], upgradeFromFirstChart),
  );

  it('adopts, repairs and releases annotated Secrets', () => run(['till', 'till-jobs'], adoption));

  it('rotates through the sidecar example, whose host leaves with its pod', () =>
    withHub(['sidecar'], rotateBySidecar));

  it('lets a pod without a lasting volume leave', () => withHub(['pods'], leaveWithPod));

  it('keeps the pin of a node whose agent has lost its state', () => withHub(['nodes'], keepPinOfNode));

  // Skipped without the Debian package of PostgreSQL.
  it.skipIf(!hasPostgres)('runs replicas on PostgreSQL, and adds one only beside a running one', () =>
    run(['replicas'], runReplicas),
  );
});

function withHub(namespaces: readonly string[], scenario: (hub: Hub) => Promise<void>): Promise<void> {
  central ??= installHub(cluster);
  const ran = central.then(scenario);
  return run(namespaces, () => ran, ['central']);
}

/** The namespaces of a failed scenario stay, for inspection in a given cluster. */
async function run(
  namespaces: readonly string[],
  scenario: (cluster: TestCluster) => Promise<void>,
  shared: readonly string[] = [],
): Promise<void> {
  try {
    await scenario(cluster);
  } catch (error) {
    const reports = await Promise.all([...namespaces, ...shared].map((name) => describeNamespace(cluster, name)));
    console.error(error, `\n${reports.join('')}`);
    throw error;
  }
  await remove(namespaces);
}

async function remove(namespaces: readonly string[]): Promise<void> {
  for (const name of namespaces) {
    // An internal error in any output fails the test. A pod that ends meanwhile has no log.
    await cluster.kubectl(`logs -n ${name} -l app.kubernetes.io/name=rollcall --tail=-1`).catch(String);
    await cluster.kubectl(`delete namespace ${name} --wait=false --ignore-not-found`);
  }
}
