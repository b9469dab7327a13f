/** The ACL users of one server. No command here contains a password, only its hash. */
import { createHash } from 'node:crypto';
import type { Server } from './servers.ts';

export interface Account {
  readonly user: string;
  readonly password: string;
}

export interface User {
  /** Those that work now, so none if the user is off. */
  readonly hashes: readonly string[];
  readonly acceptsAny: boolean;
  /** Commands, keys, channels, databases and selectors, as arguments of `ACL SETUSER`. */
  readonly rules: readonly string[];
}

export type Users = ReadonlyMap<string, User>;

export function hashOf({ password }: Account): string {
  return createHash('sha256').update(password).digest('hex');
}

export function hasAccount(users: Users, account: Account): boolean {
  return users.get(account.user)?.hashes.includes(hashOf(account)) === true;
}

export async function readUsers({ send }: Server): Promise<Users> {
  return new Map((await send<string[]>('ACL', 'LIST')).map(parseUser));
}

function parseUser(line: string): [string, User] {
  const [, name = '', ...rest] = line.split(' ');
  // A pattern can contain parentheses, but no space.
  const [root = '', ...selectors] = rest.join(' ').split(/ (?=\()/);
  const words = root.split(' ');
  const logins = words.includes('on') ? words : [];
  return [
    name,
    {
      hashes: logins.flatMap((word) => (word.startsWith('#') ? word.slice(1) : [])),
      acceptsAny: logins.includes('nopass'),
      // `reset` adds `sanitize-payload`, which is also the default.
      rules: [...words.filter((word) => !/^(?:on|off|nopass|sanitize-payload|#.*)$/.test(word)), ...selectors],
    },
  ];
}

/** The arguments of `ACL SETUSER` that make `next` work like the user `from`. Throws if that could lock someone out. */
export function planAccount(users: Users, from: string, next: Account): string[] {
  const source = users.get(from);
  const target = users.get(next.user);
  const hash = hashOf(next);
  if (source === undefined) throw new Error(`the user ${from} does not exist; create it with ACL SETUSER`);
  if (source.acceptsAny) throw new Error(`the user ${from} accepts any password; give it one with ACL SETUSER`);
  if (from === next.user) return switchOn(users, next);
  if (target?.acceptsAny || target?.hashes.some((other) => other !== hash))
    throw new Error(
      `the user ${next.user} can log in, so it may be in use; if it is not, run ACL SETUSER ${next.user} off`,
    );
  if (source.rules.some((rule) => rule.includes('\ufffd')))
    throw new Error(
      `an ACL pattern of ${from} is not valid UTF-8, so the issuer cannot copy it; replace each invalid byte with ?`,
    );
  return ['reset', ...source.rules, 'on', `#${hash}`];
}

/** A user that is off can still have passwords, which must not work again. */
export function switchOn(users: Users, account: Account): string[] {
  return [...(users.get(account.user)?.hashes.length ? [] : ['resetpass']), 'on', `#${hashOf(account)}`];
}
