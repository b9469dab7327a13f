/**
 * Writes and reads the file format of the hub's backups and checkpoints (the backups that the hub writes
 * automatically).
 *
 * The first line is `rollcall-backup/1 FINGERPRINT SALT`. FINGERPRINT identifies the key-encryption key, which encrypts
 * the hub's database. If a KMS protects that key, the line ends with a copy of it that is encrypted for the offline
 * recovery key.
 *
 * Frames follow, each a 4-byte length and JSON that is compressed and encrypted: the header, pages of rows, and `null`
 * as the end marker. The file's key depends on the salt, and each frame is bound to its offset, so frames cannot be
 * dropped, moved or mixed between files without detection.
 */

import { zstdCompressSync, zstdDecompressSync } from 'node:zlib';
import { encodeBase64url, encodeHex, utf8 } from '@rollcall/core/bytes';
import { RollcallError } from '@rollcall/core/errors';
import { SecretBytes } from '@rollcall/core/keys';
import type { Random } from '@rollcall/core/ports';
import type { KeyFile } from '../../adapters/key-source.ts';
import { type OpenFile, replaceFile, withOpenFile } from '../../adapters/large-files.ts';
import type { Page, Row } from '../../database/table-rows.ts';
import { readOrUnreadable } from '../../database/trust-row.ts';
import { createVault, type Place, type Vault } from '../../database/vault.ts';

/** The counters that say how recent the state of a database is. */
export interface Position {
  readonly schema: number;
  readonly epoch: number;
  /** The sequence number of the newest audit record. */
  readonly audit: number;
  /** The sequence number of the newest change. */
  readonly changes: number;
}

interface BackupHeader {
  readonly createdAtMs: number;
  readonly position: Position;
  /** Audit records up to this number are omitted. */
  readonly auditAfter: number;
  /** The content of the hub-root file. */
  readonly hubRoot: string | null;
}

export interface Backup extends BackupHeader {
  /** Yields the rows, page by page. It can throw `backup_corrupt` at any point, even after the last page. */
  pages(): AsyncIterable<Page>;
}

export interface BackupKeys {
  readonly vault: Vault;
  readonly random: Random;
  /** The key file from which `vault` was created. */
  readonly keyFile?: KeyFile | undefined;
}

export interface BackupSize {
  readonly rows: number;
  readonly bytes: number;
}

const FORMAT = 'rollcall-backup/1';
const FIRST_LINE = new RegExp(`^${FORMAT} ([0-9a-f]{64}) ([0-9a-f]{32})(?: ([\\w.-]+))?\n`);
const FIRST_LINE_BYTES = 2_048;
const LENGTH_BYTES = 4;
const FRAME_MAX_BYTES = 2 ** 28;

/**
 * Writes a backup, and returns its number of rows and bytes. It replaces `file` only after it has read the new file
 * back and decrypted every frame, and throws `backup_corrupt` if that fails.
 */
export async function writeBackupFile(file: string, keys: BackupKeys, backup: Backup): Promise<BackupSize> {
  const salt = encodeHex(keys.random(16));
  const vault = fileVault(keys, salt);
  const fields = [FORMAT, keys.vault.fingerprint, salt, keys.keyFile?.wrapped?.recoveryCopy ?? []];
  const firstLine = utf8(`${fields.flat().join(' ')}\n`);
  const size = { rows: 0, bytes: firstLine.length };
  const frame = (value: unknown) => {
    const body = vault.encrypt(placeAt(size.bytes), zstdCompressSync(JSON.stringify(value)));
    const framed = Buffer.concat([Buffer.alloc(LENGTH_BYTES), body]);
    framed.writeUInt32BE(body.length);
    size.bytes += framed.length;
    return framed;
  };
  async function* pieces() {
    const { pages: _pages, ...header } = backup;
    yield firstLine;
    yield frame(header);
    for await (const page of backup.pages()) {
      size.rows += page.rows.length;
      yield frame(encodePage(page));
    }
    yield frame(null);
  }
  await replaceFile(file, pieces(), (temporary) =>
    withOpenFile(temporary, async (written) => {
      for (let at = firstLine.length; at < size.bytes; ) at = (await readFrame(written, vault, at)).end;
    }),
  );
  return size;
}

/**
 * Reads the header of a backup, and returns a `Backup` that reads its pages on demand. Throws `file_unreadable`,
 * `backup_corrupt`, or `kek_wrong` if the backup was written with another key-encryption key.
 */
export async function readBackupFile(file: string, keys: BackupKeys): Promise<Backup> {
  // Read the first line and the header through one open file, because a running hub may replace a checkpoint while
  // another process reads it.
  const { vault, header } = await withOpenFile(file, (opened) => readStart(opened, keys));
  const readPage = (at: number): Promise<Decoded<EncodedPage | null>> =>
    withOpenFile(file, (opened) => readValue(opened, vault, at));
  return {
    ...header.value,
    async *pages() {
      let next = await readPage(header.end);
      while (next.value !== null) {
        yield decodePage(next.value);
        next = await readPage(next.end);
      }
    },
  };
}

async function readStart(opened: OpenFile, keys: BackupKeys): Promise<{ vault: Vault; header: Decoded<BackupHeader> }> {
  const file = opened.path;
  const start = (await opened.read(0, FIRST_LINE_BYTES)).toString('latin1');
  const [firstLine, expected = '', salt = ''] = FIRST_LINE.exec(start) ?? [];
  if (firstLine === undefined) throw new RollcallError('backup_corrupt', { file, offset: 0 });
  const found = keys.vault.fingerprint;
  if (expected !== found) throw new RollcallError('kek_wrong', { file, expected, found });
  const vault = fileVault(keys, salt);
  return { vault, header: await readValue(opened, vault, firstLine.length) };
}

interface Decoded<T> {
  readonly value: T;
  /** The offset of the next frame. */
  readonly end: number;
}

async function readValue<T>(opened: OpenFile, vault: Vault, offset: number): Promise<Decoded<T>> {
  const { compressed, end } = await readFrame(opened, vault, offset);
  return { value: JSON.parse(zstdDecompressSync(compressed).toString()) as T, end };
}

/**
 * Returns the key-encryption key as encrypted for the recovery key, given the first bytes of a backup. Returns
 * `undefined` if the file is not a backup, or was written without a KMS.
 */
export function findRecoveryCopy(start: Buffer): string | undefined {
  return FIRST_LINE.exec(start.toString('latin1'))?.[3];
}

/** Decrypts the frame at `offset`, and returns its compressed content and the next offset. Throws `backup_corrupt`. */
async function readFrame(opened: OpenFile, vault: Vault, offset: number) {
  const prefix = await opened.read(offset, LENGTH_BYTES);
  const length = prefix.length === LENGTH_BYTES ? prefix.readUInt32BE() : 0;
  const body = await opened.read(offset + LENGTH_BYTES, Math.min(length, FRAME_MAX_BYTES));
  const compressed = readOrUnreadable(() => vault.decrypt(placeAt(offset), body));
  if (compressed === 'unreadable' || body.length !== length)
    throw new RollcallError('backup_corrupt', { file: opened.path, offset });
  return { compressed, end: offset + LENGTH_BYTES + length };
}

/**
 * Derives a separate key for each file, so that years of checkpoints stay within the limit on random AES-GCM nonces.
 */
function fileVault({ vault, random }: BackupKeys, salt: string): Vault {
  return createVault(new SecretBytes('kek', vault.mac(FORMAT, { salt })), random);
}

/** Returns the encryption context that binds a frame to its offset. */
function placeAt(offset: number): Place {
  return { table: FORMAT, row: String(offset), column: 'frame' };
}

interface EncodedPage {
  readonly table: string;
  readonly columns: readonly string[];
  readonly rows: readonly (string | number | null | [base64url: string])[][];
}

function encodePage({ table, rows }: Page): EncodedPage {
  return {
    table,
    columns: Object.keys(rows[0] ?? {}),
    rows: rows.map((row) =>
      Object.values(row).map((value) => (value instanceof Uint8Array ? [encodeBase64url(value)] : value)),
    ),
  };
}

function decodePage({ table, columns, rows }: EncodedPage): Page {
  const decodeRow = (row: EncodedPage['rows'][number]): Row =>
    Object.fromEntries(
      row.map((value, at) => [columns[at], Array.isArray(value) ? Buffer.from(value[0], 'base64url') : value]),
    );
  return { table, rows: rows.map(decodeRow) };
}
