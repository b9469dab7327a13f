/** Verifies an HMAC under each version. Only one that verifies gives a way to sign, and only for the same content. */
import { createHmac, timingSafeEqual } from 'node:crypto';
import type { KnownTokens } from './known-tokens.ts';
import type { Proof } from './place.ts';

export interface Signature {
  readonly algorithm: string;
  readonly content: string;
  readonly presented: string;
  readonly spell: (digest: Buffer) => string;
}

/** `whsec` is base64 that may follow the prefix `whsec_`. */
export type KeyEncoding = 'utf8' | 'base64' | 'hex' | 'whsec';

/** Some programs decode their key. */
export const KEY_ENCODINGS: readonly KeyEncoding[] = ['utf8', 'base64', 'hex'];

export function verifySignature(
  { algorithm, content, presented, spell }: Signature,
  tokens: KnownTokens,
): Proof | undefined {
  const bytes = Buffer.from(content, 'latin1');
  const given = Buffer.from(presented);
  for (const encoding of KEY_ENCODINGS) {
    const withToken = (token: string): string =>
      spell(createHmac(algorithm, decodeKey(token, encoding)).update(bytes).digest());
    const signer = tokens.keys.find(({ token }) => {
      if (!canDecode(token, encoding)) return false;
      const expected = Buffer.from(withToken(token));
      return expected.length === given.length && timingSafeEqual(expected, given);
    });
    if (signer !== undefined) return { version: signer.version, presented, withToken };
  }
  return undefined;
}

export function decodeKey(token: string, encoding: KeyEncoding): Buffer {
  return encoding === 'whsec' ? Buffer.from(withoutPrefix(token), 'base64') : Buffer.from(token, encoding);
}

/** Node skips what it cannot decode, which would leave a key short enough to guess. */
export function canDecode(token: string, encoding: KeyEncoding): boolean {
  if (encoding === 'whsec') return canDecode(withoutPrefix(token), 'base64');
  return encoding === 'utf8' || (encoding === 'hex' ? /^(?:[\da-f]{2}){16,}$/i : /^[\w+/-]{22,}={0,2}$/).test(token);
}

function withoutPrefix(token: string): string {
  return token.replace(/^whsec_/, '');
}
