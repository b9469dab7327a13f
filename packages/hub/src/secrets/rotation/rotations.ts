/**
 * Reads and writes the `rotations` table. Rows are sealed when they are written and verified when they are read, and a
 * row that fails verification is called damaged. Unless a function says otherwise, reading a damaged row throws
 * `store_unreadable`. An update succeeds only if the rotation is still in the phase that the caller has seen.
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
 * Returns the running rotation of a secret, or `undefined` if there is none. Only the newest rotation can be running.
 * Its phase is checked after the row is verified, and not in the query.
 */
export async function findRunning(db: Db, vault: Vault, secret: string): Promise<Rotation | undefined> {
  const newest = await findRotation(db, vault, secret);
  return newest !== undefined && isRunning(newest) ? newest : undefined;
}

/**
 * Returns the running rotation of every secret, using one SQL statement. A secret whose newest rotation is damaged is
 * included as `'unreadable'`.
 */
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

/** Returns the rotation with this id or the newest rotation of the secret with this name, or else `undefined`. */
export const findRotation: KeyedReader<Rotation | undefined> = keyedReader(
  compileOnce((db, keys: readonly string[]) =>
    db
      .selectFrom('rotations')
      .selectAll()
      .where((e) => e.or([e('id', 'in', keys), e('secret', 'in', keys)]))
      // Sort by version and not by time, because the clock may have been set back since an earlier rotation.
      .orderBy('to_version', 'desc')
      .$if(keys.length === 1, (query) => query.limit(sql.lit(1)))
      .modifyEnd(keptUntilChanged('rotations')),
  ),
  (row, key) => row.id === key || row.secret === key,
  ([row], vault) => row && decode(vault, row),
);

/** Returns the 1,000 most recently started rotations of all secrets, newest first. */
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

/** Returns up to `most` rehearsals, newest first: of all secrets, of one secret, or the one with this id. */
export async function listRehearsals(db: Db, vault: Vault, most: number, idOrSecret?: string): Promise<Rotation[]> {
  const all = db.selectFrom('rotations').selectAll().where('reason', '=', 'rehearsal');
  const chosen =
    idOrSecret === undefined
      ? all.orderBy('started_at', 'desc')
      : all.where((e) => e.or([e('id', '=', idOrSecret), e('secret', '=', idOrSecret)]));
  return (await chosen.orderBy('to_version', 'desc').limit(most).execute()).map((row) => decode(vault, row));
}

/** Returns up to `most` rotations of one secret that reached `done`, newest first. Omits damaged rows. */
export async function listCompleted(db: Db, vault: Vault, secret: string, most: number): Promise<Rotation[]> {
  const done = db.selectFrom('rotations').selectAll().where('secret', '=', secret).where('phase', '=', 'done');
  const rows = await done.orderBy('to_version', 'desc').limit(most).execute();
  // The damaged row of an earlier rotation must not stop a running rotation.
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

/** Returns all rotations of one secret, in no particular order. */
export async function listRotationsOf(db: Db, vault: Vault, secret: string): Promise<Rotation[]> {
  const rows = await db.selectFrom('rotations').selectAll().where('secret', '=', secret).execute();
  return rows.map((row) => decode(vault, row));
}

/** Deletes all rotations of one secret, including a running one. */
export async function deleteRotationsOf(tx: Tx, secret: string): Promise<void> {
  await tx.deleteFrom('rotations').where('secret', '=', secret).execute();
}

/** Seals and stores a new rotation. */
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
    paused_because: encodePauseState(rotation),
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
    ...decodePauseState(row.paused_because),
    canary: row.canary,
    terms: { auto: row.auto, batch: row.batch, deadlineMs: row.deadline },
  };
}

type PauseState = Pick<Rotation, 'pausedBecause' | 'lacksValue'>;

/**
 * Returns the value of the `paused_because` column, which also records that a rotation still lacks its new version. To
 * a replica that runs Rollcall 0.3, such a rotation therefore looks paused, so that replica does not advance it.
 */
function encodePauseState({ phase, pausedBecause, lacksValue }: Rotation): string | null {
  if (lacksValue && phase !== 'done') return JSON.stringify({ reason: 'no new version', lacksValue, pausedBecause });
  return pausedBecause === null ? null : JSON.stringify(pausedBecause);
}

function decodePauseState(text: string | null): PauseState {
  const stored = text === null ? null : (JSON.parse(text) as PauseReason | Required<PauseState>);
  if (stored === null || !('lacksValue' in stored)) return { pausedBecause: stored };
  return { pausedBecause: stored.pausedBecause, lacksValue: true };
}

/** Returns whether any rotation is running. Does not verify the rows, so no decision may depend on the result. */
export async function isAnyRunning(db: Db): Promise<boolean> {
  const query = db.selectFrom('rotations').select('id').where('phase', 'not in', ['done', 'rolled_back']);
  return (await query.limit(1).executeTakeFirst()) !== undefined;
}

/**
 * Removes these participants from the exclusions of the running rotations of `secrets`. A participant that was excluded
 * when it was removed may return during the rotation, which must then wait for it again.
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
