/** Deliberate bugs in the restart budget: in the hub, the agent and the wrapper. */
import type { Bug } from './bug.ts';

const inRestarts = { scenario: 'restarts', breaks: 'restart budget' };
const inPacing = { ...inRestarts, file: 'core/dist/rotation/pacing/restarts.js' };

export const restartBugs: readonly Bug[] = [
  {
    name: 'turn-ends-with-the-file',
    description: 'a turn ends when the token file is written, although the program is not back',
    file: 'agent/dist/run/wrapped-programs.js',
    from: "state: begins ? 'restarting' : state, isBehind,",
    to: "...(begins && BUG() ? { state: 'up', isBehind: false } : { state, isBehind }),",
    ...inRestarts,
  },
  {
    name: 'budget-for-each-secret',
    description: 'an instance that restarts for another secret uses no budget',
    from: 'down.push(other);',
    to: 'other.hasTurn && !other.secrets.some(({ isDue }, at) => isDue && own.secrets[at]?.isDue) && BUG() ? (healthy += 1) : down.push(other);',
    ...inPacing,
  },
  {
    name: 'failure-stops-nothing',
    description: 'a failed restart only uses the budget, so a larger budget lets the next instance fail too',
    from: "hasFailed(other) && own.state !== 'failed'",
    to: "hasFailed(other) && own.state !== 'failed' && !BUG()",
    ...inPacing,
  },
  {
    name: 'last-healthy-stops',
    description: 'the last healthy instance closes its port while the budget has room',
    from: "own.handover !== 'closes'",
    to: "own.handover !== 'closes' || BUG()",
    ...inPacing,
  },
  {
    name: 'deadline-skips-turns',
    description: 'any deadline lets all instances restart at once, however distant it is',
    from: '!oldTokenVerifies(rotation, doneAtMs)',
    to: '(rotation.terms.deadlineMs !== null && BUG())',
    ...inPacing,
  },
  {
    name: 'vanished-is-forgotten',
    description: 'the hub forgets a program that is no longer reported',
    file: 'core/dist/run/programs.js',
    from: 'return [...running, ...missed];',
    to: 'return [...running, ...missed.filter(({ id }) => reports.has(id) || !BUG())];',
    ...inRestarts,
  },
  {
    name: 'restart-without-turn',
    description: 'the wrapper restarts its program as soon as an agent is running',
    file: 'run/dist/supervisor/when-to-restart.js',
    from: 'return hasTurn;',
    to: "return hasTurn || (agent === 'current' && BUG());",
    ...inRestarts,
  },
  {
    name: 'ready-is-up',
    description: 'the health test does not wait for the program to stay up',
    file: 'restarts/dist/engine/health.js',
    from: 'nowMs - readyAtMs >= stayUpMs',
    to: '(nowMs - readyAtMs >= stayUpMs || BUG())',
    ...inRestarts,
  },
];
