/**
 * Reads pinned public keys when the hub encrypts to them. With 1,216 bytes each, they would nearly double the memory of
 * the registry. The cached fingerprint decides which key is pinned, so this read cannot change trust.
 */
import { decodeBase64url } from '@rollcall/core/bytes';
import { limits } from '@rollcall/core/limits';
import { fingerprint, suiteOf } from '@rollcall/core/seal';
import { sql } from 'kysely';
import type { TrustKeeper } from '../../continuity/trust-record/trust-record.ts';
import { compileOnce } from '../../database/compile-once.ts';
import type { Db } from '../../database/schema.ts';
import type { HostTrust } from '../registry/host-entry.ts';

/** Resolves to `undefined` if the database no longer has the key with that fingerprint. */
export type ReadPinnedKey = (host: Pick<HostTrust, 'id' | 'pinFingerprint'>) => Promise<Uint8Array | undefined>;

const selectPinned = compileOnce((db, ids: readonly string[]) =>
  db.selectFrom('host_keys').select(['host', 'public']).where('host', 'in', ids).where('state', '=', sql.lit('pinned')),
);

/**
 * Concurrent callers share a query, and only one query runs at a time. Its callers then all encrypt without a pause, so
 * their number is limited. Do not call it in a transaction.
 */
export function createPinnedKeyReader(db: Db, trust: Pick<TrustKeeper, 'record'>): ReadPinnedKey {
  let last: Promise<unknown> = Promise.resolve();
  let open: { readonly ids: string[]; readonly keys: Promise<ReadonlyMap<string, unknown>> } | undefined;
  const begin = (): NonNullable<typeof open> => {
    const ids: string[] = [];
    const keys = last.then(async () => {
      if (open?.ids === ids) open = undefined;
      return new Map((await selectPinned(db, ids)).map((row) => [row.host, row.public]));
    });
    last = keys;
    // Waiting callers fail with this query, or each batch would wait for its own timeout.
    keys.catch(() => {
      if (last === keys) [last, open] = [Promise.resolve(), undefined];
    });
    return { ids, keys };
  };
  return async ({ id, pinFingerprint }) => {
    const isPinned = (key: unknown): key is Uint8Array =>
      key instanceof Uint8Array && fingerprint(suiteOf(key), key) === pinFingerprint;
    if (open === undefined || open.ids.length >= limits.requestsPerTransaction) open = begin();
    open.ids.push(id);
    const stored = (await open.keys).get(id);
    if (isPinned(stored)) return stored;
    // After a restore, only the trust record may have the newest key.
    const recorded = decodeBase64url(trust.record.pins.get(id)?.key ?? '');
    return isPinned(recorded) ? recorded : undefined;
  };
}
