/**
 * Stores agent releases (compressed executables) in the database, in pieces, so that every hub replica can serve them.
 * An upload runs `beginUpload`, `addPiece` for each piece, `verifyUpload` and `completeUpload`. The hub checks only
 * digests. It has no key to check a release's signature, which each agent does itself.
 */
import { createHash } from 'node:crypto';
import { utf8 } from '@rollcall/core/bytes';
import { RollcallError } from '@rollcall/core/errors';
import { parseJson } from '@rollcall/core/json';
import { limits } from '@rollcall/core/limits';
import { parseManifest, type ReleaseManifest, type ReleaseName } from '@rollcall/core/release';
import type { Db, Schema, Tx } from '../../database/schema.ts';

/** Returns the complete releases, sorted by version and platform. */
export function listReleases(db: Db): Promise<ReleaseName[]> {
  const query = db.selectFrom('releases').select(['version', 'platform']).where('state', '=', 'complete');
  return query.orderBy('version').orderBy('platform').execute();
}

/**
 * Returns the manifest of a complete release, and the piece that starts at `offset`. Throws `release_unknown` if there
 * is no such release, and `release_invalid` if stored data is missing.
 */
export async function readReleasePiece(
  db: Db,
  name: ReleaseName,
  offset: number,
): Promise<{ readonly manifest: ReleaseManifest; readonly data: Uint8Array }> {
  const release = await findRow(db, name, 'complete');
  if (release === undefined) throw new RollcallError('release_unknown');
  const manifest = parseManifest(parseJson(utf8(release.manifest)));
  return { manifest, data: await readPiece(db, release.id, manifest, offset) };
}

/** Starts an upload with this id, and discards any unfinished upload of the same version and platform. */
export async function beginUpload(tx: Tx, id: string, manifest: ReleaseManifest): Promise<void> {
  const key = { version: manifest.version, platform: manifest.platform, state: 'uploading' } as const;
  await tx
    .deleteFrom('releases')
    .where((row) => row.and(key))
    .execute();
  await tx
    .insertInto('releases')
    .values({ id, ...key, manifest: JSON.stringify(manifest) })
    .execute();
}

/**
 * Stores a piece, and returns the id of its upload. A piece that is sent twice is stored once. Throws `release_invalid`
 * if no upload with this manifest is running, or if the piece extends past the declared size.
 */
export async function addPiece(tx: Tx, manifest: ReleaseManifest, start: number, data: Uint8Array): Promise<string> {
  const upload = await findRow(tx, manifest, 'uploading');
  if (upload?.manifest !== JSON.stringify(manifest) || start + data.length > manifest.packedBytes)
    throw new RollcallError('release_invalid', { field: 'offset' });
  await tx
    .insertInto('release_pieces')
    .values({ release: upload.id, start, data })
    .onConflict((c) => c.doNothing())
    .execute();
  return upload.id;
}

/**
 * Throws `release_invalid` unless the uploaded data is complete and matches the manifest's digest. Call it outside a
 * transaction, because it reads the whole release.
 */
export async function verifyUpload(db: Db, id: string, manifest: ReleaseManifest): Promise<void> {
  const digest = createHash('sha256');
  for (let offset = 0; offset < manifest.packedBytes; offset += limits.releasePieceBytes) {
    digest.update(await readPiece(db, id, manifest, offset));
  }
  if (digest.digest('hex') !== manifest.packedSha256)
    throw new RollcallError('release_invalid', { field: 'packedSha256' });
}

/**
 * Marks the upload as complete, replacing any release with the same version and platform. Throws `release_invalid` if
 * another upload has replaced this one.
 */
export async function completeUpload(tx: Tx, id: string, { version, platform }: ReleaseName): Promise<void> {
  const upload = await findRow(tx, { version, platform }, 'uploading');
  if (upload?.id !== id) throw new RollcallError('release_invalid', { field: 'offset' });
  await tx
    .deleteFrom('releases')
    .where((row) => row.and({ version, platform, state: 'complete' }))
    .execute();
  await tx.updateTable('releases').set({ state: 'complete' }).where('id', '=', id).execute();
}

/** Deletes a version for all platforms, including unfinished uploads. */
export async function deleteRelease(tx: Tx, version: string): Promise<void> {
  await tx.deleteFrom('releases').where('version', '=', version).execute();
}

function findRow(db: Db, { version, platform }: ReleaseName, state: Schema['releases']['state']) {
  return db
    .selectFrom('releases')
    .selectAll()
    .where((row) => row.and({ version, platform, state }))
    .executeTakeFirst();
}

/** Assembles one piece of the standard size, which agents expect regardless of the size that the upload used. */
async function readPiece(db: Db, id: string, { packedBytes }: ReleaseManifest, offset: number): Promise<Uint8Array> {
  const end = Math.min(packedBytes, offset + limits.releasePieceBytes);
  const stored = db
    .selectFrom('release_pieces')
    .selectAll()
    .where('release', '=', id)
    .orderBy('start', 'desc')
    .limit(1);
  const parts: Uint8Array[] = [];
  for (let at = offset; at < end; ) {
    const row = await stored.where('start', '<=', at).executeTakeFirst();
    const part = row?.data.subarray(at - row.start, end - row.start);
    if (part === undefined || part.length === 0) throw new RollcallError('release_invalid', { field: 'data' });
    parts.push(part);
    at += part.length;
  }
  return Buffer.concat(parts);
}
