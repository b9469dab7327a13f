/** Makes the accounts of one name equal to those of another. Such statements have no transaction, so all checks come first. */
import { type Account, ALTER_USER, assertSupported, discardSecond, identified, readAccounts } from './accounts.ts';
import { hasGlobal, isOnTable, missingRights, namesIn, readGrants, statementsOf, without } from './grants.ts';
import { unusableHash } from './password-hash.ts';
import { assertCanAlter, assertOnePassword } from './preconditions.ts';
import { type Difference, findAbsent, giveSafely, takeSafely } from './safe-grants.ts';
import { fitting, quoteAccount, runAll, type Session } from './sql.ts';

/** An account, and the account of the other name for the same host. */
export interface Pair extends Difference {
  readonly source: Account;
  readonly target: Account | undefined;
}

export async function pairAccounts(session: Session, from: string, user: string): Promise<Pair[]> {
  const sources = await readAccounts(session, from);
  const targets = await readAccounts(session, user);
  if (sources.length === 0) throw new Error(`the user ${from} does not exist`);
  // The server picks the most specific host, so even a locked account would refuse callers.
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
    const held = target ? await readGrants(session, name) : [];
    pairs.push({ source, name, target, wanted, missing: without(wanted, held), extra: without(held, wanted) });
  }
  return pairs;
}

/** The pairs whose target gets the new password. The others stay locked, like their source. */
export function chooseOpen(pairs: readonly Pair[], password: string): Pair[] {
  const sources = pairs.map(({ source }) => source);
  for (const source of sources) assertSupported(source);
  // After a leak, somebody may have locked the whole login.
  const wereOpen = pairs.filter(({ source }) => source.hash !== unusableHash(source.plugin, 'operator'));
  if (sources.every(({ isLocked }) => isLocked) && wereOpen.length === 1) return wereOpen;
  assertOnePassword(sources, password);
  return pairs.filter(({ source }) => !source.isLocked);
}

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

/** Never drops an account or revokes what stays, because views and events may run as that account. Leaves it locked. */
export async function copyAccount(session: Session, pair: Pair): Promise<void> {
  const { source, name, target, wanted, extra } = pair;
  const own = await readGrants(session);
  const account = identified({ ...source, name }, unusableHash(source.plugin, 'operator'));
  const locked = `${account} ${source.options} ACCOUNT LOCK`;
  const isEqual = pair.missing.length + extra.length + defaultRoleOf(session, pair).length === 0;
  await runAll(session, [
    // A replica may lack an account that the primary has, or the reverse, and a grant needs it.
    ...(target && isEqual ? [] : [`CREATE USER IF NOT EXISTS ${locked}`]),
    ...(target ? discardSecond(session, target) : []),
    `${ALTER_USER} ${locked}`,
    ...takeSafely(session, own, pair, await findAbsent(session, extra)),
  ]);
  // A revoke on a table also affects its columns.
  await runAll(
    session,
    giveSafely(session, own, { ...pair, missing: without(wanted, await readGrants(session, name)) }),
  );
  const now = (await readAccounts(session, namesIn(name)[0] ?? '')).find((one) => one.name === name);
  const setRole = defaultRoleOf(session, { ...pair, target: now });
  // A replica that has only just got the account lacks its earlier roles.
  const roles = wanted.filter((one) => one.on === '' && missingRights(session, own, [one]).length === 0);
  if (setRole.length > 0) await runAll(session, [...giveSafely(session, own, { ...pair, missing: roles }), ...setRole]);
}

function defaultRoleOf({ isMariadb }: Session, { source, name, target }: Pair): string[] {
  if (source.defaultRoles === (target?.defaultRoles ?? 'NONE')) return [];
  return [
    isMariadb
      ? `SET DEFAULT ROLE ${source.defaultRoles} FOR ${name}`
      : `ALTER USER ${name} DEFAULT ROLE ${source.defaultRoles}`,
  ];
}

/** A grant outlives its table, but the server gives no new one without CREATE. */
async function assertObjectsExist(session: Session, { source, missing }: Pair): Promise<void> {
  const stale = await findAbsent(session, missing.filter(isOnTable));
  if (stale.length > 0)
    throw new Error(
      `a grant refers to a table or column that no longer exists; run ${fitting(statementsOf('take', stale, source.name))}`,
    );
}
