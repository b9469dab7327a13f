/** For tests: a complete hub in this process, with a real SQLite file, a fake clock and seeded random bytes. */

import { channel } from 'node:diagnostics_channel';
import { encodeBase64url } from '@rollcall/core/bytes';
import { RollcallError } from '@rollcall/core/errors';
import { SecretBytes } from '@rollcall/core/keys';
import type { Log, LogFields, Random } from '@rollcall/core/ports';
import { createHubKey, createHubRoot, type HubRoot } from '@rollcall/core/seal';
import { FakeClock, seededRandom } from '@rollcall/core/testing';
import type { KmsKey } from '@rollcall/platforms/internal/kms';
import { generateP256KeyPair } from '@rollcall/protocol/adapters/random';
import type { Authority } from '@rollcall/x509';
import { onTestFinished } from 'vitest';
import type { TrustStorage } from './adapters/files.ts';
import { type Actor, listAudit } from './audit/audit.ts';
import { encodeHubTime, NO_FLOOR } from './continuity/clock/hub-clock.ts';
import { writeMeta } from './database/meta.ts';
import { SqliteDatabase } from './database/sqlite-database.ts';
import { createTestDatabase, type TestDatabase } from './database/test-database.fixture.ts';
import { transact } from './database/transaction.ts';
import { createVault, type Vault } from './database/vault.ts';
import type { Hub, Settings } from './hub.ts';
import { createFirstAuthority, storeFirstAuthority } from './keys/authority/authorities.ts';
import { createServerKey, putHubKeys } from './keys/hub-keys/hub-keys.ts';
import { createKmsSigners } from './keys/kms/kms-signers.ts';
import { newHubRecord } from './legacy/old-hub.ts';
import { createSecret } from './operations/manage-secrets/create-secret.ts';
import type { AskVerifier } from './secrets/probes/probes.ts';
import { assembleHub } from './server/assemble-hub.ts';

export const operator: Actor = { id: 'ada', kind: 'operator', authMethod: 'unix-socket', verified: false };
export const START_MS = Date.UTC(2026, 2, 1, 12);
export const MINUTE_MS = 60_000;
export const HOUR_MS = 3_600_000;
export const DAY_MS = 86_400_000;
const AUTHORITY_LIFETIME_MS = 3_650 * DAY_MS;

export interface TestHub extends Hub {
  readonly wall: FakeClock;
  readonly file: string;
  readonly hubRoot: HubRoot;
  /** The offline root of the first intermediate. */
  readonly certificateRoot: Authority;
  /** Stores the trust record, which lives outside the database. */
  readonly trustStorage: MemoryStorage;
  /** All log lines, with their fields. */
  readonly logged: readonly string[];
  /** Runs SQL on another connection, like an attacker who can write to the database file. */
  tamper(sql: string, ...parameters: unknown[]): void;
  /** Stops this hub and starts another one on its file, with the same clock or another one. */
  restart(clock?: FakeClock): Promise<TestHub>;
  /** Starts another replica on the same database connection. */
  replica(name: string, clock?: FakeClock): Promise<TestHub>;
  close(): Promise<void>;
}

export interface TestHubOptions {
  readonly settings?: Partial<Settings>;
  /** The lifetime of the intermediate. */
  readonly authorityLifetimeMs?: number;
  /** `false`: without a master key. */
  readonly master?: boolean;
  /** How verifiers respond to probes. By default, all are unreachable. */
  readonly ask?: Partial<AskVerifier>;
  readonly openKms?: ((uri: string) => KmsKey) | undefined;
}

const random: Random = seededRandom('hub.fixture');

export function createTestVault(seed: string): Vault {
  return createVault(new SecretBytes('kek', seededRandom(seed)(32)), random);
}

export async function createTestHub({
  settings = {},
  master = true,
  authorityLifetimeMs = AUTHORITY_LIFETIME_MS,
  ask,
  openKms,
}: TestHubOptions = {}): Promise<TestHub> {
  const database = await createTestDatabase();
  const { db } = database;
  const vault = createTestVault('kek');
  const { root, hubKey, serverKey, authority } = borrowKeys(authorityLifetimeMs);
  await transact(db, async (tx) => {
    await putHubKeys(tx, vault, { seed: hubKey.private, serverKey }, hubKey.record);
    await writeMeta(tx, vault, 'hub_root', encodeBase64url(root.public));
    await writeMeta(tx, vault, 'clock', encodeHubTime(NO_FLOOR));
    await writeMeta(tx, vault, 'listen', '127.0.0.1:7443');
    await writeMeta(tx, vault, 'epoch', '1');
    await newHubRecord.write(tx, vault, true);
  });
  await transact(db, (tx) => storeFirstAuthority(tx, vault, authority, START_MS));
  const hub = await assemble({
    certificateRoot: authority.root,
    database,
    vault,
    wall: new FakeClock(START_MS),
    settings,
    root,
    ask,
    openKms,
    trustStorage: createMemoryStorage(),
  });
  if (master) await createSecret(hub, { name: 'master' }, operator);
  return hub;
}

/** Keys that no running test uses. Creating them is a third of the time that a new hub takes. */
const spareKeys: ReturnType<typeof createKeys>[] = [];

/** The tests of a file reuse keys, but two hubs of one test never have the same. */
function borrowKeys(authorityLifetimeMs: number): ReturnType<typeof createKeys> {
  if (authorityLifetimeMs !== AUTHORITY_LIFETIME_MS) return createKeys(authorityLifetimeMs);
  const keys = spareKeys.pop() ?? createKeys(authorityLifetimeMs);
  onTestFinished(() => void spareKeys.push(keys));
  return keys;
}

function createKeys(authorityLifetimeMs: number) {
  const root = createHubRoot(random);
  const authority = createFirstAuthority({
    trustDomain: 'fleet.example',
    generateKeyPair: generateP256KeyPair,
    random,
    // Older than the hub, so that certificates can be backdated.
    nowMs: START_MS - DAY_MS,
    lifetimeMs: DAY_MS + authorityLifetimeMs,
  });
  return { root, hubKey: createHubKey(random, root, 1), serverKey: createServerKey(generateP256KeyPair), authority };
}

interface Parts extends Pick<TestHubOptions, 'openKms'> {
  readonly name?: string;
  readonly database: TestDatabase;
  readonly vault: Vault;
  readonly wall: FakeClock;
  readonly settings: Partial<Settings>;
  readonly root: HubRoot;
  readonly ask?: Partial<AskVerifier> | undefined;
  readonly certificateRoot: Authority;
  readonly trustStorage: MemoryStorage;
}

async function assemble(parts: Parts): Promise<TestHub> {
  const { database, vault, wall, settings, root, certificateRoot } = parts;
  const { db, file, close } = database;
  const logged: string[] = [];
  const { hub } = await assembleHub(
    db,
    { quietWindowMs: DAY_MS, ...settings, replicaName: parts.name, dashboard: '127.0.0.1:7445' },
    {
      vault,
      clock: wall,
      random,
      generateKeyPair: generateP256KeyPair,
      log: listTo(logged),
      kms: parts.openKms && createKmsSigners(parts.openKms, { clock: wall, log: listTo(logged) }),
      nudgeRotation: () => undefined,
      ask: { replica: unreachable, host: unreachable, url: unreachable, ...parts.ask },
      trustStorage: parts.trustStorage,
    },
  );
  return Object.assign<Hub, Omit<TestHub, keyof Hub>>(hub, {
    hubRoot: root,
    certificateRoot,
    trustStorage: parts.trustStorage,
    wall,
    file,
    logged,
    tamper: (sql, ...parameters) => {
      const otherDb = new SqliteDatabase(file);
      try {
        otherDb.exec('pragma foreign_keys = OFF');
        if (parameters.length === 0) otherDb.exec(sql);
        else otherDb.prepare(sql).run(parameters);
      } finally {
        otherDb.close();
      }
    },
    restart: async (next = wall) => {
      await close();
      return assemble({ ...parts, database: { ...database, ...(await database.reopen()) }, wall: next });
    },
    replica: (name, next = wall) => {
      const trustStorage = Object.assign(createMemoryStorage(), { bytes: parts.trustStorage.bytes });
      // With its own handle, a replica does not catch up when another one writes.
      return assemble({ ...parts, database: { ...database, db: db.withoutPlugins() }, name, trustStorage, wall: next });
    },
    close,
  });
}

/** The audit records, oldest first: action, target and outcome. */
export async function auditOf(hub: Pick<Hub, 'db'>): Promise<readonly string[]> {
  return (await listAudit(hub.db, 0, 10_000)).map(({ action, target, outcome }) => `${action} ${target} ${outcome}`);
}

/** The code of the error that `act` fails with, or `done`. */
export async function codeOf(act: Promise<unknown> | (() => unknown)): Promise<string> {
  try {
    await (typeof act === 'function' ? act() : act);
    return 'done';
  } catch (error) {
    return (error as { code?: string }).code ?? String(error);
  }
}

/** `error`: the code with which each operation fails. */
export type MemoryStorage = TrustStorage & { bytes: Uint8Array | undefined; error: string | undefined };

export function createMemoryStorage(): MemoryStorage {
  const answer = async <T>(act: () => T): Promise<T> => {
    if (storage.error !== undefined) throw Object.assign(new Error(storage.error), { code: storage.error });
    return act();
  };
  const storage: MemoryStorage = {
    bytes: undefined,
    error: undefined,
    read: () => answer(() => storage.bytes),
    write: (bytes) =>
      answer(() => {
        storage.bytes = bytes;
      }),
  };
  return storage;
}

async function unreachable(): Promise<never> {
  throw new RollcallError('hub_unreachable');
}

function listTo(lines: string[]): Log {
  const line = (level: string) => (message: string, fields?: LogFields) => {
    lines.push(`${level} ${message} ${JSON.stringify(fields ?? {})}`);
    // The set-up of all tests looks for internal errors there.
    channel('rollcall:log').publish(JSON.stringify({ level, msg: message, ...fields }));
  };
  return { debug: line('debug'), info: line('info'), warn: line('warn'), error: line('error') };
}
