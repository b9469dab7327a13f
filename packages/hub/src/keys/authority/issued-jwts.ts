/** Whether any replica has issued a JWT-SVID, and whether a verifier without an agent may have fetched its key. */
import { PUBLISH_AHEAD_MS } from '@rollcall/core/internal/unverified';
import { version } from '@rollcall/protocol';
import { hubRecord } from '../../database/records.ts';
import type { Db, Tx } from '../../database/schema.ts';
import { transact } from '../../database/transaction.ts';
import { awaitOrUnreadable } from '../../database/trust-row.ts';
import type { Vault } from '../../database/vault.ts';
import type { Basics } from '../../hub.ts';

/** Nobody has fetched the keys since this time. A restore may lose a fetch, so the statement holds for one epoch. */
interface Unfetched {
  readonly epoch: number;
  readonly sinceMs: number;
}

type JwtHub = Pick<Basics, 'vault' | 'clock' | 'epoch'>;

const jwtsIssued = hubRecord<true>('jwts_issued');
/** Stays absent if release 0.4.0 has issued JWTs. Its rotations always waited for verifiers, which may depend on that wait. */
const keyFetches = hubRecord<Unfetched | 'fetched'>('jwt_key_fetches');

/** A damaged row counts as present. */
export async function hasIssuedJwts(db: Db, vault: Vault): Promise<boolean> {
  return (await awaitOrUnreadable(jwtsIssued.find(db, vault))) !== undefined;
}

/** A verifier that a rotation's wait would help fetches the keys within that time, so a longer silence rules it out. */
export async function mayHaveKeyReaders(hub: JwtHub, db: Db): Promise<boolean> {
  const known = await awaitOrUnreadable(keyFetches.find(db, hub.vault));
  if (typeof known !== 'object' || (await mayMissFetches(hub, db, known))) return true;
  return hub.clock.now() < known.sinceMs + PUBLISH_AHEAD_MS;
}

/** For a new hub, which has had no keys to fetch. */
export function recordUnfetchedKeys(tx: Tx, vault: Vault): Promise<void> {
  return keyFetches.write(tx, vault, { epoch: 1, sinceMs: 0 });
}

/** Also starts to count the silence, after an upgrade or a restore. */
export async function recordIssuedJwt(hub: JwtHub, tx: Tx): Promise<void> {
  const { vault, epoch, clock } = hub;
  const isFirst = !(await hasIssuedJwts(tx, vault));
  if (isFirst) await jwtsIssued.write(tx, vault, true);
  const known = await awaitOrUnreadable(keyFetches.find(tx, vault));
  const starts = typeof known === 'object' ? await mayMissFetches(hub, tx, known) : known === undefined && isFirst;
  if (starts) await keyFetches.write(tx, vault, { epoch, sinceMs: clock.now() });
}

export function recordFetchedKeys({ db, vault }: Basics): Promise<void> {
  return transact(db, (tx) => keyFetches.write(tx, vault, 'fetched'));
}

/** A replica of another release may serve the keys without recording it. */
async function mayMissFetches({ epoch }: JwtHub, db: Db, known: Unfetched): Promise<boolean> {
  if (known.epoch !== epoch) return true;
  return (await db.selectFrom('replicas').select('id').where('version', '<>', version).execute()).length > 0;
}
