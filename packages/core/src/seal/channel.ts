/**
 * Encrypts and authenticates messages between the hub and one host. To "seal" a message, the hub encrypts it to the
 * host's pinned key (the public key that the hub has on record), and signs it with the hub key.
 *
 * A request from the hub also carries a symmetric reply key. A reply under that key proves that the host has its
 * private key, and only the hub can read it.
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

/** The keys that the host already has and trusts. None of them may come from the message itself. */
export interface OpeningKeys {
  readonly hostKeys: readonly HostKeyPair[];
  readonly hubRoot: Uint8Array;
  /** The highest serial of a hub key that the host has seen. */
  readonly hubKeySerial: number;
}

/** What a request is bound to: the label of its kind, followed by any other values that both sides must agree on. */
type RequestBinding = readonly [label: string, ...parts: string[]];

interface KeyedRequest<Body> {
  readonly body: Body;
  readonly replyKey: Uint8Array;
}

/** Encrypts the plaintext to the host's key, signs the result, and returns the fields of the sealed message. */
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

/**
 * Verifies and decrypts a sealed message, and returns its plaintext and the serial of the hub key that signed it.
 * Throws:
 * - `delivery_unknown_recipient` if it is encrypted to none of the host's keys.
 * - `delivery_unknown_hub_key` if the hub root has not certified the hub key, or that key is outdated.
 * - `delivery_bad_signature` if the signature does not match the message and this framing.
 * - `delivery_unopenable` if decryption fails.
 */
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

/** Returns the host key with this fingerprint. Throws `delivery_unknown_recipient` if there is none. */
export function chooseHostKey(hostKeys: readonly HostKeyPair[], fingerprint: string): HostKeyPair {
  const hostKey = hostKeys.find((key) => key.public.fingerprint === fingerprint);
  if (hostKey === undefined) throw new RollcallError('delivery_unknown_recipient');
  return hostKey;
}

/** Seals a request from the hub to a host, together with the key for its reply. */
export function sealRequest(
  binding: RequestBinding,
  { body, replyKey }: KeyedRequest<object>,
  keys: SealingKeys,
): JsonObject {
  const plaintext = concatBytes(replyKey, utf8(JSON.stringify(body)));
  return sealToHost(frameRequest(binding, keys.recipient.fingerprint), plaintext, keys);
}

const sealedRequest = decode.object(sealedFields);

/** Returns the body and the reply key of a sealed request. Throws `malformed_json`, or an error of `openFromHub`. */
export function openRequest(binding: RequestBinding, sealed: JsonObject, own: OpeningKeys): KeyedRequest<JsonValue> {
  const message = sealedRequest(sealed, 'request');
  const { plaintext } = openFromHub(frameRequest(binding, message.recipient), message, own);
  return { body: parseJson(plaintext.subarray(AEAD_KEY_BYTES)), replyKey: plaintext.slice(0, AEAD_KEY_BYTES) };
}

/** Returns an id for a reply key that does not reveal the key. */
export function replyKeyId(label: string, replyKey: Uint8Array): string {
  return encodeBase64url(sha256(joinNul(label, replyKey)));
}

/** Encrypts a host's reply with the request's reply key, and returns the nonce and the ciphertext in base64url. */
export function sealReply(aad: Uint8Array, body: object, replyKey: Uint8Array, random: Random): string {
  const nonce = random(AEAD_NONCE_BYTES);
  return encodeBase64url(concatBytes(nonce, encryptAes256Gcm(replyKey, nonce, aad, utf8(JSON.stringify(body)))));
}

/** Decrypts a reply. Returns `undefined` if it is forged or answers another request. Throws `malformed_json`. */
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
