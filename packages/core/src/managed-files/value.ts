/** The parts of a version that can differ in a file. */
import { namesFor } from '../secret-kinds/issued-login/field-names.ts';
import { secretOf } from '../secret-kinds/issued-login/fields.ts';
import { type Database, loginIn, namedOf, systemOf } from '../secret-kinds/issued-login/login.ts';
import { secretIn } from '../secret-kinds/issued-login/shaped.ts';

export interface Value {
  readonly secret: string;
  /** The user of a login, or the id of a key. Empty if it has neither. */
  readonly user: string;
  /** The remaining fields, which Rollcall does not replace. */
  readonly rest?: readonly string[];
  readonly system?: Database | undefined;
}

export function valueIn(token: string): Value {
  const secret = secretOf(token);
  const named = namedOf(token);
  if (named === undefined) return { secret, user: '' };
  const [id = ''] = namesFor('id', named.members, named.secret);
  const user = loginIn(named).user || (named.members[id] ?? '');
  // A database or its host often has the name of the user, and keeps that name when the user changes.
  const address = (['dbname', 'host', 'engine'] as const).flatMap((role) =>
    namesFor(role, named.members, named.secret),
  );
  const rest = Object.entries(named.members)
    .filter(([name, text]) => address.includes(name) || (text !== user && secretIn(text) !== secret))
    .map(([, text]) => text);
  return { secret, user, rest, system: systemOf(token) };
}
