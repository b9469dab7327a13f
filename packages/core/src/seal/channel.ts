/**
 * The sealed channel between the hub and one host. The hub encrypts a message to the pinned host key, and signs it. A
 * request also carries a reply key, so a reply under that key proves the host key, and only the hub can read it.
 */
import { concatBytes, encodeBase64url, joinNul, utf8 } from '../bytes.ts';
import * as decode from '../decode.ts';
import { RollcallError } from '../errors.ts';
import { type JsonObject, type JsonValue, parseJson } from '../json.ts';
import { verifyEd25519 } from '../keys/ed25519.ts';
import { sha256 } from '../keys/sha256.ts';
import type { Random } from '../ports.ts';
import { withErrorCode } from '../with-error-code.ts';
import { AEAD_KEY_BYTES, AEAD_NONCE_BYTES, decryptAes256Gcm, encryptAes256Gcm } from './aes-256-gcm.ts';
import { type Envelope, type Framing, type SealedField, sealedFields, type UnverifiedEnvelope } from './envelope.ts';
import type { HostKeyPair, HostPublicKey } from './host-key.ts';
import { openBase, sealBase } from './hpke.ts';
import { type HubKey, verifyHubKeyRecord } from './hub-key.ts';

export interface SealingKeys {
  /** The pinned key of the host. */
  readonly recipient: HostPublicKey;
  readonly hubKey: HubKey;
  readonly random: Random;
}

/** What the host knows. None of it may come from the message. */
export interface OpeningKeys {
  readonly hostKeys: readonly HostKeyPair[];
  readonly hubRoot: Uint8Array;
  /** The highest serial of a hub key that the host has seen. */
  readonly hubKeySerial: number;
}

/** The label of the request's kind, then everything else that it is bound to. */
type RequestBinding = readonly [label: string, ...parts: string[]];

interface KeyedRequest<Body> {
  readonly body: Body;
  readonly replyKey: Uint8Array;
}

export function sealToHost(
  { info, aad, signed }: Framing,
  plaintext: Uint8Array,
  { recipient, hubKey, random }: SealingKeys,
): Pick<Envelope, SealedField> {
  const { enc, ct } = sealBase({ recipient, info, aad, plaintext, random });
  return {
    recipient: recipient.fingerprint,
    enc: encodeBase64url(enc),
    ct: encodeBase64url(ct),
    hubKey: hubKey.record,
    sig: encodeBase64url(hubKey.sign(signed(aad, enc, ct))),
  };
}

/** Throws unless a current hub key has signed the message for this framing. */
export function openFromHub(
  { info, aad, signed }: Framing,
  { recipient, enc, ct, hubKey, sig }: Pick<UnverifiedEnvelope, SealedField>,
  own: OpeningKeys,
): { plaintext: Uint8Array; hubKeySerial: number } {
  const hostKey = chooseHostKey(own.hostKeys, recipient);
  const signer = withErrorCode('delivery_unknown_hub_key', () =>
    verifyHubKeyRecord(hubKey, own.hubRoot, own.hubKeySerial),
  );
  withErrorCode('delivery_bad_signature', () => verifyEd25519(signer.public, signed(aad, enc, ct), sig));
  const plaintext = withErrorCode('delivery_unopenable', () => openBase({ hostKey, enc, info, aad, ct }));
  return { plaintext, hubKeySerial: signer.serial };
}

export function chooseHostKey(hostKeys: readonly HostKeyPair[], fingerprint: string): HostKeyPair {
  const hostKey = hostKeys.find((key) => key.public.fingerprint === fingerprint);
  if (hostKey === undefined) throw new RollcallError('delivery_unknown_recipient');
  return hostKey;
}

export function sealRequest(
  binding: RequestBinding,
  { body, replyKey }: KeyedRequest<object>,
  keys: SealingKeys,
): JsonObject {
  const plaintext = concatBytes(replyKey, utf8(JSON.stringify(body)));
  return sealToHost(frameRequest(binding, keys.recipient.fingerprint), plaintext, keys);
}

const sealedRequest = decode.object(sealedFields);

export function openRequest(binding: RequestBinding, sealed: JsonObject, own: OpeningKeys): KeyedRequest<JsonValue> {
  const message = sealedRequest(sealed, 'request');
  const { plaintext } = openFromHub(frameRequest(binding, message.recipient), message, own);
  return { body: parseJson(plaintext.subarray(AEAD_KEY_BYTES)), replyKey: plaintext.slice(0, AEAD_KEY_BYTES) };
}

/** Names a reply key without revealing it. */
export function replyKeyId(label: string, replyKey: Uint8Array): string {
  return encodeBase64url(sha256(joinNul(label, replyKey)));
}

export function sealReply(aad: Uint8Array, body: object, replyKey: Uint8Array, random: Random): string {
  const nonce = random(AEAD_NONCE_BYTES);
  return encodeBase64url(concatBytes(nonce, encryptAes256Gcm(replyKey, nonce, aad, utf8(JSON.stringify(body)))));
}

/** `undefined` if the reply is forged, or answers another request. Throws `malformed_json`. */
export function openReply(aad: Uint8Array, sealed: string, replyKey: Uint8Array): JsonValue | undefined {
  const bytes = Buffer.from(sealed, 'base64url');
  if (bytes.length < AEAD_NONCE_BYTES) return undefined;
  const text = decryptAes256Gcm(replyKey, bytes.subarray(0, AEAD_NONCE_BYTES), aad, bytes.subarray(AEAD_NONCE_BYTES));
  return text && parseJson(text);
}

function frameRequest(binding: RequestBinding, recipient: string): Framing {
  return {
    info: utf8(binding[0]),
    aad: joinNul(...binding, recipient),
    signed: (aad, enc, ct) => joinNul(aad, sha256(enc), ct),
  };
}
