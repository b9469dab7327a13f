/** The variables that `rollcall run` sets. */

import { RollcallError } from '@rollcall/core/errors';
import { isSingle, shapedOf } from '@rollcall/core/internal/credentials';
import { type KeyList, keyVariables } from '@rollcall/core/internal/uses';
import { fieldsOf, secretOf } from '@rollcall/core/issuers';
import { importedVariableOf, variablesOf } from '@rollcall/platforms/internal/field-formats';
import { readLogin } from '@rollcall/platforms/internal/issuers';
import type { RunSecret, Token } from '../plan.ts';
import { MARK_VARIABLE, markOf } from './marks.ts';

export const DEFAULT_VARIABLE = 'NODE_TOKEN';

export interface Credential extends RunSecret, Token {
  readonly list?: KeyList | undefined;
  /** For `--verify`: the variables of a list get only this version. */
  readonly only?: Token;
}

/** Whether the credential has one variable for each field, and none for the whole. */
function hasSeveralVariables(token: string): boolean {
  const shaped = shapedOf(token);
  return shaped ? !isSingle(shaped) : fieldsOf(token) !== undefined && readLogin(token) === undefined;
}

function keysOf({ token, other }: Token): [string, ...string[]] {
  return other === undefined ? [token] : [token, other.token];
}

/** `inherited` has the marks of an outer `rollcall run`. Throws `usage` if two secrets need the same variable. */
export function environmentOf(
  credentials: readonly Credential[],
  inherited: string | undefined,
): Record<string, string> {
  const marks = credentials.flatMap((one) => keysOf(one).map((token) => markOf(one.agentPath, secretOf(token))));
  const variables = new Map([[MARK_VARIABLE, [...(inherited ? [inherited] : []), ...marks].join(',')]]);
  const described = new Set<unknown>();
  for (const credential of credentials) {
    const { variable, list, only, listed } = credential;
    const [token, ...others] = only ? [only.token] : keysOf(credential);
    const hasSeveral = hasSeveralVariables(token);
    const format = hasSeveral ? undefined : readLogin(token)?.format;
    const prefix = variable !== undefined && hasSeveral ? `${variable}_` : '';
    const own = variable ?? importedVariableOf(token) ?? format?.urlVariable ?? DEFAULT_VARIABLE;
    const all = list ? keyVariables(list, own, token, [...others, ...(listed?.keys ?? [])]) : variablesOf(token, own);
    // The variables of a client library can describe only one login, so a further one gets only its URL.
    for (const [name, value] of format && described.has(format) ? all.slice(0, 1) : all) {
      if (credential.omits?.includes(prefix + name)) continue;
      if (variables.has(prefix + name)) {
        const hint = 'Give each secret its own variable: --secret VARIABLE=NAME.';
        throw new RollcallError('usage', { reason: `the variable ${prefix + name} would be set twice`, hint });
      }
      variables.set(prefix + name, value);
    }
    described.add(format);
  }
  return Object.fromEntries(variables);
}
