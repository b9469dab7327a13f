/** Signed statements of the hub that are not secret: TLS keys, a host key to forget, the active version, the time. */

import { encodeBase64url, joinNul, utf8 } from '../bytes.ts';
import * as decode from '../decode.ts';
import { canonicalJson, type JsonObject, type JsonValue } from '../json.ts';
import { ED25519_SIGNATURE_BYTES, verifyEd25519 } from '../keys/ed25519.ts';
import { parsePurpose } from '../keys/names.ts';
import { SHA256_BYTES } from '../keys/sha256.ts';
import { limits } from '../limits.ts';
import { parseInstant } from '../time.ts';
import { withErrorCode } from '../with-error-code.ts';
import { HubKey, type HubKeyRecord, parseRecord, verifyHubKeyRecord } from './hub-key.ts';

export interface Statement {
  /** Has the syntax of a secret name. Hosts ignore kinds that they do not know. */
  readonly kind: string;
  readonly body: JsonObject;
  readonly epoch: number;
  /** By the hub's clock, as RFC 3339 in UTC. */
  readonly time: string;
}

/** The statement in a response. */
export interface SignedStatement extends JsonObject {
  readonly v: 1;
  readonly kind: string;
  readonly epoch: number;
  readonly time: string;
  readonly body: JsonObject;
  readonly hubKey: HubKeyRecord;
  readonly sig: string;
}

export interface VerifiedStatement extends Statement {
  readonly timeMs: number;
  readonly hubKeySerial: number;
}

const statementFields = { kind: parsePurpose, body: decode.anyObject, epoch: decode.integer(), time: decode.text(40) };

const signedStatement = decode.object({
  v: decode.oneOf([1]),
  hubKey: decode.anyObject,
  ...statementFields,
  sig: decode.bytes(ED25519_SIGNATURE_BYTES),
});

export function signStatement({ hubKey, ...statement }: Statement & { readonly hubKey: HubKey }): SignedStatement {
  if (!(hubKey instanceof HubKey)) throw new TypeError('signStatement: hubKey must be a hub key');
  const { kind, epoch, time, body } = decode.object(statementFields)({ ...statement }, 'statement');
  parseInstant(time); // fail here, not at the agent
  return {
    v: 1,
    kind,
    epoch,
    time,
    body,
    hubKey: hubKey.record,
    sig: encodeBase64url(hubKey.sign(signedBytes(statement))),
  };
}

/**
 * Returns the statement if it was signed by a hub key that the pinned root certified. Throws `statement_malformed`,
 * `unknown_hub_key` or `bad_signature`. The caller checks that time and epoch are not older than the last ones.
 */
export function verifyStatement(
  json: JsonValue,
  context: { readonly hubRoot: Uint8Array; readonly highestSerial: number },
): VerifiedStatement {
  const { statement, timeMs, hubKey, sig, message } = withErrorCode('statement_malformed', () => parseSigned(json));
  const signer = verifyHubKeyRecord(hubKey, context.hubRoot, context.highestSerial);
  verifyEd25519(signer.public, message, sig);
  return { ...statement, timeMs, hubKeySerial: signer.serial };
}

function parseSigned(json: JsonValue) {
  const { v: _format, hubKey, sig, ...statement } = signedStatement(json, 'statement');
  parseRecord(hubKey);
  return { statement, timeMs: parseInstant(statement.time), hubKey, sig, message: signedBytes(statement) };
}

/** "rollcall/statement/v1" 0 kind 0 canonical JSON of body, epoch and time. */
function signedBytes({ kind, body, epoch, time }: Statement): Uint8Array {
  const json = utf8(canonicalJson({ body, epoch, time }));
  if (json.length > limits.statementMaxBytes) throw decode.malformed('size');
  return joinNul('rollcall/statement/v1', kind, json);
}

/** The hashes in the body of a `tls-spki` statement: of the hub's current TLS key, and of its next one if it has one. */
export function readTlsKeys({ current, next = null }: JsonObject): readonly Uint8Array[] {
  const spki = decode.bytes(SHA256_BYTES);
  return [spki(current, 'current'), ...(next === null ? [] : [spki(next, 'next')])];
}
