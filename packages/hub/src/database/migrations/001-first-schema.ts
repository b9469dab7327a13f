/** The first schema: the registry, credentials, secrets and their rotations, and the hub's own keys and records. */
import { type Kysely, sql } from 'kysely';
import { createTrigger } from '../triggers.ts';
import { createRotations, createSecrets } from './001-secrets.ts';

export async function up(db: Kysely<unknown>): Promise<void> {
  await createHosts(db);
  await createAuthentication(db);
  await createSecrets(db);
  await createRotations(db);
  await createHub(db);
  await createChanges(db);
}

async function createHosts(db: Kysely<unknown>): Promise<void> {
  await db.schema
    .createTable('hosts')
    .addColumn('id', 'text', (c) => c.primaryKey())
    .addColumn('lowercase_id', 'text', (c) => c.notNull())
    .addColumn('status', 'text', (c) => c.notNull())
    .addColumn('address', 'text')
    .addColumn('incarnation', 'bigint', (c) => c.notNull())
    .addColumn('former_incarnation_until', 'bigint')
    .addColumn('identities', 'text')
    .addColumn('banned', 'integer', (c) => c.notNull())
    .addColumn('proven_version', 'bigint')
    .addColumn('added_at', 'bigint', (c) => c.notNull())
    .addColumn('known_master_version', 'bigint')
    .addColumn('mac', 'blob', (c) => c.notNull())
    .execute();
  await sql`create unique index hosts_one_registered on hosts (lowercase_id) where status <> 'removed'`.execute(db);

  await db.schema
    .createTable('host_keys')
    .addColumn('host', 'text', (c) => c.notNull().references('hosts.id'))
    .addColumn('fingerprint', 'text', (c) => c.notNull())
    .addColumn('state', 'text', (c) => c.notNull())
    .addColumn('since', 'bigint', (c) => c.notNull())
    .addColumn('public', 'blob')
    .addColumn('trust_source', 'text')
    .addColumn('challenges', 'text')
    .addColumn('address', 'text')
    .addColumn('startup', 'text')
    .addColumn('pinned_address', 'text')
    .addColumn('pinned_last_seen_at', 'bigint')
    .addColumn('first_use_until', 'bigint')
    .addColumn('proofs', 'text')
    .addColumn('mac', 'blob', (c) => c.notNull())
    .addPrimaryKeyConstraint('host_keys_key', ['host', 'fingerprint'])
    .execute();
  await sql`create unique index host_keys_one_pinned on host_keys (host) where state = 'pinned'`.execute(db);
  await db.schema.createIndex('host_keys_in_state').on('host_keys').columns(['state', 'host']).execute();

  await db.schema
    .createTable('join_tokens')
    .addColumn('id', 'text', (c) => c.primaryKey())
    .addColumn('host', 'text', (c) => c.notNull().references('hosts.id'))
    .addColumn('key_ciphertext', 'blob', (c) => c.notNull())
    .addColumn('expires_at', 'bigint', (c) => c.notNull())
    .addColumn('state', 'text', (c) => c.notNull())
    .addColumn('used_at', 'bigint')
    .addColumn('used_by', 'blob')
    .addColumn('mac', 'blob', (c) => c.notNull())
    .execute();
  await sql`create unique index join_tokens_one on join_tokens (host) where state <> 'dead'`.execute(db);

  await db.schema
    .createTable('liveness')
    .addColumn('host', 'text', (c) => c.primaryKey())
    .addColumn('last_seen_at', 'bigint', (c) => c.notNull())
    .addColumn('interval_ms', 'bigint', (c) => c.notNull())
    .addColumn('instance', 'text', (c) => c.notNull())
    .addColumn('seq', 'bigint', (c) => c.notNull())
    .addColumn('address', 'text', (c) => c.notNull())
    .addColumn('bundle', 'text', (c) => c.notNull())
    .addColumn('reissuing', 'bigint', (c) => c.notNull())
    .addColumn('reloading', 'bigint', (c) => c.notNull())
    .addColumn('agent_version', 'text', (c) => c.notNull())
    .addColumn('auth_method', 'text', (c) => c.notNull())
    .addColumn('version', 'bigint')
    .addColumn('skew_ms', 'bigint', (c) => c.notNull())
    .addColumn('certificate_expires_at', 'bigint')
    .execute();
}

async function createAuthentication(db: Kysely<unknown>): Promise<void> {
  await db.schema
    .createTable('host_tokens')
    .addColumn('host', 'text', (c) => c.notNull().references('hosts.id'))
    .addColumn('id', 'text', (c) => c.notNull())
    .addColumn('incarnation', 'bigint', (c) => c.notNull())
    .addColumn('digest', 'blob', (c) => c.notNull().unique())
    .addColumn('issued_at', 'bigint', (c) => c.notNull())
    .addColumn('seen_at', 'bigint')
    .addColumn('live', 'integer', (c) => c.notNull())
    .addColumn('mac', 'blob', (c) => c.notNull())
    .addPrimaryKeyConstraint('host_tokens_key', ['host', 'id'])
    .execute();

  await db.schema
    .createTable('auth_policies')
    .addColumn('scope', 'text', (c) => c.notNull())
    .addColumn('auth_method', 'text', (c) => c.notNull())
    .addColumn('accepted', 'integer', (c) => c.notNull())
    .addColumn('reason', 'text', (c) => c.notNull())
    .addColumn('since', 'bigint')
    .addColumn('mac', 'blob', (c) => c.notNull())
    .addPrimaryKeyConstraint('auth_policies_key', ['scope', 'auth_method'])
    .execute();

  await db.schema
    .createTable('certificates')
    .addColumn('serial', 'text', (c) => c.primaryKey())
    .addColumn('host', 'text', (c) => c.notNull().references('hosts.id'))
    .addColumn('incarnation', 'bigint', (c) => c.notNull())
    .addColumn('use', 'text', (c) => c.notNull())
    .addColumn('key_sha256', 'text', (c) => c.notNull())
    .addColumn('proof', 'text', (c) => c.notNull())
    .addColumn('authority', 'text', (c) => c.notNull())
    .addColumn('issued_at', 'bigint', (c) => c.notNull())
    .addColumn('not_after', 'bigint', (c) => c.notNull())
    .addColumn('certificate', 'blob', (c) => c.notNull())
    .addColumn('mac', 'blob', (c) => c.notNull())
    .execute();
  await db.schema.createIndex('certificates_of_host').on('certificates').columns(['host', 'not_after']).execute();

  await db.schema
    .createTable('used_challenges')
    .addColumn('id', 'text', (c) => c.primaryKey())
    .addColumn('expires_at', 'bigint', (c) => c.notNull())
    .execute();
  await db.schema.createIndex('used_challenges_by_expiry').on('used_challenges').column('expires_at').execute();
}

async function createHub(db: Kysely<unknown>): Promise<void> {
  await db.schema
    .createTable('meta')
    .addColumn('key', 'text', (c) => c.primaryKey())
    .addColumn('value', 'text', (c) => c.notNull())
    .addColumn('mac', 'blob', (c) => c.notNull())
    .execute();

  await db.schema
    .createTable('hub_keys')
    .addColumn('kid', 'text', (c) => c.primaryKey())
    .addColumn('serial', 'bigint', (c) => c.notNull())
    .addColumn('record', 'text')
    .addColumn('server_key_ciphertext', 'blob', (c) => c.notNull())
    .addColumn('private_ciphertext', 'blob', (c) => c.notNull())
    .addColumn('mac', 'blob', (c) => c.notNull())
    .execute();

  await db.schema
    .createTable('authorities')
    .addColumn('version', 'bigint', (c) => c.primaryKey())
    .addColumn('state', 'text', (c) => c.notNull())
    .addColumn('sequence', 'bigint', (c) => c.notNull())
    .addColumn('root', 'blob', (c) => c.notNull())
    .addColumn('certificate', 'blob', (c) => c.notNull())
    .addColumn('key_ciphertext', 'blob')
    .addColumn('mac', 'blob', (c) => c.notNull())
    .execute();

  await db.schema
    .createTable('operators')
    .addColumn('name', 'text', (c) => c.primaryKey())
    .addColumn('role', 'text', (c) => c.notNull())
    // An HMAC keyed from the key-encryption key, so a stolen database is not enough to test guesses.
    .addColumn('token_digest', 'blob', (c) => c.notNull().unique())
    .addColumn('added_at', 'bigint', (c) => c.notNull())
    .addColumn('mac', 'blob', (c) => c.notNull())
    .execute();

  await db.schema
    .createTable('audit')
    .addColumn('seq', 'bigint', (c) => c.primaryKey())
    .addColumn('at', 'bigint', (c) => c.notNull())
    .addColumn('actor_id', 'text', (c) => c.notNull())
    .addColumn('actor_kind', 'text', (c) => c.notNull())
    .addColumn('actor_auth_method', 'text', (c) => c.notNull())
    .addColumn('actor_verified', 'integer', (c) => c.notNull())
    .addColumn('action', 'text', (c) => c.notNull())
    .addColumn('target', 'text', (c) => c.notNull())
    .addColumn('outcome', 'text', (c) => c.notNull())
    .addColumn('details', 'text', (c) => c.notNull())
    .execute();
}

/**
 * The tables that the hub caches for authentication, each with the column that contains the host; `null`: a change
 * concerns every host.
 */
export const cachedTables = [
  ['hosts', 'id'],
  ['host_keys', 'host'],
  ['assignments', 'host'],
  ['host_tokens', 'host'],
  // An empty scope means the whole fleet, like an empty host in `changes`.
  ['auth_policies', 'scope'],
  // Not cached, but the trust record must notice a revoked token.
  ['operators', null],
  ['secrets', null],
  ['secret_versions', null],
  ['rotations', null],
] as const;

/**
 * Stores the sequence number of each host's latest change. The numbers only increase, so the highest one shows whether
 * the cache is current (docs/decisions/009). Triggers maintain the table.
 */
async function createChanges(db: Kysely<unknown>): Promise<void> {
  await db.schema
    .createTable('changes')
    .addColumn('host', 'text', (c) => c.primaryKey())
    .addColumn('version', 'bigint', (c) => c.notNull().unique())
    .execute();

  for (const [table, column] of cachedTables) {
    for (const [event, row] of [
      ['insert', 'new'],
      ['update', 'new'],
      ['delete', 'old'],
    ] as const) {
      const host = column === null ? "''" : `${row}.${column}`;
      await createTrigger(db, {
        name: `${table}_${event}_is_a_change`,
        after: event,
        table,
        run: `insert into changes (host, version)
          values (${host}, (select coalesce(max(version), 0) + 1 from changes))
          on conflict (host) do update set version = excluded.version`,
      });
    }
  }
}
