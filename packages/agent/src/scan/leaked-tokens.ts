/** Searches for leaked versions by the fingerprints that the hub sends with its request for a scan. */
import { decodeBase64url, encodeBase64url } from '@rollcall/core/bytes';
import * as decode from '@rollcall/core/internal/decode';
import { createFingerprintSearch, type Fingerprint } from '@rollcall/core/internal/fingerprints';
import type { JsonValue } from '@rollcall/core/json';
import { limits } from '@rollcall/core/limits';

/** A version that the host knows only by its fingerprint. */
export interface LeakedToken extends Fingerprint {
  readonly secret: string;
  readonly version: number;
  readonly use: 'leaked';
  /** The key of the fingerprint, in base64url. It is the same for all tokens of a search. */
  readonly key: string;
}

const inBase64url = decode.map(decode.bytes(32), encodeBase64url);
const fingerprint = decode.object({
  secret: decode.text(200),
  version: decode.integer(),
  bytes: decode.integer(limits.importedTokenMinCharacters),
  checksum: decode.integer(0),
  digest: inBase64url,
});
const leakedVersions = decode.ifValid(
  decode.object({ key: inBase64url, fingerprints: decode.list(fingerprint, limits.fingerprintsPerHost) }),
);

/**
 * Returns the leaked versions in a response of the hub. It leaves out the secrets that are not among the `held` tokens, and
 * versions whose values the host still has. A malformed list counts as empty, and the hub then reports it as not searched.
 */
export function readLeakedTokens(
  json: unknown,
  held: readonly { readonly secret: string; readonly version: number }[],
): LeakedToken[] {
  const leaked = leakedVersions(json as JsonValue, 'leaked');
  if (leaked === undefined) return [];
  return leaked.fingerprints.flatMap((one) => {
    const versions = held.filter(({ secret }) => secret === one.secret).map(({ version }) => version);
    return versions.length === 0 || versions.includes(one.version) ? [] : { ...one, use: 'leaked', key: leaked.key };
  });
}

/** Returns a function that finds these tokens in a piece from `visitLayers`. Without tokens, it does not read the piece. */
export function createLeakSearch(tokens: readonly LeakedToken[]): (piece: Buffer) => ReadonlyMap<LeakedToken, string> {
  const key = tokens[0] && decodeBase64url(tokens[0].key);
  return key === undefined ? () => NOTHING : createFingerprintSearch(tokens, key);
}

const NOTHING: ReadonlyMap<LeakedToken, string> = new Map();
