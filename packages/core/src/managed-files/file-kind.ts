/** Tells configuration from the files that programs write for themselves. */
import { decodeOuter } from './layers.ts';

export type FileKind = 'database' | 'map' | 'log' | 'cache' | 'binary';

const LOG = /^\/var\/log\/|\.(?:log|journal)(?:[.-][\d-]+)?(?:\.gz)?$|_history$|\/nohup\.out$/;
const CACHE = /\/(?:var\/cache|bootstrap\/cache|framework\/cache|tmp\/cache|\.cache|__pycache__)\/|\.(?:cache|pyc)$/;
const DATABASE = /\.(?:db|sqlite3?|rdb|ibd|mdb|ldb|bolt)(?:-wal|-journal)?$/;
/** The magic numbers of Berkeley DB's hash and tree, which `postmap` writes. */
const BERKELEY = /^(?:61150600|62310500)$/;

/** Text has no control characters, except for the bell, backspace, white space, escape, and the end mark of DOS. */
export function isText(content: Uint8Array): boolean {
  return Buffer.from(decodeOuter(content), 'latin1').every((byte) => byte >= 0x1a || (byte >= 0x07 && byte <= 0x0d));
}

/** `undefined` for any other text. The start of the content is enough. */
export function kindOfFile(path: string, content: Buffer): FileKind | undefined {
  if (content.toString('latin1', 0, 16) === 'SQLite format 3\0' || path.endsWith('.aof')) return 'database';
  if (LOG.test(path)) return 'log';
  if (CACHE.test(path)) return 'cache';
  if (isText(content)) return undefined;
  if (BERKELEY.test(content.toString('hex', 12, 16)) || /\.(?:cdb|lmdb)$/.test(path)) return 'map';
  return DATABASE.test(path) ? 'database' : 'binary';
}
