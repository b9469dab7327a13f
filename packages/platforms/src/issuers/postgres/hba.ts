/**
 * Checks that pg_hba.conf allows the new login of a rotation from everywhere that clients of the old login connect
 * from. A rotation moves programs to another role, and pg_hba.conf can allow roles by name. The issuer reads the rules
 * from `pg_hba_file_rules` if it has permission. It also tracks, from the server's log, which line allowed which login
 * from which address (`hba-passages.ts`), and relies on that alone if it cannot read the rules.
 */
import { LOGIN_TEST } from '@rollcall/core/internal/login-test';
import { postgresLoginOf } from '@rollcall/core/issuers';
import type { Passage } from '../../admission.ts';
import type { Issuer } from '../../issuer.ts';
import type { LoggedLogin } from './connection-log.ts';
import { Passages } from './hba-passages.ts';
import { findClosedLines, type HbaRole, type HbaRule, networkOf } from './hba-rules.ts';
import type { PostgresPorts } from './postgres-usage.ts';
import type { Query } from './sql.ts';

const SERVER = `
  select extract(epoch from pg_conf_load_time())::text as "loadedAt", current_database() as database,
    has_table_privilege('pg_hba_file_rules', 'select')
      and has_function_privilege('pg_hba_file_rules()', 'execute') as "mayRead"`;
/** Selects the lines of pg_hba.conf as `HbaRule` rows. */
export const RULES = `
  select line_number as line, type, database as databases, user_name as users, address, netmask, auth_method as method,
    array(select one from unnest(options) one where one like 'client%') as options
  from pg_hba_file_rules where type is not null`;
/**
 * Selects the given roles and all roles that they are members of. It avoids `pg_has_role`, which counts a superuser as
 * a member of every role, whereas pg_hba.conf does not.
 */
export const GROUPS = `
  with recursive found as (
    select oid from pg_roles where rolname = any($1)
    union select roleid from pg_auth_members join found on member = found.oid)
  select pg_get_userbyid(oid) as name from found`;

interface Server {
  /** When the server last loaded its configuration. */
  readonly loadedAt: string;
  readonly database: string;
  /** The lines of pg_hba.conf, or `undefined` if the issuer may not read them. */
  readonly rules: readonly HbaRule[] | undefined;
}

export interface HbaWatch {
  /** Must be called for each login in the primary's log. */
  readonly onLogin: (login: LoggedLogin) => void;
  /**
   * Returns the issuer with an `admits` method, a `warn` that also covers pg_hba.conf, and a `usage` that stores the
   * observed logins in the cursor.
   */
  extend(issuer: Issuer): Issuer;
}

/** Creates the pg_hba.conf checks for an issuer with this owner role and these login roles. */
export function watchHba(
  { connect, application, clock }: Pick<PostgresPorts, 'connect' | 'application' | 'clock'>,
  { owner = '', logins = [] }: { readonly owner?: string; readonly logins?: readonly string[] },
): HbaWatch {
  let passages = new Passages([], 0);
  let server: Server | undefined;
  const remedy = `allow ${logins.join(',')} in pg_hba.conf, and reload the server`;

  const readServer = async (query: Query): Promise<Server> => {
    const [row] = await query<{ loadedAt: string; database: string; mayRead: boolean }>(SERVER);
    const { loadedAt = '', database = '', mayRead = false } = row ?? {};
    // The view shows the file on disk, but an edit takes effect only with a reload. So read it again only after one.
    if (server?.loadedAt !== loadedAt || server.rules === undefined || !mayRead)
      server = { loadedAt, database, rules: mayRead ? await query<HbaRule>(RULES) : undefined };
    return server;
  };

  /**
   * Returns a role with its groups. It includes the owner's groups, because a login that does not exist yet will be
   * created as a member of the owner role.
   */
  const readRole = async (query: Query, name: string): Promise<HbaRole> => {
    const rows = await query<{ name: string }>(GROUPS, [[name, owner]]);
    return { name, groups: [name, ...rows.map((row) => row.name)] };
  };

  /**
   * Describes the first of `successors` that pg_hba.conf rejects somewhere where it allows the current login. Returns
   * `undefined` if there is none, or if the rules cannot be read.
   */
  const describeClosed = (current: string, successors: readonly string[]): Promise<string | undefined> =>
    connect({ application }, async (query) => {
      const { rules, database } = await readServer(query);
      const login = postgresLoginOf(current);
      if (rules === undefined || login === undefined) return undefined;
      const from = await readRole(query, login.user);
      for (const to of successors) {
        const closed = findClosedLines(rules, from, await readRole(query, to), login.dbname || database);
        const places = closed.map((rule) => `${networkOf(rule)} (line ${rule.line})`);
        if (places.length > 0) return `pg_hba.conf admits ${from.name}, but not ${to}, from ${listSome(places)}`;
      }
      return undefined;
    });

  return {
    onLogin(login) {
      if (logins.includes(login.user)) passages.note(login, [LOGIN_TEST, application].includes(login.application));
    },
    extend: (issuer) => ({
      ...issuer,
      async usage(versions, cursor, note, leniency) {
        const { loadedAt } = await connect({ application }, readServer);
        passages = new Passages(cursor.admission?.passages ?? [], clock.now());
        return issuer.usage(versions, cursor, note, leniency).finally(() => {
          // After a reload, mark everything as outdated, including the log lines just read, which may predate the
          // reload.
          if (cursor.admission?.loadedAt !== loadedAt) passages.outdate();
          cursor.admission = { loadedAt, passages: passages.list() };
        });
      },
      async warn(current, course) {
        const others = (await issuer.warn?.(current, course)) ?? [];
        const isUsed = (name: string): boolean => name !== owner || course.returns === true || logins.length === 2;
        const closed = await describeClosed(current, logins.filter(isUsed));
        return closed === undefined ? others : [`${closed}. Before you rotate, ${remedy}.`, ...others];
      },
      async admits(value, before) {
        const [from = '', to = ''] = [before, value].map((one) => postgresLoginOf(one)?.user);
        const refused = describeCallers(passages.findRefused(from, to));
        if (refused !== undefined) return { refused: `pg_hba.conf refuses ${to} from ${refused}; ${remedy}` };
        if (server?.rules !== undefined) return { unproven: await describeClosed(before, [to]) };
        const callers = describeCallers(passages.findUnproven(from, to));
        return {
          unproven:
            callers && `pg_hba.conf allows ${from} from ${callers}, but ${to} has not been seen to connect from there`,
        };
      },
    }),
  };
}

function describeCallers(callers: readonly Passage[]): string | undefined {
  const byLine = new Map(callers.map(({ line, address }) => [line, `${address} (line ${line})`]));
  return byLine.size === 0 ? undefined : listSome([...byLine.values()]);
}

function listSome(places: readonly string[]): string {
  return places.slice(0, 3).join(', ') + (places.length > 3 ? ` and ${places.length - 3} more` : '');
}
