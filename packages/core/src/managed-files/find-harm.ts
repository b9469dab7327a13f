/** Finds reasons why a login would not work after its replacement, or why another login would stop working. */
import { systemNamedBy } from '../issuers/login-url.ts';
import { findUnpaired } from './find-user.ts';
import { leadOf } from './find-words.ts';
import { lineAt } from './layers.ts';
import type { Slot } from './slots.ts';
import type { Value } from './value.ts';

const URL_BEFORE = /([a-z][\w+:.-]*):\/\/([^\s:/@]*):$/i;
const NO_DATABASE = /^@[^\s"'/?]*\/?(?![^\s"'?])/;

/** `slots` are all those of the text. */
export function findHarm(text: string, slot: Slot, slots: readonly Slot[], next: Value): string | undefined {
  const { value, user, hasUserElsewhere } = slot;
  const [, scheme, userOfUrl = ''] = URL_BEFORE.exec(leadOf(text, slot.from)) ?? [];
  const system = scheme === undefined || scheme === 'ecto' ? next.system : systemNamedBy(scheme);
  // Redis's default user needs no name.
  const isNameless = ['', 'default'].includes(value.user);
  const lacksUser =
    !isNameless && !user && !hasUserElsewhere && (/^\w/.test(userOfUrl) || slots.some((other) => other.user));
  if (lacksUser || (next.system !== undefined && system !== next.system))
    return 'another login seems to have the same password';
  if (next.rest && value.rest?.some((field) => field !== '' && !next.rest?.includes(field) && text.includes(field)))
    return 'a field besides the user and the secret changes';
  if (value.user === next.user || (hasUserElsewhere && !user)) return undefined;
  if (user === undefined) return 'the user changes, but no single user stands beside the password';
  if (scheme !== undefined && system === 'postgres' && NO_DATABASE.test(text.slice(slot.to)))
    return 'the URL names no database, so that would change with the user';
  const left = findUnpaired(text, slot, value.user).find(({ from }) =>
    slots.every((one) => one.user?.from !== from && one.from !== from),
  );
  return left && `the user changes, but line ${lineAt(text, left.from)} names it again`;
}
