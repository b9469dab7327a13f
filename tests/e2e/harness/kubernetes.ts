/** A real kube-apiserver and etcd on loopback. There is no kubelet, so no pod runs: see `../kubernetes` for that. */
import { type ChildProcess, spawn } from 'node:child_process';
import { generateKeyPairSync, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { Agent, request } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { freePort } from './fleet.ts';
import { findTool } from './tool.ts';
import { waitUntil } from './wait-until.ts';

export interface Cluster {
  /** Also the issuer of service account tokens. */
  readonly url: string;
  readonly caFile: string;
  /** An administrator's. Always pass it to kubectl and helm. */
  readonly kubeconfig: string;
  /** Calls the API as administrator, and throws unless the status is 2xx. PATCH is a merge patch. */
  readonly api: <T = unknown>(method: string, path: string, body?: unknown) => Promise<T>;
  /** A token of an existing service account. `spec` is a TokenRequestSpec. */
  readonly tokenOf: (namespace: string, account: string, spec?: object) => Promise<string>;
  /** Returns the path of a new kubeconfig with this bearer token. */
  readonly kubeconfigWith: (token: string) => string;
  readonly close: () => Promise<void>;
}

export const hasKubernetes: boolean = ['etcd', 'kube-apiserver'].every((name) => findTool(name) !== undefined);

export async function startCluster(): Promise<Cluster> {
  const dir = mkdtempSync(join(tmpdir(), 'rollcall-kube-'));
  const port = await freePort();
  const etcd = await loopbackUrl();
  const peer = await loopbackUrl();
  const url = `https://127.0.0.1:${port}`;
  const caFile = join(dir, 'apiserver.crt');
  const admin = randomUUID();
  const agent = new Agent({ keepAlive: true });
  const children: ChildProcess[] = [];
  let log = '';

  const start = (name: string, flags: Readonly<Record<string, string | number | boolean>>): void => {
    const args = Object.entries(flags).map(([flag, value]) => `--${flag}=${value}`);
    const env = { GOMAXPROCS: '1' };
    const child = spawn(findTool(name) ?? name, args, { cwd: dir, env, stdio: ['ignore', 'ignore', 'pipe'] });
    child.stderr.on('data', (chunk) => {
      log = `${log}${chunk}`.slice(-4_000);
    });
    children.push(child);
  };

  const api = async <T>(method: string, path: string, body?: unknown): Promise<T> => {
    const type = method === 'PATCH' ? 'application/merge-patch+json' : 'application/json';
    const headers = { authorization: `Bearer ${admin}`, 'content-type': type };
    const call = request(`${url}${path}`, { method, headers, agent, ca: readFileSync(caFile) });
    const [response] = await once(call.end(JSON.stringify(body)), 'response');
    const answer = await text(response);
    if (response.statusCode >= 300) throw new Error(`${method} ${path}: ${response.statusCode} ${answer}`);
    return (answer.startsWith('{') ? JSON.parse(answer) : answer) as T;
  };

  const kubeconfigWith = (token: string): string => {
    const file = join(dir, `${randomUUID()}.kubeconfig`);
    const config = {
      'current-context': 'test',
      contexts: [{ name: 'test', context: { cluster: 'test', user: 'test' } }],
      clusters: [{ name: 'test', cluster: { server: url, 'certificate-authority': caFile } }],
      users: [{ name: 'test', user: { token } }],
    };
    writeFileSync(file, JSON.stringify({ apiVersion: 'v1', kind: 'Config', ...config }), { mode: 0o600 });
    return file;
  };
  const kubeconfig = kubeconfigWith(admin);

  const close = async (): Promise<void> => {
    agent.destroy();
    await Promise.all(children.filter((child) => child.kill('SIGKILL')).map((child) => once(child, 'close')));
    rmSync(dir, { recursive: true, force: true });
  };

  const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
  writeFileSync(join(dir, 'sa.key'), privateKey.export({ type: 'pkcs1', format: 'pem' }));
  writeFileSync(join(dir, 'tokens.csv'), `${admin},admin,1,system:masters\n`);
  start('etcd', {
    'data-dir': 'etcd',
    'listen-client-urls': etcd,
    'advertise-client-urls': etcd,
    'listen-peer-urls': peer,
    'initial-advertise-peer-urls': peer,
    'initial-cluster': `default=${peer}`,
    'unsafe-no-fsync': true,
    'log-level': 'error',
  });
  start('kube-apiserver', {
    'etcd-servers': etcd,
    'bind-address': '127.0.0.1',
    'advertise-address': '127.0.0.1',
    'endpoint-reconciler-type': 'none',
    'secure-port': port,
    'cert-dir': dir,
    'service-account-issuer': url,
    'service-account-key-file': 'sa.key',
    'service-account-signing-key-file': 'sa.key',
    'token-auth-file': 'tokens.csv',
    'authorization-mode': 'RBAC',
    // Both cost processor time at the start.
    'watch-cache': false,
    'enable-priority-and-fairness': false,
  });
  try {
    const isReady = () => api('GET', '/readyz').then(() => api('GET', '/api/v1/namespaces/default'));
    await waitUntil('the API server is ready', isReady, {
      refusals: ['GET /readyz: ', 'namespaces/default: 40'],
      withinMs: 150_000,
      everyMs: 250,
      story: () => log,
    });
  } catch (error) {
    await close();
    throw error;
  }

  return {
    url,
    caFile,
    kubeconfig,
    api,
    kubeconfigWith,
    close,
    tokenOf: async (namespace, account, spec = {}) => {
      const path = `/api/v1/namespaces/${namespace}/serviceaccounts/${account}/token`;
      return (await api<{ status: { token: string } }>('POST', path, { spec })).status.token;
    },
  };
}

async function loopbackUrl(): Promise<string> {
  return `http://127.0.0.1:${await freePort()}`;
}
