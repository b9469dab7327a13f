/**
 * Rotations in the database. An update succeeds only if the rotation is still in the phase that the caller has seen.
 */
import { isRunning, type PauseReason, type Rotation } from '@rollcall/core/rotation';
import { sql } from 'kysely';
import { compileOnce } from '../../database/compile-once.ts';
import { keptUntilChanged } from '../../database/kept-rows.ts';
import { type KeyedReader, keyedReader } from '../../database/read-ahead.ts';
import type { Db, RotationsTable, Tx } from '../../database/schema.ts';
import { openRow, type Readable, readOrUnreadable, sealRow } from '../../database/trust-row.ts';
import type { Vault } from '../../database/vault.ts';

/**
 * The running rotation of a secret, if there is one. Only the newest rotation can run. Whether it runs is checked after
 * its row is verified, not in the query.
 */
export async function findRunning(db: Db, vault: Vault, secret: string): Promise<Rotation | undefined> {
  const newest = await findRotation(db, vault, secret);
  return newest !== undefined && isRunning(newest) ? newest : undefined;
}

/** Like `findRunning`, for all secrets with one statement. Includes a secret whose newest rotation is damaged. */
export async function listRunning(db: Db, vault: Vault): Promise<Map<string, Readable<Rotation>>> {
  const running = new Map<string, Readable<Rotation>>();
  for (const row of await selectNewest(db)) {
    const rotation = readOrUnreadable(() => decode(vault, row));
    if (rotation === 'unreadable' || isRunning(rotation)) running.set(row.secret, rotation);
  }
  return running;
}

const isNewest = sql<boolean>`(secret, to_version) in (select secret, max(to_version) from rotations group by secret)`;
const selectNewest = compileOnce((db) =>
  db.selectFrom('rotations').selectAll().where(isNewest).orderBy('secret').modifyEnd(keptUntilChanged('rotations')),
);

/** Finds a rotation by id, or the latest rotation of the named secret. Throws `store_unreadable` for a damaged row. */
export const findRotation: KeyedReader<Rotation | undefined> = keyedReader(
  compileOnce((db, keys: readonly string[]) =>
    db
      .selectFrom('rotations')
      .selectAll()
      .where((e) => e.or([e('id', 'in', keys), e('secret', 'in', keys)]))
      // By version and not by time, because the clock may have been set back since an earlier rotation.
      .orderBy('to_version', 'desc')
      .$if(keys.length === 1, (query) => query.limit(sql.lit(1)))
      .modifyEnd(keptUntilChanged('rotations')),
  ),
  (row, key) => row.id === key || row.secret === key,
  ([row], vault) => row && decode(vault, row),
);

export async function listRotations(db: Db, vault: Vault): Promise<Rotation[]> {
  const rows = await db
    .selectFrom('rotations')
    .selectAll()
    .orderBy('started_at', 'desc')
    .orderBy('to_version', 'desc')
    .limit(1_000)
    .execute();
  return rows.map((row) => decode(vault, row));
}

/** Newest first: all rehearsals, those of one secret, or the one with this id. */
export async function listRehearsals(db: Db, vault: Vault, most: number, idOrSecret?: string): Promise<Rotation[]> {
  const all = db.selectFrom('rotations').selectAll().where('reason', '=', 'rehearsal');
  const chosen =
    idOrSecret === undefined
      ? all.orderBy('started_at', 'desc')
      : all.where((e) => e.or([e('id', '=', idOrSecret), e('secret', '=', idOrSecret)]));
  return (await chosen.orderBy('to_version', 'desc').limit(most).execute()).map((row) => decode(vault, row));
}

/** The newest rotations of one secret that reached `done`. */
export async function listCompleted(db: Db, vault: Vault, secret: string, most: number): Promise<Rotation[]> {
  const done = db.selectFrom('rotations').selectAll().where('secret', '=', secret).where('phase', '=', 'done');
  const rows = await done.orderBy('to_version', 'desc').limit(most).execute();
  // A damaged row of the past must not stop a running rotation.
  return rows.map((row) => readOrUnreadable(() => decode(vault, row))).filter((one) => one !== 'unreadable');
}

/** For each secret, the rotation that created its current version, if that rotation is done. Omits damaged rows. */
export async function listCompletedForCurrent(db: Db, vault: Vault): Promise<Rotation[]> {
  const rows = await db
    .selectFrom('secret_versions as v')
    .innerJoin('rotations as r', (on) => on.onRef('r.secret', '=', 'v.secret').onRef('r.to_version', '=', 'v.version'))
    .selectAll('r')
    .where('v.state', '=', 'current')
    .where('r.phase', '=', 'done')
    .execute();
  return rows.map((row) => readOrUnreadable(() => decode(vault, row))).filter((one) => one !== 'unreadable');
}

/** All rotations of one secret. Throws `store_unreadable` for a damaged row. */
export async function listRotationsOf(db: Db, vault: Vault, secret: string): Promise<Rotation[]> {
  const rows = await db.selectFrom('rotations').selectAll().where('secret', '=', secret).execute();
  return rows.map((row) => decode(vault, row));
}

export async function deleteRotationsOf(tx: Tx, secret: string): Promise<void> {
  await tx.deleteFrom('rotations').where('secret', '=', secret).execute();
}

export async function insertRotation(tx: Tx, vault: Vault, rotation: Rotation): Promise<void> {
  await tx.insertInto('rotations').values(encode(vault, rotation)).execute();
}

/** Writes the rotation if it is still in the phase `seen`. Returns `false` if it is not. */
export async function updateRotation(
  tx: Tx,
  vault: Vault,
  rotation: Rotation,
  seen: Rotation['phase'],
): Promise<boolean> {
  const { numUpdatedRows } = await tx
    .updateTable('rotations')
    .set(encode(vault, rotation))
    .where('id', '=', rotation.id)
    .where('phase', '=', seen)
    .executeTakeFirst();
  return numUpdatedRows === 1n;
}

function encode(vault: Vault, rotation: Rotation): RotationsTable {
  return sealRow<RotationsTable>(vault, 'rotations', {
    id: rotation.id,
    secret: rotation.secret,
    from_version: rotation.from,
    to_version: rotation.to,
    phase: rotation.phase,
    phase_since: rotation.phaseStartedAtMs,
    reason: rotation.reason,
    started_at: rotation.startedAtMs,
    excluded_hosts: JSON.stringify(rotation.excluded),
    paused_because: encodeHold(rotation),
    canary: rotation.canary,
    auto: rotation.terms.auto,
    batch: rotation.terms.batch,
    deadline: rotation.terms.deadlineMs,
  });
}

function decode(vault: Vault, stored: RotationsTable): Rotation {
  const row = openRow<RotationsTable>(vault, 'rotations', stored);
  return {
    id: row.id,
    secret: row.secret,
    from: row.from_version,
    to: row.to_version,
    phase: row.phase,
    phaseStartedAtMs: row.phase_since,
    reason: row.reason,
    startedAtMs: row.started_at,
    excluded: JSON.parse(row.excluded_hosts) as string[],
    ...decodeHold(row.paused_because),
    canary: row.canary,
    terms: { auto: row.auto, batch: row.batch, deadlineMs: row.deadline },
  };
}

type Hold = Pick<Rotation, 'pausedBecause' | 'lacksValue'>;

/** To a replica of 0.3, a rotation without a value looks paused, so that replica does not advance it. */
function encodeHold({ phase, pausedBecause, lacksValue }: Rotation): string | null {
  if (lacksValue && phase !== 'done') return JSON.stringify({ reason: 'no new version', lacksValue, pausedBecause });
  return pausedBecause === null ? null : JSON.stringify(pausedBecause);
}

function decodeHold(text: string | null): Hold {
  const stored = text === null ? null : (JSON.parse(text) as PauseReason | Required<Hold>);
  if (stored === null || !('lacksValue' in stored)) return { pausedBecause: stored };
  return { pausedBecause: stored.pausedBecause, lacksValue: true };
}

/** Does not verify the rows, so use it for no decision. */
export async function isAnyRunning(db: Db): Promise<boolean> {
  const query = db.selectFrom('rotations').select('id').where('phase', 'not in', ['done', 'rolled_back']);
  return (await query.limit(1).executeTakeFirst()) !== undefined;
}

/**
 * A participant that was excluded when it was removed may come back during the rotation. The rotation then waits for it
 * again.
 */
export async function includeAgain(
  hub: { readonly vault: Vault },
  tx: Tx,
  secrets: readonly string[],
  participants: readonly string[],
): Promise<void> {
  const returned = new Set(participants);
  for (const secret of secrets) {
    const rotation = await findRunning(tx, hub.vault, secret);
    const excluded = rotation?.excluded.filter((participant) => !returned.has(participant)) ?? [];
    if (rotation === undefined || excluded.length === rotation.excluded.length) continue;
    await updateRotation(tx, hub.vault, { ...rotation, excluded }, rotation.phase);
  }
}
