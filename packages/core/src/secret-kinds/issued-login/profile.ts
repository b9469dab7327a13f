/**
 * A credential that another system checks, such as a database. It rotates like a sent token, and an issuer on one of
 * the hosts creates, tests, watches and ends each version in that system. The other files here decide the issuer's
 * orders and judge its reports, and the hub's `issued-login` folders apply them.
 */
import type { KindProfile } from '../profile.ts';
import { sentToken, vendorKey } from '../sent-token/profile.ts';

export const issuedLogin: KindProfile<'issued'> = {
  ...sentToken,
  name: 'issued',
  words: { ...sentToken.words, label: 'from an issuer' },
  source: 'issuer',
  isCheckedElsewhere: true,
};

/** Its issuer only tests and watches the versions, which a person creates. */
export const loginByHand: KindProfile<'issued_by_hand'> = { ...vendorKey, isCheckedElsewhere: true };
