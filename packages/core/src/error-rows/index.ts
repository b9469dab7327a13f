/**
 * Errors: `[HTTP status, exit code, text, hint, 'retry'?]`. With `'retry'`, the same request may succeed later. The hint is a
 * `Remedy` if its commands must be filled in or listed, as for an error that can block a rotation.
 *
 * Some subjects have a second table, for errors that only a command or a starting process prints. No agent reports those
 * to the hub, so the dashboard's bundle leaves them out.
 */

import { admissionRows } from './admission.ts';
import { adoptionRows } from './adoption.ts';
import { agentRows, agentStartupRows } from './agent.ts';
import { backupRows } from './backups.ts';
import { checkRows } from './checks.ts';
import { commandLineRows } from './command-line.ts';
import { connectRows } from './connect.ts';
import { hubRows, hubStartupRows } from './hub.ts';
import { identityRows } from './identities.ts';
import { issuerCommandRows, issuerRows } from './issuers.ts';
import { jwtRows } from './jwt.ts';
import { kmsRows } from './kms.ts';
import { kubernetesRows } from './kubernetes.ts';
import { managedFileCommandRows, managedFileRows } from './managed-files.ts';
import { operatorRows } from './operators.ts';
import { pauseCommandRows, pauseRows } from './pauses.ts';
import { poolRows } from './pools.ts';
import { malformedRequestRows, requestRows } from './requests.ts';
import { rotationRows } from './rotation.ts';
import { runLocalRows, runRows } from './run.ts';
import { serviceCommandRows, serviceRows } from './services.ts';
import { setupRows } from './setup.ts';
import { storeRows } from './stores.ts';
import { trustRows } from './trust.ts';
import { unitLocalRows, unitRows } from './units.ts';
import { upgradeRows } from './upgrades.ts';
import { valueRows } from './values.ts';

type Rows = typeof requestRows &
  typeof malformedRequestRows &
  typeof commandLineRows &
  typeof valueRows &
  typeof trustRows &
  typeof rotationRows &
  typeof hubRows &
  typeof hubStartupRows &
  typeof operatorRows &
  typeof issuerRows &
  typeof issuerCommandRows &
  typeof setupRows &
  typeof poolRows &
  typeof backupRows &
  typeof kmsRows &
  typeof upgradeRows &
  typeof agentRows &
  typeof agentStartupRows &
  typeof identityRows &
  typeof storeRows &
  typeof managedFileRows &
  typeof managedFileCommandRows &
  typeof pauseRows &
  typeof pauseCommandRows &
  typeof kubernetesRows &
  typeof adoptionRows &
  typeof admissionRows &
  typeof connectRows &
  typeof unitRows &
  typeof unitLocalRows &
  typeof checkRows &
  typeof jwtRows &
  typeof runRows &
  typeof runLocalRows &
  typeof serviceRows &
  typeof serviceCommandRows;

export const rows: Rows = {
  ...requestRows,
  ...malformedRequestRows,
  ...commandLineRows,
  ...valueRows,
  ...trustRows,
  ...rotationRows,
  ...hubRows,
  ...hubStartupRows,
  ...operatorRows,
  ...issuerRows,
  ...issuerCommandRows,
  ...setupRows,
  ...poolRows,
  ...backupRows,
  ...kmsRows,
  ...upgradeRows,
  ...agentRows,
  ...agentStartupRows,
  ...identityRows,
  ...storeRows,
  ...managedFileRows,
  ...managedFileCommandRows,
  ...pauseRows,
  ...pauseCommandRows,
  ...kubernetesRows,
  ...adoptionRows,
  ...admissionRows,
  ...connectRows,
  ...unitRows,
  ...unitLocalRows,
  ...checkRows,
  ...jwtRows,
  ...serviceRows,
  ...serviceCommandRows,
  ...runRows,
  ...runLocalRows,
};
