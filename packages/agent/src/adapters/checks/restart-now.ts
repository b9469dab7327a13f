/** Restarts the unit of a checked server through the engine's driver for `restart_unit`. */

import { createSystemClock } from '@rollcall/protocol/adapters/clock';
import { failureOf, reloadProgram } from '../../token-files/reload-program.ts';
import { describeUnknownGroup, findGroup } from '../../token-files/restart-group.ts';
import { restartUnit } from '../../token-files/restart-unit.ts';
import { systemProcesses } from '../system/system-processes.ts';
import { systemTokenFileStorage } from '../token-files/token-file-storage.ts';
import { userUnits } from '../units/user-manager.ts';

/** Enough for systemd's default limits of a stop and a start. */
const TIMEOUT_MS = 300_000;

/** Restarts the unit now. Resolves to the cause if that fails, or if the unit or a tied unit does not stay up. */
export async function restartNow(unit: string): Promise<string | undefined> {
  const processes = { ...systemProcesses, userUnits };
  const ports = { clock: createSystemClock(), files: systemTokenFileStorage, processes };
  const file = { name: unit, path: '', reload: { by: 'unit', unit, timeoutMs: TIMEOUT_MS, restart: {} } } as const;
  const perform = (): Promise<void> =>
    reloadProgram(ports, file, { ownerId: undefined, signal: new AbortController().signal });
  const tied = (await findGroup(ports, unit, []))?.units;
  if (tied === undefined) return describeUnknownGroup(unit);
  return (await restartUnit(ports, unit, { mayBeJob: false, perform, tied }).catch(failureOf))?.cause;
}
