/** Splits the lines of SHOW GRANTS into single privileges, so that two accounts can be compared and made equal. */
import type { Session } from './sql.ts';

/** Names stay quoted as the server printed them. */
export interface Grant {
  /** A privilege, or a role. */
  readonly what: string;
  readonly column: string;
  /** Empty for a role. */
  readonly on: string;
  /** For roles, PROXY and dynamic privileges. For others, GRANT OPTION is a separate privilege. */
  readonly option: string;
  /** A partial revoke, which takes a global privilege away for one database. */
  readonly isDenial: boolean;
}

const ALL = 'ALL PRIVILEGES';
const GRANT_OPTION = 'GRANT OPTION';
const ON_ANY_TABLE = 'SELECT,INSERT,UPDATE,DELETE,CREATE,DROP,REFERENCES,INDEX,ALTER,CREATE VIEW,SHOW VIEW,TRIGGER';
/** What every server knows, and the administrator of a managed one can grant. */
export const ON_ANY_DATABASE: string = `${ON_ANY_TABLE},CREATE TEMPORARY TABLES,LOCK TABLES,EXECUTE,CREATE ROUTINE,ALTER ROUTINE,EVENT`;
const ON_TABLES = `${ON_ANY_TABLE},DELETE HISTORY`;
const ON_DATABASES = `${ON_ANY_DATABASE},DELETE HISTORY,SHOW CREATE ROUTINE`;
const QUOTED = /`(?:[^`]|``)*`|'(?:[^'\\]|\\.|'')*'/gs;
const LINE = /^(GRANT|REVOKE) (.+?)(?: ON (.+?))? (?:TO|FROM) (\S+)(.*)$/;

/** Without `account`: what the session may do, including its active roles. */
export async function readGrants({ query }: Session, account?: string): Promise<Grant[]> {
  const firstColumn = async (text: string): Promise<string[]> =>
    (await query<object>(text)).map((row) => String(Object.values(row)[0]));
  const known = (await firstColumn('show privileges')).map((name) => name.toUpperCase());
  const lines = await firstColumn(account === undefined ? 'show grants' : `show grants for ${account}`);
  return lines.flatMap((line) => (line.startsWith('SET DEFAULT ROLE') ? [] : parseLine(line, known, account)));
}

function parseLine(line: string, known: readonly string[], account: string | undefined): Grant[] {
  // Names can contain keywords and commas, so numbers stand in for them.
  const names: string[] = [];
  const match = LINE.exec(line.replaceAll(QUOTED, (name) => `#${names.push(name) - 1}`));
  // The line can contain a hash, so the error does not quote it.
  if (match === null) throw new Error(`the issuer cannot read a line of SHOW GRANTS FOR ${account ?? 'CURRENT_USER'}`);
  const restore = (text: string): string =>
    text.replaceAll(/#(\d+)/g, (_, index: string) => names[Number(index)] ?? '');
  const [, verb, list = '', on = '', grantee = '', rest = ''] = match;
  // MariaDB also prints what roles and PUBLIC have.
  if (account !== undefined && !grantee.includes('@')) return [];
  const option = /(?:GRANT|ADMIN) OPTION/.exec(rest)?.[0] ?? '';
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

export function without(grants: readonly Grant[], others: readonly Grant[]): Grant[] {
  const keys = new Set(others.map((grant) => JSON.stringify(grant)));
  return grants.filter((grant) => !keys.has(JSON.stringify(grant)));
}

/** A partial revoke can exist only while its global privilege does, which decides the order. */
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

export function hasGlobal(own: readonly Grant[], ...privileges: readonly string[]): boolean {
  return own.some(({ what, on }) => on === '*.*' && (what === ALL || privileges.includes(what)));
}

/** The statements that an administrator must run before the session can give or take `grants`. */
export function missingRights(
  { account, isMariadb }: Session,
  own: readonly Grant[],
  grants: readonly Grant[],
): string[] {
  const holds = (what: string, { on, column }: Grant): boolean => {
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
    return holds(what, grant) && holds(GRANT_OPTION, grant);
  };
  const lacking = grants
    .filter((grant) => !grant.isDenial && !canGrant(grant))
    .map((grant) => ({ ...grant, column: '', option: grant.on === '' ? 'ADMIN OPTION' : GRANT_OPTION }));
  // A long list would not fit into a report.
  const short = [...Map.groupBy(lacking, ({ on }) => on)].flatMap(([on, all]) => {
    const distinct = [...new Map(all.map((grant) => [grant.what, grant])).values()];
    return on !== '' && distinct.length > 10 ? [{ ...(all[0] as Grant), what: ALL }] : distinct;
  });
  return statementsOf('give', short, account);
}

export function isOnTable({ what, on }: Grant): boolean {
  return what !== 'PROXY' && on.startsWith('`') && on.endsWith('`');
}

/** The names in `on` or `column`, without their quotes. */
export function namesIn(text: string): string[] {
  return (text.match(QUOTED) ?? []).map((name) => name.slice(1, -1).replaceAll('``', '`'));
}

/** In a grant on a whole database, the name is a LIKE pattern. This knows escapes, and `%` at the end. */
function covers(held: string, wanted: string): boolean {
  if (held === '*.*' || held === wanted) return true;
  const [pattern] = namesIn(held);
  const [database] = namesIn(wanted);
  if (!held.endsWith('.*') || pattern === undefined || database === undefined) return false;
  const literal = wanted.endsWith('.*') ? pattern : pattern.replaceAll(/\\(.)/g, '$1');
  // The official images escape each underscore in the name of their database.
  if (database.replaceAll('\\_', '_') === pattern && wanted.endsWith('.*')) return true;
  return /(?<!\\)%$/.test(pattern) ? database.startsWith(literal.slice(0, -1)) : database === literal;
}
