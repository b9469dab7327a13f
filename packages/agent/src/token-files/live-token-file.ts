/**
 * Reads what is currently at the path of a token file, without changing anything. A token file is a symlink to a
 * sibling directory in which the agent has written a secret for a program. `plan-token-file.ts` compares this "live"
 * state with the record of the last write, to detect outside changes and revoked tokens.
 */

import { decodeUtf8 } from '@rollcall/core/bytes';
import { sentTextOf } from '@rollcall/core/internal/credentials';
import { SecretBytes } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import { fieldFileNames, VALUE_FILE } from '@rollcall/platforms/internal/field-formats';
import { aliasFileNames } from '../legacy/token-file-aliases.ts';
import { systemCode } from '../state/files-on-disk.ts';
import { fileNames, identityFileNames } from './file-formats.ts';
import type { Permissions, TokenFileStorage } from './ports.ts';
import { contentDigest, tokenDigests } from './project-assignment.ts';
import { listWrittenKeys } from './sign-on-keys.ts';
import { isDirectoryName, parentOf } from './token-file-names.ts';

export type LiveTokenFile =
  | { readonly kind: 'absent' }
  /** Anything other than a symlink. */
  | { readonly kind: 'foreign' }
  | {
      readonly kind: 'link';
      readonly target: string;
      /** Whether the target follows the agent's naming scheme. */
      readonly isOurName: boolean;
      /** `null` if the target is not a directory that an agent wrote. */
      readonly content: LiveContent | null;
    };

export interface LiveContent {
  /** The digest of all file names and contents, or `modified` if some entry of the directory was not read. */
  readonly digest: string;
  /** The mode, owner and group of the directory and of each file, as `NAME=MODE:UID:GID` separated by spaces. */
  readonly looks: string;
  /** The names of the directory's entries, sorted. */
  readonly names?: readonly string[];
  /** The versions that `tokens.json` or the file of sign-on keys accepts, in the order of `tokens`. */
  readonly versions?: readonly number[];
  /** The number in the file `version`, if there is one. */
  readonly version?: number;
  /** The name of the secret according to `tokens.json`. A send-only directory has no such file. */
  readonly secret?: string;
  /** Digests of the tokens in `accept`, or of the one token in a send-only directory. The one to send comes first. */
  readonly tokens?: readonly string[];
}

/**
 * Returns what is at `path`. Reads a link's target only if its name follows the agent's naming scheme. Rejects with the
 * system error if the path exists but is unreadable.
 */
export async function inspectTokenFile(files: TokenFileStorage, path: string): Promise<LiveTokenFile> {
  const found = await files.inspect(path);
  if (found.kind === 'absent') return { kind: 'absent' };
  if (found.kind !== 'link') return { kind: 'foreign' };
  const isOurName = isDirectoryName(path, found.target);
  const content = isOurName ? await inspectDirectory(files, `${parentOf(path)}/${found.target}`) : null;
  return { kind: 'link', target: found.target, isOurName, content };
}

/**
 * Reads a token directory, and returns its digests and permissions, or `null` if it is missing or not a directory.
 * Finds the tokens even if others have added entries.
 */
export async function inspectDirectory(files: TokenFileStorage, directory: string): Promise<LiveContent | null> {
  const found = await files.inspect(directory);
  if (found.kind !== 'directory') return null;
  const names = [...(await files.list(directory))].sort();
  // If there are more entries than the agent ever writes (a template adds one), read only the standard files. This
  // bounds the work, because the check runs every minute.
  const namesToRead =
    names.length > identityFileNames.length &&
    names.length > fileNames.length + fieldFileNames.length + aliasFileNames.length + 1
      ? fileNames
      : names;
  const content = new Map<string, Uint8Array>();
  const permissions = [permissionsOf('.', found)];
  const inspected = await Promise.all(
    namesToRead.map(async (name) => {
      const file = await files.inspect(`${directory}/${name}`);
      return file.kind === 'file' ? [{ name, file, bytes: await readBounded(files, `${directory}/${name}`) }] : [];
    }),
  );
  for (const { name, file, bytes } of inspected.flat()) {
    permissions.push(permissionsOf(name, file));
    if (bytes !== null) content.set(name, bytes);
  }
  const json = decodeUtf8(content.get('tokens.json') ?? new Uint8Array()) ?? '';
  const version = Number(decodeUtf8(content.get('version') ?? new Uint8Array()));
  const secret = /^\{"secret":"([^"]+)"/.exec(json)?.[1];
  return {
    digest: content.size === names.length ? contentDigest(content) : 'modified',
    names,
    versions:
      json === ''
        ? listWrittenKeys(content).map((key) => key.version)
        : [...json.matchAll(/\{"version":(\d+),"token":/g)].map(([, accepted]) => Number(accepted)),
    looks: permissions.join(' '),
    tokens: tokenDigests(content),
    ...(secret === undefined ? {} : { secret }),
    ...(version > 0 ? { version } : {}),
  };
}

/**
 * Reads the token in `send` as a program would, following the link. Returns `null` if that fails. If the directory also
 * has `VALUE_FILE`, the complete value of a credential, and `send` agrees with it, returns that value.
 */
export async function readLiveToken(files: TokenFileStorage, path: string): Promise<SecretBytes<'token'> | null> {
  try {
    const found = await files.inspectTarget(`${path}/send`);
    if (found.kind !== 'file') return null;
    const sent = trim(await files.read(`${path}/send`, limits.tokenFileMaxBytes));
    if ((await files.inspectTarget(`${path}/${VALUE_FILE}`)).kind !== 'file') return new SecretBytes('token', sent);
    const value = await files.read(`${path}/${VALUE_FILE}`, limits.tokenFileMaxBytes);
    return new SecretBytes(
      'token',
      sentTextOf(decodeUtf8(value) ?? '').trim() === decodeUtf8(sent)?.trim() ? value : sent,
    );
  } catch {
    return null;
  }
}

/**
 * Whether every combination of mode, owner and group in `content` also occurs in `looks`, which has the format of
 * `LiveContent.looks`. The names of the files may differ. Returns false for `null`.
 */
export function hasPermissionsOf(content: LiveContent | null, looks: string): boolean {
  const listed = (text: string): readonly string[] => text.match(/=\d+:\d+:\d+/g) ?? [];
  return content !== null && listed(content.looks).every((permissions) => listed(looks).includes(permissions));
}

function permissionsOf(name: string, { mode, uid, gid }: Permissions): string {
  return `${name}=${mode.toString(8)}:${uid}:${gid}`;
}

/** Reads a file, or returns `null` if it is larger than `limits.tokenFileMaxBytes`. */
async function readBounded(files: TokenFileStorage, path: string): Promise<Uint8Array | null> {
  try {
    return await files.read(path, limits.tokenFileMaxBytes);
  } catch (error) {
    if (systemCode(error) === 'EFBIG') return null;
    throw error;
  }
}

/** Trims ASCII whitespace from both ends, as verifiers do. */
function trim(bytes: Uint8Array): Uint8Array {
  const isSpace = (byte: number | undefined) => byte === 0x20 || (byte !== undefined && byte >= 0x09 && byte <= 0x0d);
  let start = 0;
  let end = bytes.length;
  while (start < end && isSpace(bytes[start])) start += 1;
  while (end > start && isSpace(bytes[end - 1])) end -= 1;
  return bytes.subarray(start, end);
}
