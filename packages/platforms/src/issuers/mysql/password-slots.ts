/** The two passwords of an account, and the statements that change them. */
import type { Login } from '@rollcall/core/internal/credentials';
import { type Account, ALTER_USER, accepts, discardSecond, identified, isSupported, readAccounts } from './accounts.ts';
import { matchesHash, unusableHash } from './password-hash.ts';
import { logIn, quoteName, quoteText, runAll, type Server, type Session } from './sql.ts';

/** Takes the place of a leaked password until its sessions have ended, so that the issuer finishes that after a crash. */
export function markOf({ plugin }: Account): string {
  return unusableHash(plugin, 'issuer');
}

export function findHash({ plugin, hash, secondHash }: Account, password: string): string | undefined {
  return [hash, secondHash].find((stored) => matchesHash(plugin, password, stored));
}

/** The hashes that let somebody in with none of these passwords. */
export function otherHashes(account: Account, passwords: readonly string[]): string[] {
  return [...new Set([account.hash, account.secondHash])].filter(
    (hash) =>
      hash !== '' && hash !== markOf(account) && !passwords.some((one) => matchesHash(account.plugin, one, hash)),
  );
}

/** `choose` returns the hashes that an account should have, or nothing to leave it alone. Returns whether one has changed. */
export async function setHashes(
  session: Session,
  user: string,
  choose: (account: Account) => readonly string[] | undefined,
): Promise<boolean> {
  const statements = (await readAccounts(session, user)).filter(isSupported).flatMap((account) => {
    const hashes = choose(account);
    return hashes === undefined ? [] : statementsFor(session, account, hashes);
  });
  await runAll(session, statements);
  return statements.length > 0;
}

/** Each change empties a server's cache of the user's passwords. */
export async function refillCache(session: Session, server: Server, logins: readonly Login[]): Promise<void> {
  for (const login of logins) if (await accepts(session, login)) await logIn(server, login);
}

/** A password that stays works between any two of the statements. */
function statementsFor(
  session: Session,
  account: Account,
  [first = markOf(account), second = '']: readonly string[],
): string[] {
  if (account.hash === first && account.secondHash === second) return [];
  const set = (hash: string): string => `${ALTER_USER} ${identified(account, hash)}`;
  if (session.isMariadb)
    return [`${set(first)}${second && ` OR ${quoteName(account.plugin)} AS ${quoteText(second)}`}`];
  if (second === '') return [...(account.hash === first ? [] : [set(first)]), ...discardSecond(session, account)];
  if (account.secondHash === second) return [set(first)];
  // MySQL fills the second place only from the first.
  const push = (hash: string): string => `${set(hash)} RETAIN CURRENT PASSWORD`;
  if (account.hash === second) return [push(first)];
  return [account.hash === first ? push(second) : set(second), push(first)];
}
