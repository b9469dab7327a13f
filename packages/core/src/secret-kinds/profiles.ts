/**
 * Lists the profiles of all kinds of secrets, and chooses the profile for a given secret. A profile describes a kind as
 * plain data, without its rotation rules. The choice depends on the use that an operator has declared with `--use`, and
 * on whether the secret has an issuer, the agent component that manages a database login or an API key.
 */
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
  /** Whether the secret has an expiry date or named fields, which means that a random value cannot replace it. */
  readonly isFromVendor?: boolean;
}

/**
 * Returns the profile of a secret. An issuer takes precedence over the declared use. The default use is `sent`, which
 * is a vendor's key if `isFromVendor` is set, and otherwise a shared token.
 */
export function chooseProfile({ use = 'sent', issuedBy, isFromVendor }: KindFacts): Profile {
  if (issuedBy !== undefined) return issuedBy === 'issuer' ? issuedLogin : loginByHand;
  if (use === 'sent' && isFromVendor === true) return vendorKey;
  // A newer hub may respond with a use that this release does not know.
  return byUse[use] ?? sentToken;
}

/**
 * Returns the first profile with this kind name, or `undefined` if there is none, as for the hub's own credentials such
 * as the master key.
 */
export function findProfileNamed(name: string | null | undefined): Profile | undefined {
  return profiles.find((profile) => profile.name === name);
}

/** Returns the uses whose declaration may contain `field`, as text for a message, such as "signs or encrypts". */
export function nameUsesTaking(field: Profile['takes'][number]): string {
  return uses.filter((use) => byUse[use].takes.includes(field)).join(' or ');
}
