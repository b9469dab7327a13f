/**
 * The old version of an encryption key ends when each program has re-encrypted its data, and never at a deadline:
 * `uses/key-gate.ts` has that rule.
 */
import { everyHostSearchedFor } from '../../rotation/requirements/token-requirements.ts';
import { endKey } from '../keys/key-ending.ts';
import { findKeyItems, findMissingLists } from '../keys/key-items.ts';
import { predictKeyBlockers, requireOfKey, SEARCHED_IN, withoutLists } from '../keys/key-requirements.ts';
import type { KindRules } from '../kind.ts';
import { awaitReencryption, findUncoveredData, listReencrypters, nextTurn } from './reencrypt-in-turns.ts';

const requirements = requireOfKey(everyHostSearchedFor(withoutLists));

export const encryptionRules: KindRules = {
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
      evaluateFiles: (files) => [...findMissingLists(files), ...findUncoveredData(files)],
    }),
  // Any copy counts. A job may have used one in a file, and that only costs another `--verify`.
  ending: endKey({ mayHaveWritten: () => true, advance: nextTurn, findBlockers: awaitReencryption }),
};
