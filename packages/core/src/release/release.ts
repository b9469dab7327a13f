/** Signed releases of the executable, and the decision whether an agent installs one. */

import { hash } from 'node:crypto';
import { concatBytes, decodeBase64url, encodeBase64url, joinNul, utf8 } from '../bytes.ts';
import * as decode from '../decode.ts';
import { isRollcallError, RollcallError } from '../errors.ts';
import { type JsonValue, parseJson } from '../json.ts';
import {
  ED25519_KEY_BYTES,
  ed25519PublicKey,
  importEd25519Seed,
  parseEd25519PublicKey,
  signEd25519,
  verifyEd25519,
} from '../keys/ed25519.ts';
import { limits } from '../limits.ts';
import type { Random } from '../ports.ts';
import { decodeText } from '../text.ts';

export interface ReleaseName {
  readonly version: string;
  /** For example `linux-x64`. */
  readonly platform: string;
}

export interface ReleaseManifest extends ReleaseName {
  /** The executable. */
  readonly bytes: number;
  readonly sha256: string;
  /** The executable compressed with zstd. It has its own digest, so that hosts decompress only verified data. */
  readonly packedBytes: number;
  readonly packedSha256: string;
  readonly signature: string;
}

export const releasePlatforms: readonly string[] = ['linux-x64', 'linux-arm64'];

const VERSION = /^(?:0|[1-9]\d{0,5})(?:\.(?:0|[1-9]\d{0,5})){2}$/;
const PLATFORM = /^[a-z0-9]{1,16}-[a-z0-9]{1,16}$/;
const SHA256 = /^[0-9a-f]{64}$/;
const PRIVATE_PREFIX = 'rollcall-release-private-key ';
const PUBLIC_PREFIX = 'rollcall-release-public-key ';

/** Returns the contents of both key files. */
export function createReleaseKey(random: Random): { readonly private: Uint8Array; readonly public: Uint8Array } {
  const seed = random(ED25519_KEY_BYTES);
  return {
    private: utf8(`${PRIVATE_PREFIX}${encodeBase64url(seed)}\n`),
    public: utf8(`${PUBLIC_PREFIX}${encodeBase64url(ed25519PublicKey(seed))}\n`),
  };
}

/** Parses a file with one public key per line. */
export function parseReleaseKeys(file: Uint8Array): readonly Uint8Array[] {
  const lines = (decodeText(file) ?? '').trim().split(/\n\s*/);
  return lines.map((line) => parseEd25519PublicKey(parseKey(PUBLIC_PREFIX, line.trimEnd())));
}

export function signRelease(
  privateKeyFile: Uint8Array,
  { version, platform }: ReleaseName,
  executable: Uint8Array,
  packed: Uint8Array,
): ReleaseManifest {
  const key = importEd25519Seed(parseKey(PRIVATE_PREFIX, (decodeText(privateKeyFile) ?? '').trim()));
  const fields = {
    version,
    platform,
    bytes: executable.length,
    sha256: hash('sha256', executable),
    packedBytes: packed.length,
    packedSha256: hash('sha256', packed),
  };
  return parseManifest({ ...fields, signature: encodeBase64url(signEd25519(key, signedBytes(fields))) });
}

/** Returns the manifest if one of `keys` has signed it, and it is an upgrade for `running`. */
export function verifyUpgrade(
  manifest: ReleaseManifest,
  keys: readonly Uint8Array[],
  running: ReleaseName,
): ReleaseManifest {
  if (!keys.some((key) => isSignedBy(key, manifest))) throw new RollcallError('release_untrusted');
  if (manifest.platform !== running.platform) throw new RollcallError('release_invalid', { field: 'platform' });
  if (!isNewerVersion(manifest.version, running.version)) throw new RollcallError('release_not_newer');
  return manifest;
}

/** False unless both have the form X.Y.Z. */
export function isNewerVersion(version: string, than: string): boolean {
  const sortable = (text: string) => text.replaceAll(/\d+/g, (number) => number.padStart(6, '0'));
  return VERSION.test(version) && VERSION.test(than) && sortable(version) > sortable(than);
}

/** Checks only the form. Version and platform are then safe to use in a file name. */
export function parseManifest(value: JsonValue | undefined): ReleaseManifest {
  const text =
    (form: RegExp): decode.Decoder<string> =>
    (found, field) => {
      if (typeof found !== 'string' || !form.test(found)) throw new RollcallError('release_invalid', { field });
      return found;
    };
  const size: decode.Decoder<number> = (found, field) => {
    const bytes = decode.integer()(found, field);
    if (bytes > limits.releaseMaxBytes) throw new RollcallError('release_invalid', { field });
    return bytes;
  };
  return decode.object({
    version: text(VERSION),
    platform: text(PLATFORM),
    bytes: size,
    sha256: text(SHA256),
    packedBytes: size,
    packedSha256: text(SHA256),
    signature: text(/^[\w-]{86}$/),
  })(value, 'manifest');
}

export function releaseFileName({ version, platform }: ReleaseName): string {
  return `rollcall-${version}-${platform}.release`;
}

/** A release file is the manifest as one line of JSON, followed by the compressed executable. */
export function encodeReleaseFile(manifest: ReleaseManifest, packed: Uint8Array): Uint8Array {
  return concatBytes(utf8(`${JSON.stringify(manifest)}\n`), packed);
}

/** Needs only the first `limits.releaseManifestBytes` of the file. */
export function parseReleaseFile(file: Uint8Array): { readonly manifest: ReleaseManifest; readonly packedAt: number } {
  const packedAt = file.subarray(0, limits.releaseManifestBytes).indexOf(0x0a) + 1;
  try {
    return { manifest: parseManifest(parseJson(file.subarray(0, packedAt))), packedAt };
  } catch (cause) {
    throw new RollcallError('release_invalid', { field: 'manifest' }, { cause });
  }
}

function parseKey(prefix: string, line: string): Uint8Array {
  const key = line.startsWith(prefix) ? decodeBase64url(line.slice(prefix.length)) : undefined;
  if (key?.length !== ED25519_KEY_BYTES) throw new RollcallError('release_key_invalid', { expected: prefix.trim() });
  return key;
}

function isSignedBy(key: Uint8Array, manifest: ReleaseManifest): boolean {
  try {
    verifyEd25519(key, signedBytes(manifest), decodeBase64url(manifest.signature) ?? new Uint8Array());
    return true;
  } catch (error) {
    if (isRollcallError(error, 'bad_signature')) return false;
    throw error;
  }
}

function signedBytes(fields: Omit<ReleaseManifest, 'signature'>): Uint8Array {
  const { version, platform, bytes, sha256, packedBytes, packedSha256 } = fields;
  return joinNul('rollcall/release/v1', version, platform, String(bytes), sha256, String(packedBytes), packedSha256);
}
