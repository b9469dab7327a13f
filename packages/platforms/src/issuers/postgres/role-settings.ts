/**
 * Copies per-role settings from one PostgreSQL login role to the next in a rotation. The login roles get their
 * privileges from a shared "owner" role. But settings made with ALTER ROLE SET, the connection limit and REPLICATION
 * apply at login and are not inherited, so the issuer must copy them.
 */
import { findRole } from './roles.ts';
import { isDenied, type Query, quoteName, quoteText } from './sql.ts';

export interface Setting {
  /** The database that the setting applies to, or `''` for all databases. */
  readonly database: string;
  readonly name: string;
  /** The value as SQL text. It can be a secret, so it never appears in a message. */
  readonly value: string;
}

/** The login roles to copy from and to, and the owner role that both act as. */
export interface Copy {
  readonly from: string;
  readonly to: string;
  readonly owner: string;
}

interface Change {
  readonly name: string;
  /** The text that follows `ALTER ROLE name`. */
  readonly clause: string;
  /** The statement that a superuser can run to allow the issuer to make this change. */
  readonly grant?: string;
}

const SETTINGS = `
  select coalesce(datname, '') as database, split_part(entry, '=', 1) as name, substr(entry, strpos(entry, '=') + 1) as value
  from pg_db_role_setting join pg_roles on pg_roles.oid = setrole left join pg_database on pg_database.oid = setdatabase,
    unnest(setconfig) as entry
  where rolname = $1 order by 1, 2`;

/**
 * The settings whose values are lists, which must be split into items. The server quotes each argument of these
 * settings, so a single string would become a single item. No catalog identifies them.
 */
const NAME_LISTS = ['search_path', 'temp_tablespaces'];
const FILE_LISTS = ['local_preload_libraries', 'session_preload_libraries'];
const ITEM = /"((?:[^"]|"")*)"|[^,\s][^,]*/g;

/** Returns the settings made for a role with ALTER ROLE SET, in all databases. */
export async function readSettings(query: Query, role: string): Promise<Setting[]> {
  return (await query<Setting>(SETTINGS, [role])).map((row) => ({ ...row, value: toSql(row.name, row.value) }));
}

/** Converts a stored value into the SQL text that sets it again. */
function toSql(name: string, stored: string): string {
  if (![...NAME_LISTS, ...FILE_LISTS].includes(name)) return quoteText(stored);
  const fold = (item: string): string =>
    NAME_LISTS.includes(name) ? item.replaceAll(/[A-Z]/g, (letter) => letter.toLowerCase()) : item;
  const items = [...stored.matchAll(ITEM)].map(([bare, quoted]) => quoted?.replaceAll('""', '"') ?? fold(bare.trim()));
  return items.map(quoteText).join(', ') || `''`;
}

const isSameKey = (one: Setting, other: Setting): boolean =>
  one.database === other.database && one.name.toLowerCase() === other.name.toLowerCase();

/** Returns whether this is the setting `role`, which makes a login act as another role. */
export const isRoleSetting = ({ name }: Setting): boolean => name === 'role';

/** Returns the `settings` that are missing from `others`, or that have a different value there. */
export function missingFrom(others: readonly Setting[], settings: readonly Setting[]): Setting[] {
  return settings.filter((one) => !others.some((other) => isSameKey(one, other) && one.value === other.value));
}

/**
 * Makes the settings of `copy.to` match those of `copy.from`. Must run inside a transaction. It continues after a
 * setting that cannot be copied, and returns the first such problem with its remedy, or `undefined` if there was none.
 * Does nothing if `copy.to` is the owner.
 */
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
  // Do not copy a limit of 0: an operator sets it to lock out a leaked login, and its successor must still work.
  if (source.connectionLimit !== 0 && source.connectionLimit !== target?.connectionLimit)
    changes.push({ name: 'CONNECTION LIMIT', clause: `connection limit ${source.connectionLimit}` });
  if (source.hasReplication !== target?.hasReplication) {
    const clause = source.hasReplication ? 'replication' : 'noreplication';
    changes.push({ name: 'REPLICATION', clause, grant: `ALTER ROLE ${issuer} REPLICATION` });
  }
  return changes;
}

/**
 * Returns the settings of `from`, with a `role` setting that makes the login act as the owner, or as the role that the
 * owner acts as. Otherwise, new tables would belong to that one login, and the other logins could not read them.
 */
async function wantedSettings(query: Query, from: string, owner: string): Promise<Setting[]> {
  const roles = (await readSettings(query, owner)).filter((one) => isRoleSetting(one) && one.value !== `'none'`);
  if (!roles.some(({ database }) => database === ''))
    roles.push({ database: '', name: 'role', value: quoteText(owner) });
  return [...roles, ...(await readSettings(query, from)).filter((one) => !isRoleSetting(one))];
}
