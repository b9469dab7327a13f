/** Asks the Docker engine of this host about the Compose project to which a file belongs. */
import { resolve } from 'node:path';
import { composeUnitOf } from '@rollcall/core/internal/units';
import { isStandardInput } from '@rollcall/core/text';
import type { CompletedFile } from '../proposal/project-logins.ts';
import type { Readings } from './file-variables.ts';

/** Returns the variables of an environment file, completed by its project. Without such a project, they stay as they are. */
export async function completeFromProject(path: string, variables: Readings): Promise<CompletedFile> {
  const { hasEngine, isFileOfProject, listContainers, readVariables } = await import(
    '@rollcall/platforms/internal/docker'
  );
  // Only root and the group docker may ask the engine.
  const all = hasEngine() && !isStandardInput(path) ? await listContainers().catch(() => []) : [];
  const own = all.filter((one) => composeUnitOf(one) !== undefined && isFileOfProject(one, resolve(path)));
  if (own.length === 0) return { variables, roles: new Map() };
  const { completeLogins } = await import('../proposal/project-logins.ts');
  return completeLogins(
    variables,
    own.map((container) => ({ container, variables: readVariables(container) })),
  );
}
