/** One user has both passwords, so its grants and its objects stay as they are. The older one is second, where MySQL logs its use. */
import type { Login } from '@rollcall/core/internal/credentials';
import type { IssuerContext } from '../../issuer-provider.ts';
import { type Account, ALTER_USER, assertSupported, hashFor, hasPassword, readAccounts } from './accounts.ts';
import { createPasswordEnding } from './end-password.ts';
import { readGrants } from './grants.ts';
import { warnOfSecondPassword } from './login-warnings.ts';
import type { Method } from './method.ts';
import { findHash, otherHashes, refillCache, setHashes } from './password-slots.ts';
import { assertCanAlter, assertOnePassword } from './preconditions.ts';
import { assertCanRetain } from './replica-checks.ts';
import type { Servers, Session } from './sql.ts';

export function createTwoPasswords(
  servers: Servers,
  user: string,
  context: Pick<IssuerContext, 'random' | 'clock'>,
): Method {
  const { primary, replicas } = servers;
  const hashOf = (account: Account, { password }: Login): string =>
    findHash(account, password) ?? hashFor(account, password, context.random);

  const prepare = async (session: Session, before: Login, added: readonly string[], isLeak = false): Promise<void> => {
    const accounts = await readAccounts(session, user);
    if (accounts.length === 0) throw new Error(`the user ${user} does not exist`);
    const unlocked = accounts.filter(({ isLocked }) => !isLocked);
    for (const account of unlocked) {
      assertSupported(account);
      if (!isLeak) assertRoom(session, account, added);
      await assertCanAlter(session, await readGrants(session, account.name));
    }
    assertOnePassword(accounts, before.password);
    // No replica may keep a leaked password alive at the primary.
    if (!isLeak && !session.isMariadb) await assertCanRetain(replicas, user, unlocked);
  };

  return {
    nextUser: () => user,
    warn: (session) => warnOfSecondPassword(session, replicas, user),
    check: (session, before) => prepare(session, before, []),

    async list(session, known) {
      const accounts = (await readAccounts(session, user)).filter(({ isLocked }) => !isLocked);
      const passwords = known.map(({ password }) => password);
      const working = passwords.filter((password) => accounts.some((one) => hasPassword(one, password)));
      const hasOther = accounts.some((one) => otherHashes(one, passwords).length > 0);
      return [
        ...working.map(() => ({ id: user, isKnown: true })),
        ...(hasOther ? [{ id: `another password of ${user}`, isKnown: false }] : []),
      ];
    },

    async create(session, before, next, { isLeak }) {
      await prepare(session, before, [next.password], isLeak);
      await setHashes(session, user, (account) => {
        const current = findHash(account, before.password);
        // A locked account with the login's password follows too, so that it works once an operator unlocks it.
        if (current === undefined && account.isLocked) return undefined;
        // Programs may have moved to another password, so the leaked one gives way.
        const [other] = otherHashes(account, [before.password, next.password]);
        return [hashOf(account, next), (isLeak ? (other ?? current) : (current ?? other)) ?? ''];
      });
      await refillCache(session, primary, [before]);
    },

    async enable(session, login) {
      await setHashes(session, user, (account) => {
        if (account.isLocked) return undefined;
        assertRoom(session, account, [login.password]);
        return [...otherHashes(account, [login.password]), hashOf(account, login)];
      });
    },

    end: createPasswordEnding(servers, hashOf, context.clock),
  };
}

function assertRoom({ isMariadb }: Session, account: Account, added: readonly string[]): void {
  if (otherHashes(account, added).length < 2) return;
  const remedy = isMariadb
    ? 'use ALTER USER to set only the newer one'
    : `run ${ALTER_USER} ${account.name} DISCARD OLD PASSWORD`;
  throw new Error(`${account.name} already has two passwords; once nothing uses the older one, ${remedy}`);
}
