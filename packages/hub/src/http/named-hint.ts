/** The hint of an error's row, with the name of its secret in the commands. */
import type { RollcallError } from '@rollcall/core/errors';

export function namedHint({ row: { hint }, details: { secret } }: RollcallError): string {
  return typeof secret === 'string' && /^[a-z\d-]+$/.test(secret) ? hint.replaceAll(/ SECRET\b/g, ` ${secret}`) : hint;
}
