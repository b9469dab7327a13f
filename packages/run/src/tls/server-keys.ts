/**
 * Tracks the private TLS key that a server currently uses, so that its front (the proxy that receives the server's
 * connections) can complete handshakes in its place. The front adopts the key in the key file only once the server
 * presents a certificate for that key. A file that is incomplete, wrong or newer than the server's last reload
 * therefore changes nothing.
 */
import { createPrivateKey, type KeyObject, type X509Certificate } from 'node:crypto';

export interface KeySource {
  /** Returns the current content of the server's key file, or an empty string if it is unreadable. */
  read(): string;
  /** The key that an earlier process of the front last saved, in PEM. */
  readonly saved: string;
  save(pem: string): void;
}

/** How long the previous key is kept. After a reload, the server's old workers can still use it in handshakes. */
export const PREVIOUS_KEY_MS = 60_000;
/**
 * The minimum time between two reads of the key file for the same certificate. Callers can make the server present a
 * certificate whose key is unknown, and must not cause a read each time.
 */
export const READ_AGAIN_MS = 1_000;

/** Returns the private key in `pem`, or `undefined` if it is incomplete, invalid or protected by a passphrase. */
export function parseKey(pem: string): KeyObject | undefined {
  try {
    return createPrivateKey(pem);
  } catch {
    return undefined;
  }
}

/** Keeps the server's current private key, and the previous key for `PREVIOUS_KEY_MS` after a change. */
export class ServerKeys {
  readonly #source: KeySource;
  readonly #now: () => number;
  #current: KeyObject | undefined;
  #previous: { readonly key: KeyObject; readonly untilMs: number } | undefined;
  /** By certificate fingerprint: when the key file was last found not to contain that certificate's key. */
  readonly #missedAtMs = new Map<string, number>();

  constructor(source: KeySource, now: () => number) {
    this.#source = source;
    this.#now = now;
    this.#current = parseKey(source.saved);
  }

  /**
   * Returns the private key for a certificate that the server has presented, or `undefined` if it is unavailable. If
   * the key is unknown, reads the key file. A matching key from the file becomes the current key, and is saved.
   */
  find(certificate: X509Certificate): KeyObject | undefined {
    const nowMs = this.#now();
    if (this.#previous !== undefined && nowMs >= this.#previous.untilMs) this.#previous = undefined;
    const known = [this.#current, this.#previous?.key].find((key) => key && certificate.checkPrivateKey(key));
    if (known !== undefined) return known;
    for (const [fingerprint, atMs] of this.#missedAtMs)
      if (nowMs - atMs >= READ_AGAIN_MS) this.#missedAtMs.delete(fingerprint);
    if (this.#missedAtMs.has(certificate.fingerprint256)) return undefined;
    const pem = this.#source.read();
    const key = parseKey(pem);
    if (key === undefined || !certificate.checkPrivateKey(key)) {
      this.#missedAtMs.set(certificate.fingerprint256, nowMs);
      return undefined;
    }
    this.#previous = this.#current && { key: this.#current, untilMs: nowMs + PREVIOUS_KEY_MS };
    this.#current = key;
    this.#source.save(pem);
    return key;
  }
}
