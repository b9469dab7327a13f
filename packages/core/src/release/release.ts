/**
 * Signs and verifies releases of the Rollcall executable, which agents install to upgrade themselves. A release file
 * contains a "manifest" (version, platform, sizes and digests, signed with an Ed25519 release key) and the compressed
 * executable. An agent installs only a newer release for its own platform, signed with a key that it trusts.
 */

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
  /** The size of the executable. `sha256` is its digest, in hex. */
  readonly bytes: number;
  readonly sha256: string;
  /**
   * The size of the executable after compression with zstd. The compressed form has its own digest, so that hosts
   * decompress only verified data.
   */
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

/** Generates a release key, and returns the contents of its private and public key files. */
export function createReleaseKey(random: Random): { readonly private: Uint8Array; readonly public: Uint8Array } {
  const seed = random(ED25519_KEY_BYTES);
  return {
    private: utf8(`${PRIVATE_PREFIX}${encodeBase64url(seed)}\n`),
    public: utf8(`${PUBLIC_PREFIX}${encodeBase64url(ed25519PublicKey(seed))}\n`),
  };
}

/**
 * Parses a file with one public key per line. Throws `release_key_invalid` if the file is empty or a line has the wrong
 * form, and `malformed_key` if a key is not a usable Ed25519 key.
 */
export function parseReleaseKeys(file: Uint8Array): readonly Uint8Array[] {
  const lines = (decodeText(file) ?? '').trim().split(/\n\s*/);
  return lines.map((line) => parseEd25519PublicKey(parseKey(PUBLIC_PREFIX, line.trimEnd())));
}

/**
 * Returns the signed manifest for an executable and its compressed form, `packed`. Throws `release_key_invalid` for an
 * invalid key file, and `release_invalid` for an invalid version, platform or size.
 */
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

/**
 * Returns the manifest if it describes a trusted upgrade of the `running` release. Throws `release_untrusted` if none
 * of `keys` has signed it, `release_invalid` if it is for another platform, and `release_not_newer` if its version is
 * not higher. The caller must still compare the executable with the manifest's digests.
 */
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

/** Returns whether `version` is higher than `than`. Returns `false` unless both have the form X.Y.Z. */
export function isNewerVersion(version: string, than: string): boolean {
  const sortable = (text: string) => text.replaceAll(/\d+/g, (number) => number.padStart(6, '0'));
  return VERSION.test(version) && VERSION.test(than) && sortable(version) > sortable(than);
}

/**
 * Checks the form of a manifest, but not its signature. Its version and platform are then safe to use in a file name.
 * Throws `release_invalid` or `malformed_json`.
 */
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

/** Returns the name of a release file, `rollcall-VERSION-PLATFORM.release`. */
export function releaseFileName({ version, platform }: ReleaseName): string {
  return `rollcall-${version}-${platform}.release`;
}

/** Returns a release file: the manifest as one line of JSON, followed by the compressed executable. */
export function encodeReleaseFile(manifest: ReleaseManifest, packed: Uint8Array): Uint8Array {
  return concatBytes(utf8(`${JSON.stringify(manifest)}\n`), packed);
}

/**
 * Returns a release file's manifest, unverified, and the offset of the compressed executable. It needs only the first
 * `limits.releaseManifestBytes` of the file. Throws `release_invalid`.
 */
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
