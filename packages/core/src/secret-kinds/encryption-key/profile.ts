import type { KindProfile } from '../profile.ts';

/** A key that encrypts stored data. */
export const encryptionKey: KindProfile<'encryption_key'> = {
  name: 'encryption_key',
  words: {
    label: 'encryption key',
    meaning: 'it encrypts stored data',
    note: 'old versions stay until you destroy them',
    acceptedUntil: 'its data is re-encrypted',
    wait: () => 'the time to re-encrypt the data',
  },
  takes: ['list'],
  unsupported: {
    rehearse: { code: 'not_supported', reason: 'data encrypted with the trial key would remain after the rehearsal' },
  },

  source: 'hub',
  defaultFormat: 'keep',

  isSent: false,
  isCheckedElsewhere: false,
  keepsVersions: true,
  locksData: true,
  isAlwaysStrict: true,
};
