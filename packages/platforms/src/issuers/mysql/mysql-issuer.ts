/**
 * Implements the rotation steps of the issuer for MySQL and MariaDB: creating, testing, enabling and disabling a
 * password. The `logins` setting selects how the old and the new password work at the same time:
 * - With one user name, that user temporarily has two passwords (`two-passwords.ts`).
 * - With several, programs move to another user with the same grants (`two-users.ts`).
 *
 * This file contains what both methods share, such as validating values from the hub and waiting for replicas.
 */
import { type Login, loginOf, withLogin } from '@rollcall/core/internal/credentials';
import type { Course, Ending, Issuer } from '../../issuer.ts';
import type { IssuerContext } from '../../issuer-provider.ts';
import { NotYet } from '../../not-yet.ts';
import { accepts, canLogIn, readAccounts } from './accounts.ts';
import type { AddressTest } from './address-test.ts';
import { assertEqual, pairAccounts } from './copy-login.ts';
import { warnOfCache } from './login-warnings.ts';
import { assertChangesArrive, findLag, warnOfBlockages } from './replica-checks.ts';
import { findGrantToKill } from './sessions.ts';
import { logIn, type Servers } from './sql.ts';
import { createTwoPasswords } from './two-passwords.ts';
import { createTwoUsers } from './two-users.ts';

const NO_LOGIN =
  'the secret is not a MySQL login; unassign it from its hosts, delete it, and import the URL with --issuer: see docs/reference/credential-shapes.md';
const ROOT =
  'a rotation would lock the root account; create a separate user for the programs, and import that login instead: see docs/reference/mysql.md';
/** The length of new passwords, which is the longest that CHANGE REPLICATION SOURCE accepts. */
const PASSWORD_CHARACTERS = 32;
/** How long a rotation after a leak waits for replicas to accept the new login before it continues without them. */
const LEAK_WAIT_MS = 10_000;

/**
 * Returns all operations of the issuer except `usage`. They change only the users in `logins`, and never `root`. A new
 * password is derived from the attempt's seed, so that a retry produces the same password.
 */
export function createMysqlIssuer(
  servers: Servers,
  logins: readonly string[],
  addressTest: AddressTest,
  context: Pick<IssuerContext, 'random' | 'clock'>,
): Omit<Issuer, 'usage'> {
  const { primary, replicas } = servers;
  const { clock } = context;
  const [original = ''] = logins;
  const isSingle = logins.length === 1;
  const method = isSingle ? createTwoPasswords(servers, original, context) : createTwoUsers(servers, logins, context);

  /**
   * Parses a value, and throws unless its user is in `logins`. The hub must not choose which user the issuer changes.
   */
  const parseListed = (value: string): Login => {
    const login = parse(value);
    if (!logins.includes(login.user)) throw new Error(`the user ${login.user} is not listed in the setting logins`);
    return login;
  };

  /**
   * Returns whether the value belongs to a disabled user that an operator has removed from `logins`, leaving a single
   * user. The hub still stores the disabled version with that user.
   */
  const isFormer = async (value: string): Promise<boolean> => {
    const { user } = parse(value);
    return isSingle && user !== original && !(await primary.connect((session) => canLogIn(session, user)));
  };

  const nextUser = (before: Login, course: Course): string => {
    const user = method.nextUser(before, course);
    if (before.user === 'root' || user === 'root') throw new Error(ROOT);
    return user;
  };

  const end = async (value: string, { keep, ...ending }: Ending): Promise<void> => {
    if (await isFormer(value)) return;
    const login = parseListed(value);
    if (login.user === 'root') throw new Error(ROOT);
    const kept = keep.flatMap((other) => loginOf(other, 'mysql') ?? []).filter(({ user }) => user === login.user);
    await method.end(login, kept, ending);
  };

  let waiting: { readonly value: string; readonly sinceMs: number } | undefined;
  /** Set if the issuer has created the first user in `logins`. A replica that lacks this user may then merely lag. */
  let isOriginalNew = false;

  return {
    kind: 'mysql',
    original: isSingle
      ? undefined
      : { name: original, isLoginOf: (value) => loginOf(value, 'mysql')?.user === original },
    test: async (value) =>
      !(await isFormer(value)) && primary.connect((session) => accepts(session, parseListed(value))),
    list: (known) => primary.connect((session) => method.list(session, known.map(parse))),

    async check(current, course = {}) {
      nextUser(parseListed(current), course);
      await primary.connect(async (session) => {
        await method.check(session, parseListed(current), course);
        await assertChangesArrive(session, replicas, parseListed(current).user);
      });
    },

    async warn(current, course) {
      const login = parseListed(current);
      const grant = await primary.connect(findGrantToKill);
      return [
        ...(grant === undefined
          ? []
          : [`The issuer lacks the privilege to close open sessions, which it needs after a leak. Run ${grant};`]),
        ...(await primary.connect((session) => method.warn(session, login, course))),
        ...(isSingle ? await warnOfCache(primary, current, login) : []),
        ...(await addressTest.warn(current, login, isSingle)),
        ...(await warnOfBlockages(replicas, login.user)),
      ];
    },

    changes: {
      async create(current, attempt) {
        const before = parseListed(current);
        const password = Buffer.from(attempt.seed, 'hex')
          .toString('base64')
          .replaceAll(/\W/g, 'x')
          .slice(0, PASSWORD_CHARACTERS);
        const value = withLogin(current, { user: nextUser(before, attempt), password });
        await primary.connect(async (session) => {
          // Skip this after a leak: a problem on a replica must not keep the leaked password valid on the primary.
          if (!attempt.isLeak) await assertChangesArrive(session, replicas, before.user);
          isOriginalNew ||= (await readAccounts(session, original)).length === 0;
          await method.create(session, before, parseListed(value), attempt);
        });
        return value;
      },
      async enable(value) {
        const login = parseListed(value);
        if (login.user === 'root') throw new Error(ROOT);
        await primary.connect((session) => method.enable(session, login));
        await logIn(primary, login);
      },
      async disable(value, ending) {
        await end(value, ending);
        if (logins.includes(parse(value).user)) await addressTest.assertRefused(value, parseListed(value), ending);
      },
      destroy: end,
    },

    async assertUsable(value, before, { isLeak = false } = {}) {
      if (before === undefined) return;
      const login = parseListed(value);
      const old = parseListed(before);
      // Skip the comparison after a leak, because an operator may have revoked the old login's grants.
      if (!isLeak && !isSingle)
        await primary.connect(async (session) =>
          assertEqual(session, await pairAccounts(session, old.user, login.user)),
        );
      const refusal = await logIn(primary, login);
      // A failed login counts only if the old login works from here. The accounts may allow only other addresses, or
      // require a client certificate.
      if (refusal !== undefined && (await logIn(primary, old)) === undefined) throw new Error(refusal);
      if (waiting?.value !== value) waiting = { value, sinceMs: clock.monotonic() };
      const established = login.user === original && !isOriginalNew ? [old.user, original] : [old.user];
      const lag = (
        await Promise.all(replicas.map((replica) => findLag(servers, replica, login, old, established)))
      ).find(Boolean);
      if (lag !== undefined && !(isLeak && clock.monotonic() - waiting.sinceMs > LEAK_WAIT_MS)) throw new NotYet(lag);
    },
  };
}

function parse(value: string): Login {
  const login = loginOf(value, 'mysql');
  if (login === undefined) throw new Error(NO_LOGIN);
  return login;
}
