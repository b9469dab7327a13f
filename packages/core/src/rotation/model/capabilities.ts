/** What each kind of credential supports. A kind lacks a capability only for a reason in its nature. */
import { type ErrorCode, RollcallError } from '../../errors.ts';

export const credentialKinds = [
  'shared_token',
  'signing_key',
  'encryption_key',
  'fixed',
  'issued',
  'issued_by_hand',
  'master_key',
  'authority',
  'auth_method',
] as const;
export type CredentialKind = (typeof credentialKinds)[number];

export const capabilities = [
  'plan',
  'rotate',
  'rehearse',
  'schedule',
  'roll_back',
  'leak',
  'restore',
  'host_loss',
  'delete',
] as const;
export type Capability = (typeof capabilities)[number];

export interface Unsupported {
  readonly code: ErrorCode;
  readonly reason: string;
}

const neverChanges: Unsupported = { code: 'secret_fixed', reason: 'its use is declared as fixed' };

const unsupported: Readonly<Record<CredentialKind, Partial<Record<Capability, Unsupported>>>> = {
  shared_token: {},
  signing_key: {
    rehearse: { code: 'not_supported', reason: 'signatures of the trial key would outlast the rehearsal' },
  },
  encryption_key: {
    rehearse: { code: 'not_supported', reason: 'data under the trial key would outlast the rehearsal' },
  },
  fixed: {
    rotate: neverChanges,
    rehearse: neverChanges,
    schedule: neverChanges,
    roll_back: neverChanges,
    leak: neverChanges,
    host_loss: neverChanges,
  },
  issued: {},
  issued_by_hand: {
    rehearse: { code: 'issuer_not_rehearsed', reason: 'a person must create and revoke each version' },
    schedule: { code: 'not_supported', reason: 'a person must create and revoke each version' },
  },
  master_key: {
    rehearse: { code: 'no_rehearsal', reason: 'hosts never return to an older master key' },
    roll_back: { code: 'no_rollback', reason: 'hosts never return to an older master key' },
  },
  authority: {
    rehearse: { code: 'no_rehearsal', reason: 'the offline root must sign each intermediate' },
    schedule: { code: 'not_supported', reason: 'the offline root must sign each intermediate' },
    delete: { code: 'not_supported', reason: 'all certificates depend on the authority' },
  },
  auth_method: {
    rehearse: { code: 'no_rehearsal', reason: 'an auth method has no versions, and is disabled only once' },
    schedule: { code: 'not_supported', reason: 'an auth method has no versions, and is disabled only once' },
    delete: { code: 'not_supported', reason: 'an auth method has no stored value' },
  },
};

/** Returns `undefined` if the kind has the capability. */
export function whyUnsupported(kind: CredentialKind, capability: Capability): Unsupported | undefined {
  return unsupported[kind][capability];
}

export function assertCapable(kind: CredentialKind, capability: Capability, secret?: string): void {
  const found = whyUnsupported(kind, capability);
  if (found === undefined) return;
  throw new RollcallError(found.code, {
    cause: found.reason,
    ...(kind === 'fixed' && secret !== undefined && { secret }),
  });
}
