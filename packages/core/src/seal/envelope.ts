/**
 * Defines the envelope of a "delivery", the encrypted and signed message in which the hub sends a secret to a host: its
 * fields, the associated data (`aad`) that the encryption is bound to, and the bytes that the hub signs.
 *
 * As in HPKE, `enc` is the encapsulated key and `ct` is the ciphertext. In the byte layouts below, 0 stands for a NUL
 * byte.
 */
import { concatBytes, decodeHex, joinNul, utf8 } from '../bytes.ts';
import * as decode from '../decode.ts';
import type { JsonObject, JsonValue } from '../json.ts';
import { ED25519_SIGNATURE_BYTES } from '../keys/ed25519.ts';
import { parseHostId, parseSecretName } from '../keys/names.ts';
import { sha256 } from '../keys/sha256.ts';
import { limits } from '../limits.ts';
import { NOTHING } from './assignment.ts';
import { kems } from './host-key.ts';
import { type HubKeyRecord, parseRecord } from './hub-key.ts';

/** The envelope in a response. */
export interface Envelope extends JsonObject {
  readonly v: 1;
  readonly host: string;
  readonly secret: string;
  readonly epoch: number;
  readonly revision: number;
  readonly send: number;
  /** Fingerprint of the host key that the delivery is encrypted to. */
  readonly recipient: string;
  readonly enc: string;
  readonly ct: string;
  readonly hubKey: HubKeyRecord;
  readonly sig: string;
}

/** The encryption is bound to these fields: with any other value, decryption fails. */
export interface DeliveryBinding {
  readonly host: string;
  readonly secret: string;
  readonly epoch: number;
  readonly revision: number;
  readonly send: number;
  readonly recipient: string;
}

/** An envelope with valid syntax. None of its fields is authenticated yet. */
export interface UnverifiedEnvelope extends DeliveryBinding {
  readonly enc: Uint8Array;
  readonly ct: Uint8Array;
  readonly hubKey: JsonValue;
  readonly sig: Uint8Array;
}

/**
 * The values that distinguish one kind of sealed message from another, so that none can be mistaken for another kind.
 */
export interface Framing {
  readonly info: Uint8Array;
  readonly aad: Uint8Array;
  /** The bytes that the hub signs. */
  readonly signed: (aad: Uint8Array, enc: Uint8Array, ct: Uint8Array) => Uint8Array;
}

/** Returns the framing of a delivery with these fields. */
export function frameDelivery(binding: DeliveryBinding): Framing {
  return { info: DELIVERY_INFO, aad: deliveryAad(binding), signed: signedDelivery };
}

export const DELIVERY_INFO: Uint8Array = utf8('rollcall/delivery/v1');

/** Returns the associated data: host 0 secret 0 epoch 0 revision 0 send 0 fingerprint (as raw bytes). */
export function deliveryAad(binding: DeliveryBinding): Uint8Array {
  const { host, secret, epoch, revision, send } = binding;
  return joinNul(host, secret, epoch, revision, send, rawFingerprint(binding.recipient));
}

/** Returns the bytes that the hub signs: "rollcall/delivery-sig/v1" 0 SHA-256(aad) enc ct. */
export function signedDelivery(aad: Uint8Array, enc: Uint8Array, ct: Uint8Array): Uint8Array {
  return joinNul('rollcall/delivery-sig/v1', concatBytes(sha256(aad), enc, ct));
}

/** The `enc` of a delivery or a challenge, with the length of one of the suites. */
export const encapsulatedKey: decode.Decoder<Uint8Array> = decode.where(
  decode.bytes({ maxBytes: kems['x-wing'].encBytes }),
  (enc) => Object.values(kems).some(({ encBytes }) => encBytes === enc.length),
);

/** The fields of every message that is sealed to a host. */
export type SealedField = 'recipient' | 'enc' | 'ct' | 'hubKey' | 'sig';
export const sealedFields: { readonly [Name in SealedField]: decode.Decoder<UnverifiedEnvelope[Name]> } = {
  recipient: decode.text(64),
  enc: encapsulatedKey,
  ct: decode.bytes({ maxBytes: limits.envelopeMaxBytes }),
  hubKey: decode.map(decode.unchecked, (record) => record ?? null),
  sig: decode.bytes(ED25519_SIGNATURE_BYTES),
};

const deliveryEnvelope = decode.object({
  v: decode.oneOf([1]),
  host: parseHostId,
  secret: parseSecretName,
  epoch: decode.integer(),
  revision: decode.integer(),
  send: decode.integer(NOTHING),
  ...sealedFields,
});

/**
 * Checks the syntax of an envelope, but not its signature. Throws the error of the malformed part, such as
 * `malformed_json` or `malformed_secret_name`. An envelope that would remove the secret `master` counts as malformed.
 */
export function parseEnvelope(json: JsonValue): UnverifiedEnvelope {
  const { v: _format, ...envelope } = deliveryEnvelope(json, 'envelope');
  parseRecord(envelope.hubKey);
  rawFingerprint(envelope.recipient);
  if (envelope.secret === 'master' && envelope.send === NOTHING) throw decode.malformed('send');
  return envelope;
}

/** Returns the 32 bytes of a hex fingerprint, as encrypted and signed data contain them. Throws `malformed_json`. */
export function rawFingerprint(text: string): Uint8Array {
  const bytes = decodeHex(text);
  if (bytes?.length !== 32) throw decode.malformed('fingerprint');
  return bytes;
}
