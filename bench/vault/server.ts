/** A Vault from the PATH, with integrated storage and TLS, by default on loopback. */
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { request } from 'node:https';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { freePort } from '../free-port.ts';
import { waitFor } from '../wait-for.ts';
import type { Workspace } from '../workspace.ts';

export interface Vault {
  readonly url: string;
  readonly caFile: string;
  readonly token: string;
  /** Calls `/v1/PATH` as root, and rejects for an error status. */
  readonly call: <Answer>(method: string, path: string, body?: object) => Promise<Answer>;
}

export async function startVault({ dir, write, start }: Workspace, ip = '127.0.0.1'): Promise<Vault> {
  const caFile = join(dir, 'vault.pem');
  const keyFile = join(dir, 'vault.key');
  const data = join(dir, 'vault');
  const create = 'req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -subj /CN=vault'.split(' ');
  execFileSync('openssl', [...create, '-addext', `subjectAltName=IP:${ip}`, '-out', caFile, '-keyout', keyFile], {
    stdio: 'pipe',
  });
  mkdirSync(data);
  const address = `${ip}:${await freePort()}`;
  const cluster = `127.0.0.1:${await freePort()}`;
  const url = `https://${address}`;
  const config = write('vault.json', {
    storage: { raft: { path: data, node_id: 'bench' } },
    listener: { tcp: { address, cluster_address: cluster, tls_cert_file: caFile, tls_key_file: keyFile } },
    api_addr: url,
    cluster_addr: `https://${cluster}`,
    disable_mlock: true,
  });
  start(['vault', 'server', `-config=${config}`], { VAULT_ADDR: url, AWS_EC2_METADATA_DISABLED: 'true' });
  const ca = readFileSync(caFile);
  let token = '';
  async function call<Answer>(method: string, path: string, body?: object): Promise<Answer> {
    const sent = request(`${url}/v1/${path}`, { method, ca, headers: { 'x-vault-token': token } });
    const [response] = (await once(sent.end(JSON.stringify(body)), 'response')) as [IncomingMessage];
    const answer = await text(response);
    if ((response.statusCode ?? 500) >= 300) throw new Error(`Vault refused ${path}: ${answer}`);
    return JSON.parse(answer || '{}') as Answer;
  }
  await waitFor('Vault listens', () => call('GET', 'sys/init'), 100);
  const made = await call<{ keys: string[]; root_token: string }>('PUT', 'sys/init', {
    secret_shares: 1,
    secret_threshold: 1,
  });
  token = made.root_token;
  await call('PUT', 'sys/unseal', { key: made.keys[0] });
  await waitFor('Vault is active', () => call('GET', 'sys/mounts'), 100);
  return { url, caFile, token, call };
}
