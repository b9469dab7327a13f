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

export function verifySignature(
  { algorithm, content, presented, spell }: Signature,
  tokens: KnownTokens,
): Proof | undefined {
  const [bytes, given] = [Buffer.from(content, 'latin1'), Buffer.from(presented)];
  for (const keyOf of [asText, asEncodedBytes]) {
    const withToken = (token: string): string => spell(createHmac(algorithm, keyOf(token)).update(bytes).digest());
    const signer = tokens.keys.find(({ token }) => {
      const expected = Buffer.from(withToken(token));
      return expected.length === given.length && timingSafeEqual(expected, given);
    });
    if (signer !== undefined) return { version: signer.version, presented, withToken };
  }
  return undefined;
}

function asText(token: string): Buffer {
  return Buffer.from(token);
}

/** Some programs decode their key. Node skips what it cannot decode, which would leave a key short enough to guess. */
function asEncodedBytes(token: string): Buffer {
  if (/^(?:[\da-f]{2}){16,}$/i.test(token)) return Buffer.from(token, 'hex');
  return /^[\w+/-]{22,}={0,2}$/.test(token) ? Buffer.from(token, 'base64') : asText(token);
}
