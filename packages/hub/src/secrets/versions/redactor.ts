/** Removes the values of all versions from a text, including those that are not accepted. */
import { decodeUtf8 } from '@rollcall/core/bytes';
import { secretOf } from '@rollcall/core/issuers';
import type { SecretBytes } from '@rollcall/core/keys';
import { createRedactor } from '@rollcall/core/search';
import type { SecretRows } from './accepted-versions.ts';

export interface Redactor {
  readonly values: readonly SecretBytes[];
  readonly redact: (text: string) => string;
}

/**
 * Returns a redactor for the values of all versions. Returns `before` if it has the same values, because most steps of
 * a rotation change none.
 */
export function redactorOf(secrets: readonly SecretRows[], before?: Redactor): Redactor {
  const values = secrets.flatMap((rows) => rows.versions.flatMap(({ value }) => value ?? []));
  const isUnchanged = before?.values.length === values.length && values.every((one, at) => one === before.values[at]);
  return isUnchanged ? before : createLazyRedactor(values);
}

/**
 * Returns a redactor that prepares its search at its first use. This must stay outside `redactorOf`. Closures in one
 * function share their variables, so each redactor would keep `before`, and thereby all earlier values, in memory.
 */
function createLazyRedactor(values: readonly SecretBytes[]): Redactor {
  let redact: Redactor['redact'] | undefined;
  return {
    values,
    redact(text) {
      redact ??= createRedactor(values.map((value) => secretOf(decodeUtf8(value.reveal())?.trim() ?? '')));
      return redact(text);
    },
  };
}
