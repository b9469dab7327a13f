/**
 * Parses the output of SHOW GRANTS into individual privileges, and turns such privileges back into GRANT and REVOKE
 * statements. The MySQL issuer uses this to compare two accounts, to make them equal, and to check its own privileges.
 */
import type { Session } from './sql.ts';

/** One privilege or role of an account. Names stay quoted as the server printed them. */
export interface Grant {
  /** The name of a privilege or a role. */
  readonly what: string;
  /** The column that the privilege is limited to, or `''`. */
  readonly column: string;
  /** The object after ON, such as a database or table. Empty for a role. */
  readonly on: string;
  /**
   * `GRANT OPTION` or `ADMIN OPTION` for a role, PROXY or a dynamic privilege, or `''`. For all other privileges, GRANT
   * OPTION is represented as a separate `Grant`.
   */
  readonly option: string;
  /** Whether this is a partial revoke, which removes a global privilege for one database. */
  readonly isDenial: boolean;
}

const ALL = 'ALL PRIVILEGES';
const GRANT_OPTION = 'GRANT OPTION';
const ON_ANY_TABLE = 'SELECT,INSERT,UPDATE,DELETE,CREATE,DROP,REFERENCES,INDEX,ALTER,CREATE VIEW,SHOW VIEW,TRIGGER';
/** The database privileges that every server supports, and that the administrator of a managed server can grant. */
export const ON_ANY_DATABASE: string = `${ON_ANY_TABLE},CREATE TEMPORARY TABLES,LOCK TABLES,EXECUTE,CREATE ROUTINE,ALTER ROUTINE,EVENT`;
const ON_TABLES = `${ON_ANY_TABLE},DELETE HISTORY`;
const ON_DATABASES = `${ON_ANY_DATABASE},DELETE HISTORY,SHOW CREATE ROUTINE`;
const QUOTED = /`(?:[^`]|``)*`|'(?:[^'\\]|\\.|'')*'/gs;
const LINE = /^(GRANT|REVOKE) (.+?)(?: ON (.+?))? (?:TO|FROM) (\S+)(.*)$/;

/**
 * Returns the grants of `account`. Without `account`, returns the privileges of the current session, including those of
 * its active roles. Throws if a line of SHOW GRANTS cannot be parsed.
 */
export async function readGrants({ query }: Session, account?: string): Promise<Grant[]> {
  const firstColumn = async (text: string): Promise<string[]> =>
    (await query<object>(text)).map((row) => String(Object.values(row)[0]));
  const known = (await firstColumn('show privileges')).map((name) => name.toUpperCase());
  const lines = await firstColumn(account === undefined ? 'show grants' : `show grants for ${account}`);
  return lines.flatMap((line) => (line.startsWith('SET DEFAULT ROLE') ? [] : parseLine(line, known, account)));
}

/** Splits one line into grants. ALL PRIVILEGES on a database or table expands to the privileges in `known`. */
function parseLine(line: string, known: readonly string[], account: string | undefined): Grant[] {
  // Quoted names can contain keywords and commas, so replace them with numbered placeholders while parsing.
  const names: string[] = [];
  const match = LINE.exec(line.replaceAll(QUOTED, (name) => `#${names.push(name) - 1}`));
  // The line can contain a hash, so the error does not quote it.
  if (match === null) throw new Error(`the issuer cannot read a line of SHOW GRANTS FOR ${account ?? 'CURRENT_USER'}`);
  const restore = (text: string): string =>
    text.replaceAll(/#(\d+)/g, (_, index: string) => names[Number(index)] ?? '');
  const [, verb, list = '', on = '', grantee = '', rest = ''] = match;
  // MariaDB also prints the grants of the account's roles and of PUBLIC. Skip those.
  if (account !== undefined && !grantee.includes('@')) return [];
  const option = /(?:GRANT|ADMIN) OPTION/.exec(rest)?.[0] ?? '';
  // Roles, PROXY and dynamic privileges (whose names contain an underscore) each carry their own grant option.
  const hasOwnOption = on === '' || list === 'PROXY' || list.includes('_');
  const items =
    list === ALL && on.startsWith('#')
      ? (on.endsWith('*') ? ON_DATABASES : ON_TABLES).split(',').filter((name) => known.includes(name))
      : (list.match(/[^, ][^,(]*(?:\([^)]*\))?/g) ?? []).filter((name) => name !== 'USAGE');
  if (option !== '' && !hasOwnOption) items.push(option);
  const common = { on: restore(on), option: hasOwnOption ? option : '', isDenial: verb === 'REVOKE' };
  return items.flatMap((item) => {
    const [what = '', columns = ''] = item.split(/ ?[()]/);
    return columns.split(', ').map((column) => ({ what: restore(what), column: restore(column), ...common }));
  });
}

/** Returns the grants that are not in `others`. */
export function without(grants: readonly Grant[], others: readonly Grant[]): Grant[] {
  const keys = new Set(others.map((grant) => JSON.stringify(grant)));
  return grants.filter((grant) => !keys.has(JSON.stringify(grant)));
}

/**
 * Returns the statements that add `grants` to `account` (`give`) or remove them (`take`). They are sorted so that GRANT
 * comes before REVOKE, because a partial revoke can exist only while its global privilege does.
 */
export function statementsOf(action: 'give' | 'take', grants: readonly Grant[], account: string): string[] {
  const groups = Map.groupBy(grants, ({ what, on, option, isDenial }) =>
    JSON.stringify([on, option, isDenial, on === '' || what === ALL ? what : '']),
  );
  const statements = [...groups.values()].map((group) => {
    const { on, option, isDenial } = group[0] as Grant;
    const list = `${group.map(({ what, column }) => (column ? `${what} (${column})` : what)).join(', ')}${on && ` ON ${on}`}`;
    return isDenial === (action === 'give')
      ? `REVOKE ${list} FROM ${account}`
      : `GRANT ${list} TO ${account}${option && ` WITH ${option}`}`;
  });
  return statements.sort();
}

/** Returns whether `own` includes ALL PRIVILEGES, or at least one of `privileges`, on `*.*`. */
export function hasGlobal(own: readonly Grant[], ...privileges: readonly string[]): boolean {
  return own.some(({ what, on }) => on === '*.*' && (what === ALL || privileges.includes(what)));
}

/**
 * Returns the GRANT statements that an administrator must run before the session, whose privileges are `own`, can grant
 * or revoke `grants`. The list is empty if the session already can.
 */
export function missingRights(
  { account, isMariadb }: Session,
  own: readonly Grant[],
  grants: readonly Grant[],
): string[] {
  const hasPrivilege = (what: string, { on, column }: Grant): boolean => {
    const found = own.filter(
      (one) =>
        (one.what === what || (one.what === ALL && what !== GRANT_OPTION)) &&
        ['', column].includes(one.column) &&
        covers(one.on, on),
    );
    return found.some((one) => !one.isDenial && (one.on !== '*.*' || !found.some(({ isDenial }) => isDenial)));
  };
  const canGrant = (grant: Grant): boolean => {
    const { what, on } = grant;
    const passable = own.filter((one) => one.what === what && one.option !== '');
    if (on === '') return passable.length > 0 || (!isMariadb && hasGlobal(own, 'ROLE_ADMIN', 'SUPER'));
    if (what === 'PROXY' || what.includes('_'))
      return passable.some((one) => one.on === on || one.on.startsWith('``@'));
    return hasPrivilege(what, grant) && hasPrivilege(GRANT_OPTION, grant);
  };
  const lacking = grants
    .filter((grant) => !grant.isDenial && !canGrant(grant))
    .map((grant) => ({ ...grant, column: '', option: grant.on === '' ? 'ADMIN OPTION' : GRANT_OPTION }));
  // Replace more than ten privileges on one object with ALL PRIVILEGES, so that the text fits into a report to the hub.
  const short = [...Map.groupBy(lacking, ({ on }) => on)].flatMap(([on, all]) => {
    const distinct = [...new Map(all.map((grant) => [grant.what, grant])).values()];
    return on !== '' && distinct.length > 10 ? [{ ...(all[0] as Grant), what: ALL }] : distinct;
  });
  return statementsOf('give', short, account);
}

/** Returns whether the grant applies to a single table or to one of its columns. */
export function isOnTable({ what, on }: Grant): boolean {
  return what !== 'PROXY' && on.startsWith('`') && on.endsWith('`');
}

/** Returns the quoted names in a text such as a grant's `on` or `column`, without their quotes. */
export function namesIn(text: string): string[] {
  return (text.match(QUOTED) ?? []).map((name) => name.slice(1, -1).replaceAll('``', '`'));
}

/**
 * Returns whether a grant on the object `granted` also applies to the object `wanted`. In a grant on a whole database,
 * the name is a LIKE pattern. Only escapes and a trailing `%` are interpreted.
 */
function covers(granted: string, wanted: string): boolean {
  if (granted === '*.*' || granted === wanted) return true;
  const [pattern] = namesIn(granted);
  const [database] = namesIn(wanted);
  if (!granted.endsWith('.*') || pattern === undefined || database === undefined) return false;
  const literal = wanted.endsWith('.*') ? pattern : pattern.replaceAll(/\\(.)/g, '$1');
  // The official container images escape each underscore when they grant privileges on their database.
  if (database.replaceAll('\\_', '_') === pattern && wanted.endsWith('.*')) return true;
  return /(?<!\\)%$/.test(pattern) ? database.startsWith(literal.slice(0, -1)) : database === literal;
}
