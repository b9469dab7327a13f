/**
 * The MySQL rotation method for several users in `logins`. The old and the new password belong to different users:
 * 1. `create` copies the current user's accounts and grants to the next user, and unlocks it with the new password.
 * 2. Programs move to that user.
 * 3. `end` locks the old user and replaces its password with an unusable hash. `enable` undoes this for a rollback.
 *
 * The first user in `logins` is the original one. With `returns`, the second pass of a rotation moves programs back to
 * it.
 */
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

/**
 * Returns the method. Its `check` and `create` throw if the next user can already log in, because something else may be
 * using it. Its `end` does nothing while a value that must keep working has the same user, and throws `NotYet` while a
 * replica that is not ignored still accepts the user.
 */
export function createTwoUsers(
  { primary, replicas }: Servers,
  logins: readonly string[],
  { random }: Pick<IssuerContext, 'random'>,
): Method {
  const [original = '', ...others] = logins;

  const nextUser: Method['nextUser'] = ({ user }, { returns }) =>
    returns && user !== original ? original : (others.find((name) => name !== user) ?? original);

  /** Runs all checks for a copy. Returns the account pairs, and in `open` those that get the new password. */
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
    // Operators manage the original user. Require equal grants instead of copying, which could undo what they have
    // granted or revoked in the meantime.
    if (course.returns && user === original && pairs.some(({ target }) => target)) assertEqual(session, pairs);
    await assertCanCopy(session, pairs);
    // Skip this after a leak: a problem on a replica must not keep the leaked password valid on the primary.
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
      // Unlock last, so that a replica that has the new password also has the grants.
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
        // Close sessions before the check too, because a session can hold a lock that stalls replication.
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

/**
 * Locks all accounts of the user, and replaces their passwords with an unusable hash. The hash records whether the
 * account was already locked, so that `enable` does not undo an operator's lock. If `isUrgent`, also closes the user's
 * sessions. The accounts and their grants remain, for the views, routines, triggers and events that run as this user.
 */
async function lock(session: Session, user: string, isUrgent: boolean): Promise<void> {
  // Close sessions first, because one can hold a lock that ALTER USER waits for. Lock the accounts even if this fails.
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
