/**
 * Lets a list of all secrets use the code that reads one, with a few statements for each page of secrets. Rows are
 * still verified one secret at a time, so damage affects only its own secret.
 */
import { limits } from '@rollcall/core/limits';
import type { KyselyPlugin } from 'kysely';
import type { Db } from './schema.ts';
import type { Vault } from './vault.ts';

/** A secret can have a row for each host. So a large fleet gets short pages, or one statement would delay heartbeats. */
const ROWS_PER_PAGE = 10_000;

const pages = new WeakMap<Db, readonly string[]>();

const unchanged: KyselyPlugin = { transformQuery: ({ node }) => node, transformResult: async ({ result }) => result };

/**
 * Yields each secret with a handle on which a `keyedReader` reads the whole page at once, and remembers it. Use the
 * handle only for display: it misses later changes, and must not write.
 */
export function* readAhead(db: Db, secrets: readonly string[], hosts: number): Generator<[secret: string, db: Db]> {
  const size = Math.min(limits.requestsPerTransaction, Math.ceil(ROWS_PER_PAGE / hosts));
  for (let at = 0; at < secrets.length; at += size) {
    const page = secrets.slice(at, at + size);
    const handle = db.withPlugin(unchanged);
    pages.set(handle, page);
    for (const secret of page) yield [secret, handle];
  }
}

export type KeyedReader<Value, Key = string> = (db: Db, vault: Vault, key: Key) => Promise<Value>;

/** Reads and opens the rows of one key. On a handle from `readAhead`, callers share the value. */
export function keyedReader<Row, Value>(
  select: (db: Db, keys: readonly string[]) => Promise<Row[]>,
  hasKey: (row: Row, key: string) => boolean,
  open: (rows: readonly Row[], vault: Vault) => Value,
): KeyedReader<Value> {
  type Entry = { readonly rows: readonly Row[]; value?: Value };
  const remembered = new WeakMap<Db, Map<string, Entry>>();
  return async (db, vault, key) => {
    const page = pages.get(db);
    if (page === undefined) return open(await select(db, [key]), vault);
    const known = remembered.get(db) ?? new Map<string, Entry>();
    remembered.set(db, known);
    let entry = known.get(key);
    if (entry === undefined) {
      const keys = keysOfPage(page, key);
      entry = { rows: await select(db, keys) };
      for (const one of keys) known.set(one, { ...entry });
      known.set(key, entry);
    }
    entry.value ??= open(
      entry.rows.filter((row) => hasKey(row, key)),
      vault,
    );
    return entry.value;
  };
}

/** The key of a secret is its name, or `KIND NAME`. Any other key is read alone. */
function keysOfPage(page: readonly string[], key: string): readonly string[] {
  const kind = key.slice(0, key.indexOf(' ') + 1);
  return page.includes(key.slice(kind.length)) ? page.map((secret) => kind + secret) : [key];
}
