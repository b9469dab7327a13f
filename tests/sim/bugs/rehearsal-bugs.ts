/** Deliberate bugs in rehearsals. */
import type { Bug } from './bug.ts';

const inRehearsal = { scenario: 'rehearsals', file: 'core/dist/rotation/steps/rehearsal.js' };

export const rehearsalBugs: readonly Bug[] = [
  {
    name: 'rollback-times-out',
    description: 'a rehearsal withdraws its version although a sleeping host still sends it',
    from: '!awaited.every(({ code }) => blindSpots.has(code))',
    to: '!awaited.every(({ code }) => blindSpots.has(code) || BUG())',
    breaks: 'containment',
    ...inRehearsal,
  },
  {
    name: 'timeout-advances',
    description: 'a blocked phase advances at its timeout, so callers switch before every verifier accepts both',
    from: 'next: rollback ?? next',
    to: 'next: (BUG(), next)',
    breaks: 'containment',
    ...inRehearsal,
  },
  {
    name: 'no-handover',
    description: 'a real rotation refuses the version of a rehearsal before callers have returned',
    from: 'if (!needsRecall(superseded))',
    to: 'if (!needsRecall(superseded) || BUG())',
    breaks: 'containment',
    ...inRehearsal,
    file: 'core/dist/rotation/steps/supersede.js',
  },
  {
    name: 'rehearsal-forgets-callers',
    description: 'the report leaves out the callers of services',
    from: '[...atListeners, ...behind]',
    to: '(BUG(), atListeners)',
    breaks: 'rehearsal',
    ...inRehearsal,
  },
];
