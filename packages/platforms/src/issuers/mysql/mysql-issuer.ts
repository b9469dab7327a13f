/** The steps of a rotation. The number of names in `logins` chooses the method. */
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
/** The most that CHANGE REPLICATION SOURCE takes. */
const PASSWORD_CHARACTERS = 32;
const LEAK_WAIT_MS = 10_000;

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

  /** Values come from the hub, which must not choose the user that the issuer changes. */
  const read = (value: string): Login => {
    const login = parse(value);
    if (!logins.includes(login.user)) throw new Error(`the user ${login.user} is not listed in the setting logins`);
    return login;
  };

  /** The hub still has the disabled version of a name that an operator has removed from `logins`. */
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
    const login = read(value);
    if (login.user === 'root') throw new Error(ROOT);
    const kept = keep.flatMap((other) => loginOf(other, 'mysql') ?? []).filter(({ user }) => user === login.user);
    await method.end(login, kept, ending);
  };

  let waiting: { readonly value: string; readonly sinceMs: number } | undefined;
  /** Set if the issuer has created the first of `logins`. A replica that lacks this user may then only be late. */
  let isOriginalNew = false;

  return {
    kind: 'mysql',
    original: isSingle
      ? undefined
      : { name: original, isLoginOf: (value) => loginOf(value, 'mysql')?.user === original },
    test: async (value) => !(await isFormer(value)) && primary.connect((session) => accepts(session, read(value))),
    list: (known) => primary.connect((session) => method.list(session, known.map(parse))),

    async check(current, course = {}) {
      nextUser(read(current), course);
      await primary.connect(async (session) => {
        await method.check(session, read(current), course);
        await assertChangesArrive(session, replicas, read(current).user);
      });
    },

    async warn(current, course) {
      const login = read(current);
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
        const before = read(current);
        const password = Buffer.from(attempt.seed, 'hex')
          .toString('base64')
          .replaceAll(/\W/g, 'x')
          .slice(0, PASSWORD_CHARACTERS);
        const value = withLogin(current, { user: nextUser(before, attempt), password });
        await primary.connect(async (session) => {
          // No replica may keep a leaked password alive at the primary.
          if (!attempt.isLeak) await assertChangesArrive(session, replicas, before.user);
          isOriginalNew ||= (await readAccounts(session, original)).length === 0;
          await method.create(session, before, read(value), attempt);
        });
        return value;
      },
      async enable(value) {
        const login = read(value);
        if (login.user === 'root') throw new Error(ROOT);
        await primary.connect((session) => method.enable(session, login));
        await logIn(primary, login);
      },
      async disable(value, ending) {
        await end(value, ending);
        if (logins.includes(parse(value).user)) await addressTest.assertRefused(value, read(value), ending);
      },
      destroy: end,
    },

    async assertUsable(value, before, { isLeak = false } = {}) {
      if (before === undefined) return;
      const login = read(value);
      const old = read(before);
      // After a leak, an operator may take the grants of the old login away.
      if (!isLeak && !isSingle)
        await primary.connect(async (session) =>
          assertEqual(session, await pairAccounts(session, old.user, login.user)),
        );
      const refusal = await logIn(primary, login);
      // The accounts may admit only other addresses, or need a client certificate.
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
