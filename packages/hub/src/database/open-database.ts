/** The database of a hub: a SQLite file in its data directory, or a PostgreSQL database. */
import { readDatabasePassword } from '../adapters/files.ts';
import { assertCompatible } from './migrate.ts';
import type { PostgresOptions } from './postgres.ts';
import { lockAgainstSecondHub, type OpenDatabase, openSqlite } from './sqlite.ts';

export interface DatabaseOptions {
  /** URL of a PostgreSQL database, in place of the SQLite file. */
  readonly database?: string | undefined;
  readonly databasePasswordFile?: string | undefined;
}

type Guards = Pick<PostgresOptions, 'onFailover' | 'kekFingerprint'>;

export async function openDatabase(
  file: string,
  { database, ...options }: DatabaseOptions & Guards & { readonly create: boolean },
): Promise<OpenDatabase> {
  if (database === undefined) return openSqlite(file, options);
  // Replicas share the database, but each needs its own trust record and operator socket.
  let lock: { close(): void } | undefined = lockAgainstSecondHub(file);
  const unlock = () => {
    lock?.close();
    lock = undefined;
  };
  // After a failover, the new hub opens the database while the old one still answers from its cache.
  const onFailover = () => {
    unlock();
    options.onFailover?.();
  };
  try {
    const opened = await openPostgresAt(database, { ...options, onFailover });
    return { ...opened, close: () => opened.close().finally(unlock) };
  } catch (error) {
    unlock();
    throw error;
  }
}

/** Pass `lock: false` to read a database that a hub may be using. */
export async function openPostgresAt(
  url: string,
  {
    databasePasswordFile: file,
    lock,
    onFailover,
    kekFingerprint,
  }: DatabaseOptions & Guards & Pick<PostgresOptions, 'lock'>,
): Promise<OpenDatabase> {
  // A hub on SQLite does not load the driver.
  const { openPostgres } = await import('./postgres.ts');
  return openPostgres({
    url,
    lock,
    onFailover,
    kekFingerprint,
    assertSchema: assertCompatible,
    readPassword: file === undefined ? undefined : () => readDatabasePassword(file),
  });
}
