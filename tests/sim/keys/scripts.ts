/** The scripts of the scenarios `keys` and `key-absences`. */
import { isRotating } from '../restarts/operator.ts';
import type { Site } from '../restarts/site.ts';
import type { Cue, Script } from '../scripts/script.ts';
import { rollBack, rotate } from './scenario.ts';
import { ENCRYPTS, SIGNS } from './secrets.ts';

function begin(secret: string, reason: 'planned' | 'leak'): Cue<Site> {
  return { until: (site) => isRotating(site, secret), act: (site) => rotate(site, secret, reason) };
}

function rollBackAfterSwitch(secret: string): Cue<Site> {
  return {
    until: `${secret} was rolled back after its switch`,
    when: ({ world }) => world.snapshot.tokenRotations.get(secret)?.phase === 'observe',
    act: (site) => rollBack(site, secret),
  };
}

function reach(secret: string, ...phases: readonly string[]): Cue<Site> {
  return { until: ({ world }) => phases.includes(world.snapshot.tokenRotations.get(secret)?.phase ?? '') };
}

function rollBackAfterEnd(secret: string): Cue<Site> {
  return {
    until: `${secret} was rolled back after its end`,
    when: ({ world }) => world.snapshot.tokenRotations.get(secret)?.phase === 'done',
    act: (site) => rollBack(site, secret),
  };
}

export const keyScripts: readonly Script<Site>[] = [
  {
    name: 'rollbacks',
    cues: [
      begin(ENCRYPTS, 'planned'),
      begin(SIGNS, 'planned'),
      rollBackAfterSwitch(ENCRYPTS),
      rollBackAfterSwitch(SIGNS),
    ],
  },
  {
    name: 'late-rollbacks',
    choices: { reencryptions: ['succeeded'] },
    cues: [
      begin(ENCRYPTS, 'planned'),
      begin(SIGNS, 'planned'),
      reach(ENCRYPTS, 'observe'),
      reach(ENCRYPTS, 'disable', 'done'),
      rollBackAfterEnd(ENCRYPTS),
      rollBackAfterEnd(SIGNS),
    ],
  },
  {
    name: 'reencryptions',
    choices: { reencryptions: ['failed', 'missed data', 'succeeded'] },
    cues: [
      begin(ENCRYPTS, 'leak'),
      begin(SIGNS, 'planned'),
      { until: 'a re-encryption failed' },
      { until: 'a re-encryption missed data' },
    ],
    events: ['data began to rotate: leak', 'restarts, planned: done'],
  },
];

/** The seed's number chooses the story of `key-absences`, so these scripts have no cues. */
export const keyAbsenceScripts: readonly Script<Site>[] = [
  {
    // Each instance restarts three times, one at a time, and must stay up for its whole start timeout.
    name: 'many-restarts',
    choices: { handovers: ['closes'], budget: '1', instances: 12 },
    events: ['a story took over 15 minutes'],
  },
];
