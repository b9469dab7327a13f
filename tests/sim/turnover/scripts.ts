/** The scripts of the scenario `turnover`. */
import type { Script } from '../scripts/script.ts';

export const turnoverScripts: readonly Script[] = [
  {
    name: 'outages',
    choices: { hasOutages: true },
    events: ['a partition paused expiry', 'the hub was down for longer than the expiry'],
  },
  { name: 'leaving', choices: { hasOutages: false, vanishing: 0 }, events: ['a host left'] },
  { name: 'vanishing', choices: { hasOutages: false, vanishing: 0.5 }, events: ['a host vanished'] },
];
