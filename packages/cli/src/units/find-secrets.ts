/** Finds the secrets of this host in a unit's files, variables and arguments. */
import { resolve } from 'node:path';
import { RollcallError } from '@rollcall/core/errors';
import { variablesOf } from '@rollcall/platforms/internal/field-formats';
import { readLogin } from '@rollcall/platforms/internal/issuers';
import type { WantedSecret } from '../run/read-options.ts';
import type { AgentSetup } from '../services/local-agent.ts';
import { type HeldSecret, secretsIn } from '../services/managed-files.ts';
import type { Context } from '../verb.ts';
import { readIfFile, type Unit } from './read-unit.ts';
import type { Command } from './syntax.ts';
import { argumentsOf, type Rewrite } from './wrap-command.ts';

export interface FoundFile {
  readonly path: string;
  readonly secrets: readonly string[];
}

/** Returns each file once. One that the user has not `given` must have a secret. */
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
    const secrets = secretsIn(await readIfFile(context, path), held);
    if (given.includes(path) || (secrets.length > 0 && !path.startsWith(`${home}/tokens/`)))
      files.set(await context.io.configFiles.realPath(path).catch(() => path), { path, secrets });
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
  held: readonly HeldSecret[],
): Omit<Rewrite, 'moves'> {
  const hasSecret = ([, value]: readonly [string, string]): boolean => secretsIn(Buffer.from(value), held).length > 0;
  const tokensOf = (name: string): string[] =>
    held.find(({ secret }) => secret === name)?.versions.map(({ token }) => token) ?? [];
  const own = wanted.flatMap((one) =>
    tokensOf(one.secret).flatMap((token) =>
      variablesOf(token, variableFor(one)).filter(([name]) => name === variableFor(one)),
    ),
  );
  const users = wanted.flatMap(({ secret }) => tokensOf(secret)).map((token) => readLogin(token)?.login['user']);
  const inherited = [...variables].filter(hasSecret);
  const withUser = [...variables].filter(([name, value]) => /user/i.test(name) && users.includes(value));
  return { secretValues: [...inherited, ...own], changing: new Set([...inherited, ...withUser].map(([name]) => name)) };
}

/** Every user can read a drop-in, and the copy would outlive a rotation. */
export function assertNoSecret(unit: Unit, commands: readonly Command[], held: readonly HeldSecret[]): void {
  const [secret] = secretsIn(
    Buffer.from(commands.flatMap((one) => [...one.words, ...argumentsOf(unit, one)]).join('\n')),
    held,
  );
  if (secret === undefined) return;
  throw new RollcallError('unit_unsupported', {
    reason: `an argument has ${secret} in a form that no variable has`,
    hint: `Move that argument into a variable of an EnvironmentFile, and write \${VARIABLE} in its place. If you use --secret, add ${secret}.`,
  });
}
