/** Lists the paths to search for token copies, excluding the files that the agent wrote itself. */
import { join } from 'node:path';
import { secondaryFileOf } from '@rollcall/protocol/internal/managed-files';
import { CHECK_PREFIX } from '../../scan/process-owners.ts';
import { defaultScanPaths, type SearchedPlaces } from '../../scan/search.ts';
import type { LiveOptions } from '../../startup/reload.ts';
import { listOwnKeys, searchedStores } from '../../stores/searched-stores.ts';
import { parentOf, prefixOf } from '../../token-files/token-file-names.ts';
import { resolveDirectory } from '../system/system-files.ts';
import { systemTokenFileStorage } from '../token-files/token-file-storage.ts';

/**
 * Excludes the state directory, the files of a running check or set command, and the hidden token file directories, whose
 * names change with each version.
 */
export async function searchedPlaces(
  stateDirectory: string,
  {
    scanPaths = defaultScanPaths,
    scanProcesses,
    scanNamespaces: namespaces = [],
    tokenFiles = [],
    units = [],
  }: Omit<LiveOptions, 'logLevel'>,
): Promise<SearchedPlaces> {
  const written = tokenFiles.map(async ({ path }) => join(await resolveDirectory(parentOf(path)), prefixOf(path)));
  const managed = tokenFiles
    .filter(({ inPlace }) => inPlace)
    .flatMap((file) => {
      const { secret, reload } = file;
      const reloads = reload && ('unit' in reload ? reload.unit : 'any');
      return [file.path, secondaryFileOf(file) ?? []].flat().map((path) => ({ path, secret, reloads }));
    });
  const withSecondaries = (paths: readonly string[]): string[] => [
    ...paths,
    ...tokenFiles.flatMap((file) => (paths.includes(file.path) && secondaryFileOf(file)) || []),
  ];
  const records = { files: systemTokenFileStorage, directory: stateDirectory };
  const stores = await searchedStores(records, tokenFiles, namespaces);
  return {
    paths: scanPaths,
    isDefault: scanPaths === defaultScanPaths,
    processes: scanProcesses,
    excluded: [`${stateDirectory}/`, `/run/${CHECK_PREFIX}`, ...(await Promise.all(written))],
    ...(managed.length > 0 && { managed }),
    ...(units.length > 0 && {
      units: units.map(({ unit, files, secrets }) => ({
        unit,
        files: withSecondaries(files),
        ...(secrets && { secrets }),
      })),
    }),
    ...(namespaces.length > 0 && { cluster: { namespaces, ownSecrets: await listOwnKeys(records, tokenFiles) } }),
    ...(stores.length > 0 && { stores }),
  };
}
