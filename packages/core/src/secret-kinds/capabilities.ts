/** What each kind of credential supports: the kinds of secrets, and the hub's own credentials. */
import { RollcallError } from '../errors.ts';
import type { Capability, KindProfile, Unsupported } from './profile.ts';
import { findProfileNamed, type SecretKindName, secretKindNames } from './profiles.ts';

const ownKinds = ['master_key', 'authority', 'auth_method'] as const;
type OwnKind = (typeof ownKinds)[number];

export type CredentialKind = SecretKindName | OwnKind;
export const credentialKinds: readonly CredentialKind[] = [...secretKindNames, ...ownKinds];

export const capabilities: readonly Capability[] = [
  'plan',
  'rotate',
  'rehearse',
  'schedule',
  'roll_back',
  'leak',
  'restore',
  'host_loss',
  'delete',
];

const unsupportedOfOwn: Readonly<Record<OwnKind, KindProfile['unsupported']>> = {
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
  return (findProfileNamed(kind)?.unsupported ?? unsupportedOfOwn[kind as OwnKind])[capability];
}

export function assertCapable(kind: CredentialKind, capability: Capability, secret?: string): void {
  const found = whyUnsupported(kind, capability);
  if (found === undefined) return;
  throw new RollcallError(found.code, {
    cause: found.reason,
    ...(found.code === 'secret_fixed' && secret !== undefined && { secret }),
  });
}
