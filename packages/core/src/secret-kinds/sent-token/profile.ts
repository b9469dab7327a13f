import type { KindProfile, Unsupported } from '../profile.ts';

/** A token or password that callers send and services check. */
export const sentToken: KindProfile<'shared_token'> = {
  name: 'shared_token',
  words: {
    label: 'shared token',
    meaning: 'programs send it, like a token or password',
    acceptedUntil: 'callers stop sending it',
    wait: (span) => `the quiet window of ${span}`,
  },
  takes: ['expires'],
  unsupported: {},

  source: 'hub',
  defaultFormat: 'rcf',

  isSent: true,
  isCheckedElsewhere: false,
  keepsVersions: false,
  locksData: false,
  isAlwaysStrict: false,
};

const BY_HAND = 'an operator must create and revoke each version';
const needsPerson: Readonly<Record<'rehearse' | 'schedule', Unsupported>> = {
  rehearse: { code: 'issuer_not_rehearsed', reason: BY_HAND },
  schedule: { code: 'not_supported', reason: BY_HAND },
};

/** A token whose versions an operator gets from its vendor. */
export const vendorKey: KindProfile<'issued_by_hand'> = {
  ...sentToken,
  name: 'issued_by_hand',
  words: { ...sentToken.words, label: 'issued by hand' },
  unsupported: needsPerson,
  source: 'operator',
};
