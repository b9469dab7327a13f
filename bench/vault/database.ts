/** Logins with the rights of the user `app`, as on Vault's page "PostgreSQL database secrets engine". */
import { randomBytes } from 'node:crypto';
import { letAgentsRead } from './agent.ts';
import type { Vault } from './server.ts';

export interface Role {
  /** Of its paths in Vault. */
  readonly prefix: '' | 'static-';
  readonly settings: object;
}

interface Postgres {
  readonly runAsSuperuser: (statement: string) => Promise<unknown>;
  /** For `USER:PASSWORD`. */
  readonly urlOf: (login: string) => string;
}

/** Vault Agent gets a new user before the lease of the old one ends. */
export function dynamicRole(lease: string): Role {
  const create = `create role "{{name}}" login password '{{password}}' valid until '{{expiration}}' in role app`;
  return { prefix: '', settings: { creation_statements: create, default_ttl: lease, max_ttl: lease } };
}

/** Vault Agent knows when a scheduled rotation is due. It would not notice a manual one until then. */
export function staticRole(period: string): Role {
  return { prefix: 'static-', settings: { username: 'app', rotation_period: period } };
}

/** Returns the template with which an agent renders the URL. */
export async function issueLogins(vault: Vault, { runAsSuperuser, urlOf }: Postgres, role: Role): Promise<string> {
  const password = randomBytes(16).toString('hex');
  await runAsSuperuser(`create role vault superuser login password '${password}'`);
  await vault.call('POST', 'sys/mounts/database', { type: 'database' });
  await vault.call('POST', 'database/config/shop', {
    plugin_name: 'postgresql-database-plugin',
    connection_url: urlOf('{{username}}:{{password}}'),
    username: 'vault',
    password,
    password_authentication: 'scram-sha-256',
    allowed_roles: 'app',
  });
  await vault.call('POST', `database/${role.prefix}roles/app`, { db_name: 'shop', ...role.settings });
  const path = `database/${role.prefix}creds/app`;
  await letAgentsRead(vault, path);
  return `{{ with secret "${path}" }}${urlOf('{{ .Data.username }}:{{ .Data.password }}')}{{ end }}`;
}
