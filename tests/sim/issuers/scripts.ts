/** The scripts of the scenario `issuers`. Together they play every episode. */
import type { Script } from '../scripts/script.ts';
import {
  leakDuringRun,
  leakWhileVendorIsDown,
  outage,
  powerCutDuringCreate,
  restoreOfHub,
  rollback,
  scheduleDuringRehearsal,
  scheduleWithoutIssuer,
} from './episodes.ts';

const NO_RANDOM_FAULTS = { faultPerStep: 0 } as const;

export const issuerScripts: readonly Script[] = [
  {
    name: 'rollback-and-leak',
    choices: { episodes: [rollback, leakWhileVendorIsDown], outageOf: 'vendor', deadlineSlackMs: 5_000 },
    events: [
      'issued, planned: rolled_back',
      'issued, leak: done',
      'the vendor was down',
      'a value arrived after its deadline',
    ],
  },
  {
    name: 'stray-key',
    knobs: NO_RANDOM_FAULTS,
    choices: { episodes: [powerCutDuringCreate, leakDuringRun], hasStrayKey: true },
    events: ['the hub named a key that was made by hand', 'the issuer lost power while it created a key'],
  },
  {
    name: 'schedules',
    knobs: NO_RANDOM_FAULTS,
    choices: { episodes: [scheduleWithoutIssuer, scheduleDuringRehearsal], work: 'rehearsal' },
    events: [
      'a due run showed issuer_unavailable',
      'a schedule started a rehearsal',
      'a schedule started a rotation',
      'issued, rehearsal: rolled_back',
    ],
  },
  {
    name: 'restore-and-outage',
    choices: { episodes: [restoreOfHub, outage], steps: { kept: 0, lost: 3 }, outageOf: 'store', work: 'rehearsal' },
    events: ['operator: token adopt', 'the store was down', 'a due run showed rotation_running'],
  },
];
