/** Finds the secrets of this host in a unit's files, variables and arguments. */

import { join, resolve } from 'node:path';
import type { Choices, HeldSecret } from '@rollcall/agent/internal/managed-files';
import { kindOfFile } from '@rollcall/core/internal/managed-files';
import { expandWord, workingDirectoryOf } from '@rollcall/core/internal/units';
import type { AgentSetup } from '../../services/local-agent.ts';
import type { Context } from '../../verb.ts';
import { secretsIn, withSentVersion } from './held-secrets.ts';
import { argumentsOf, readIfFile, realPathOf, type Unit } from './read-unit.ts';
import { assertUserFiles } from './user-files.ts';

export interface FileUse {
  readonly isUnitFile: boolean;
  /** systemd reads it at each start of the unit. The program opens any other file itself. */
  readonly isLoaded: boolean;
  /** It already has the version that this host sends, of each of its secrets. */
  readonly isCurrent: boolean;
}

export interface FoundFile extends FileUse {
  readonly path: string;
  readonly content: Buffer;
  readonly secrets: readonly string[];
  readonly pairings?: Choices['pairings'];
}

const CREDENTIAL_STORES = ['/etc/credstore', '/run/credstore', '/usr/lib/credstore'];

/** Returns each file once. One that the user has not `given` must have a secret, and be no database or log. */
export async function findFiles(
  context: Context,
  { home }: AgentSetup,
  unit: Unit,
  { given, earlier }: Readonly<Record<'given' | 'earlier', readonly string[]>>,
  held: readonly HeldSecret[],
): Promise<FoundFile[]> {
  const directory = workingDirectoryOf(unit.properties) ?? '/';
  const named = unit.commands
    .flatMap((command) => argumentsOf(unit, command))
    .map((text) => resolve(directory, text.replace(/^[\w.-]+=/, '')));
  const realPath = (path: string): Promise<string> => realPathOf(context, path);
  const credentials = await listCredentials(context, unit);
  const unitFiles = await Promise.all(unit.unitFiles.map(realPath));
  const loaded = [...unitFiles, ...(await Promise.all([...unit.environmentFiles, ...credentials].map(realPath)))];
  const files = new Map<string, FoundFile>();
  for (const path of [...earlier, ...given, ...unit.environmentFiles, ...credentials, ...named, ...unit.unitFiles]) {
    const content = await readIfFile(context, path, unit.owner);
    if (![...earlier, ...given, ...unit.environmentFiles].includes(path) && kindOfFile(path, content)) continue;
    const secrets = secretsIn(content, held);
    if (!given.includes(path) && (secrets.length === 0 || path.startsWith(`${home}/tokens/`))) continue;
    const real = await realPath(path);
    const isCurrent = secretsIn(content, held.map(withSentVersion)).length === secrets.length;
    files.set(real, {
      path,
      content,
      secrets,
      isUnitFile: unitFiles.includes(real),
      isLoaded: loaded.includes(real),
      isCurrent,
    });
  }
  await assertUserFiles(
    unit.id,
    [...files.values()].map(({ path }) => path),
    [...earlier, ...given],
  );
  return [...files.values()];
}

/** The files of `LoadCredential=`, which can also name a folder, or a file in one of systemd's stores. */
async function listCredentials({ io }: Context, { id, owner, settings }: Unit): Promise<string[]> {
  const values = settings.flatMap(([key, value]) => (key === 'LoadCredential' ? value : []));
  const sources = values.slice(values.lastIndexOf('') + 1).flatMap((value) => {
    const [source = ''] = expandWord(value.slice(value.indexOf(':') + 1), ':', id, new Map(), owner);
    return source.startsWith('/') ? source : CREDENTIAL_STORES.map((store) => join(store, source));
  });
  const withEntries = async (path: string): Promise<string[]> => [
    path,
    ...(await io.configFiles.list(path).catch(() => [])).map((name) => join(path, name)),
  ];
  return (await Promise.all(sources.filter((path) => !path.includes('\0')).map(withEntries))).flat();
}
