/** Deliberate bugs in cutovers and set commands. */
import type { Bug } from './bug.ts';

export const cutoverBugs: readonly Bug[] = [
  {
    name: 'slot-during-setting',
    description: 'a program gets its restart slot while the set command of its host has yet to succeed',
    file: 'hub/dist/fleet/restarts/restart-turns.js',
    from: "own.cutover === 'withheld'",
    to: "own.cutover === 'withheld' && !BUG()",
    breaks: 'set command first',
    scenario: 'cutovers',
  },
  {
    name: 'cutover-without-trial',
    description: 'several instances restart together, although none has shown that it can still start',
    file: 'core/dist/rotation/cutover/requirements.js',
    from: 'passedTrials?.includes(trialId)',
    to: 'passedTrials?.includes(trialId) || BUG()',
    breaks: 'trial restart',
    scenario: 'cutovers',
  },
  {
    name: 'set-journal-in-memory',
    description: 'the agent keeps the values of a server with a set command only in memory',
    file: 'agent/dist/checks/set-command/follow-set-command.js',
    from: 'await this.#file.save(journal);',
    to: 'BUG();',
    breaks: 'stored value',
    scenario: 'cutovers',
  },
  {
    name: 'check-trusts-any-answer',
    description: 'a check takes a success with any version as a success with the version to send',
    file: 'agent/dist/services/check-service.js',
    from: 'accepts: versionsOf(result.accepted),',
    to: 'accepts: versionsOf(result.accepted).includes(versions.send) || !BUG() ? versionsOf(result.accepted) : [versions.send],',
    breaks: 'verified',
    scenario: 'cutovers',
  },
];
