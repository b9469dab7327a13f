/** pg_hba.conf can admit a login by name. The issuer reads its rules if it may, and otherwise infers them from the log. */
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
export const RULES = `
  select line_number as line, type, database as databases, user_name as users, address, netmask, auth_method as method,
    array(select one from unnest(options) one where one like 'client%') as options
  from pg_hba_file_rules where type is not null`;
/** Unlike `pg_has_role`, pg_hba.conf does not count a superuser as a member of every role. */
export const GROUPS = `
  with recursive found as (
    select oid from pg_roles where rolname = any($1)
    union select roleid from pg_auth_members join found on member = found.oid)
  select pg_get_userbyid(oid) as name from found`;

interface Server {
  readonly loadedAt: string;
  readonly database: string;
  readonly rules: readonly HbaRule[] | undefined;
}

export interface HbaWatch {
  /** For each login in the log of the primary. */
  readonly onLogin: (login: LoggedLogin) => void;
  extend(issuer: Issuer): Issuer;
}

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
    // The view shows the file, but an edit takes effect only with the next reload.
    if (server?.loadedAt !== loadedAt || server.rules === undefined || !mayRead)
      server = { loadedAt, database, rules: mayRead ? await query<HbaRule>(RULES) : undefined };
    return server;
  };

  /** A login that does not exist yet will be a member of the owner. */
  const readRole = async (query: Query, name: string): Promise<HbaRole> => {
    const rows = await query<{ name: string }>(GROUPS, [[name, owner]]);
    return { name, groups: [name, ...rows.map((row) => row.name)] };
  };

  /** Names the first of `successors` that a line keeps out. */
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
          // Also the lines just read, which may be from before the reload.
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
