/**
 * Keeps the private key that a server uses now. The key file counts only once the server presents a certificate for it,
 * so a file that is incomplete, wrong or newer than the server's last reload changes nothing.
 */
import { createPrivateKey, type KeyObject, type X509Certificate } from 'node:crypto';

export interface KeySource {
  /** Returns the present content of the server's key file, or an empty text if it is unreadable. */
  read(): string;
  /** The key that was last saved, by an earlier process of the front. */
  readonly saved: string;
  save(pem: string): void;
}

/** After a reload, the server's old workers can still complete a handshake with the previous key. */
export const PREVIOUS_KEY_MS = 60_000;
/** Callers can make the server present a certificate without a key, so they must not cause a read each time. */
export const READ_AGAIN_MS = 1_000;

/** Returns `undefined` unless the text contains a complete private key without a passphrase. */
export function parseKey(pem: string): KeyObject | undefined {
  try {
    return createPrivateKey(pem);
  } catch {
    return undefined;
  }
}

export class ServerKeys {
  readonly #source: KeySource;
  readonly #now: () => number;
  #current: KeyObject | undefined;
  #previous: { readonly key: KeyObject; readonly untilMs: number } | undefined;
  /** By fingerprint: when the file last had no key for that certificate. */
  readonly #missedAtMs = new Map<string, number>();

  constructor(source: KeySource, now: () => number) {
    this.#source = source;
    this.#now = now;
    this.#current = parseKey(source.saved);
  }

  /** Returns the private key of a certificate that the server has presented. Reads the file if the key is unknown. */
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
