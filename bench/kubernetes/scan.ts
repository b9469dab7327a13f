/** Runs the agent's search process over 1,000 and 10,000 Secrets in a real API server. An argument replaces the 1,000. */
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { root } from '../../tests/e2e/harness/child.ts';
import { type Cluster, hasKubernetes, startCluster } from '../../tests/e2e/harness/kubernetes.ts';
import { runTool } from '../../tests/e2e/harness/tool.ts';
import { atMost, type BenchResult, figure, median } from '../measure.ts';

const SMALL = Number(process.argv[2] ?? 1_000);
const TOKEN = randomBytes(32).toString('hex');
const PRINT_PEAK = 'data:text/javascript,process.on("exit",()=>console.error(process.resourceUsage().maxRSS))';

if (!hasKubernetes) console.error('Skipped: kube-apiserver and etcd are not on the PATH.');
console.log(JSON.stringify(hasKubernetes ? await measure() : []));

async function measure(): Promise<BenchResult[]> {
  const cluster = await startCluster();
  try {
    const small = await searchNamespace(cluster, SMALL);
    const large = await searchNamespace(cluster, 10 * SMALL);
    return [
      figure('cluster_scan.speed', (10_000 * SMALL) / large.ms, 'Secrets of 2 kB per second'),
      atMost('cluster_scan.growth', large.ms / small.ms, 'time, for 10 times the Secrets', 12),
      figure('cluster_scan.memory', large.megabytes, 'MB resident at the peak'),
      atMost(
        'cluster_scan.memory_growth',
        large.megabytes / small.megabytes,
        'peak memory, for 10 times the Secrets',
        1.5,
      ),
    ];
  } finally {
    await cluster.close();
  }
}

async function searchNamespace(
  { api, kubeconfig }: Cluster,
  count: number,
): Promise<{ ms: number; megabytes: number }> {
  const namespace = `n${count}`;
  await api('POST', '/api/v1/namespaces', { metadata: { name: namespace } });
  const numbers = Array.from({ length: count }).keys();
  const fill = async (): Promise<void> => {
    for (const number of numbers) {
      const stringData = {
        key: randomBytes(1_500).toString('base64'),
        password: number === count - 1 ? TOKEN : 'other',
      };
      await api('POST', `/api/v1/namespaces/${namespace}/secrets`, { metadata: { name: `s${number}` }, stringData });
    }
  };
  await Promise.all(Array.from({ length: 16 }, fill));

  const tokens = [{ secret: 'fleet', version: 1, text: TOKEN, use: 'outgoing' }];
  const input = JSON.stringify({
    tokens,
    paths: [],
    processes: 'none',
    excluded: [],
    cluster: { namespaces: [namespace], ownSecrets: {} },
  });
  const args = ['--import', PRINT_PEAK, join(root, 'packages/cli/dist/bundle/search-main.js')];
  const times: number[] = [];
  const peaks: number[] = [];
  for (let round = 0; round < 3; round += 1) {
    const startMs = performance.now();
    const { stdout, stderr } = await runTool(process.execPath, args, {
      input,
      env: { KUBECONFIG: kubeconfig },
      withinMs: 120_000,
    });
    times.push(performance.now() - startMs);
    peaks.push((Number(stderr) * 1_024) / 1e6);
    if (!stdout.includes(`/s${count - 1}#password`) || !stdout.includes(`"files":${count},`))
      throw new Error(`the search missed Secrets: ${stdout.toString()}${stderr}`);
  }
  return { ms: median(times), megabytes: median(peaks) };
}
