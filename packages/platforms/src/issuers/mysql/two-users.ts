/** Users take turns. The issuer copies one to the other, and locks the one that programs have left. */
import type { Login } from '@rollcall/core/internal/credentials';
import type { Attempt } from '../../issuer.ts';
import type { IssuerContext } from '../../issuer-provider.ts';
import { NotYet } from '../../not-yet.ts';
import {
  type Account,
  ALTER_USER,
  accepts,
  canLogIn,
  discardSecond,
  hashFor,
  identified,
  isSupported,
  readAccounts,
} from './accounts.ts';
import { assertCanCopy, assertEqual, chooseOpen, copyAccount, type Pair, pairAccounts } from './copy-login.ts';
import { readGrants } from './grants.ts';
import { warnOfSecondUser } from './login-warnings.ts';
import type { Method } from './method.ts';
import { unusableHash } from './password-hash.ts';
import { atReplicas, type Danger, findDangers } from './replica-checks.ts';
import { explainLag } from './replica-status.ts';
import { findFragile } from './safe-grants.ts';
import { endSessions } from './sessions.ts';
import { runAll, type Servers, type Session } from './sql.ts';

export function createTwoUsers(
  { primary, replicas }: Servers,
  logins: readonly string[],
  { random }: Pick<IssuerContext, 'random'>,
): Method {
  const [original = '', ...others] = logins;

  const nextUser: Method['nextUser'] = ({ user }, { returns }) =>
    returns && user !== original ? original : (others.find((name) => name !== user) ?? original);

  const prepare = async (
    session: Session,
    before: Login,
    course: Partial<Attempt>,
  ): Promise<{ pairs: Pair[]; open: Pair[] }> => {
    const user = nextUser(before, course);
    const used = (await readAccounts(session, user)).find(({ isLocked }) => !isLocked)?.name;
    if (used !== undefined)
      throw new Error(`${used} can log in, so it may be in use; if it is not, run ${ALTER_USER} ${used} ACCOUNT LOCK`);
    const pairs = await pairAccounts(session, before.user, user);
    const open = chooseOpen(pairs, before.password);
    // Operators manage the original user, so a copy could undo what they have granted or revoked meanwhile.
    if (course.returns && user === original && pairs.some(({ target }) => target)) assertEqual(session, pairs);
    await assertCanCopy(session, pairs);
    // No replica may keep a leaked password alive at the primary.
    const danger = course.isLeak ? undefined : (await dangersOf(session, pairs)).find(({ isCertain }) => isCertain);
    if (danger !== undefined)
      throw new Error(
        `copying a grant would stop replication at ${danger.replica}; set logins: [${before.user}], or create the missing ${danger.object} on that replica`,
      );
    return { pairs, open };
  };

  const dangersOf = async (session: Session, pairs: readonly Pair[]): Promise<Danger[]> => {
    const changed = pairs.flatMap(({ missing, extra }) => [...missing, ...extra]);
    return findDangers(session, replicas, findFragile(session, await readGrants(session), changed));
  };

  const unlock = async ({ query }: Session, accounts: readonly Account[], password: string): Promise<void> => {
    const clauses = accounts.map((one) => identified(one, hashFor(one, password, random)));
    if (accounts.length > 0) await query(`${ALTER_USER} ${clauses.join()} ACCOUNT UNLOCK`);
  };

  return {
    nextUser,
    check: async (session, before, course) => void (await prepare(session, before, course)),

    async warn(session, before, course) {
      const next = nextUser(before, course);
      const pairs = await pairAccounts(session, before.user, next);
      return warnOfSecondUser(
        session,
        { user: before.user, next, pairs, dangers: await dangersOf(session, pairs) },
        course,
      );
    },

    async list(session, known) {
      const open: string[] = [];
      for (const user of logins) if (await canLogIn(session, user)) open.push(user);
      return open.map((id) => ({ id, isKnown: known.some(({ user }) => user === id) }));
    },

    async create(session, before, next, course) {
      if (await accepts(session, next)) return;
      const { pairs, open } = await prepare(session, before, course);
      for (const pair of pairs) await copyAccount(session, pair);
      assertEqual(session, await pairAccounts(session, before.user, next.user));
      // Last, so that a replica that knows the password also has the grants.
      await unlock(
        session,
        open.map(({ source, name }) => ({ ...source, name })),
        next.password,
      );
    },

    async enable(session, { user, password }) {
      const accounts = await readAccounts(session, user);
      await unlock(
        session,
        accounts.filter(({ plugin, hash }) => hash === unusableHash(plugin, 'issuer')),
        password,
      );
    },

    async end({ user }, keep, { isUrgent }) {
      if (keep.length > 0) return;
      const failures: unknown[] = [];
      await primary.connect((session) => lock(session, user, isUrgent)).catch((error: unknown) => failures.push(error));
      await atReplicas(replicas, async (session, { name, isIgnored }) => {
        // A session can hold a lock that stops replication.
        if (isUrgent) await endSessions(session, user);
        if (isIgnored) return;
        if (await canLogIn(session, user))
          throw new NotYet(
            await explainLag(session, primary, `${name} still accepts ${user}`, 'lock that user at the replica'),
          );
        if (isUrgent) await endSessions(session, user);
      }).catch((error: unknown) => failures.push(error));
      if (failures.length > 0) throw failures[0];
    },
  };
}

/** The accounts and their grants stay, for the views, routines, triggers and events that run as this user. */
async function lock(session: Session, user: string, isUrgent: boolean): Promise<void> {
  // A session can hold a lock that ALTER USER waits for. If this fails, the accounts must still be locked.
  if (isUrgent) await endSessions(session, user).catch(() => undefined);
  for (const account of await readAccounts(session, user)) {
    const { name, plugin, hash, isLocked } = account;
    await runAll(session, discardSecond(session, account));
    if (isLocked && [unusableHash(plugin, 'issuer'), unusableHash(plugin, 'operator')].includes(hash)) continue;
    const changed = isSupported(account)
      ? identified(account, unusableHash(plugin, isLocked ? 'operator' : 'issuer'))
      : name;
    await session.query(`${ALTER_USER} ${changed} ACCOUNT LOCK`);
  }
  if (isUrgent) await endSessions(session, user);
}
