/** Finds the values of secrets in a unit's variables, so that its command can get placeholders for them. */
import type { HeldSecret } from '@rollcall/agent/internal/managed-files';
import { valueIn } from '@rollcall/core/internal/managed-files';
import { variablesOf } from '@rollcall/platforms/internal/field-formats';
import type { WantedSecret } from '../../../run/read-options.ts';
import { secretsIn } from '../../find/held-secrets.ts';
import type { Unit } from '../../find/read-unit.ts';
import type { Rewrite } from './wrap-command.ts';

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
