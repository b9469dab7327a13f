import { everyHostSearchedFor } from '../../rotation/requirements/token-requirements.ts';
import { endKey } from '../keys/key-ending.ts';
import { findKeyItems, findMissingLists } from '../keys/key-items.ts';
import { predictKeyBlockers, requireOfKey, SEARCHED_IN, withoutLists } from '../keys/key-requirements.ts';
import type { SecretKind } from '../kind.ts';
import { awaitReencryption, findUncoveredData, listReencrypters, nextTurn } from './reencrypt-in-turns.ts';

const requirements = requireOfKey(everyHostSearchedFor(withoutLists));

export const encryptionKey: SecretKind<'encryption_key'> = {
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
    rehearse: { code: 'not_supported', reason: 'data under the trial key would outlast the rehearsal' },
  },

  source: 'hub',
  defaultFormat: 'keep',

  plan: (facts) => ({
    blockers: predictKeyBlockers(facts),
    observeMs: 0,
    reencrypts: listReencrypters(facts.participants, []).map(({ host, service }) => `${host}/${service}`),
  }),
  whyNotStart({ excluded }, participants, { keyList }) {
    if (keyList === undefined) return 'key_list_missing';
    return listReencrypters(participants, excluded).length === 0 ? 'key_commands_missing' : undefined;
  },
  requirements: () => requirements,
  searchedIn: SEARCHED_IN,
  findUnverified: (claim, rotation, evidence) =>
    findKeyItems(claim, rotation, evidence, {
      watching: new Set(),
      judgeFiles: (files) => [...findMissingLists(files), ...findUncoveredData(files)],
    }),
  // Any copy counts. A job may have used one in a file, and that only costs another `--verify`.
  ending: endKey({ mayHaveWritten: () => true, advance: nextTurn, findBlockers: awaitReencryption }),

  isSent: false,
  isCheckedElsewhere: false,
  keepsVersions: true,
  locksData: true,
  isAlwaysStrict: true,
};
