/** Settings, the connection limit and REPLICATION apply at login. They do not come from the owner role, so the issuer copies them. */
import { findRole } from './roles.ts';
import { isDenied, type Query, quoteName, quoteText } from './sql.ts';

export interface Setting {
  /** Empty for all databases. */
  readonly database: string;
  readonly name: string;
  /** As SQL. It can be a secret, so no message shows it. */
  readonly value: string;
}

export interface Copy {
  readonly from: string;
  readonly to: string;
  readonly owner: string;
}

interface Change {
  readonly name: string;
  /** The rest of ALTER ROLE. */
  readonly clause: string;
  /** The statement that lets the issuer make this change. */
  readonly grant?: string;
}

const SETTINGS = `
  select coalesce(datname, '') as database, split_part(entry, '=', 1) as name, substr(entry, strpos(entry, '=') + 1) as value
  from pg_db_role_setting join pg_roles on pg_roles.oid = setrole left join pg_database on pg_database.oid = setdatabase,
    unnest(setconfig) as entry
  where rolname = $1 order by 1, 2`;

/** The server quotes each argument of these settings, so one string would become one item. No catalog lists them. */
const NAME_LISTS = ['search_path', 'temp_tablespaces'];
const FILE_LISTS = ['local_preload_libraries', 'session_preload_libraries'];
const ITEM = /"((?:[^"]|"")*)"|[^,\s][^,]*/g;

export async function readSettings(query: Query, role: string): Promise<Setting[]> {
  return (await query<Setting>(SETTINGS, [role])).map((row) => ({ ...row, value: toSql(row.name, row.value) }));
}

function toSql(name: string, stored: string): string {
  if (![...NAME_LISTS, ...FILE_LISTS].includes(name)) return quoteText(stored);
  const fold = (item: string): string =>
    NAME_LISTS.includes(name) ? item.replaceAll(/[A-Z]/g, (letter) => letter.toLowerCase()) : item;
  const items = [...stored.matchAll(ITEM)].map(([bare, quoted]) => quoted?.replaceAll('""', '"') ?? fold(bare.trim()));
  return items.map(quoteText).join(', ') || `''`;
}

const isSameKey = (one: Setting, other: Setting): boolean =>
  one.database === other.database && one.name.toLowerCase() === other.name.toLowerCase();

export const isRoleSetting = ({ name }: Setting): boolean => name === 'role';

/** The settings that `others` lack, or have with another value. */
export function missingFrom(others: readonly Setting[], settings: readonly Setting[]): Setting[] {
  return settings.filter((one) => !others.some((other) => isSameKey(one, other) && one.value === other.value));
}

/** Needs a transaction. Copies all that it can, and returns the first obstacle with its remedy. Never changes the owner. */
export async function copySettings(query: Query, copy: Copy): Promise<string | undefined> {
  if (copy.to === copy.owner) return undefined;
  let obstacle: string | undefined;
  for (const { name, clause, grant } of await listChanges(query, copy)) {
    await query('savepoint setting');
    await query(`alter role ${quoteName(copy.to)} ${clause}`).catch(async (error: unknown) => {
      await query('rollback to setting');
      const byHand = 'make the roles equal with ALTER ROLE';
      const remedy = grant !== undefined && isDenied(error) ? `run \`${grant}\` as a superuser, or ${byHand}` : byHand;
      obstacle ??= `the issuer cannot copy ${name} from ${copy.from} to ${copy.to}; ${remedy}`;
    });
  }
  return obstacle;
}

async function listChanges(query: Query, copy: Copy): Promise<Change[]> {
  const source = await findRole(query, copy.from);
  const target = await findRole(query, copy.to);
  const issuer = quoteName((await findRole(query))?.name ?? '');
  const present = await readSettings(query, copy.to);
  // After a leak, an operator may have dropped the old login.
  const wanted = await wantedSettings(query, source === undefined ? copy.to : copy.from, copy.owner);
  const change = ({ database, name }: Setting, value: string): Change => {
    const parameter = name.split('.').map(quoteName).join('.');
    const clause = `${database && `in database ${quoteName(database)} `}set ${parameter} to ${value}`;
    return { name, clause, grant: `GRANT SET ON PARAMETER ${parameter} TO ${issuer}` };
  };
  const changes = [
    ...present.filter((one) => !wanted.some((other) => isSameKey(one, other))).map((one) => change(one, 'default')),
    ...missingFrom(present, wanted).map((one) => change(one, one.value)),
  ];
  if (source === undefined) return changes;
  // A limit of 0 locks out a leaked login, and must not lock out its successor.
  if (source.connectionLimit !== 0 && source.connectionLimit !== target?.connectionLimit)
    changes.push({ name: 'CONNECTION LIMIT', clause: `connection limit ${source.connectionLimit}` });
  if (source.hasReplication !== target?.hasReplication) {
    const clause = source.hasReplication ? 'replication' : 'noreplication';
    changes.push({ name: 'REPLICATION', clause, grant: `ALTER ROLE ${issuer} REPLICATION` });
  }
  return changes;
}

/** A login acts as the owner does. Otherwise new tables would belong to that login, and the others could not read them. */
async function wantedSettings(query: Query, from: string, owner: string): Promise<Setting[]> {
  const roles = (await readSettings(query, owner)).filter((one) => isRoleSetting(one) && one.value !== `'none'`);
  if (!roles.some(({ database }) => database === ''))
    roles.push({ database: '', name: 'role', value: quoteText(owner) });
  return [...roles, ...(await readSettings(query, from)).filter((one) => !isRoleSetting(one))];
}
