/** Sign-on tokens, which let one user sign in at one host, and the key file with which that host verifies them. */
import { encodeBase64url, utf8 } from '../bytes.ts';
import { canonicalJson, type JsonObject } from '../json.ts';
import { deriveSsoSeed, type MasterVersion } from '../keys/derivation.ts';
import { importEd25519Seed, signEd25519 } from '../keys/ed25519.ts';

export const SIGN_ON_LIFETIME_MS = 60_000;

interface Target {
  readonly host: string;
  readonly incarnation: number;
}

export interface SignOnGrant extends Target {
  /** The name of the operator that asked for the token. */
  readonly operator: string;
  readonly user: string;
  readonly resource?: string | undefined;
  readonly id: string;
  readonly nowMs: number;
}

export interface SignOnKey {
  /** The version of the master key. */
  readonly version: number;
  readonly publicKey: Uint8Array;
}

/** Returns a JWT that is signed with Ed25519 (RFC 8037). */
export function createSignOnToken(
  { version, master }: MasterVersion,
  grant: SignOnGrant,
): { readonly token: string; readonly expiresAtMs: number } {
  const { operator, user, resource, id, nowMs } = grant;
  const iat = Math.floor(nowMs / 1_000);
  const exp = iat + SIGN_ON_LIFETIME_MS / 1_000;
  const header = encodePart({ alg: 'EdDSA', kid: String(version), typ: 'JWT' });
  const claims = { aud: audienceOf(grant, operator), sub: user, jti: id, iat, exp };
  const signed = `${header}.${encodePart(resource === undefined ? claims : { ...claims, resource })}`;
  const signature = signEd25519(importEd25519Seed(deriveSsoSeed(master)), utf8(signed));
  return { token: `${signed}.${encodeBase64url(signature)}`, expiresAtMs: exp * 1_000 };
}

/** A JWK set, with the audiences that the host accepts as an additional member. */
export function encodeSignOnKeys(target: Target, operators: readonly string[], keys: readonly SignOnKey[]): string {
  return canonicalJson({
    audiences: operators.map((operator) => audienceOf(target, operator)),
    keys: keys.map(({ version, publicKey }) => ({
      kty: 'OKP',
      crv: 'Ed25519',
      alg: 'EdDSA',
      use: 'sig',
      kid: String(version),
      x: encodeBase64url(publicKey),
    })),
  });
}

/** All three are in the audience, so that any JWT library checks them. None of them can contain a colon. */
function audienceOf({ host, incarnation }: Target, operator: string): string {
  return `rollcall:sign-on:${host}:${incarnation}:${operator}`;
}

function encodePart(json: JsonObject): string {
  return encodeBase64url(utf8(canonicalJson(json)));
}
