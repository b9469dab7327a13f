/** Verifies the signature, audience and dates of a sign-on token. */
import { createPublicKey, type KeyObject, verify } from 'node:crypto';
import { failure } from './client-error.ts';

/** How far the host's clock may differ from the hub's. */
export const LEEWAY_MS = 30_000;
const MAX_TOKEN_CHARACTERS = 4_096;

export interface SignOnKeys {
  readonly audiences: readonly string[];
  readonly keys: readonly KeyObject[];
}

export interface SignOnClaims {
  readonly aud: string;
  readonly sub: string;
  readonly resource?: string;
  readonly jti: string;
  readonly iat: number;
  readonly exp: number;
}

export function parseSignOnKeys(text: string): SignOnKeys {
  const { audiences, keys } = JSON.parse(text) as { audiences: string[]; keys: { x: string }[] };
  if (!Array.isArray(audiences)) throw new Error('no audiences');
  return {
    audiences,
    keys: keys.map(({ x }) => createPublicKey({ key: { kty: 'OKP', crv: 'Ed25519', x }, format: 'jwk' })),
  };
}

/** Ignores the header, so that a token chooses neither algorithm nor key. These keys sign nothing else. */
export function verifySignOnToken(token: unknown, { audiences, keys }: SignOnKeys, nowMs: number): SignOnClaims {
  const text = typeof token === 'string' && token.length <= MAX_TOKEN_CHARACTERS ? token : '';
  const [, signed, payload = '', signature = ''] = /^([\w-]+\.([\w-]+))\.([\w-]{86})$/.exec(text) ?? [];
  if (signed === undefined) throw failure('sign_on_invalid', 'The sign-on token is missing or malformed.');
  if (!keys.some((key) => verify(null, Buffer.from(signed), key, Buffer.from(signature, 'base64url'))))
    throw failure('sign_on_invalid', 'The sign-on token was not signed with any of this host’s sign-on keys.');
  const claims = JSON.parse(Buffer.from(payload, 'base64url').toString()) as SignOnClaims;
  if (!audiences.includes(claims.aud))
    throw failure('sign_on_wrong_audience', `This host does not accept sign-on tokens for ${claims.aud}.`);
  if (nowMs >= claims.iat * 1_000 - LEEWAY_MS && nowMs < claims.exp * 1_000 + LEEWAY_MS) return claims;
  const age = Math.round(nowMs / 1_000 - claims.iat);
  const when = age < 0 ? `${-age} seconds in the future` : `${age} seconds ago`;
  throw failure('sign_on_expired', `By this host’s clock, the sign-on token was issued ${when}.`);
}
