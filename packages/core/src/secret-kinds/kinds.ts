/**
 * Builds the list of secret kinds, such as shared token and signing key, by joining each kind's profile (plain data)
 * with its rotation rules. `kind.ts` defines the interface.
 */
import { encryptionRules } from './encryption-key/rules.ts';
import type { KindRules, SecretKind } from './kind.ts';
import { chooseProfile, type KindFacts, profiles, type SecretKindName } from './profiles.ts';
import { tokenRules } from './sent-token/rules.ts';
import { signingRules } from './signing-key/rules.ts';

const rulesOf: Readonly<Record<SecretKindName, KindRules>> = {
  shared_token: tokenRules,
  signing_key: signingRules,
  encryption_key: encryptionRules,
  // A fixed value never rotates, but its plan still lists the hosts that use it.
  fixed: tokenRules,
  issued: tokenRules,
  issued_by_hand: tokenRules,
};

export const secretKinds: readonly SecretKind[] = profiles.map((profile) => ({ ...profile, ...rulesOf[profile.name] }));

/** Returns the profile and rotation rules of a secret. `chooseProfile` makes the choice. */
export function chooseKind(facts: KindFacts): SecretKind {
  return secretKinds[profiles.indexOf(chooseProfile(facts))] as SecretKind;
}
