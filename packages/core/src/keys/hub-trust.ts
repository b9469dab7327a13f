/**
 * Encodes and parses what a host needs to verify the hub at first contact. A new host receives it in a "join token",
 * which also lets the host register. A host of an imported fleet receives it in a hub-root file (`hub-root.json`). Both
 * contain the public "hub root", the offline key that certifies the hub's signing key, and never that signing key
 * itself.
 */

import { encodeBase64url, utf8 } from '../bytes.ts';
import * as decode from '../decode.ts';
import { type JsonObject, type JsonValue, parseJson } from '../json.ts';
import { withHostPattern } from '../legacy/join-token.ts';
import { limits } from '../limits.ts';
import { decodeText } from '../text.ts';
import { encodeTime, parseInstant } from '../time.ts';
import { withErrorCode } from '../with-error-code.ts';
import { ED25519_KEY_BYTES, parseEd25519PublicKey } from './ed25519.ts';
import { expandHostPattern, isPoolPattern } from './host-pattern.ts';
import { JOIN_SECRET_BYTES } from './join-proof.ts';
import { SecretBytes } from './secret-bytes.ts';
import { SHA256_BYTES } from './sha256.ts';
import { encodeToken, parseToken } from './token.ts';

/** The addresses of a hub, and the keys that identify it. */
export interface HubRootFile {
  readonly trustDomain: string;
  /** The public key of the hub root, as raw Ed25519 bytes. */
  readonly root: Uint8Array;
  /** SHA-256 of the SPKI of each TLS key that the hub may use at first contact. */
  readonly spki: readonly Uint8Array[];
  /**
   * The lowest valid serial of the hub's keys. Keys with a lower one were replaced, and may be stolen. Absent before
   * the first rotation of those keys.
   */
  readonly serial?: number;
  /** The hub's base URLs. Agents try them in this order. */
  readonly hubs: readonly string[];
  /** The algorithm for a new host key. Absent for a hub of release 0.1.0, which accepts only X25519. */
  readonly suite?: 'x-wing';
}

/** The content of an `rce_` token. Each host that it lists can join once. */
export interface JoinToken extends HubRootFile {
  /** A host pattern; usually one host. The pattern of a pool token ends with `*`. */
  readonly hosts: string;
  readonly secret: SecretBytes<'join-token'>;
  readonly expiresAtMs: number;
}

const FORMAT = 1;

const hubTrust = decode.object({
  v: decode.oneOf([FORMAT]),
  // SPIFFE-ID §2.1
  trustDomain: decode.matching(/^[a-z0-9._-]+$/, 255),
  root: decode.map(decode.bytes(ED25519_KEY_BYTES), parseEd25519PublicKey),
  spki: decode.nonEmpty(decode.list(decode.bytes(SHA256_BYTES), limits.hubAddresses)),
  hubs: decode.nonEmpty(
    decode.list(decode.where(decode.text(limits.hubAddressCharacters), isHubAddress), limits.hubAddresses),
  ),
  serial: decode.optional(decode.integer()),
  // A later release may specify a newer suite. Any value is read as X-Wing, so that this agent does not fall back to
  // X25519.
  suite: decode.optional(() => 'x-wing' as const),
});

const invitation = decode.object({
  hosts: decode.map(decode.text(limits.hostPatternCharacters), parseHosts),
  secret: decode.map(decode.bytes(JOIN_SECRET_BYTES), (bytes) => new SecretBytes('join-token', bytes)),
  expiresAt: decode.map(decode.text(40), parseInstant),
});

/** Returns the token as `rce_` text. Throws `malformed_token` if an agent could not parse the result. */
export function encodeJoinToken(token: JoinToken): string {
  const value = {
    ...hubTrustJson(token),
    hosts: token.hosts,
    secret: encodeBase64url(token.secret.reveal()),
    expiresAt: encodeTime(token.expiresAtMs),
  };
  const text = encodeToken('rce', utf8(JSON.stringify(value)));
  parseJoinToken(text); // fail here, not at the agent
  return text;
}

/** Parses an `rce_` token, or throws `malformed_token`. The caller must check the expiry. */
export function parseJoinToken(text: unknown): JoinToken {
  return withErrorCode('malformed_token', () => {
    const value = withHostPattern(decode.anyObject(parseJson(parseToken('rce', text)), 'token'));
    const trust = parseHubTrust(value);
    const { hosts, secret, expiresAt } = invitation(value, 'token');
    return { ...trust, hosts, secret, expiresAtMs: expiresAt };
  });
}

/** Returns the host pattern unchanged, and throws if it is invalid. */
function parseHosts(pattern: string): string {
  if (!isPoolPattern(pattern)) expandHostPattern(pattern);
  return pattern;
}

/** Returns the text of a hub-root file. Throws `malformed_file` if an agent could not parse the result. */
export function encodeHubRootFile(file: HubRootFile): string {
  const text = `${JSON.stringify(hubTrustJson(file), undefined, 2)}\n`;
  parseHubRootFile(text); // fail here, not at the agent
  return text;
}

/** Parses a hub-root file, or throws `malformed_file`. */
export function parseHubRootFile(source: string | Uint8Array): HubRootFile {
  const text = decodeText(typeof source === 'string' ? utf8(source) : source);
  return withErrorCode('malformed_file', () => parseHubTrust(parseJson(text ?? '')));
}

function hubTrustJson({ trustDomain, root, spki, hubs, serial, suite }: HubRootFile): JsonObject {
  return {
    v: FORMAT,
    trustDomain,
    root: encodeBase64url(root),
    spki: spki.map(encodeBase64url),
    hubs,
    ...(serial === undefined ? {} : { serial }),
    ...(suite === undefined ? {} : { suite }),
  };
}

function parseHubTrust(value: JsonValue): HubRootFile {
  const { v: _format, ...trust } = hubTrust(value, 'file');
  return trust;
}

/**
 * Returns whether the text is an HTTPS URL without a user, password, query or fragment. Paths are appended to these
 * addresses, and they are shown to users.
 */
function isHubAddress(text: string): boolean {
  const url = URL.canParse(text) ? new URL(text) : undefined;
  return url?.protocol === 'https:' && url.username === '' && url.password === '' && !/[?#\s]/.test(text);
}
