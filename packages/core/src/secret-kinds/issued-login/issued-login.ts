/**
 * A credential that another system checks, such as a database. It rotates like a sent token, and an issuer on one of
 * the hosts creates, tests, watches and ends each version in that system. This folder has the rules, and the hub's
 * `issued-login` folders apply them.
 */
import type { SecretKind } from '../kind.ts';
import { sentToken, vendorKey } from '../sent-token/sent-token.ts';

export const issuedLogin: SecretKind<'issued'> = {
  ...sentToken,
  name: 'issued',
  words: { ...sentToken.words, label: 'from an issuer' },
  source: 'issuer',
  isCheckedElsewhere: true,
};

/** Its issuer only tests and watches the versions, which a person creates. */
export const loginByHand: SecretKind<'issued_by_hand'> = { ...vendorKey, isCheckedElsewhere: true };
