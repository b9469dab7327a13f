/** Deliberate bugs in the restart engine, as it runs connected units. */
import type { Bug } from './bug.ts';

const inSteps = { scenario: 'units', file: 'restarts/dist/engine/steps.js' };

export const unitBugs: readonly Bug[] = [
  {
    name: 'tied-units-untested',
    description: 'the health test ignores the units that systemd restarts together with the connected one',
    file: 'restarts/dist/engine/health.js',
    from: 'const tied = testTiedUnits(progress, expected, observation, timings);',
    to: "const tied = expected.tied && BUG() ? { is: 'ready' } : testTiedUnits(progress, expected, observation, timings);",
    breaks: 'restart budget',
    scenario: 'units',
    script: 'broken-tied-unit',
  },
  {
    name: 'restart-before-hold',
    description: 'a unit restarts as soon as its front answers, although requests are still running',
    from: 'front === undefined || front.drained === facts.invocation',
    to: 'front === undefined || front.drained === facts.invocation || BUG()',
    breaks: 'held requests',
    ...inSteps,
  },
  {
    name: 'failed-reload-restarts',
    description: 'a reload that fails leads to a restart with the broken configuration',
    from: 'facts.hasReloadFailed && !isRollback && !goal.isUrgent',
    to: 'facts.hasReloadFailed && !isRollback && !goal.isUrgent && !BUG()',
    breaks: 'failed reload',
    script: 'reloads',
    ...inSteps,
  },
  {
    name: 'failed-drain-restarts',
    description: 'a unit restarts although its drain command has failed',
    from: "result?.is === 'failed' && !goal.isUrgent && hasProcess(facts)",
    to: "result?.is === 'failed' && !goal.isUrgent && hasProcess(facts) && !BUG()",
    breaks: 'drain',
    script: 'commands',
    ...inSteps,
  },
  {
    name: 'deadline-spares-failed-reload',
    description: "a leak's deadline does not restart a program whose reload has failed",
    from: 'const restartInstead =',
    to: "if (observation.facts.hasReloadFailed && BUG()) return { is: 'failed', of: 'reload', cause: RELOAD_FAILED }; const restartInstead =",
    breaks: 'leak deadline',
    script: 'leak-past-failed-reload',
    ...inSteps,
  },
];
