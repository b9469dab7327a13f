/** The kinds of secrets, and which one a secret has. */
import { encryptionKey } from './encryption-key/profile.ts';
import { fixedValue } from './fixed-value/profile.ts';
import { issuedLogin, loginByHand } from './issued-login/profile.ts';
import type { KindProfile } from './profile.ts';
import { sentToken, vendorKey } from './sent-token/profile.ts';
import { signingKey } from './signing-key/profile.ts';

export type SecretKindName = 'shared_token' | 'signing_key' | 'encryption_key' | 'fixed' | 'issued' | 'issued_by_hand';

type Profile = KindProfile<SecretKindName>;

/** The values of `--use`. */
export const uses = ['sent', 'signs', 'encrypts', 'fixed'] as const;
export type Use = (typeof uses)[number];

const byUse: Readonly<Record<Use, Profile>> = {
  sent: sentToken,
  signs: signingKey,
  encrypts: encryptionKey,
  fixed: fixedValue,
};

export const profiles: readonly Profile[] = [...Object.values(byUse), issuedLogin, vendorKey, loginByHand];

export const secretKindNames: readonly SecretKindName[] = [...new Set(profiles.map(({ name }) => name))];

export interface KindFacts {
  readonly use?: Use | undefined;
  /** Who creates the versions of a secret that has an issuer. */
  readonly issuedBy?: 'issuer' | 'operator' | undefined;
  /** It has an expiry date or named fields, so a random value cannot replace it. */
  readonly isFromVendor?: boolean;
}

/** With only a declaration, this is the profile of its use. */
export function chooseProfile({ use = 'sent', issuedBy, isFromVendor }: KindFacts): Profile {
  if (issuedBy !== undefined) return issuedBy === 'issuer' ? issuedLogin : loginByHand;
  if (use === 'sent' && isFromVendor === true) return vendorKey;
  // A later hub may answer with a use that this release does not know.
  return byUse[use] ?? sentToken;
}

/** `undefined` for the hub's own credentials, such as the master key. */
export function findProfileNamed(name: string | null | undefined): Profile | undefined {
  return profiles.find((profile) => profile.name === name);
}

/** Such as "signs or encrypts". */
export function nameUsesTaking(field: Profile['takes'][number]): string {
  return uses.filter((use) => byUse[use].takes.includes(field)).join(' or ');
}
