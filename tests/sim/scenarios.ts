/** The kinds of run that `--scenario` selects. */

import { runAuditLog } from './audit-log/scenario.ts';
import { runCertificates } from './certificates/scenario.ts';
import { runDependents } from './dependents/scenario.ts';
import { runHiddenCallers } from './hidden-callers/scenario.ts';
import { runUnattended } from './hidden-callers/unattended.ts';
import type { InitialHub } from './init-hub.ts';
import { runIssued } from './issuers/scenario.ts';
import { runKeyAbsences, runKeyCommands } from './keys/commands-scenario.ts';
import { runKeys } from './keys/scenario.ts';
import { runLeases } from './leases/scenario.ts';
import { runRehearsals } from './rehearsals/scenario.ts';
import { runReplicas } from './replicas/scenario.ts';
import { runRestarts } from './restarts/scenario.ts';
import { runLostLeak, runRestores } from './restores/scenario.ts';
import { runRevertedHosts } from './reverted-hosts/scenario.ts';
import { type RunResult, run } from './run.ts';
import { runTurnover } from './turnover/scenario.ts';
import { runWakeups } from './wakeups/scenario.ts';

interface Scenario {
  readonly run: (seed: string, initialHub: InitialHub) => Promise<RunResult>;
}

const scenarios: Readonly<Record<string, Scenario>> = {
  fleet: { run },
  certificates: { run: runCertificates },
  replicas: { run: runReplicas },
  'audit-log': { run: runAuditLog },
  leases: { run: (seed, hub) => runLeases(seed, hub, true) },
  // A control that must fail: a host that returns continues work that has moved.
  'leases-without-fencing': { run: (seed, hub) => runLeases(seed, hub, false) },
  'reverted-hosts': { run: runRevertedHosts },
  'hidden-callers': { run: (seed, hub) => runHiddenCallers(seed, hub, { maxInterval: 0.5 }) },
  'worst-case-callers': { run: (seed, hub) => runHiddenCallers(seed, hub, { maxInterval: 0.5, isWorstCase: true }) },
  unattended: { run: runUnattended },
  wakeups: { run: runWakeups },
  turnover: { run: runTurnover },
  restores: { run: runRestores },
  'lost-leak': { run: runLostLeak },
  rehearsals: { run: runRehearsals },
  restarts: { run: runRestarts },
  keys: { run: runKeys },
  'key-commands': { run: runKeyCommands },
  'key-absences': { run: runKeyAbsences },
  dependents: { run: runDependents },
  issuers: { run: runIssued },
  // A control that must fail: a quiet window cannot find callers that pause for longer than the window.
  'rare-callers': { run: (seed, hub) => runHiddenCallers(seed, hub, { maxInterval: 4 }) },
};

export function findScenario(name = 'fleet'): Scenario {
  const scenario = scenarios[name];
  if (scenario === undefined) throw new Error(`Unknown scenario. Choose from ${Object.keys(scenarios).join(', ')}.`);
  return scenario;
}
