/** The variables that `rollcall run` sets. */

import { RollcallError } from '@rollcall/core/errors';
import { isSingle, shapedOf } from '@rollcall/core/internal/credentials';
import { fieldsOf, secretOf } from '@rollcall/core/issuers';
import { importedVariableOf, variablesOf } from '@rollcall/platforms/internal/field-formats';
import { readLogin } from '@rollcall/platforms/internal/issuers';
import type { RunSecret } from '../plan.ts';
import { MARK_VARIABLE, markOf } from './marks.ts';

export interface Credential extends RunSecret {
  readonly version: number;
  readonly token: string;
}

/** Whether the credential has one variable for each field, and none for the whole. */
function hasSeveralVariables(token: string): boolean {
  const shaped = shapedOf(token);
  return shaped ? !isSingle(shaped) : fieldsOf(token) !== undefined && readLogin(token) === undefined;
}

/** `inherited` has the marks of an outer `rollcall run`. Throws `usage` if two secrets need the same variable. */
export function environmentOf(
  credentials: readonly Credential[],
  inherited: string | undefined,
): Record<string, string> {
  const marks = credentials.map(({ agentPath, token }) => markOf(agentPath, secretOf(token)));
  const variables = new Map([[MARK_VARIABLE, [...(inherited ? [inherited] : []), ...marks].join(',')]]);
  const described = new Set<unknown>();
  for (const { token, variable } of credentials) {
    const hasSeveral = hasSeveralVariables(token);
    const format = hasSeveral ? undefined : readLogin(token)?.format;
    const prefix = variable !== undefined && hasSeveral ? `${variable}_` : '';
    const all = variablesOf(token, variable ?? importedVariableOf(token) ?? format?.urlVariable ?? 'NODE_TOKEN');
    // The variables of a client library can describe only one login, so a further one gets only its URL.
    for (const [name, value] of format && described.has(format) ? all.slice(0, 1) : all) {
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
