/** The psql script that prepares a server. The issuer has no login yet, so the script itself asks what the server needs and allows. */
import { unescape as decode } from 'node:querystring';
import { quoteName, quoteText } from './sql.ts';

interface Settings {
  readonly postgres?: string;
  readonly owner?: string;
  readonly logins?: readonly string[];
}

export const LACKS_LOG = `current_setting('log_connections') !~* '^(on|true|yes|1)$|all|receipt.*authorization'`;

/** Names appear only in SQL, where quotes protect them, and never in a comment or a command of psql. */
export function setupOf({ postgres = '', owner = '', logins = [] }: Settings): string[] {
  const url = new URL(postgres);
  const user = decode(url.username);
  const database = decode(url.pathname.slice(1)) || user;
  const name = quoteName(user);
  const text = quoteText(user);
  const roles = [...new Set([owner, ...logins])].map(quoteText).join(', ');
  const script = String.raw`-- Run this with psql as an administrator. You can repeat it.
\set ON_ERROR_STOP on
SET search_path = pg_catalog;
${stopUnless(`current_database() = ${quoteText(database)}`, `Connect to the database ${database}.`)}
${stopUnless(`EXISTS (SELECT FROM pg_roles WHERE rolname = ${quoteText(owner)})`, `The owner ${owner} does not exist.`)}
SELECT current_setting('is_superuser') AS is_superuser,
  current_setting('server_version_num')::int < 160000 AS is_before_16,
  ${LACKS_LOG} AS lacks_log,
  NOT EXISTS (SELECT FROM pg_roles WHERE rolname = ${text}) AS is_new \gset

BEGIN;
\if :is_new
  CREATE ROLE ${name} LOGIN CREATEROLE;
\endif
SELECT format('ALTER ROLE %I CREATEROLE', rolname) FROM pg_roles
  WHERE rolname = ${text} AND NOT rolcreaterole \gexec

-- From version 16, CREATEROLE covers only roles that were granted with ADMIN OPTION.
-- A superuser is left out, because its members can become superusers.
SELECT format('GRANT %I TO %I WITH ADMIN OPTION', rolname, ${text}) FROM pg_roles
  WHERE rolname IN (${roles}) AND NOT rolsuper AND NOT :'is_before_16'
  AND NOT pg_has_role(${text}, oid, 'MEMBER WITH ADMIN OPTION') \gexec

-- To see the addresses of callers. Managed servers may offer only pg_monitor.
${grantOneOf(user, ['pg_read_all_stats', 'pg_monitor'])}
-- To end the sessions of a leaked login.
${grantOneOf(user, ['pg_signal_backend'])}
-- To check that pg_hba.conf admits each login. Left out if that file has a password of LDAP or RADIUS.
\if :is_superuser
  SELECT format('GRANT %s TO %I', privilege, ${text})
    FROM unnest(ARRAY['SELECT ON pg_hba_file_rules', 'EXECUTE ON FUNCTION pg_hba_file_rules()']) AS privilege
    WHERE NOT EXISTS (SELECT FROM pg_hba_file_rules WHERE options::text ~ 'passwd|secret') \gexec
\endif
COMMIT;

\if :lacks_log
  \if :is_superuser
    ALTER SYSTEM SET log_connections = on;
    SELECT pg_reload_conf() \gset
  \else
    \echo 'Turn on log_connections in the settings of your provider.'
  \endif
\endif

-- What is left to do.
\set QUIET on
\pset tuples_only on
\pset format unaligned
SELECT format('Ask a superuser to run: GRANT %I TO %I', needed, ${text})
  FROM unnest(ARRAY['pg_read_all_stats', 'pg_signal_backend']) AS needed
  WHERE NOT pg_has_role(${text}, needed, 'USAGE');
SELECT format('%I is a superuser, which only a superuser can change. To allow that, run: ALTER ROLE %I SUPERUSER',
    login.rolname, issuer.rolname) FROM pg_roles login, pg_roles issuer
  WHERE login.rolname IN (${roles}) AND issuer.rolname = ${text} AND login.rolsuper > issuer.rolsuper;
SELECT format(E'Set the password that is in password_file, in psql: \\password %I', ${text}) WHERE :'is_new';`;
  return script.split('\n');
}

function stopUnless(condition: string, message: string): string {
  const body = `BEGIN IF NOT ${condition}\n  THEN RAISE USING MESSAGE = ${quoteText(message)}; END IF; END`;
  return `DO ${body.includes('$$') ? quoteText(body) : `$$${body}$$`};`;
}

/** Grants the first role that the administrator may grant, unless the user already has the rights of the first. */
function grantOneOf(user: string, roles: readonly [string, ...string[]]): string {
  return String.raw`SELECT format('GRANT %I TO %I', offered, ${quoteText(user)})
  FROM unnest(ARRAY[${roles.map(quoteText).join(', ')}]) AS offered
  WHERE (:'is_before_16' OR pg_has_role(offered, 'MEMBER WITH ADMIN OPTION'))
  AND NOT pg_has_role(${quoteText(user)}, ${quoteText(roles[0])}, 'USAGE') LIMIT 1 \gexec`;
}
