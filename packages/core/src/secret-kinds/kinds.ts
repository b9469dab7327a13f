/** Joins the profile of each kind with its rules. */
import { encryptionRules } from './encryption-key/rules.ts';
import type { KindRules, SecretKind } from './kind.ts';
import { chooseProfile, type KindFacts, profiles, type SecretKindName } from './profiles.ts';
import { tokenRules } from './sent-token/rules.ts';
import { signingRules } from './signing-key/rules.ts';

const rulesOf: Readonly<Record<SecretKindName, KindRules>> = {
  shared_token: tokenRules,
  signing_key: signingRules,
  encryption_key: encryptionRules,
  // It never rotates, but its plan says who has it.
  fixed: tokenRules,
  issued: tokenRules,
  issued_by_hand: tokenRules,
};

export const secretKinds: readonly SecretKind[] = profiles.map((profile) => ({ ...profile, ...rulesOf[profile.name] }));

export function chooseKind(facts: KindFacts): SecretKind {
  return secretKinds[profiles.indexOf(chooseProfile(facts))] as SecretKind;
}
