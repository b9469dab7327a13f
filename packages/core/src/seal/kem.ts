/** What HPKE needs from a key encapsulation mechanism (RFC 9180 §4). */
import type { Random } from '../ports.ts';

export type Encapsulate = (random: Random) => { readonly enc: Uint8Array; readonly sharedSecret: Uint8Array };

/** Throws for an `enc` that is malformed. For any other wrong `enc`, returns a wrong secret. */
export type Decapsulate = (enc: Uint8Array) => Uint8Array;

/** Importing a key costs more than using it, so the imports return functions that keep the imported key. */
export interface Kem {
  /** The id in IANA's registry of HPKE KEMs. */
  readonly id: number;
  readonly publicBytes: number;
  readonly encBytes: number;
  /** Turns 32 random bytes into a private key. */
  derivePrivate(ikm: Uint8Array): Uint8Array;
  /** Throws `malformed_key`. */
  importPublic(bytes: Uint8Array): Encapsulate;
  importPrivate(bytes: Uint8Array): { readonly publicKey: Uint8Array; readonly decapsulate: Decapsulate };
}
