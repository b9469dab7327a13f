/**
 * Signs and verifies JWT-SVIDs with the keys of the intermediates. The signed text starts with `ey` and DER starts with
 * 0x30, so the signature of a JWT is never that of a certificate or a CRL.
 */
import { createPublicKey, hash, type KeyObject, verify } from 'node:crypto';
import { concatBytes, decodeBase64url, encodeBase64url, utf8 } from '@rollcall/core/bytes';
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import * as decode from '@rollcall/core/internal/decode';
import { parseJson } from '@rollcall/core/json';
import { readElements, tags } from './der-elements.ts';
import type { AsyncSigner } from './signer.ts';

export interface JwtClaims {
  readonly iss: string;
  /** The SPIFFE id. */
  readonly sub: string;
  readonly aud: string;
  readonly iat: number;
  readonly exp: number;
  readonly rollcall_host: string;
  /** The serial of the host's certificate for the same identity. Revoking that certificate revokes the JWT. */
  readonly rollcall_serial: string;
}

export interface JwtKey {
  readonly jwk: { kty: 'EC'; crv: string; x: string; y: string; kid: string; alg: string };
  readonly publicKey: KeyObject;
  readonly bits: 256 | 384;
  /** The only header that a JWT of this key has, so a token cannot choose its algorithm. */
  readonly header: string;
}

export const JWT_MAX_CHARACTERS = 4_096;

export function toJwtKey(spkiDer: Uint8Array): JwtKey {
  const publicKey = createPublicKey({ key: Buffer.from(spkiDer), format: 'der', type: 'spki' });
  const { crv = '', x = '', y = '' } = publicKey.export({ format: 'jwk' });
  const bits = crv === 'P-384' ? 384 : 256;
  const alg = `ES${bits}`;
  const kid = hash('sha256', spkiDer, 'hex');
  return { jwk: { kty: 'EC', crv, x, y, kid, alg }, publicKey, bits, header: encode({ alg, kid, typ: 'JWT' }) };
}

/** SPIFFE bundles need `jwt-svid`, and most other verifiers skip a key unless it has `sig`. */
export function toJwks<const Use extends 'sig' | 'jwt-svid'>(
  keys: readonly JwtKey[],
  use: Use,
): { keys: (JwtKey['jwk'] & { use: Use })[] } {
  return { keys: keys.map(({ jwk }) => ({ ...jwk, use })) };
}

export async function signJwt(key: JwtKey, signer: AsyncSigner, claims: JwtClaims): Promise<string> {
  const signed = `${key.header}.${encode(claims)}`;
  const refuse = () => new RollcallError('unusable_authority', { reason: 'malformed_signature' });
  const [pair] = readElements(await signer.sign(utf8(signed)), [tags.sequence], refuse);
  const size = key.bits / 8;
  // RFC 7518 §3.4: both numbers at a fixed width.
  const numbers = readElements(pair.content, [tags.integer, tags.integer], refuse).map(({ content }) =>
    concatBytes(new Uint8Array(size), content).subarray(-size),
  );
  return `${signed}.${encodeBase64url(concatBytes(...numbers))}`;
}

/** Returns the claims if one of the keys has signed them. The caller checks audience, expiry and revocation. */
export function verifyJwtSignature(token: string, keys: readonly JwtKey[]): JwtClaims | undefined {
  if (token.length > JWT_MAX_CHARACTERS) return undefined;
  const [header, payload = '', encoded = '', ...more] = token.split('.');
  const key = keys.find((known) => known.header === header);
  const signature = decodeBase64url(encoded);
  if (key === undefined || signature?.length !== key.bits / 4 || more.length > 0) return undefined;
  const verifier = { key: key.publicKey, dsaEncoding: 'ieee-p1363' } as const;
  if (!verify(`sha${key.bits}`, utf8(`${header}.${payload}`), verifier, signature)) return undefined;
  try {
    return jwtClaims(parseJson(Buffer.from(payload, 'base64url')), 'claims');
  } catch (error) {
    if (isRollcallError(error)) return undefined;
    throw error;
  }
}

const claim = decode.text(JWT_MAX_CHARACTERS);

const jwtClaims: decode.Decoder<JwtClaims> = decode.object({
  iss: claim,
  sub: claim,
  aud: claim,
  iat: decode.integer(),
  exp: decode.integer(),
  rollcall_host: claim,
  rollcall_serial: claim,
});

function encode(value: object): string {
  return encodeBase64url(utf8(JSON.stringify(value)));
}
