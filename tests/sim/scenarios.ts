/** The kinds of run that `--scenario` selects. */

import { runAuditLog } from './audit-log/scenario.ts';
import { runCertificates } from './certificates/scenario.ts';
import { certificateScripts } from './certificates/scripts.ts';
import { runCutovers } from './cutovers/scenario.ts';
import { runDependents } from './dependents/scenario.ts';
import { dependentScripts } from './dependents/scripts.ts';
import { runFleet } from './fleet/scenario.ts';
import { fleetScripts } from './fleet/scripts.ts';
import { runHiddenCallers } from './hidden-callers/scenario.ts';
import { hiddenCallerScripts } from './hidden-callers/scripts.ts';
import { runUnattended } from './hidden-callers/unattended.ts';
import { runVerified } from './hidden-callers/verified.ts';
import type { InitialHub } from './init-hub.ts';
import { runIssued } from './issuers/scenario.ts';
import { issuerScripts } from './issuers/scripts.ts';
import { runKeyAbsences, runKeyCommands } from './keys/commands-scenario.ts';
import { runKeys } from './keys/scenario.ts';
import { keyAbsenceScripts, keyScripts } from './keys/scripts.ts';
import { runLeases } from './leases/scenario.ts';
import { runRehearsals } from './rehearsals/scenario.ts';
import { runReplicas } from './replicas/scenario.ts';
import { replicaScripts } from './replicas/scripts.ts';
import { runRestarts } from './restarts/scenario.ts';
import { restartScripts } from './restarts/scripts.ts';
import { runLostLeak, runRestores } from './restores/scenario.ts';
import { restoreScripts } from './restores/scripts.ts';
import { runRevertedHosts } from './reverted-hosts/scenario.ts';
import type { RunResult } from './run.ts';
import { NO_SCRIPT, type Script } from './scripts/script.ts';
import { runTurnover } from './turnover/scenario.ts';
import { turnoverScripts } from './turnover/scripts.ts';
import { runConnectedUnits } from './units/scenario.ts';
import { unitScripts } from './units/scripts.ts';
import { runWakeups } from './wakeups/scenario.ts';

interface Scenario {
  /** Without a script's name, the seed makes every choice. */
  readonly run: (seed: string, initialHub: InitialHub, script?: string) => Promise<RunResult>;
  readonly scripts: readonly Script[];
}

const scenarios: Readonly<Record<string, Scenario>> = {
  fleet: define(runFleet, fleetScripts),
  certificates: define(runCertificates, certificateScripts),
  replicas: define(runReplicas, replicaScripts),
  'audit-log': define(runAuditLog),
  leases: define((seed, hub) => runLeases(seed, hub, true)),
  // A control that must fail: a host that returns continues work that has moved.
  'leases-without-fencing': define((seed, hub) => runLeases(seed, hub, false)),
  'reverted-hosts': define(runRevertedHosts),
  'hidden-callers': define(
    (seed, hub, script) => runHiddenCallers(seed, hub, { maxInterval: 0.5 }, script),
    hiddenCallerScripts,
  ),
  'worst-case-callers': define((seed, hub, script) =>
    runHiddenCallers(seed, hub, { maxInterval: 0.5, isWorstCase: true }, script),
  ),
  unattended: define(runUnattended),
  verified: define(runVerified),
  wakeups: define(runWakeups),
  turnover: define(runTurnover, turnoverScripts),
  restores: define(runRestores, restoreScripts),
  'lost-leak': define(runLostLeak),
  rehearsals: define(runRehearsals),
  restarts: define(runRestarts, restartScripts),
  units: define(runConnectedUnits, unitScripts),
  cutovers: define(runCutovers),
  keys: define(runKeys, keyScripts),
  'key-commands': define(runKeyCommands),
  'key-absences': define(runKeyAbsences, keyAbsenceScripts),
  dependents: define(runDependents, dependentScripts),
  issuers: define(runIssued, issuerScripts),
  // A control that must fail: a quiet window cannot find callers that pause for longer than the window.
  'rare-callers': define((seed, hub, script) => runHiddenCallers(seed, hub, { maxInterval: 4 }, script)),
};

function define<Stage>(
  run: (seed: string, initialHub: InitialHub, script: Script<Stage>) => Promise<RunResult>,
  scripts: readonly Script<Stage>[] = [],
): Scenario {
  return {
    scripts,
    run: (seed, hub, name) => run(seed, hub, name === undefined ? NO_SCRIPT : findScript(scripts, name)),
  };
}

export function findScript<Stage>(scripts: readonly Script<Stage>[], name: string): Script<Stage> {
  const script = scripts.find((one) => one.name === name);
  if (script === undefined)
    throw new Error(`Unknown script. This scenario has: ${scripts.map((one) => one.name).join(', ') || 'none'}.`);
  return script;
}

export function findScenario(name = 'fleet'): Scenario {
  const scenario = scenarios[name];
  if (scenario === undefined) throw new Error(`Unknown scenario. Choose from ${Object.keys(scenarios).join(', ')}.`);
  return scenario;
}
