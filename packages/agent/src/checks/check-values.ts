/** Turns a version into what the command of a check gets. A version is either one token, or a login with several fields. */
import { loginIn, namedOf } from '@rollcall/core/internal/credentials';
import { generateLike } from '@rollcall/core/internal/declaring';
import { secretOf, withWrongSecret } from '@rollcall/core/issuers';
import type { Random } from '@rollcall/core/ports';

/** Returns the token or password in a version, and its user name. The user name is empty if the version has none. */
export function splitCheckedValue(value: string): { readonly secret: string; readonly user: string } {
  const named = namedOf(value);
  return { secret: secretOf(value), user: named === undefined ? '' : loginIn(named).user };
}

/** Returns a value that no server should accept. A login keeps its user, so that only its password is wrong. */
export function createWrongValue(value: string, random: Random): string {
  return secretOf(value) === value ? generateLike(value, random) : withWrongSecret(value);
}
