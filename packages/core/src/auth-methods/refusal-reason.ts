/** Explains a refusal to operators, after it was decided. The sender never sees the reason. */
import type { HostStatus } from '../pins/pin.ts';
import type { judgeClientCertificate } from './client-certificate.ts';

export const refusalReasons = [
  'host_not_joined',
  'host_suspended',
  'host_evicted',
  'token_disabled',
  'certificate_expired',
  'certificate_revoked',
  'authority_removed',
  'auth_method_denied',
  'invalid_credential',
] as const;
export type RefusalReason = (typeof refusalReasons)[number];

export interface RefusalFacts {
  readonly status: HostStatus;
  /** The request contained a disabled version of a shared token. */
  readonly hasDisabledToken: boolean;
  /** `null`: the sender presented no certificate of this hub. */
  readonly certificate: ReturnType<typeof judgeClientCertificate> | null;
  /** The rules deny every auth method that the request tried. */
  readonly isDenied: boolean;
}

/** If several reasons apply, returns the one to fix first. */
export function explainRefusal({ status, hasDisabledToken, certificate, isDenied }: RefusalFacts): RefusalReason {
  if (status === 'invited') return 'host_not_joined';
  if (status === 'suspended') return 'host_suspended';
  if (status !== 'active') return 'host_evicted';
  if (hasDisabledToken) return 'token_disabled';
  if (certificate === 'expired') return 'certificate_expired';
  if (certificate === 'revoked') return 'certificate_revoked';
  if (certificate === 'authority_removed') return certificate;
  return isDenied ? 'auth_method_denied' : 'invalid_credential';
}
