/** A Vault Agent and its secret. See https://developer.hashicorp.com/vault/docs/agent-and-proxy/agent. */
import type { ChildProcess } from 'node:child_process';
import { waitFor } from '../wait-for.ts';
import type { Workspace } from '../workspace.ts';
import type { Vault } from './server.ts';

const SECRET = 'secret/data/api';

export const EACH_SECOND = { template_config: { static_secret_render_interval: '1s' } };

/** Creates the secret in a KV store, and returns a function that replaces it. */
export async function storeSecret(vault: Vault, first: object): Promise<(data: object) => Promise<unknown>> {
  const store = (data: object) => vault.call('PUT', SECRET, { data });
  await vault.call('POST', 'sys/mounts/secret', { type: 'kv', options: { version: '2' } });
  await letAgentsRead(vault, SECRET);
  await waitFor('Vault stores the token', () => store(first), 100);
  return store;
}

/** The template for one field of that secret. */
export function fieldOf(name: string): string {
  return `{{ with secret "${SECRET}" }}{{ .Data.data.${name} }}{{ end }}`;
}

export async function letAgentsRead({ call }: Vault, path: string): Promise<void> {
  await call('PUT', 'sys/policies/acl/agent', { policy: `path "${path}" { capabilities = ["read"] }` });
}

export async function startVaultAgent(
  { write, start }: Workspace,
  vault: Vault,
  host: string,
  settings: object,
): Promise<ChildProcess> {
  const config = await configureAgent(write, vault, host, settings);
  return start(['vault', 'agent', `-config=${config}`], { VAULT_ADDR: vault.url, AWS_EC2_METADATA_DISABLED: 'true' });
}

/** Writes an agent's token and configuration. Returns the path of the configuration. */
export async function configureAgent(
  write: (name: string, text: string) => string,
  { url, caFile, call }: Vault,
  name: string,
  settings: object,
): Promise<string> {
  const { auth } = await call<{ auth: { client_token: string } }>('POST', 'auth/token/create', { policies: ['agent'] });
  const method = { type: 'token_file', config: { token_file_path: write(`${name}.token`, auth.client_token) } };
  const config = { vault: { address: url, ca_cert: caFile }, auto_auth: { method: [method] }, ...settings };
  return write(`${name}.json`, JSON.stringify(config));
}
