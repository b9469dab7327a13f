/** Reads the variables that the database servers of a Compose project have only for their first start. */
import { composeUnitOf, isRunning, serverKindOf, settingsOf } from '@rollcall/core/internal/units';
import { listContainers, readVariables } from '@rollcall/platforms/internal/docker';
import { findServerCopies, type ServerCopy, type ServerVariables } from '../../compose/server-copies.ts';
import { listFirstStartVariables } from '../../scan/first-start.ts';
import { readFirstScripts } from './first-scripts.ts';

/** Returns the copies of the secrets of these files in such variables. Rejects if the engine does not answer. */
export async function listServerCopies(
  project: string,
  files: Parameters<typeof findServerCopies>[1],
): Promise<ServerCopy[]> {
  const containers = await listContainers([`com.docker.compose.project=${project}`]);
  const servers = containers.flatMap((container): ServerVariables[] => {
    const unit = composeUnitOf(container);
    const kind = serverKindOf(container);
    if (unit === undefined || kind === undefined || kind === 'redis') return [];
    const scripts = readFirstScripts(isRunning(container) ? container.State.Pid : undefined);
    const names = listFirstStartVariables(settingsOf(container), scripts);
    return [{ unit, variables: new Map([...readVariables(container)].filter(([name]) => names.includes(name))) }];
  });
  return findServerCopies(servers, files);
}
