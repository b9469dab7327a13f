/** Deliberate bugs in the evidence from services. Each lets a rotation cut off a hidden caller. */
import type { Bug } from './bug.ts';

const hiddenCaller = { scenario: 'worst-case-callers', breaks: 'hidden caller' };

export const serviceBugs: readonly Bug[] = [
  {
    name: 'silence-is-quiet',
    description: 'a service without a recent usage report counts as quiet',
    file: 'core/dist/rotation/requirements/token-requirements.js',
    from: "return reasonOf(participant, { code: 'usage_unknown' });",
    to: 'return BUG() && null;',
    ...hiddenCaller,
  },
  {
    name: 'gap-is-quiet',
    description: 'the time between two distant reports counts as quiet',
    file: 'core/dist/rotation/evidence/evidence.js',
    from: 'gapMs > reportedWithinMs ? gapMs : 0',
    to: 'gapMs > reportedWithinMs && !BUG() ? gapMs : 0',
    ...hiddenCaller,
  },
  {
    name: 'restart-is-no-gap',
    description: 'the quiet period continues although uses were lost while the agent was stopped',
    file: 'agent/dist/services/service-usage.js',
    from: 'isResumed || isKeptByPods ? before?.session : undefined',
    to: '(!isResumed && before !== undefined && BUG(), before?.session)',
    ...hiddenCaller,
  },
  {
    name: 'lost-log-is-no-gap',
    description: 'the quiet period continues although an access log was deleted unread',
    file: 'agent/dist/services/access-log.js',
    from: 'usage.interrupt();',
    to: 'BUG();',
    ...hiddenCaller,
  },
  {
    name: 'excluded-is-verified',
    description: 'a rotation counts as verified although it has left a client with the old version',
    file: 'core/dist/report/verification.js',
    from: "!name.startsWith('caller:')",
    to: "!name.startsWith('caller:') && !BUG()",
    scenario: 'verified',
    breaks: 'verified',
  },
  {
    name: 'rhythm-is-forgotten',
    description: 'an unattended rotation does not wait for a job that last ran before its start',
    file: 'core/dist/rotation/callers/settle.js',
    from: 'const silentMs =',
    to: "if (name === 'idle' && BUG()) return undefined; const silentMs =",
    scenario: 'unattended',
    breaks: 'known caller',
  },
];
