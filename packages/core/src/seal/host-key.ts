/**
 * Generates, parses and validates host keys. A host key is the key pair to which the hub encrypts a host's secrets. Its
 * "suite" is its algorithm: X-Wing, a post-quantum hybrid of ML-KEM and X25519, or plain X25519. The hub "pins" the
 * public key, that is, records it as the host's key.
 */

import type { KeyObject } from 'node:crypto';
import { decodeBase64url, encodeBase64url, joinNul } from '../bytes.ts';
import { RollcallError } from '../errors.ts';
import { revealAs, SecretBytes } from '../keys/secret-bytes.ts';
import { sha256Hex } from '../keys/sha256.ts';
import { importX25519Public } from '../keys/x25519.ts';
import type { Random } from '../ports.ts';
import { dhkem } from './dhkem.ts';
import type { Decapsulate, Encapsulate, Kem } from './kem.ts';
import { xWing } from './x-wing.ts';

/**
 * The algorithm of a host key. `x25519` is only for hubs and agents of release 0.1.0 (docs/design/keys.md#encryption).
 */
export type HostKeySuite = 'x-wing' | 'x25519';

export const kems: Readonly<Record<HostKeySuite, Kem>> = { 'x-wing': xWing, x25519: dhkem };

const PRIVATE_KEY_BYTES = 32;

/** A validated public host key. Only instances of this class can be recipients. */
export class HostPublicKey {
  readonly suite: HostKeySuite;
  readonly #bytes: Uint8Array;
  readonly #encapsulate: Encapsulate;
  #fingerprint: string | undefined;

  /** Throws `malformed_key` unless the bytes are a canonical and usable key of one of the suites. */
  constructor(bytes: Uint8Array) {
    this.suite = suiteOf(bytes);
    this.#bytes = new Uint8Array(bytes);
    this.#encapsulate = kems[this.suite].importPublic(this.#bytes);
  }

  /** A copy of the key's bytes, so that a validated key cannot be changed. */
  get bytes(): Uint8Array {
    return new Uint8Array(this.#bytes);
  }

  /** The SHA-256 of the suite's name, a NUL byte and the key, in lowercase hex. */
  get fingerprint(): string {
    this.#fingerprint ??= fingerprint(this.suite, this.#bytes);
    return this.#fingerprint;
  }

  /** The key as requests contain it. */
  get published(): { readonly suite: HostKeySuite; readonly public: string } {
    return { suite: this.suite, public: encodeBase64url(this.#bytes) };
  }

  /** An X25519 key in the form that node:crypto takes. Throws for X-Wing, which has no such form. */
  get keyObject(): KeyObject {
    if (this.suite !== 'x25519') throw new TypeError('keyObject: not an X25519 key');
    return importX25519Public(this.#bytes);
  }

  /** Creates a shared secret, and the encapsulated key from which only the holder of the private key can recover it. */
  encapsulate(random: Random): ReturnType<Encapsulate> {
    return this.#encapsulate(random);
  }
}

/**
 * A host's key pair. The private key is expanded once, at its first use. The public half is computed from it, so the
 * two always match.
 */
export class HostKeyPair {
  readonly suite: HostKeySuite;
  readonly private: SecretBytes<'host-private-key'>;
  #expanded: { readonly public: HostPublicKey; readonly decapsulate: Decapsulate } | undefined;

  /** Throws `malformed_key` unless the private key has 32 bytes. */
  constructor(suite: HostKeySuite, privateKey: Uint8Array | SecretBytes<'host-private-key'>) {
    this.suite = suite;
    this.private = new SecretBytes('host-private-key', revealAs('host-private-key', privateKey));
    if (this.private.length !== PRIVATE_KEY_BYTES) throw new RollcallError('malformed_key');
  }

  get public(): HostPublicKey {
    return this.#expand().public;
  }

  /** Recovers the shared secret from an encapsulated key. */
  decapsulate(enc: Uint8Array): Uint8Array {
    return this.#expand().decapsulate(enc);
  }

  #expand() {
    if (this.#expanded === undefined) {
      const { publicKey, decapsulate } = kems[this.suite].importPrivate(this.private.reveal());
      this.#expanded = { public: new HostPublicKey(publicKey), decapsulate };
    }
    return this.#expanded;
  }
}

/** Returns a new host key pair of the suite, derived from the bytes that `random` provides. */
export function generateHostKey(random: Random, suite: HostKeySuite = 'x-wing'): HostKeyPair {
  return new HostKeyPair(suite, kems[suite].derivePrivate(random(PRIVATE_KEY_BYTES)));
}

/** Parses a published key, raw or in base64url; throws `malformed_key`. */
export function parseHostPublicKey(key: { readonly suite?: unknown; readonly public?: unknown }): HostPublicKey {
  if (!isHostKeySuite(key.suite)) throw new RollcallError('malformed_key', { what: 'suite' });
  const bytes = typeof key.public === 'string' ? decodeBase64url(key.public) : key.public;
  if (!(bytes instanceof Uint8Array) || bytes.length !== kems[key.suite].publicBytes)
    throw new RollcallError('malformed_key', { what: 'public' });
  return new HostPublicKey(bytes);
}

/** Returns whether the value is the name of a supported suite. */
export function isHostKeySuite(name: unknown): name is HostKeySuite {
  return name === 'x-wing' || name === 'x25519';
}

/** Returns the suite of a public key from its length. The hub therefore need not store the suite. */
export function suiteOf(publicKey: Uint8Array): HostKeySuite {
  return publicKey.length === dhkem.publicBytes ? 'x25519' : 'x-wing';
}

/** Returns whether replacing the pinned key with `next` would move a host from post-quantum to classical encryption. */
export function isDowngrade(pinned: Uint8Array | undefined, next: HostPublicKey): boolean {
  return pinned !== undefined && suiteOf(pinned) === 'x-wing' && next.suite !== 'x-wing';
}

/** Returns a public key's fingerprint: the SHA-256 of the suite's name, a NUL byte and the key, in lowercase hex. */
export function fingerprint(suite: HostKeySuite, bytes: Uint8Array): string {
  return sha256Hex(joinNul(suite, bytes));
}
