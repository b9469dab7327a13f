/** A value that Rollcall delivers to programs, and never rotates. */
import type { KindProfile, Unsupported } from '../profile.ts';
import { sentToken } from '../sent-token/profile.ts';

const neverChanges: Unsupported = { code: 'secret_fixed', reason: 'its use is declared as fixed' };

export const fixedValue: KindProfile<'fixed'> = {
  ...sentToken,
  name: 'fixed',
  words: { ...sentToken.words, label: 'fixed value', meaning: 'it must never change', note: 'never rotated' },
  unsupported: {
    rotate: neverChanges,
    rehearse: neverChanges,
    schedule: neverChanges,
    roll_back: neverChanges,
    leak: neverChanges,
    host_loss: neverChanges,
  },
  source: 'nobody',
  isSent: false,
  keepsVersions: true,
};
