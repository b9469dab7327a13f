/**
 * The member `stock` of `npm run field`. It compares the signals that each unit receives with and without Rollcall. On a
 * busy machine, a slow reload or stop causes further signals, so no other test may run beside it.
 */
import { it } from 'vitest';
import { canBootMachines } from './machines.ts';
import { MEMBER_LIMIT_MS, runMember } from './run-member.ts';

// Skipped without root, mmdebstrap and systemd-nspawn.
it.skipIf(!canBootMachines)(
  'rotates the secrets of the programs from Debian',
  { timeout: MEMBER_LIMIT_MS },
  (context) => runMember('stock', context),
);
