/** The kinds of secrets, and which one a secret has. */
import type { Use } from '../uses/declaration.ts';
import { encryptionKey } from './encryption-key/encryption-key.ts';
import { fixedValue } from './fixed-value/fixed-value.ts';
import { issuedLogin, loginByHand } from './issued-login/issued-login.ts';
import type { SecretKind } from './kind.ts';
import { sentToken, vendorKey } from './sent-token/sent-token.ts';
import { signingKey } from './signing-key/signing-key.ts';

export type SecretKindName = 'shared_token' | 'signing_key' | 'encryption_key' | 'fixed' | 'issued' | 'issued_by_hand';

const byUse: Readonly<Record<Use, SecretKind<SecretKindName>>> = {
  sent: sentToken,
  signs: signingKey,
  encrypts: encryptionKey,
  fixed: fixedValue,
};

/** One for each name. `loginByHand` shares its name with `vendorKey`. */
const secretKinds = [...Object.values(byUse), issuedLogin, vendorKey];

export const secretKindNames: readonly SecretKindName[] = secretKinds.map(({ name }) => name);

export interface KindFacts {
  readonly use?: Use | undefined;
  /** Who creates the versions of a secret that has an issuer. */
  readonly issuedBy?: 'issuer' | 'operator' | undefined;
  /** It has an expiry date or named fields, so a random value cannot replace it. */
  readonly isFromVendor?: boolean;
}

/** With only a declaration, this is the kind of its use. */
export function chooseKind({ use = 'sent', issuedBy, isFromVendor }: KindFacts): SecretKind<SecretKindName> {
  if (issuedBy !== undefined) return issuedBy === 'issuer' ? issuedLogin : loginByHand;
  if (use === 'sent' && isFromVendor === true) return vendorKey;
  // A later hub may answer with a use that this release does not know.
  return byUse[use] ?? sentToken;
}

/** `undefined` for the hub's own credentials, such as the master key. */
export function findKindNamed(name: string | null | undefined): SecretKind<SecretKindName> | undefined {
  return secretKinds.find((kind) => kind.name === name);
}
