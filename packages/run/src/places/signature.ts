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

/** Some programs decode their key. */
const KEY_ENCODINGS = ['utf8', 'base64', 'hex'] as const;

export function verifySignature(
  { algorithm, content, presented, spell }: Signature,
  tokens: KnownTokens,
): Proof | undefined {
  const [bytes, given] = [Buffer.from(content, 'latin1'), Buffer.from(presented)];
  for (const encoding of KEY_ENCODINGS) {
    const withToken = (token: string): string =>
      spell(createHmac(algorithm, Buffer.from(token, encoding)).update(bytes).digest());
    const signer = tokens.keys.find(({ token }) => {
      if (!canDecode(token, encoding)) return false;
      const expected = Buffer.from(withToken(token));
      return expected.length === given.length && timingSafeEqual(expected, given);
    });
    if (signer !== undefined) return { version: signer.version, presented, withToken };
  }
  return undefined;
}

/** Node skips what it cannot decode, which would leave a key short enough to guess. */
function canDecode(token: string, encoding: (typeof KEY_ENCODINGS)[number]): boolean {
  return encoding === 'utf8' || (encoding === 'hex' ? /^(?:[\da-f]{2}){16,}$/i : /^[\w+/-]{22,}={0,2}$/).test(token);
}
