import { expect, it } from 'vitest';
import { explainRefusal, type RefusalFacts, type RefusalReason } from './refusal-reason.ts';

it.each<[Partial<RefusalFacts>, RefusalReason]>([
  [{}, 'invalid_credential'],
  [{ certificate: 'valid' }, 'invalid_credential'],
  [{ isDenied: true }, 'auth_method_denied'],
  // The host fell back to a denied token because its certificate failed.
  [{ certificate: 'expired', isDenied: true }, 'certificate_expired'],
  [{ certificate: 'revoked' }, 'certificate_revoked'],
  [{ certificate: 'authority_removed' }, 'authority_removed'],
  [{ hasDisabledToken: true, certificate: 'expired' }, 'token_disabled'],
  [{ status: 'invited' }, 'host_not_joined'],
  [{ status: 'suspended', certificate: 'revoked', hasDisabledToken: true }, 'host_suspended'],
  [{ status: 'evicted', certificate: 'revoked' }, 'host_evicted'],
])('%j: %s', (facts, reason) => {
  const wrongToken = { status: 'active', hasDisabledToken: false, certificate: null, isDenied: false } as const;
  expect(explainRefusal({ ...wrongToken, ...facts })).toBe(reason);
});
