/** Checks a JWT rule before a pool stores it. */
import { createPublicKey, X509Certificate } from 'node:crypto';
import { RollcallError } from '@rollcall/core/errors';
import { findRuleProblem } from '@rollcall/core/jwt';
import type { JwtRule } from '@rollcall/protocol';
import { isSafeKeyUrl } from './platform-keys.ts';

/** Throws `jwt_rule_invalid`. Does not contact the issuer, which may not exist yet. */
export function assertJwtRule(rule: JwtRule): void {
  const reason =
    rule.issuer === '' || rule.audience === ''
      ? 'issuer and audience must not be empty'
      : (findRuleProblem(rule) ?? findKeyProblem(rule));
  if (reason !== undefined) throw new RollcallError('jwt_rule_invalid', { reason });
}

function findKeyProblem({ issuer, jwks, jwksUrl, issuerCa }: JwtRule): string | undefined {
  if (jwks !== undefined) {
    if (jwksUrl !== undefined || issuerCa !== undefined)
      return '--jwks-file cannot be combined with --jwks-url or --issuer-ca-file';
    return isPublicKeySet(jwks) ? undefined : '--jwks-file must be a JSON Web Key Set with only public keys';
  }
  if (!isSafeKeyUrl(jwksUrl ?? issuer)) return 'the hub fetches keys only from an https:// URL without a password';
  return issuerCa === undefined || isCertificate(issuerCa)
    ? undefined
    : '--issuer-ca-file must contain only PEM certificates';
}

function isPublicKeySet(text: string): boolean {
  try {
    const { keys } = JSON.parse(text) as { keys: Record<string, string>[] };
    return keys.length > 0 && keys.every((key) => !('d' in key) && createPublicKey({ key, format: 'jwk' }));
  } catch {
    return false;
  }
}

function isCertificate(pem: string): boolean {
  try {
    return new X509Certificate(pem).raw.length > 0 && !pem.includes('PRIVATE KEY');
  } catch {
    return false;
  }
}
