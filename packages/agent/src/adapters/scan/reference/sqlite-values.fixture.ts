/**
 * Reads the values of a SQLite database file. A record stores them without delimiters, so a search for whole words
 * misses them in the raw bytes. Any user can write such a file, so time and memory are linear for any content.
 */

const MAGIC = Buffer.from('SQLite format 3\0');
const FILE_HEADER_BYTES = 100;
const MIN_PAGE_BYTES = 512;
const MAX_PAGE_BYTES = 65_536;

const TABLE_LEAF = 0x0d;
const INDEX_LEAF = 0x0a;
/** A table `WITHOUT ROWID` is stored as an index, and has rows in these pages too. */
const INDEX_INTERIOR = 0x02;

/** The sizes of null, the numbers and the reserved types. Each higher serial type is a blob or a text. */
const FIXED_BYTES: readonly number[] = [0, 1, 2, 3, 4, 6, 8, 8, 0, 0, 0, 0];
const NEWLINE = 0x0a;

interface Cursor {
  readonly page: Buffer;
  at: number;
}

type Keep = (page: Buffer, from: number, to: number) => void;

/**
 * The text and blob values, each between delimiters, or nothing if `content` is no database. Pages are read in file
 * order and no link between them is followed, so a damaged page hides no other page.
 */
export function extractSqliteValues(content: Buffer): Buffer {
  if (content.length < FILE_HEADER_BYTES || !content.subarray(0, MAGIC.length).equals(MAGIC)) return Buffer.alloc(0);
  const pageBytes = content.readUInt16BE(16) === 1 ? MAX_PAGE_BYTES : content.readUInt16BE(16);
  if (pageBytes < MIN_PAGE_BYTES) return Buffer.alloc(0);
  const usableBytes = pageBytes - content.readUInt8(20);
  // A value takes at least two bytes of its page, and one byte more here.
  const values = Buffer.allocUnsafe(Math.ceil(1.5 * content.length));
  let length = 0;
  const keep: Keep = (page, from, to) => {
    // These two bytes also delimit UTF-16, and no decoder joins lines across them.
    values[length++] = NEWLINE;
    values[length++] = 0;
    length += page.copy(values, length, from, to);
  };
  for (let from = 0; from < content.length; from += pageBytes)
    readPage(content.subarray(from, from + usableBytes), from === 0 ? FILE_HEADER_BYTES : 0, usableBytes, keep);
  return values.subarray(0, length);
}

function readPage(page: Buffer, headerAt: number, usableBytes: number, keep: Keep): void {
  const type = page[headerAt];
  if (type !== TABLE_LEAF && type !== INDEX_LEAF && type !== INDEX_INTERIOR) return;
  const pointersAt = headerAt + (type === INDEX_INTERIOR ? 12 : 8);
  if (pointersAt > page.length) return;
  const pointersEnd = Math.min(pointersAt + 2 * page.readUInt16BE(headerAt + 3), page.length - 1);
  // The cells of a damaged page may overlap, and would multiply the work.
  let unreadBytes = page.length;
  for (let pointer = pointersAt; pointer < pointersEnd; pointer += 2) {
    const cell: Cursor = { page, at: page.readUInt16BE(pointer) + (type === INDEX_INTERIOR ? 4 : 0) };
    const recordBytes = readVarint(cell);
    if (type === TABLE_LEAF) readVarint(cell); // The row id.
    const localBytes = localBytesOf(recordBytes, usableBytes, type === TABLE_LEAF);
    if (!(cell.at + localBytes <= page.length && localBytes <= unreadBytes)) continue;
    unreadBytes -= localBytes;
    readRecord(cell, cell.at + localBytes, keep);
  }
}

/** How much of a record is in its own page, by the formula of the file format. The rest is in overflow pages. */
function localBytesOf(recordBytes: number, usableBytes: number, isTable: boolean): number {
  const most = isTable ? usableBytes - 35 : Math.floor(((usableBytes - 12) * 64) / 255) - 23;
  if (recordBytes <= most) return recordBytes;
  const least = Math.floor(((usableBytes - 12) * 32) / 255) - 23;
  const fitting = least + ((recordBytes - least) % (usableBytes - 4));
  return fitting <= most ? fitting : least;
}

function readRecord(header: Cursor, end: number, keep: Keep): void {
  const start = header.at;
  const headerEnd = start + readVarint(header);
  for (let from = headerEnd; header.at < headerEnd && from <= end; ) {
    const type = readVarint(header);
    const to = from + (FIXED_BYTES[type] ?? Math.floor((type - FIXED_BYTES.length) / 2));
    // A value that is cut off is left out. As a word, it would let a hostile hub guess a part of a secret.
    if (type >= FIXED_BYTES.length && from < to && to <= end) keep(header.page, from, to);
    from = to;
  }
}

/** Reads up to nine bytes. Bytes beyond the page count as zero. */
function readVarint(cursor: Cursor): number {
  let value = 0;
  for (let count = 0; count < 8; count += 1) {
    const byte = cursor.page[cursor.at++] ?? 0;
    value = value * 0x80 + (byte & 0x7f);
    if (byte < 0x80) return value;
  }
  return value * 0x100 + (cursor.page[cursor.at++] ?? 0);
}
