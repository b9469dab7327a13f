/** Stores the records of all token files in one file in the state directory, which is replaced atomically. */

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
/** Agents up to 0.3.0 read this many records from `tokenFiles`, and this many in all. */
const PORTABLE_FILES = 16;
const PORTABLE_RECORDS = 256;
/** Has room for the former paths when every token file moves. */
const MAX_RECORDS = 2 * limits.tokenFilesPerHost + PORTABLE_RECORDS;

/** Returns the records by path, oldest first. Throws `token_file_record_unusable` if the file exists but is unreadable. */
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

/** The paths that a damaged file still names. That is enough to take revoked tokens from their verifiers. */
async function salvageRecords(files: Pick<Files, 'read'>, directory: string): Promise<TokenFileRecord[]> {
  const bytes = await files.read(recordsPath(directory), limits.stateFileMaxBytes).catch(() => new Uint8Array());
  const found = Buffer.from(bytes)
    .toString()
    .matchAll(/"name":"([a-z0-9-]{1,64})","path":"(\/[^"\\]{1,999})"/g);
  return [...found].map(([, name = '', path = '']) => ({ name, path, templates: [], isReloadDue: false }));
}

export function recordsPath(directory: string): string {
  return `${directory}/${FILE}`;
}

/** Also keeps records of paths that are no longer configured, as many as fit, so that revoked tokens can be removed. */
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

/** Each change of one record writes them all. */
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
  /** Reads the file until that has succeeded once, and writes it again if it was deleted or a write has failed. */
  readonly refresh: () => Promise<void>;
  /** The error that keeps the agent from reading the file. */
  readonly unreadable: () => unknown;
  readonly get: (path: string) => TokenFileRecord | undefined;
  readonly all: () => readonly TokenFileRecord[];
}

/** Holds the records of token files in memory. Revocation goes on while their file is unreadable or unwritable. */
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
    // The unreadable file may know former paths, so the agent must not replace it.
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
