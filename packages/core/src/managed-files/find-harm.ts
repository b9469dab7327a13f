/** Finds reasons why a login would not work after its replacement, or why another login would stop working. */
import { systemNamedBy } from '../secret-kinds/issued-login/login-url.ts';
import { findUnpaired } from './find-user.ts';
import { leadOf } from './find-words.ts';
import { lineAt } from './layers.ts';
import type { Slot } from './slots.ts';
import type { Value } from './value.ts';

const URL_BEFORE = /([a-z][\w+:.-]*):\/\/([^\s:/@]*):$/i;
const NO_DATABASE = /^@[^\s"'/?]*\/?(?![^\s"'?])/;

function readUrl(
  text: string,
  { from }: Slot,
  next: Value,
): { isUrl: boolean; system?: string | undefined; userOfUrl: string } {
  const [, scheme, userOfUrl = ''] = URL_BEFORE.exec(leadOf(text, from)) ?? [];
  const system = scheme === undefined || scheme === 'ecto' ? next.system : systemNamedBy(scheme);
  return { isUrl: scheme !== undefined, system, userOfUrl };
}

/** PostgreSQL then takes the name of the user. */
export function namesNoDatabase(text: string, slot: Slot, next: Value): boolean {
  const { isUrl, system } = readUrl(text, slot, next);
  return isUrl && system === 'postgres' && NO_DATABASE.test(text.slice(slot.to));
}

/** The host, port, database and user before the password in a line of libpq's password file. */
const PGPASS_BEFORE = /^[^\s:]+:(?:\d+|\*):[^\s:]+:[^\s:]+:$/;

/**
 * Returns whether the user beside this password only selects a line of .pgpass. A program gets its user from elsewhere, such
 * as its arguments, so it would find no password once that line has another user.
 */
export function isPgpassOnly(text: string, { from, hasUserElsewhere }: Slot): boolean {
  return hasUserElsewhere !== true && PGPASS_BEFORE.test(leadOf(text, from));
}

/** Returns why replacing this copy with `next` would break a login, if it would. `slots` are all those of the text. */
export function findHarm(text: string, slot: Slot, slots: readonly Slot[], next: Value): string | undefined {
  const { value, user, hasUserElsewhere } = slot;
  const { system, userOfUrl } = readUrl(text, slot, next);
  // Redis's default user needs no name.
  const isNameless = ['', 'default'].includes(value.user);
  const lacksUser =
    !isNameless && !user && !hasUserElsewhere && (/^\w/.test(userOfUrl) || slots.some((other) => other.user));
  if (lacksUser || (next.system !== undefined && system !== next.system))
    return 'another login seems to have the same password';
  if (next.rest && value.rest?.some((field) => field !== '' && !next.rest?.includes(field) && text.includes(field)))
    return 'a field other than the user name and the secret would change';
  if (value.user === next.user || (hasUserElsewhere && !user)) return undefined;
  if (isPgpassOnly(text, slot))
    return 'the user changes, but programs do not read the user name from .pgpass: use PGUSER and PGPASSWORD in one file';
  if (user === undefined) return 'the user changes, but no single user name was found next to the password';
  if (namesNoDatabase(text, slot, next))
    return 'the URL specifies no database, so the database would change with the user name';
  const left = findUnpaired(text, slot, value.user).find(({ from }) =>
    slots.every((one) => one.user?.from !== from && one.from !== from),
  );
  return left && `the user changes, but line ${lineAt(text, left.from)} also contains the user name`;
}
