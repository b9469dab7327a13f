import type { KindProfile } from '../profile.ts';

/** A key that signs sessions or messages. */
export const signingKey: KindProfile<'signing_key'> = {
  name: 'signing_key',
  words: {
    label: 'signing key',
    meaning: 'it signs sessions, cookies or messages',
    acceptedUntil: 'its signatures have expired',
    wait: (span) => `the signatures’ lifetime of ${span}`,
  },
  takes: ['lifetime', 'list'],
  unsupported: {
    rehearse: {
      code: 'not_supported',
      reason: 'signatures made with the trial key would still be in use after the rehearsal',
    },
  },

  source: 'hub',
  defaultFormat: 'keep',

  isSent: false,
  isCheckedElsewhere: false,
  keepsVersions: false,
  locksData: false,
  isAlwaysStrict: true,
};
