/** Error codes of both databases. */
import { RollcallError } from '@rollcall/core/errors';

/**
 * Classifies the code of an error: `SQLITE_` and the name of the result code, or `POSTGRES_` and the SQLSTATE or the
 * code of the socket. `undefined`: a bug, such as a violated constraint, or not a database error.
 */
export function findDatabaseFailure(code: unknown): 'full' | 'unavailable' | undefined {
  if (typeof code !== 'string') return undefined;
  if (code === 'SQLITE_FULL' || code === 'POSTGRES_53100') return 'full';
  return UNAVAILABLE.test(code) ? 'unavailable' : undefined;
}

/** For PostgreSQL all classes except unsupported features, invalid values, constraints and syntax. */
const UNAVAILABLE = /^(?:SQLITE_(?:READONLY|IOERR|CORRUPT|NOTADB|CANTOPEN|BUSY|LOCKED)|POSTGRES_(?!0A|2[123]|42))/;

/** Whether the error may indicate a missing table. SQLite has no specific code for this case. */
export function isMissingTable(code: unknown): boolean {
  return code === 'SQLITE_ERROR' || code === 'POSTGRES_42P01';
}

export const CORRUPT_HINT =
  'The database file is damaged (SQLITE_CORRUPT). Check its disk, and restore a backup: docs/operations/backup.md#restore.';

/** Maps driver errors that occur after the database was opened, such as a damaged table or a stopped server. */
export function asDatabaseError(error: unknown, database: string): unknown {
  const { code = '' } = error as { code?: string };
  if (findDatabaseFailure(code) === 'full') {
    return new RollcallError(
      'disk_full',
      { database, hint: 'Free some space, then repeat the command.' },
      { cause: error },
    );
  }
  const advice = code === 'SQLITE_CORRUPT' ? { hint: CORRUPT_HINT } : {};
  return /^(?:SQLITE|POSTGRES)_/.test(code)
    ? new RollcallError('database_unreadable', { database, reason: code, ...advice }, { cause: error })
    : error;
}
