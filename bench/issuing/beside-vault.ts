/**
 * Certificates per second over TLS, each stored before the response. Both servers sign P-256 requests with a P-256 key.
 * Vault checks a token and has no audit device. The hub checks a proof of the host key, and writes an audit record.
 */
import { encodePem } from '@rollcall/x509';
import { atLeast, type BenchResult, figure } from '../measure.ts';
import { startVault, type Vault } from '../vault/server.ts';
import { inWorkspace } from '../workspace.ts';
import { CLIENTS, compare, createClients, toRound } from './clients.ts';
import { createCsr, startIssuingHub } from './hub.ts';

/** The first load warms up both servers. */
const LOADS = [
  { clients: CLIENTS, bound: 1.5, rounds: {} },
  { clients: 64, bound: 1.5, rounds: { perRound: 500, warmUpRounds: 0 } },
  { clients: 8, bound: 1, rounds: { perRound: 200, warmUpRounds: 0 } },
];

export function benchVaultCertificates(): Promise<BenchResult[]> {
  return inWorkspace(async (workspace) => {
    const vault = await startVault(workspace);
    const hub = await startIssuingHub(workspace);
    await vault.call('POST', 'sys/mounts/pki', { type: 'pki' });
    await vault.call('POST', 'pki/root/generate/internal', { common_name: 'bench', key_type: 'ec', ttl: '720h' });
    await vault.call('POST', 'pki/roles/host', { allow_any_name: true, key_type: 'ec', ttl: '24h' });
    const ofHub = createClients(workspace, hub.address.port);
    const ofVault = createClients(
      workspace,
      Number(new URL(vault.url).port),
      await createToken(vault, 'pki/sign/host'),
    );
    const results: BenchResult[] = [];
    for (const { clients, bound, rounds } of LOADS) {
      const { rate, baseline, ratio } = await compare(
        hub.toRenewals(ofHub.slice(0, clients)),
        toRound(
          ofVault.slice(0, clients),
          () => encodePem('CERTIFICATE REQUEST', createCsr()),
          (post, csr) => post('/v1/pki/sign/host', { csr }),
        ),
        rounds,
      );
      const id = clients === CLIENTS ? 'vault.certificates' : `vault.certificates_${clients}`;
      results.push(
        figure(`${id}.hub_per_second`, rate, '1/s, issued and stored'),
        figure(`${id}.vault_per_second`, baseline, '1/s, issued and stored'),
        atLeast(`${id}.of_vault`, ratio, `times as many as Vault, with ${clients} clients`, bound),
      );
    }
    return results;
  });
}

/** A token as a host would have it, limited to one path. */
export async function createToken(vault: Vault, path: string): Promise<string> {
  await vault.call('PUT', 'sys/policies/acl/bench', { policy: `path "${path}" { capabilities = ["read", "update"] }` });
  const { auth } = await vault.call<{ auth: { client_token: string } }>('POST', 'auth/token/create', {
    policies: ['bench'],
  });
  return auth.client_token;
}
