/** Deliberate bugs in the samples of the rotation job. */
import type { Bug } from './bug.ts';

export const sampleBugs: readonly Bug[] = [
  {
    name: 'sample-lacks-unchanged-hosts',
    description: 'a round judges only the hosts that have changed',
    file: 'hub/dist/secrets/rotation/samples.js',
    from: '...unchanged,',
    to: '...(BUG() ? [] : unchanged),',
    breaks: 'sample',
    scenario: 'turnover',
    script: 'leaving',
  },
];
