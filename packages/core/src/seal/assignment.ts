/**
 * Encodes and parses assignments. An assignment tells a host which versions of one secret to accept and which one to
 * send, and contains their values. The hub sends it in an encrypted delivery, and the agent stores it. Its `epoch` and
 * then its `revision` decide which of two assignments is newer.
 */

import { decodeUtf8, encodeBase64url, utf8 } from '../bytes.ts';
import * as decode from '../decode.ts';
import type { JsonObject, JsonValue } from '../json.ts';
import { ED25519_KEY_BYTES, parseEd25519PublicKey } from '../keys/ed25519.ts';
import { parsePurpose, parseSecretName } from '../keys/names.ts';
import { SecretBytes } from '../keys/secret-bytes.ts';
import { SHA256_BYTES } from '../keys/sha256.ts';
import { limits } from '../limits.ts';
import { parseInstant } from '../time.ts';
import { formatKeyList, type KeyList, parseKeyList } from '../uses/key-list.ts';

/** The value of the secret `master`: the keys that were derived for this host and incarnation. */
export interface MasterValue {
  /** The incarnation that the keys were derived for. The host learns its incarnation from here. */
  readonly incarnation: number;
  /** One key for each purpose. */
  readonly keys: Readonly<Record<string, SecretBytes<'host-key'>>>;
  /** Public single sign-on keys: Ed25519, raw. */
  readonly sso?: readonly Uint8Array[];
}

/** Derived keys for `master`, the text of the token for every other secret. */
export type AssignmentValue = MasterValue | SecretBytes<'token'>;

export interface AcceptedVersion {
  readonly version: number;
  readonly value: AssignmentValue;
}

export interface RefusedVersion {
  readonly version: number;
  readonly value: SecretBytes<'token'>;
}

export interface Assignment {
  readonly secret: string;
  readonly epoch: number;
  readonly revision: number;
  /** One or two versions; none if the assignment removes the secret. */
  readonly accept: readonly AcceptedVersion[];
  /** One of the accepted versions; `NOTHING` if the assignment removes the secret. */
  readonly send: number;
  /** Disabled versions. The host refuses them, recognizes their callers, and tests its own listener with them. */
  readonly refuse?: readonly RefusedVersion[];
  /** Set if the secret signs or encrypts. */
  readonly isKey?: true;
  /** For a key: how its programs receive the other accepted version. */
  readonly list?: KeyList;
  /** Whether stored data may depend on the secret. If this is absent, that is assumed for every key. */
  readonly mayEncrypt?: boolean;
  /** RFC 3339 in UTC. Informational: no decision depends on the host's clock. */
  readonly issuedAt: string;
}

/** The value of `send` in an assignment that removes the secret from the host. */
export const NOTHING = 0;

/** Whether the assignment removes the secret. The host still keeps its epoch and revision, to refuse replays. */
export function isDrop({ send }: Pick<Assignment, 'send'>): boolean {
  return send === NOTHING;
}

/**
 * Returns the assignment as JSON, which contains the secret values. Use it only inside an encrypted delivery or a state
 * file. Throws the errors of `parseAssignment` if the result could not be read back.
 */
export function encodeAssignment(assignment: Assignment): JsonObject {
  const { refuse = [] } = assignment;
  const json = {
    secret: assignment.secret,
    epoch: assignment.epoch,
    revision: assignment.revision,
    accept: assignment.accept.map(({ version, value }) => ({ version, value: encodeValue(value) })),
    send: assignment.send,
    ...(refuse.length === 0
      ? {}
      : { refuse: refuse.map(({ version, value }) => ({ version, value: encodeValue(value) })) }),
    ...(assignment.isKey && { isKey: true }),
    ...(assignment.list && { list: formatKeyList(assignment.list) }),
    ...(assignment.mayEncrypt !== undefined && { mayEncrypt: assignment.mayEncrypt }),
    issuedAt: assignment.issuedAt,
  };
  parseAssignment(json); // fail here, not when it is read
  return json;
}

const tokenValue = decode.map(
  decode.nonEmpty(decode.text(limits.tokenTextMaxCharacters)),
  (text) => new SecretBytes('token', utf8(text)),
);
const derivedKey = decode.map(decode.bytes(SHA256_BYTES), (bytes) => new SecretBytes('host-key', bytes));
const ssoKey = decode.map(decode.bytes(ED25519_KEY_BYTES), parseEd25519PublicKey);

const masterValue: decode.Decoder<MasterValue> = decode.object({
  incarnation: decode.integer(),
  keys: decode.map(decode.anyObject, (byPurpose) => {
    const keys = Object.entries(byPurpose);
    if (keys.length === 0 || keys.length > limits.purposesPerMaster) throw decode.malformed('keys');
    return Object.fromEntries(keys.map(([purpose, key]) => [parsePurpose(purpose), derivedKey(key, 'keys')]));
  }),
  sso: decode.optional(decode.list(ssoKey, limits.ssoKeysPerMaster)),
});

function assignmentOf(value: decode.Decoder<AssignmentValue>): decode.Decoder<Assignment> {
  const version = decode.integer();
  const refused = decode.list(decode.object({ version, value: tokenValue }), limits.refusedVersions);
  return decode.object({
    secret: parseSecretName,
    epoch: decode.integer(),
    revision: decode.integer(),
    accept: decode.list(decode.object({ version, value }), limits.acceptedVersions),
    send: decode.integer(NOTHING),
    refuse: decode.optional(decode.nonEmpty(refused)),
    isKey: decode.ifTrue,
    list: decode.optional(decode.map(decode.text(100), parseKeyList)),
    mayEncrypt: decode.ifOneOf([true, false]),
    issuedAt: decode.text(40),
  });
}

/**
 * Parses and validates an assignment. Throws `malformed_json`, `malformed_secret_name`, `malformed_time` or
 * `malformed_key`.
 */
export function parseAssignment(json: JsonValue | undefined): Assignment {
  const isMaster = decode.anyObject(json, 'assignment')['secret'] === 'master';
  const assignment = assignmentOf(isMaster ? masterValue : tokenValue)(json, 'assignment');
  const { accept, send, refuse, issuedAt } = assignment;
  if (repeatsVersion(accept)) throw decode.malformed('accept');
  // Only a removal may have an empty list: it must never mean that every version is accepted.
  const isDropped = send === NOTHING && accept.length === 0 && !isMaster;
  if (!isDropped && !accept.some(({ version }) => version === send)) throw decode.malformed('send');
  const mayListRefused = !isMaster && !isDropped;
  // A version that is both accepted and refused would be ambiguous.
  if (refuse !== undefined && (!mayListRefused || repeatsVersion([...accept, ...refuse])))
    throw decode.malformed('refuse');
  parseInstant(issuedAt);
  return assignment;
}

function repeatsVersion(listed: readonly AcceptedVersion[]): boolean {
  return new Set(listed.map(({ version }) => version)).size !== listed.length;
}

function encodeValue(value: AssignmentValue): JsonValue {
  if (value instanceof SecretBytes) {
    const text = decodeUtf8(value.reveal());
    if (value.kind !== 'token' || text === undefined)
      throw new TypeError('assignment: the value must be the text of a token');
    return text;
  }
  return {
    incarnation: value.incarnation,
    keys: Object.fromEntries(
      Object.entries(value.keys).map(([purpose, key]) => [purpose, encodeBase64url(key.reveal())]),
    ),
    ...(value.sso === undefined ? {} : { sso: value.sso.map(encodeBase64url) }),
  };
}

/**
 * Returns the assignment that a host applies when it has received a newer one (`unstored`), but cannot store it. The
 * result is `stored` without the versions that `unstored` no longer accepts. No version is added, because a restart
 * would lose it. The result keeps the stored revision, so that no report about it counts as proof of the newer
 * assignment.
 */
export function narrowAssignment(stored: Assignment, unstored: Assignment): Assignment {
  const accept = stored.accept.filter(({ version }) => unstored.accept.some((kept) => kept.version === version));
  if (accept.length === stored.accept.length) return stored;
  const { refuse: _refuse, ...rest } = stored;
  // A host accepts at most two versions, so at most one is left to send.
  const [left] = accept;
  if (left === undefined) return { ...rest, accept, send: NOTHING };
  return { ...rest, accept, send: left.version, ...(unstored.refuse && { refuse: unstored.refuse }) };
}
