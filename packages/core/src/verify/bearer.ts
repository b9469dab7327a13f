/**
 * Verifies heartbeat bearers, the `rcb_` tokens with which hosts can authenticate. A bearer is derived from the
 * fleet-wide master key, the host's id and its incarnation (a counter that invalidates the host's earlier credentials
 * when it increases). Every verification does the same work and all failures give the same error, so an attacker learns
 * nothing from a rejection.
 */
import { timingSafeEqual } from 'node:crypto';
import { joinNul, utf8 } from '../bytes.ts';
import { RollcallError } from '../errors.ts';
import { assertMasterVersion, type MasterVersion } from '../keys/derivation.ts';
import { isHostId } from '../keys/names.ts';
import { HmacSha256, SHA256_BYTES, sha256Hex, writeLatin1 } from '../keys/sha256.ts';
import { limits } from '../limits.ts';

/**
 * Returns the version of the master key from which `presented` was derived for this host and incarnation. Throws
 * `unauthenticated` if no version matches or an argument is malformed.
 */
export type BearerVerifier = (host: string, incarnation: number, presented: string) => { readonly version: number };

/**
 * Returns a verifier that accepts bearers derived from any of these versions of the master key. Throws `TypeError` for
 * more than two versions, or for a duplicate version.
 */
export function createBearerVerifier(masterVersions: readonly MasterVersion[]): BearerVerifier {
  if (masterVersions.length > limits.acceptedVersions) throw new TypeError('bearer verifier: more than two versions');
  if (new Set(masterVersions.map(({ version }) => version)).size !== masterVersions.length) {
    throw new TypeError('bearer verifier: duplicate version');
  }
  const slots = masterVersions.map(createSlot);
  const bearer = createBearerReader();
  return (host, incarnation, presented) => {
    const isHostValid = isHostId(host) && Number.isSafeInteger(incarnation) && incarnation >= 1;
    const isBearerValid = bearer.read(presented);
    let version = 0;
    // Every slot is computed and compared, even for an unknown host or a malformed bearer. So the response time does
    // not reveal which version is retiring or whether the host exists.
    for (const slot of slots) {
      slot.derive(isHostValid ? host : DECOY_HOST, isHostValid ? incarnation : 1);
      const isEqual = timingSafeEqual(slot.expected, bearer.value);
      version += Number(isEqual) * slot.version;
    }
    if (version === 0 || !isHostValid || !isBearerValid) throw new RollcallError('unauthenticated');
    return { version };
  };
}

/** Verifies a single bearer, as a `BearerVerifier` does. To verify many, reuse the result of `createBearerVerifier`. */
export function verifyBearer(
  masterVersions: readonly MasterVersion[],
  host: string,
  incarnation: number,
  presented: string,
): { readonly version: number } {
  return createBearerVerifier(masterVersions)(host, incarnation, presented);
}

/** The id that is used in place of an invalid host id, so that the verification still does the same work. */
const DECOY_HOST = '0';
const MAX_INCARNATION_DIGITS = 16;

/**
 * Creates the reusable state for one version of the master key. Its `derive` writes the equivalent of
 * `deriveHostKey(master, 'heartbeat', host, incarnation)` to `expected`, without allocating memory.
 */
function createSlot(masterVersion: MasterVersion) {
  assertMasterVersion(masterVersion);
  const { prefix, hasIncarnation } = messageForm(masterVersion);
  const hmac = new HmacSha256(
    masterVersion.master,
    prefix.length + limits.hostIdCharacters + 1 + MAX_INCARNATION_DIGITS + 1,
  );
  hmac.message.set(prefix);
  const expected = Buffer.alloc(SHA256_BYTES);
  return {
    version: masterVersion.version,
    expected,
    derive(host: string, incarnation: number): void {
      let end = prefix.length + writeLatin1(hmac.message, host, prefix.length);
      if (hasIncarnation) {
        hmac.message[end] = 0;
        end += 1 + writeLatin1(hmac.message, String(incarnation), end + 1);
        hmac.message[end] = 1; // block counter of HKDF-Expand
        end += 1;
      }
      hmac.macInto(expected, end);
    },
  };
}

/** The part of the HMAC message before the host id, and whether the incarnation follows the host id. */
function messageForm({ scheme }: MasterVersion): { prefix: Uint8Array; hasIncarnation: boolean } {
  if (scheme?.name !== 'hmac-sha256')
    return { prefix: joinNul('rollcall/derive/v1', 'heartbeat', ''), hasIncarnation: true };
  const info = scheme.info['heartbeat'];
  if (info === undefined) throw new TypeError('bearer verifier: the scheme has no info for heartbeat');
  return { prefix: joinNul(info, ''), hasIncarnation: false };
}

const PREFIX = 'rcb_';
const CHECKSUM_BYTES = 4;
/** 36 bytes are exactly 48 characters, so every value has only one encoding. */
const BEARER = /^rcb_[A-Za-z0-9_-]{48}$/;

/** Decodes `rcb_` tokens into one buffer. A malformed token takes the same time and gives zeros. */
function createBearerReader() {
  const prefixed = Buffer.alloc(PREFIX.length + SHA256_BYTES + CHECKSUM_BYTES);
  prefixed.set(utf8(PREFIX));
  const checked = prefixed.subarray(0, PREFIX.length + SHA256_BYTES);
  return {
    value: prefixed.subarray(PREFIX.length, PREFIX.length + SHA256_BYTES),
    /** Decodes `presented` into `value`, and returns whether it is well formed and has a correct checksum. */
    read(presented: unknown): boolean {
      const text = typeof presented === 'string' ? presented.trim() : '';
      const isWellFormed = BEARER.test(text);
      if (isWellFormed) prefixed.write(text.slice(PREFIX.length), PREFIX.length, 'base64url');
      else prefixed.fill(0, PREFIX.length);
      const checksum = Number.parseInt(sha256Hex(checked).slice(0, 2 * CHECKSUM_BYTES), 16);
      return prefixed.readUInt32BE(PREFIX.length + SHA256_BYTES) === checksum && isWellFormed;
    },
  };
}
