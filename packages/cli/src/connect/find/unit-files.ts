/** Finds the secrets of this host in a unit's files, variables and arguments. */

import { join, resolve } from 'node:path';
import type { Choices, HeldSecret } from '@rollcall/agent/internal/managed-files';
import { kindOfFile, mayBeData } from '@rollcall/core/internal/managed-files';
import {
  credentialSourcesOf,
  expandWord,
  listCredentials,
  rootOfSource,
  workingDirectoryOf,
} from '@rollcall/core/internal/units';
import type { AgentSetup } from '../../services/local-agent.ts';
import type { Context } from '../../verb.ts';
import { entriesOf } from '../records/managed-entries.ts';
import { copiesIn, secretsIn, withSentVersion } from './held-secrets.ts';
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
  /** It may contain data, and no operator has named it. So it must not become a managed file. */
  readonly isLeftOut?: boolean;
}

/** A folder of credentials can contain a loop of links. */
const MOST_CREDENTIAL_PATHS = 2_000;

/** Returns each file once. One that the user has not `given` must have a secret, and be no database or log. */
export async function findFiles(
  context: Context,
  setup: AgentSetup,
  unit: Unit,
  { given, earlier }: Readonly<Record<'given' | 'earlier', readonly string[]>>,
  held: readonly HeldSecret[],
): Promise<FoundFile[]> {
  const directory = workingDirectoryOf(unit.properties) ?? '/';
  const named = unit.commands
    .flatMap((command) => argumentsOf(unit, command))
    .map((text) => resolve(directory, text.replace(/^[\w.-]+=/, '')));
  const realPath = (path: string): Promise<string> => realPathOf(context, path);
  const credentials = await listCredentialFiles(context, unit);
  const unitFiles = await Promise.all(unit.unitFiles.map(realPath));
  const loaded = [...unitFiles, ...(await Promise.all([...unit.environmentFiles, ...credentials].map(realPath)))];
  const files = new Map<string, FoundFile>();
  for (const path of [...earlier, ...given, ...unit.environmentFiles, ...credentials, ...named, ...unit.unitFiles]) {
    const content = await readIfFile(context, path, unit.owner);
    if (![...earlier, ...given, ...unit.environmentFiles].includes(path) && kindOfFile(path, content)) continue;
    const secrets = secretsIn(content, held);
    if (!given.includes(path) && (secrets.length === 0 || path.startsWith(`${setup.home}/tokens/`))) continue;
    const real = await realPath(path);
    const isCurrent = secretsIn(content, held.map(withSentVersion)).length === secrets.length;
    const isChosen = given.includes(path) || entriesOf(setup, real).length > 0;
    if (files.has(real) && !isChosen) continue;
    files.set(real, {
      path,
      content,
      secrets,
      isUnitFile: unitFiles.includes(real),
      isLoaded: loaded.includes(real),
      isCurrent,
      isLeftOut: !isChosen && !loaded.includes(real) && mayBeData(real, copiesIn(content, held)),
    });
  }
  await assertUserFiles(
    unit.id,
    [...files.values()].map(({ path }) => path),
    [...earlier, ...given],
  );
  return [...files.values()];
}

/** Resolves to the files from which systemd copies the credentials of the unit. */
async function listCredentialFiles(context: Context, { id, owner, settings }: Unit): Promise<string[]> {
  const sources = credentialSourcesOf(
    settings.map(([key, value]) => [key, expandWord(value, ':', id, new Map(), owner)[0] ?? '']),
  );
  const paths = [...new Set(sources.map(rootOfSource))].filter((path) => !path.includes('\0'));
  const files: string[] = [];
  for (const path of paths) {
    if (paths.length > MOST_CREDENTIAL_PATHS) break;
    const found = await context.io.files.stat(path).catch(() => undefined);
    if (found?.kind === 'file') files.push(path);
    else paths.push(...(await context.io.configFiles.list(path).catch(() => [])).map((name) => join(path, name)));
  }
  return listCredentials(sources, files).map(({ path }) => path);
}
