/**
 * Errors: `[HTTP status, exit code, text, hint, 'retry'?]`. With `'retry'`, the same request may succeed later. The hint is a
 * `Remedy` if its commands must be filled in or listed, as for an error that can block a rotation.
 */

import { admissionRows } from './admission.ts';
import { adoptionRows } from './adoption.ts';
import { agentRows } from './agent.ts';
import { backupRows } from './backups.ts';
import { checkRows } from './checks.ts';
import { commandLineRows } from './command-line.ts';
import { connectRows } from './connect.ts';
import { hubRows } from './hub.ts';
import { identityRows } from './identities.ts';
import { issuerRows } from './issuers.ts';
import { jwtRows } from './jwt.ts';
import { kmsRows } from './kms.ts';
import { kubernetesRows } from './kubernetes.ts';
import { managedFileRows } from './managed-files.ts';
import { operatorRows } from './operators.ts';
import { pauseRows } from './pauses.ts';
import { poolRows } from './pools.ts';
import { requestRows } from './requests.ts';
import { rotationRows } from './rotation.ts';
import { runRows } from './run.ts';
import { serviceRows } from './services.ts';
import { setupRows } from './setup.ts';
import { storeRows } from './stores.ts';
import { trustRows } from './trust.ts';
import { unitRows } from './units.ts';
import { upgradeRows } from './upgrades.ts';
import { valueRows } from './values.ts';

type Rows = typeof requestRows &
  typeof commandLineRows &
  typeof valueRows &
  typeof trustRows &
  typeof rotationRows &
  typeof hubRows &
  typeof operatorRows &
  typeof issuerRows &
  typeof setupRows &
  typeof poolRows &
  typeof backupRows &
  typeof kmsRows &
  typeof upgradeRows &
  typeof agentRows &
  typeof identityRows &
  typeof storeRows &
  typeof managedFileRows &
  typeof pauseRows &
  typeof kubernetesRows &
  typeof adoptionRows &
  typeof admissionRows &
  typeof connectRows &
  typeof unitRows &
  typeof checkRows &
  typeof jwtRows &
  typeof runRows &
  typeof serviceRows;

export const rows: Rows = {
  ...requestRows,
  ...commandLineRows,
  ...valueRows,
  ...trustRows,
  ...rotationRows,
  ...hubRows,
  ...operatorRows,
  ...issuerRows,
  ...setupRows,
  ...poolRows,
  ...backupRows,
  ...kmsRows,
  ...upgradeRows,
  ...agentRows,
  ...identityRows,
  ...storeRows,
  ...managedFileRows,
  ...pauseRows,
  ...kubernetesRows,
  ...adoptionRows,
  ...admissionRows,
  ...connectRows,
  ...unitRows,
  ...checkRows,
  ...jwtRows,
  ...serviceRows,
  ...runRows,
};
