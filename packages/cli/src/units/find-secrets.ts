/** Finds the secrets of this host in a unit's files, variables and arguments. */
import { resolve } from 'node:path';
import { kindOfFile, valueIn } from '@rollcall/core/internal/managed-files';
import { variablesOf } from '@rollcall/platforms/internal/field-formats';
import type { WantedSecret } from '../run/read-options.ts';
import type { AgentSetup } from '../services/local-agent.ts';
import { type HeldSecret, secretsIn } from '../services/managed-files.ts';
import type { Context } from '../verb.ts';
import { readIfFile, type Unit } from './read-unit.ts';
import { argumentsOf, type Rewrite } from './wrap-command.ts';

export interface FoundFile {
  readonly path: string;
  readonly content: Buffer;
  readonly secrets: readonly string[];
}

/** Returns each file once. One that the user has not `given` must have a secret, and be no database or log. */
export async function findFiles(
  context: Context,
  { home }: AgentSetup,
  unit: Unit,
  { given, earlier }: Readonly<Record<'given' | 'earlier', readonly string[]>>,
  held: readonly HeldSecret[],
): Promise<FoundFile[]> {
  const directory = unit.properties['WorkingDirectory']?.replace(/^[!-]/, '') ?? '/';
  const named = unit.commands
    .flatMap((command) => argumentsOf(unit, command))
    .map((text) => resolve(directory, text.replace(/^[\w.-]+=/, '')));
  const files = new Map<string, FoundFile>();
  for (const path of [...earlier, ...given, ...unit.environmentFiles, ...named, ...unit.unitFiles]) {
    const content = await readIfFile(context, path);
    if (![...earlier, ...given, ...unit.environmentFiles].includes(path) && kindOfFile(path, content)) continue;
    const secrets = secretsIn(content, held);
    if (given.includes(path) || (secrets.length > 0 && !path.startsWith(`${home}/tokens/`)))
      files.set(await context.io.configFiles.realPath(path).catch(() => path), { path, content, secrets });
  }
  return [...files.values()];
}

/** The variable that passes a secret to an argument, if the unit has none. */
export function variableFor({ secret, variable }: WantedSecret): string {
  return variable ?? `SECRET_${secret.toUpperCase().replaceAll(/\W/g, '_')}`;
}

export function findValues(
  { variables }: Pick<Unit, 'variables'>,
  wanted: readonly WantedSecret[],
  held: readonly Pick<HeldSecret, 'secret' | 'versions'>[],
): Omit<Rewrite, 'moves'> {
  const hasSecret = (text: string): boolean => secretsIn(Buffer.from(` ${text}`), held).length > 0;
  const tokensOf = (name: string): string[] =>
    held.find(({ secret }) => secret === name)?.versions.map(({ token }) => token) ?? [];
  const own = wanted.flatMap((one) =>
    tokensOf(one.secret).flatMap((token) =>
      variablesOf(token, variableFor(one)).filter(([name]) => name === variableFor(one)),
    ),
  );
  // A short password counts only under a name that fits, and must not be replaced wherever it occurs.
  const changing = [...variables].filter(
    ([name, value]) => hasSecret(`${name}=${value}`) || (/user/i.test(name) && usersOf(held).includes(value)),
  );
  return {
    secretValues: [...variables, ...own].filter(([, value]) => hasSecret(value)),
    changing: new Set(changing.map(([name]) => name)),
  };
}

export function usersOf(held: readonly Pick<HeldSecret, 'versions'>[]): string[] {
  return held.flatMap(({ versions }) => versions.flatMap(({ token }) => valueIn(token).user || []));
}
