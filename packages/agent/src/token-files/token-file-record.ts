/**
 * Persists what the agent last wrote to each token file, which here is a directory that contains a secret for a
 * program. With these records, the agent detects outside changes, resumes a pending reload after its own restart, and
 * removes revoked tokens from paths that are no longer configured.
 *
 * All records are in `tokenFiles.json` in the state directory, which is replaced atomically.
 */

import { utf8 } from '@rollcall/core/bytes';
import { RollcallError } from '@rollcall/core/errors';
import * as decode from '@rollcall/core/internal/decode';
import { replaceAtomically } from '@rollcall/core/internal/replace-atomically';
import { canonicalJson, type JsonObject } from '@rollcall/core/json';
import { limits } from '@rollcall/core/limits';
import type { Files } from '@rollcall/core/ports';
import type { TokenFileConfig } from '@rollcall/protocol';
import { readTokenFileRecords } from '../legacy/stored-state.ts';
import { systemCode } from '../state/files-on-disk.ts';
import type { AttemptPorts } from './attempt-token-file.ts';
import type { TokenFileRecord, WrittenTokenFile } from './plan-token-file.ts';
import type { TokenFileStorage } from './ports.ts';

const FORMAT = 1;
const FILE = 'tokenFiles.json';
const TEMPORARY = 'tokenFiles.tmp';
/** Agents up to 0.3.0 read at most this many records from the field `tokenFiles`. */
const PORTABLE_FILES = 16;
/** Agents up to 0.3.0 read at most this many records in total. */
const PORTABLE_RECORDS = 256;
/** Leaves room for the former paths even if every token file moves to a new path. */
const MAX_RECORDS = 2 * limits.tokenFilesPerHost + PORTABLE_RECORDS;

/**
 * Returns the records by path, oldest first, or an empty map if the file does not exist. Throws
 * `token_file_record_unusable` if the file is unreadable, damaged or in an unknown format.
 */
export async function loadRecords(
  files: Pick<Files, 'read'>,
  directory: string,
): Promise<ReadonlyMap<string, TokenFileRecord>> {
  try {
    const json = await readTokenFileRecords(files, directory, FILE);
    if (decode.field('format', decode.integer())(json, 'tokenFiles') !== FORMAT) throw new Error('unsupported format');
    const { former, tokenFiles } = storedRecords(json, 'tokenFiles');
    return new Map([...former, ...tokenFiles].map((record) => [record.path, record]));
  } catch (error) {
    if (systemCode(error) === 'ENOENT') return new Map();
    throw unusable(error);
  }
}

/**
 * Extracts the names and paths that are still legible in a damaged file. They are enough to remove revoked tokens from
 * those paths.
 */
async function salvageRecords(files: Pick<Files, 'read'>, directory: string): Promise<TokenFileRecord[]> {
  const bytes = await files.read(recordsPath(directory), limits.stateFileMaxBytes).catch(() => new Uint8Array());
  const found = Buffer.from(bytes)
    .toString()
    .matchAll(/"name":"([a-z0-9-]{1,64})","path":"(\/[^"\\]{1,999})"/g);
  return [...found].map(([, name = '', path = '']) => ({ name, path, templates: [], isReloadDue: false }));
}

/** Returns the path of the records file in the given state directory. */
export function recordsPath(directory: string): string {
  return `${directory}/${FILE}`;
}

/**
 * Returns `records` with `record` added or replaced. Records of paths that are no longer configured are kept, so that
 * revoked tokens can be removed there, but are the first to be dropped when the limit is reached.
 */
function withRecord(
  records: ReadonlyMap<string, TokenFileRecord> | undefined,
  record: TokenFileRecord,
  configured: readonly { readonly config: TokenFileConfig }[],
): ReadonlyMap<string, TokenFileRecord> {
  const next = new Map(records).set(record.path, record);
  const isPortable = configured.length <= PORTABLE_FILES && (records?.size ?? 0) <= PORTABLE_RECORDS;
  if (!isPortable && next.size <= MAX_RECORDS) return next;
  const paths = new Set(configured.map(({ config }) => config.path));
  const all = [...next].sort(([a], [b]) => Number(paths.has(a)) - Number(paths.has(b)));
  return new Map(all.slice(isPortable ? -PORTABLE_RECORDS : -MAX_RECORDS));
}

/** Atomically replaces the records file. Throws `token_file_record_unusable` if `takeLock` or the write fails. */
export async function saveRecords(
  files: Pick<Files, 'create' | 'remove' | 'rename' | 'syncDirectory'>,
  directory: string,
  records: ReadonlyMap<string, TokenFileRecord>,
  takeLock?: () => Promise<void>,
): Promise<void> {
  const tokenFiles = [...records.values()].map(serialize);
  // Older agents refuse a longer `tokenFiles`, and ignore `former`.
  const former = tokenFiles.splice(0, Math.max(0, tokenFiles.length - PORTABLE_FILES));
  const more = former.length === 0 ? '' : `"former":[${former.join()}],`;
  const json = `{"format":${FORMAT},${more}"tokenFiles":[${tokenFiles.join()}]}\n`;
  try {
    await takeLock?.();
    await replaceAtomically(files, recordsPath(directory), utf8(json), { temporary: `${directory}/${TEMPORARY}` });
  } catch (error) {
    throw unusable(error);
  }
}

function unusable(error: unknown): RollcallError {
  return new RollcallError('token_file_record_unusable', { cause: systemCode(error) ?? 'damaged' }, { cause: error });
}

/** Caches the JSON of each record, because a change to one record rewrites all of them. */
const serialized = new WeakMap<TokenFileRecord, string>();

function serialize(record: TokenFileRecord): string {
  const json = serialized.get(record) ?? canonicalJson(encodeRecord(record));
  serialized.set(record, json);
  return json;
}

function encodeRecord({ written, templates, isEmptied, ...rest }: TokenFileRecord): JsonObject {
  return {
    ...rest,
    ...(isEmptied === true ? { isEmptied } : {}),
    ...(templates.length === 0 ? {} : { templates }),
    ...(written === undefined ? {} : { written: { ...written } }),
  };
}

const text = decode.text(limits.tokenFilePathCharacters);

const writtenTokenFile: decode.Decoder<WrittenTokenFile> = decode.object({
  epoch: decode.integer(0),
  revision: decode.integer(0),
  version: decode.integer(),
  directory: text,
  digest: text,
  looks: text,
  wanted: text,
  former: decode.optional(text),
  validDigest: decode.optional(text),
  sameAs: decode.optional(text),
});

const storedRecord: decode.Decoder<TokenFileRecord> = decode.object({
  name: text,
  path: text,
  isReloadDue: decode.flag,
  isEmptied: decode.ifTrue,
  templates: decode.listOrEmpty(text, limits.tokenFilePathCharacters),
  written: decode.optional(writtenTokenFile),
  writing: decode.optional(text),
});

const storedRecords = decode.object({
  former: decode.listOrEmpty(storedRecord, MAX_RECORDS),
  tokenFiles: decode.list(storedRecord, limits.tokenFilesPerHost),
});

export interface RecordPorts {
  readonly files: TokenFileStorage;
  /** The state directory, which holds the records of what was written. */
  readonly directory: string;
  /** Called before each write to the state directory. Rejects while this agent may not write there. */
  readonly takeLock?: () => Promise<void>;
}

export interface Records extends Pick<AttemptPorts, 'remember'> {
  /** Reads the file, unless an earlier read has succeeded. Rewrites it if it was deleted or a write has failed. */
  readonly refresh: () => Promise<void>;
  /** Returns the error that prevents the agent from reading the file, or `undefined` if there is none. */
  readonly unreadable: () => unknown;
  readonly get: (path: string) => TokenFileRecord | undefined;
  /** Returns all records, including those that were salvaged from a damaged file. */
  readonly all: () => readonly TokenFileRecord[];
}

/**
 * Returns an in-memory copy of the records, which `remember` writes through to the file. If the file is unreadable or
 * unwritable, `remember` rejects with `token_file_record_unusable`. With `isOptional`, it updates the copy anyway and
 * `refresh` retries the write, so that a revocation can proceed.
 */
export function keepRecords(
  { files, directory, takeLock }: RecordPorts,
  configured: () => readonly { readonly config: TokenFileConfig }[],
): Records {
  let records: ReadonlyMap<string, TokenFileRecord> = new Map();
  let salvaged: readonly TokenFileRecord[] = [];
  let isLoaded = false;
  let isSaved = true;
  let unreadable: unknown;

  const save = async (next: typeof records) => {
    // The unreadable file may list former paths, so the agent must not replace it.
    if (!isLoaded) throw unreadable;
    await saveRecords(files, directory, next, takeLock);
    isSaved = true;
  };

  const load = async () => {
    try {
      const stored = await loadRecords(files, directory);
      records = [...records.values()].reduce((all, record) => withRecord(all, record, configured()), stored);
      [isLoaded, unreadable] = [true, undefined];
    } catch (error) {
      unreadable = error;
      salvaged = await salvageRecords(files, directory);
    }
  };

  return {
    refresh: async () => {
      if (!isLoaded) await load();
      try {
        if (!isSaved || (records.size > 0 && (await files.inspect(recordsPath(directory))).kind === 'absent'))
          await save(records);
      } catch {
        // The next refresh tries again.
      }
    },
    remember: async (record, options) => {
      const next = withRecord(records, record, configured());
      await save(next).catch((error: unknown) => {
        if (options?.isOptional !== true) throw error;
        isSaved = false;
      });
      records = next;
    },
    unreadable: () => unreadable,
    get: (path) => records.get(path),
    all: () => [...records.values(), ...salvaged.filter(({ path }) => !records.has(path))],
  };
}
