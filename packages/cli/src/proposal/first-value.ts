/** Reads the first value of a secret from the `variables` that a fleet file names. */
import { parseVariables, pickVariables, urlWithPassword, type Variables } from '@rollcall/core/internal/credentials';
import type { DeclaredSecret } from '@rollcall/core/internal/fleet-file';
import { assertNoOuterSpace, parseKeyText } from './token-text.ts';

export interface FirstText {
  readonly text: string;
  /** Absent for a login, whose text has the names of its variables. */
  readonly variable?: string;
}

/** A login keeps its fields even without an issuer, because an issuer that is added later needs them. */
export function readFirstText(all: Variables, { variables = [], database }: DeclaredSecret): FirstText {
  const [variable = ''] = variables;
  const [text = '', ...others] = new Set(Object.values(pickVariables(all, variables)));
  if (database === undefined && others.length === 0 && urlWithPassword(text) === undefined) {
    assertNoOuterSpace(text);
    return { text: parseKeyText(text), variable };
  }
  return { text: parseVariables(all, variables, { database, secretField: variable }) };
}
