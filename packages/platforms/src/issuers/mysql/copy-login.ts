/**
 * Copies the accounts of one MySQL user to another, with their grants, options and default roles. An account is one
 * `user@host`. `two-users.ts` uses this to prepare the user that programs move to in a rotation. Account statements
 * cannot run in a transaction, so all checks run before the first change.
 */
import { type Account, ALTER_USER, assertSupported, discardSecond, identified, readAccounts } from './accounts.ts';
import { hasGlobal, isOnTable, missingRights, namesIn, readGrants, statementsOf, without } from './grants.ts';
import { unusableHash } from './password-hash.ts';
import { assertCanAlter, assertOnePassword } from './preconditions.ts';
import { type Difference, findAbsent, giveSafely, takeSafely } from './safe-grants.ts';
import { fitting, quoteAccount, runAll, type Session } from './sql.ts';

/**
 * A source account and the other user's account for the same host. `target` is undefined if that does not exist yet.
 */
export interface Pair extends Difference {
  readonly source: Account;
  readonly target: Account | undefined;
}

/**
 * Pairs each account of the user `from` with the account of `user` for the same host, and compares their grants. Throws
 * if `from` does not exist, or if `user` has an account for a host for which `from` has none.
 */
export async function pairAccounts(session: Session, from: string, user: string): Promise<Pair[]> {
  const sources = await readAccounts(session, from);
  const targets = await readAccounts(session, user);
  if (sources.length === 0) throw new Error(`the user ${from} does not exist`);
  // The server picks the account with the most specific host, so even a locked extra account would reject callers.
  const stray = targets.find(({ host }) => !sources.some((source) => source.host === host));
  if (stray !== undefined)
    throw new Error(
      `${from} has no account for the host ${stray.host}, but the other login has one; unless that account is the definer of a view, routine, trigger or event, run DROP USER ${stray.name}`,
    );
  const pairs: Pair[] = [];
  for (const source of sources) {
    const name = quoteAccount({ user, host: source.host });
    const target = targets.find(({ host }) => host === source.host);
    const wanted = await readGrants(session, source.name);
    const existing = target ? await readGrants(session, name) : [];
    pairs.push({ source, name, target, wanted, missing: without(wanted, existing), extra: without(existing, wanted) });
  }
  return pairs;
}

/**
 * Returns the pairs whose target gets the new password and is unlocked. The other targets stay locked, like their
 * source. Throws if a source account is unsupported, or if only some of the unlocked ones have `password`. Also throws
 * if all are locked, unless only one of them can have been in use.
 */
export function chooseOpen(pairs: readonly Pair[], password: string): Pair[] {
  const sources = pairs.map(({ source }) => source);
  for (const source of sources) assertSupported(source);
  // After a leak, an operator may have locked every account of the login. Continue if there is only one candidate.
  const wereOpen = pairs.filter(({ source }) => source.hash !== unusableHash(source.plugin, 'operator'));
  if (sources.every(({ isLocked }) => isLocked) && wereOpen.length === 1) return wereOpen;
  assertOnePassword(sources, password);
  return pairs.filter(({ source }) => !source.isLocked);
}

/**
 * Throws, with the remedy, unless each target exists and has its source's grants, default roles, options and plugin.
 */
export function assertEqual(session: Session, pairs: readonly Pair[]): void {
  for (const pair of pairs) {
    const { source, name, target, missing, extra } = pair;
    if (target === undefined)
      throw new Error(
        `${source.name} has no matching account in the other login; drop it, or create ${name} with the same grants and options`,
      );
    const [step] = [
      ...statementsOf('take', extra, name),
      ...statementsOf('give', missing, name),
      ...defaultRoleOf(session, pair),
    ];
    if (step !== undefined)
      throw new Error(`${name} differs from ${source.name}; if the second account is correct, run ${step}`);
    if (target.options !== source.options || target.plugin !== source.plugin)
      throw new Error(`${name} differs from ${source.name} in SHOW CREATE USER; make them equal with ALTER USER`);
  }
}

/**
 * Throws if copying would fail: if the issuer lacks a privilege, the server does not allow the change, or a grant to be
 * copied refers to a table or column that no longer exists.
 */
export async function assertCanCopy(session: Session, pairs: readonly Pair[]): Promise<void> {
  const { account, isMariadb } = session;
  const own = await readGrants(session);
  const setsRole = isMariadb && pairs.some((pair) => defaultRoleOf(session, pair).length > 0);
  const canSetRole = hasGlobal(own, 'UPDATE') || own.some(({ what, on }) => what === 'UPDATE' && on === '`mysql`.*');
  const steps = [
    ...missingRights(
      session,
      own,
      pairs.flatMap(({ missing, extra }) => [...missing, ...extra]),
    ),
    ...(setsRole && !canSetRole ? [`GRANT UPDATE ON mysql.* TO ${account}`] : []),
  ];
  await assertCanAlter(
    session,
    pairs.flatMap(({ wanted }) => wanted),
    steps,
  );
  for (const pair of pairs) await assertObjectsExist(session, pair);
}

/**
 * Creates or updates the target account so that it matches the source, and leaves it locked with an unusable password.
 * It never drops the account or revokes a grant that should remain, because views and events may run as that account.
 */
export async function copyAccount(session: Session, pair: Pair): Promise<void> {
  const { source, name, target, wanted, extra } = pair;
  const own = await readGrants(session);
  const account = identified({ ...source, name }, unusableHash(source.plugin, 'operator'));
  const locked = `${account} ${source.options} ACCOUNT LOCK`;
  const isEqual = pair.missing.length + extra.length + defaultRoleOf(session, pair).length === 0;
  await runAll(session, [
    // An account can exist on only the primary or only a replica, and the grants below need it on both.
    ...(target && isEqual ? [] : [`CREATE USER IF NOT EXISTS ${locked}`]),
    ...(target ? discardSecond(session, target) : []),
    `${ALTER_USER} ${locked}`,
    ...takeSafely(session, own, pair, await findAbsent(session, extra)),
  ]);
  // Read the grants again, because revoking a privilege on a table also revokes it on the table's columns.
  await runAll(
    session,
    giveSafely(session, own, { ...pair, missing: without(wanted, await readGrants(session, name)) }),
  );
  const now = (await readAccounts(session, namesIn(name)[0] ?? '')).find((one) => one.name === name);
  const setRole = defaultRoleOf(session, { ...pair, target: now });
  // Grant the roles again, because a replica on which the account was only just created lacks its earlier roles.
  const roles = wanted.filter((one) => one.on === '' && missingRights(session, own, [one]).length === 0);
  if (setRole.length > 0) await runAll(session, [...giveSafely(session, own, { ...pair, missing: roles }), ...setRole]);
}

/** Returns the statement that gives the target the source's default roles, or nothing if they already match. */
function defaultRoleOf({ isMariadb }: Session, { source, name, target }: Pair): string[] {
  if (source.defaultRoles === (target?.defaultRoles ?? 'NONE')) return [];
  return [
    isMariadb
      ? `SET DEFAULT ROLE ${source.defaultRoles} FOR ${name}`
      : `ALTER USER ${name} DEFAULT ROLE ${source.defaultRoles}`,
  ];
}

/**
 * Throws if a grant to be copied refers to a missing table or column. A grant remains after its table is dropped, but
 * the server rejects a new grant on a missing table unless it includes CREATE.
 */
async function assertObjectsExist(session: Session, { source, missing }: Pair): Promise<void> {
  const stale = await findAbsent(session, missing.filter(isOnTable));
  if (stale.length > 0)
    throw new Error(
      `a grant refers to a table or column that no longer exists; run ${fitting(statementsOf('take', stale, source.name))}`,
    );
}
