/**
 * The rotation rules for an encryption key (`--use encrypts`). The old version is disabled when every program has
 * re-encrypted its data, and never merely because a deadline has passed. `uses/key-gate.ts` enforces that.
 *
 * A rotation cannot start unless the secret declares a key list, through which programs receive both versions, and at
 * least one program that is not excluded has the `--reencrypt` and `--verify` commands.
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
  // Any copy of the retiring version restarts the wait, even one in a file. A job may have encrypted with it, and a
  // restart is cheap, because it only repeats `--verify`.
  ending: endKey({ mayHaveWritten: () => true, advance: nextTurn, findBlockers: awaitReencryption }),
};
