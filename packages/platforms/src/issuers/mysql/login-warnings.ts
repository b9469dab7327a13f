/**
 * Produces the warnings that `rollcall rotation plan` shows for a MySQL or MariaDB login. They describe what could
 * break during or after a rotation, with a remedy, and do not block it. Which warnings apply depends on the method:
 * either programs move to a second user, or one user temporarily has two passwords.
 */
import type { Login } from '@rollcall/core/internal/credentials';
import { loginTargetOf } from '@rollcall/core/internal/login-test';
import type { Course } from '../../issuer.ts';
import { blocksAfterFailures, canLogIn, readAccounts } from './accounts.ts';
import type { Pair } from './copy-login.ts';
import { hasGlobal, statementsOf } from './grants.ts';
import { readLogins } from './login-counters.ts';
import { findLogRemedy } from './password-log.ts';
import { atReplicas, type Danger } from './replica-checks.ts';
import { fitting, quoteList, type Server, type Session, show } from './sql.ts';

/** A planned move of programs from `user` to the user `next`. */
interface Move {
  readonly user: string;
  readonly next: string;
  readonly pairs: readonly Pair[];
  readonly dangers: readonly Danger[];
}

/** The `information_schema` tables of objects that have a definer, each with the prefix of its name column. */
const DEFINED = { views: 'table', routines: 'routine', triggers: 'trigger', events: 'event' };
/**
 * Matches a parameter that lets a client use the server's public key, such as `allowPublicKeyRetrieval` or
 * `get-server-public-key`.
 */
const USES_KEY = /pub(?:lic)?[_-]?key[\w-]*=(?!false|0)/i;
const LOCKOUT =
  'The server locks this account after repeated failed logins, so one job that still uses the old password could lock out all programs.';

/**
 * Returns the warnings for moving programs to another user: about objects that the current user defines, grants that
 * the other user would lose, lockouts after failed logins, and grants that could stop replication.
 */
export async function warnOfSecondUser(session: Session, move: Move, { returns }: Course): Promise<string[]> {
  const { user, next, pairs, dangers } = move;
  const warnings = await warnOfDefiner(session, move);
  const kept = pairs.flatMap(({ source, extra }) => statementsOf('give', extra, source.name));
  if (kept.length > 0)
    warnings.push(
      `${next} has grants that ${user} lacks, and a rotation removes them. To keep them, run ${fitting(kept)};`,
    );
  if (returns && (await blocksAfterFailures(session, user)))
    warnings.push(`${LOCKOUT} Set \`alternate: true\` for the issuer.`);
  const danger = dangers.find(({ isCertain }) => !isCertain);
  if (danger !== undefined)
    warnings.push(
      `A rotation copies grants on individual database objects to the other login. If a replica lacks one of those objects, its replication stops. Set \`logins: [${user}]\` so that only the password changes, or check that objects such as ${danger.object} exist at ${danger.replica}.`,
    );
  return warnings;
}

/**
 * Warns if `user` is the definer of views, routines, triggers or events that `next` could not dump, restore or alter.
 */
async function warnOfDefiner({ query }: Session, { user, next, pairs }: Move): Promise<string[]> {
  const definers = quoteList(pairs.map(({ source }) => `${user}@${source.host}`));
  const examples = new Map<string, string>();
  for (const [table, kind] of Object.entries(DEFINED)) {
    const [row] = await query<{ name: string }>(
      `select ${kind}_name as name from information_schema.${table} where definer in ${definers} limit 1`,
    );
    if (row !== undefined) examples.set(table, row.name);
  }
  const has = (...privileges: string[]): boolean => pairs.every(({ wanted }) => hasGlobal(wanted, ...privileges));
  const failing = [
    ...(examples.has('routines') && !has('SELECT', 'SHOW_ROUTINE') ? ['dump the routines'] : []),
    ...(has('SUPER', 'SET USER', 'SET_USER_ID', 'SET_ANY_DEFINER')
      ? []
      : ['restore a dump of them', 'alter them and keep their definer']),
  ];
  if (examples.size === 0 || failing.length === 0) return [];
  return [
    `${user} is the definer of ${[...examples.keys()].join(', ')} such as ${[...examples.values()].join(', ')}. These objects keep working, but programs that use ${next} cannot ${failing.join(', or ')}. Set \`logins: [${user}]\`, so that only the password changes.`,
  ];
}

/**
 * Warns if the credential disables TLS without using the server's public key, and the user authenticates with
 * caching_sha2_password. Such clients cannot log in while the cache is empty, and a password change empties it.
 */
export async function warnOfCache(primary: Server, value: string, { user, parameters }: Login): Promise<string[]> {
  if (loginTargetOf(value)?.tls !== 'off' || USES_KEY.test(parameters)) return [];
  const accounts = await primary.connect((session) => readAccounts(session, user));
  if (!accounts.some(({ plugin, isLocked }) => !isLocked && plugin === 'caching_sha2_password')) return [];
  return [
    `The credential disables TLS, and each password change clears the cache of caching_sha2_password. Until the cache is filled again, the server rejects clients that do not fetch its public key. Enable TLS, let the clients fetch the public key, or add a second user name to \`logins\`.`,
  ];
}

/**
 * Returns the warnings for giving one user two passwords: about lockouts after failed logins and, on MySQL only, about
 * X Protocol clients and servers that do not report which password a login used.
 */
export async function warnOfSecondPassword(
  primary: Session,
  replicas: readonly Server[],
  user: string,
): Promise<string[]> {
  const warnings = (await blocksAfterFailures(primary, user))
    ? [`${LOCKOUT} Add a second user name to \`logins\`, and set \`alternate: true\`.`]
    : [];
  if (primary.isMariadb) return warnings;
  const [xSessions = '0'] = (await show(primary, 'status', ['Mysqlx_sessions_accepted'])).values();
  if (xSessions !== '0')
    warnings.push(
      `Some clients connect through the X Protocol, which accepts only the newer of an account's two passwords. If those clients log in as ${user}, add a second user name to \`logins\`.`,
    );
  const warnOfLog = async (session: Session, { name }: Pick<Server, 'name'>): Promise<string[]> => {
    if (!(await canLogIn(session, user))) return [];
    const counters = await readLogins(session, [user]);
    const remedy = await findLogRemedy(session);
    const cause =
      typeof counters === 'string' ? counters : remedy && `does not report which password a login used; ${remedy}`;
    return cause === undefined ? [] : [`The issuer cannot tell who uses the old password, because ${name} ${cause};`];
  };
  const others = await atReplicas(
    replicas.filter(({ isIgnored }) => !isIgnored),
    warnOfLog,
  );
  return [...warnings, ...(await warnOfLog(primary, { name: 'the server' })), ...others.flat()];
}
