/** What the setup asks a server as its administrator, and what follows from the answer. */
import { resolve } from 'node:path/posix';
import { LACKS_LOG } from './setup.ts';
import { type Query, quoteName } from './sql.ts';

export interface Survey {
  readonly isOpenToAll: boolean;
  /** Of this host, as the server sees it. `null` on the socket. */
  readonly address: string | null;
  readonly isSuperuser: boolean;
  readonly isBefore16: boolean;
  readonly lacksLog: boolean;
  /** Only those that the administrator may read. */
  readonly settings: Readonly<Record<string, string | undefined>>;
  readonly roles: readonly SurveyedRole[];
}

interface SurveyedRole {
  readonly name: string;
  readonly isSuperuser: boolean;
  readonly createsRoles: boolean;
  readonly actsAs: string | null;
  readonly mayGrant: boolean;
  /** Whether the issuer's user has the rights of this role, and may change it. */
  readonly isUsed: boolean | null;
  readonly isManaged: boolean | null;
}

const SERVER = `
  select has_database_privilege('public', current_database(), 'connect') as "isOpenToAll",
    host(inet_client_addr()) as address, ${LACKS_LOG} as "lacksLog",
    current_setting('is_superuser')::bool as "isSuperuser", current_setting('server_version_num')::int < 160000 as "isBefore16",
    (select json_object_agg(name, setting) from pg_settings where name ~ '^(log|data_directory|cluster_name|hba_file)') as settings`;
const ROLES = `
  select r.rolname as name, r.rolsuper as "isSuperuser", r.rolcreaterole as "createsRoles",
    (select substr(one, 6) from unnest(r.rolconfig) one where one like 'role=%' and one <> 'role=none') as "actsAs",
    pg_has_role(r.oid, 'member with admin option') as "mayGrant", pg_has_role(issuer.oid, r.oid, 'usage') as "isUsed",
    pg_has_role(issuer.oid, r.oid, 'member with admin option') as "isManaged"
  from pg_roles r left join pg_roles issuer on issuer.rolname = $1`;

export async function survey(query: Query, issuer: string): Promise<Survey> {
  const [server] = await query<Survey>(SERVER);
  return { ...(server as Survey), roles: await query<SurveyedRole>(ROLES, [issuer]) };
}

/** The roles of the printed script, as far as the issuer lacks them. */
export function planRoles({ roles, isBefore16 }: Survey, issuer: string, managed: readonly string[]): string[] {
  const find = (name: string): SurveyedRole | undefined => roles.find((role) => role.name === name);
  const to = quoteName(issuer);
  const grantOneOf = (needed: string, ...wider: string[]): string[] => {
    const offered = [needed, ...wider].find((name) => isBefore16 || find(name)?.mayGrant);
    return offered === undefined || find(needed)?.isUsed ? [] : [`GRANT ${offered} TO ${to}`];
  };
  return [
    ...(find(issuer)?.createsRoles ? [] : [`${find(issuer) ? 'ALTER' : 'CREATE'} ROLE ${to} LOGIN CREATEROLE`]),
    // The members of a superuser can become superusers.
    ...roles
      .filter((role) => !isBefore16 && managed.includes(role.name) && !role.isSuperuser && !role.isManaged)
      .map(({ name }) => `GRANT ${quoteName(name)} TO ${to} WITH ADMIN OPTION`),
    ...grantOneOf('pg_read_all_stats', 'pg_monitor'),
    ...grantOneOf('pg_signal_backend'),
  ];
}

export function warnOfMissingRoles({ roles }: Survey, issuer: string): string[] {
  return roles
    .filter(({ name, isUsed }) => ['pg_read_all_stats', 'pg_signal_backend'].includes(name) && !isUsed)
    .map(({ name }) => `The issuer lacks a role. Ask a superuser to run:\nGRANT ${name} TO ${quoteName(issuer)};`);
}

/** Without the collector, a server does not know where its output goes. Debian names that file after the cluster. */
export function logOf(settings: Survey['settings']): string | undefined {
  const { logging_collector: collects, log_destination: formats = '', cluster_name: cluster = '' } = settings;
  const { data_directory: data, log_directory: directory = '', log_filename: name = '' } = settings;
  if (collects !== 'on')
    return /^\d+\/[\w.-]+$/.test(cluster)
      ? `/var/log/postgresql/postgresql-${cluster.replace('/', '-')}.log`
      : undefined;
  if (data === undefined) return undefined;
  const pattern = resolve(data, directory, name.replace(/%.*%.|%./, '*'));
  if (formats.includes('stderr')) return pattern;
  return formats.includes('jsonlog') ? pattern.replace(/(?:\.log)?$/, '.json') : undefined;
}
