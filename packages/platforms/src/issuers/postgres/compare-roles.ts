/** Two logins have the same privileges if each has only those of the owner role. */
import { type Query, quoteName } from './sql.ts';

/** `pg_shdepend` covers the objects, grants and policies of all databases. */
const BEYOND_OWNER = `
  with login as (select * from pg_roles where rolname = $1), owner as (select * from pg_roles where rolname = $2)
  select 'is not a member of ' || owner.rolname || '; correct the setting owner' as difference from login, owner
    where not pg_has_role(login.oid, owner.oid, 'member')
  union all select 'is a member of ' || roleid::regrole || ', unlike ' || owner.rolname || '; grant that role to the owner'
    from pg_auth_members, login, owner
    where member = login.oid and not pg_has_role(owner.oid, roleid, 'member')
  union all select 'has SUPERUSER, CREATEDB, CREATEROLE or BYPASSRLS, unlike ' || owner.rolname || '; remove it with ALTER ROLE'
    from login, owner
    where login.rolsuper > owner.rolsuper or login.rolcreatedb > owner.rolcreatedb
      or login.rolcreaterole > owner.rolcreaterole or login.rolbypassrls > owner.rolbypassrls
  union all select 'has objects or grants of its own' || coalesce(' in the database ' || datname, '')
      || '; move them to ' || owner.rolname
    from pg_shdepend left join pg_database on pg_database.oid = dbid, login, owner
    where refclassid = 'pg_authid'::regclass and refobjid = login.oid and login.oid <> owner.oid
  limit 1`;

/** The role that initdb has created, such as POSTGRES_USER of a container, has the id 10 and must stay a superuser. */
const PROTECTED = `
  select rolname as name, current_user as issuer, rolsuper as "isSuperuser", oid = 10 as "isFirst" from pg_roles
  where rolname in ($1, $2) and not current_setting('is_superuser')::bool
    and (rolsuper or rolreplication and rolname = $2 and current_setting('server_version_num')::int < 160000)`;

/** The first way in which one of the logins differs from the owner. */
export async function findExtraPrivilege(
  query: Query,
  owner: string,
  logins: readonly string[],
): Promise<string | undefined> {
  for (const login of logins) {
    const [row] = await query<{ difference: string }>(BEYOND_OWNER, [login, owner]);
    if (row !== undefined) return `${login} ${row.difference}`;
  }
  return undefined;
}

/** Throws if only a superuser can grant the owner or change the login, and the issuer is none. The server's own error names no remedy. */
export async function assertChangeable(query: Query, owner: string, login: string): Promise<void> {
  const [role] = await query<{ name: string; issuer: string; isSuperuser: boolean; isFirst: boolean }>(PROTECTED, [
    owner,
    login,
  ]);
  if (role === undefined) return;
  const raise = `run \`ALTER ROLE ${quoteName(role.issuer)} SUPERUSER\``;
  const lower = `\`ALTER ROLE ${quoteName(role.name)} ${role.isSuperuser ? 'NOSUPERUSER' : 'NOREPLICATION'}\``;
  const cause = `${role.name} ${role.isSuperuser ? 'is a superuser' : 'has REPLICATION'}, so only a superuser can change it`;
  throw new Error(`${cause}; ${raise}${role.isFirst ? '' : `, or ${lower} if programs do not need that privilege`}`);
}
