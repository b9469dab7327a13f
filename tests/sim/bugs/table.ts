/** All deliberate bugs. Each is a mistake that a developer could plausibly make. */

import { auditBugs } from './audit-bugs.ts';
import type { Bug } from './bug.ts';
import { certificateBugs } from './certificate-bugs.ts';
import { cutoverBugs } from './cutover-bugs.ts';
import { dependentBugs } from './dependent-bugs.ts';
import { hubKeyBugs } from './hub-key-bugs.ts';
import { issuerBugs } from './issuer-bugs.ts';
import { keyBugs } from './key-bugs.ts';
import { leaseBugs } from './lease-bugs.ts';
import { recoveryBugs } from './recovery-bugs.ts';
import { rehearsalBugs } from './rehearsal-bugs.ts';
import { replicaBugs } from './replica-bugs.ts';
import { restartBugs } from './restart-bugs.ts';
import { restoreBugs } from './restore-bugs.ts';
import { reversionBugs } from './reversion-bugs.ts';
import { sampleBugs } from './sample-bugs.ts';
import { scheduleBugs } from './schedule-bugs.ts';
import { serviceBugs } from './service-bugs.ts';
import { stateBugs } from './state-bugs.ts';
import { storeBugs } from './store-bugs.ts';
import { tokenBugs } from './token-bugs.ts';
import { trustBugs } from './trust-bugs.ts';
import { unitBugs } from './unit-bugs.ts';

export const bugs: readonly Bug[] = [
  ...trustBugs,
  ...stateBugs,
  ...tokenBugs,
  ...restoreBugs,
  ...serviceBugs,
  ...reversionBugs,
  ...recoveryBugs,
  ...hubKeyBugs,
  ...certificateBugs,
  ...leaseBugs,
  ...auditBugs,
  ...replicaBugs,
  ...rehearsalBugs,
  ...restartBugs,
  ...unitBugs,
  ...cutoverBugs,
  ...keyBugs,
  ...issuerBugs,
  ...storeBugs,
  ...dependentBugs,
  ...scheduleBugs,
  ...sampleBugs,
];
