/** The scripts of the scenario `restores`. */
import type { Script } from '../scripts/script.ts';

export const restoreScripts: readonly Script[] = [
  {
    name: 'lost-step',
    choices: { damage: 'restore', steps: { kept: 0, lost: 1 } },
    events: ['fault: a restore with the trust record'],
  },
  {
    name: 'lost-record',
    choices: { damage: 'restore without the trust record', steps: { kept: 0, lost: 3 } },
    events: ['fault: a restore without the trust record', 'a restored hub adopted tokens'],
  },
  {
    name: 'replayed-row',
    choices: { damage: 'replayed row', steps: { kept: 0, lost: 1 } },
    events: ['a row was replayed'],
  },
];
