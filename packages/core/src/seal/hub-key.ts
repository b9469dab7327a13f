/**
 * Creates and verifies the Ed25519 keys with which the hub signs its messages to hosts.
 *
 * The hub root is the trust anchor: hosts pin its public half, and its private half is kept offline. The root certifies
 * hub keys, each with a higher serial than the previous one. The running hub uses a hub key to sign deliveries
 * (encrypted messages that carry secrets to a host) and statements (messages that are signed but not encrypted).
 */
import type { KeyObject } from 'node:crypto';
import { encodeBase64url, equalBytes, joinNul } from '../bytes.ts';
import * as decode from '../decode.ts';
import { RollcallError } from '../errors.ts';
import type { JsonObject, JsonValue } from '../json.ts';
import {
  ED25519_KEY_BYTES,
  ED25519_SIGNATURE_BYTES,
  ed25519PublicKey,
  importEd25519Seed,
  parseEd25519PublicKey,
  signEd25519,
  verifyEd25519,
} from '../keys/ed25519.ts';
import { revealAs, SecretBytes } from '../keys/secret-bytes.ts';
import { sha256Hex } from '../keys/sha256.ts';
import { withErrorCode } from '../with-error-code.ts';

/** The public half of a hub key with the root's signature, as JSON. Every message that the key signs includes it. */
export interface HubKeyRecord extends JsonObject {
  /** Lowercase hex of SHA-256(public). */
  readonly kid: string;
  readonly public: string;
  readonly serial: number;
  readonly rootSig: string;
}

/** A hub key that the pinned root has signed. */
export interface VerifiedHubKey {
  readonly kid: string;
  readonly public: Uint8Array;
  readonly serial: number;
}

interface UnverifiedHubKey {
  readonly kid: string;
  readonly public: Uint8Array;
  readonly serial: number;
  readonly rootSig: Uint8Array;
}

const unverifiedHubKey = decode.object({
  public: decode.map(decode.bytes(ED25519_KEY_BYTES), parseEd25519PublicKey),
  kid: decode.text(64),
  serial: decode.integer(),
  rootSig: decode.bytes(ED25519_SIGNATURE_BYTES),
});

/** The hub root key pair. Keep it off the hub's machine. */
export class HubRoot {
  readonly public: Uint8Array;
  readonly private: SecretBytes<'hub-root'>;
  readonly #key: KeyObject;

  constructor(seed: Uint8Array | SecretBytes<'hub-root'>) {
    const bytes = revealAs('hub-root', seed);
    this.#key = importEd25519Seed(bytes);
    this.public = ed25519PublicKey(this.#key);
    this.private = new SecretBytes('hub-root', bytes);
  }

  sign(message: Uint8Array): Uint8Array {
    return signEd25519(this.#key, message);
  }
}

/** The key that the hub signs with. Only instances of this class can sign deliveries and statements. */
export class HubKey {
  readonly kid: string;
  readonly public: Uint8Array;
  readonly serial: number;
  readonly rootSig: Uint8Array;
  readonly private: SecretBytes<'hub-key'>;
  readonly record: HubKeyRecord;
  readonly #key: KeyObject;

  /** Throws `malformed_key` if the record belongs to another key. */
  constructor(seed: Uint8Array | SecretBytes<'hub-key'>, record: JsonValue) {
    const bytes = revealAs('hub-key', seed);
    const parsed = parseRecord(record);
    this.#key = importEd25519Seed(bytes);
    this.public = ed25519PublicKey(this.#key);
    if (!equalBytes(this.public, parsed.public)) throw new RollcallError('malformed_key', { what: 'public' });
    this.kid = parsed.kid;
    this.serial = parsed.serial;
    this.rootSig = parsed.rootSig;
    this.private = new SecretBytes('hub-key', bytes);
    this.record = encodeRecord(this.public, this.serial, this.rootSig);
  }

  sign(message: Uint8Array): Uint8Array {
    return signEd25519(this.#key, message);
  }
}

/** Generates a new hub root key pair. `random` must return the requested number of random bytes. */
export function createHubRoot(random: (n: number) => Uint8Array): HubRoot {
  return new HubRoot(random(ED25519_KEY_BYTES));
}

/** Generates a hub key and certifies it with the root. The caller must choose a `serial` above all earlier ones. */
export function createHubKey(random: (n: number) => Uint8Array, root: HubRoot, serial: number): HubKey {
  const seed = random(ED25519_KEY_BYTES);
  return new HubKey(seed, certifyHubKey(root, ed25519PublicKey(seed), serial));
}

/**
 * Signs the public half of a hub key with the root, and returns the key's record. The private half of the hub key is
 * not needed. Throws `malformed_key` for an invalid public key, and `TypeError` if `root` is not a `HubRoot` or
 * `serial` is not a positive integer.
 */
export function certifyHubKey(root: HubRoot, publicKey: Uint8Array, serial: number): HubKeyRecord {
  if (!(root instanceof HubRoot)) throw new TypeError('certifyHubKey: root must be a hub root');
  if (!Number.isSafeInteger(serial) || serial < 1) throw new TypeError('certifyHubKey: serial must be 1 or more');
  parseEd25519PublicKey(publicKey);
  return encodeRecord(publicKey, serial, root.sign(signedByRoot(publicKey, serial)));
}

/**
 * Returns the hub key if the pinned root signed the record and its serial is at least `minSerial`, the highest serial
 * that the host has seen. Otherwise throws `unknown_hub_key`. The serial check keeps a host from trusting a hub key
 * that has been replaced.
 */
export function verifyHubKeyRecord(record: JsonValue, root: Uint8Array, minSerial: number): VerifiedHubKey {
  return withErrorCode('unknown_hub_key', () => {
    const { kid, public: publicKey, serial, rootSig } = parseRecord(record);
    verifyEd25519(root, signedByRoot(publicKey, serial), rootSig);
    // Only a signed serial is meaningful, so this comes after the signature.
    if (serial < minSerial) throw new RollcallError('unknown_hub_key', { what: 'serial' });
    return { kid, public: publicKey, serial };
  });
}

/**
 * Decodes a hub key record and checks that `kid` matches the public key. It does not verify the root's signature.
 * Throws `malformed_json` or `malformed_key`.
 */
export function parseRecord(record: JsonValue | undefined): UnverifiedHubKey {
  const key = unverifiedHubKey(record, 'hubKey');
  if (key.kid !== sha256Hex(key.public)) throw new RollcallError('malformed_key', { what: 'kid' });
  return key;
}

/** Returns the JSON record of a hub key, with the key and the signature in base64url. */
export function encodeRecord(publicKey: Uint8Array, serial: number, rootSig: Uint8Array): HubKeyRecord {
  return {
    kid: sha256Hex(publicKey),
    public: encodeBase64url(publicKey),
    serial,
    rootSig: encodeBase64url(rootSig),
  };
}

/**
 * Returns the message that the root signs: a label, the kid in hex, the key and the serial, separated by zero bytes.
 */
function signedByRoot(publicKey: Uint8Array, serial: number): Uint8Array {
  return joinNul('rollcall/hub-key/v1', sha256Hex(publicKey), publicKey, serial);
}
