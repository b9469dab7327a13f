/** Lists the paths of a secret's managed files, so that a client can show them instead of generated names. */
import type { PlanAnswer } from '@rollcall/protocol';
import type { Hub } from '../../hub.ts';
import { inSlices } from '../../transactions/in-slices.ts';

/** Returns the field for a plan or a status. It leaves out a name that has different paths on different hosts. */
export async function showManagedFiles(
  { clock, registry, reports }: Pick<Hub, 'clock' | 'registry' | 'reports'>,
  secret: string,
): Promise<Pick<PlanAnswer, 'managedFiles'>> {
  const paths = new Map<string, string | undefined>();
  await inSlices(clock, registry.cached(), ({ id, incarnation }) => {
    for (const { secret: of, name, path } of reports.of(id, incarnation).tokenFiles)
      if (of === secret) paths.set(name, !paths.has(name) || paths.get(name) === path ? path : undefined);
  });
  const managedFiles = [...paths].flatMap(([name, path]) => (path === undefined ? [] : { name, path }));
  return managedFiles.length === 0 ? {} : { managedFiles };
}
