/** Inspects the path of a token file without changing anything. */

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
  readonly digest: string;
  readonly looks: string;
  readonly names?: readonly string[];
  /** The versions that `tokens.json` or the file of sign-on keys accepts, in the order of `tokens`. */
  readonly versions?: readonly number[];
  /** The number in the file `version`, if there is one. */
  readonly version?: number;
  /** The secret that `tokens.json` names. Senders have no such file. */
  readonly secret?: string;
  /** Digests of the tokens in the file `accept`, or in `send` for a sender. The one to send comes first. */
  readonly tokens?: readonly string[];
}

/** Rejects with the system error if the path exists but is unreadable. */
export async function inspectTokenFile(files: TokenFileStorage, path: string): Promise<LiveTokenFile> {
  const found = await files.inspect(path);
  if (found.kind === 'absent') return { kind: 'absent' };
  if (found.kind !== 'link') return { kind: 'foreign' };
  const isOurName = isDirectoryName(path, found.target);
  const content = isOurName ? await inspectDirectory(files, `${parentOf(path)}/${found.target}`) : null;
  return { kind: 'link', target: found.target, isOurName, content };
}

/** Returns `null` if the directory is missing. Entries that others have added do not hide its tokens. */
export async function inspectDirectory(files: TokenFileStorage, directory: string): Promise<LiveContent | null> {
  const found = await files.inspect(directory);
  if (found.kind !== 'directory') return null;
  const names = [...(await files.list(directory))].sort();
  // Bound the work, because others may have added files and this runs every minute. A template adds one file.
  const read =
    names.length > identityFileNames.length &&
    names.length > fileNames.length + fieldFileNames.length + aliasFileNames.length + 1
      ? fileNames
      : names;
  const content = new Map<string, Uint8Array>();
  const looks = [permissionsOf('.', found)];
  const inspected = await Promise.all(
    read.map(async (name) => {
      const file = await files.inspect(`${directory}/${name}`);
      return file.kind === 'file' ? [{ name, file, bytes: await readBounded(files, `${directory}/${name}`) }] : [];
    }),
  );
  for (const { name, file, bytes } of inspected.flat()) {
    looks.push(permissionsOf(name, file));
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
    looks: looks.join(' '),
    tokens: tokenDigests(content),
    ...(secret === undefined ? {} : { secret }),
    ...(version > 0 ? { version } : {}),
  };
}

/** Reads the token in `send` as a program would, following the link. Returns `null` if that fails. */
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

/** Whether a directory has no other owners and modes than those in `looks`. The names of the files may differ. */
export function hasPermissionsOf(content: LiveContent | null, looks: string): boolean {
  const listed = (text: string): readonly string[] => text.match(/=\d+:\d+:\d+/g) ?? [];
  return content !== null && listed(content.looks).every((permissions) => listed(looks).includes(permissions));
}

function permissionsOf(name: string, { mode, uid, gid }: Permissions): string {
  return `${name}=${mode.toString(8)}:${uid}:${gid}`;
}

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
