/** Reloads the program of a managed file for `rollcall service connect`, in the same way as the agent does. */

import type { TokenFileConfig } from '@rollcall/protocol';
import { failureOf, reloadProgram } from '../../token-files/reload-program.ts';
import { systemProcesses } from '../system/system-processes.ts';
import { systemTokenFileStorage } from '../token-files/token-file-storage.ts';
import { userUnits } from '../units/user-manager.ts';

/** Resolves to the cause if the reload has failed. `ownerId` is the owner of the file. */
export async function reloadNow(file: TokenFileConfig, ownerId: number): Promise<string | undefined> {
  const { reload } = file;
  if (reload === undefined) return undefined;
  const ports = { files: systemTokenFileStorage, processes: { ...systemProcesses, userUnits } };
  return reloadProgram(ports, { ...file, reload }, { ownerId, signal: new AbortController().signal }).then(
    () => undefined,
    (error: unknown) => failureOf(error).cause,
  );
}
