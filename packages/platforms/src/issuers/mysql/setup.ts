/** The statements that create the issuer's user. Each server skips the versioned comments of the other. */
import { ON_ANY_DATABASE } from './grants.ts';
import { parseServerUrl } from './server-url.ts';
import { quoteAccount, quoteName, quoteText } from './sql.ts';

const NOTHING = 'DO 0';

export function setupOf(url: string, copiesGrants: boolean): string[] {
  const { user = '', database = '' } = parseServerUrl(url) ?? {};
  const admin = quoteAccount({ user, host: '%' });
  const onDatabase =
    copiesGrants && database !== '' ? [`ON ${quoteName(database)}.* TO ${admin} WITH GRANT OPTION`] : [];
  return [
    '-- The user is locked until you give it the password from password_file:',
    `--   ALTER USER ${admin} IDENTIFIED BY '...' ACCOUNT UNLOCK;`,
    `CREATE USER IF NOT EXISTS ${admin} ACCOUNT LOCK;`,
    `GRANT CREATE USER, PROCESS ON *.* TO ${admin};`,
    `GRANT SELECT ON mysql.* TO ${admin};`,
    `GRANT SELECT ON performance_schema.accounts TO ${admin};`,
    ...(copiesGrants
      ? ['-- The issuer can copy only privileges that it has. `rollcall rotation plan` names any that it lacks.']
      : [
          '-- MySQL logs the use of the old password here, if log_error_verbosity is 3:',
          ...choose('0 /*!80022 + 1 */', `GRANT SELECT ON performance_schema.error_log TO ${admin}`, NOTHING),
        ]),
    ...onDatabase.map((rest) => `GRANT ${ON_ANY_DATABASE.replaceAll(',', ', ')} ${rest};`),
    '-- A managed server other than Amazon RDS may refuse the rest.',
    `SET @rds = EXISTS (SELECT 1 FROM information_schema.routines WHERE routine_schema = 'mysql' AND routine_name = 'rds_kill');`,
    ...onDatabase.flatMap((rest) => choose('@rds', NOTHING, `GRANT ALL ${rest}`)),
    '-- This ends sessions after a leak:',
    ...choose(
      '@rds',
      `GRANT EXECUTE ON PROCEDURE mysql.rds_kill TO ${admin}`,
      `GRANT /*!80000 CONNECTION_ADMIN */ /*M! CONNECTION ADMIN */ ON *.* TO ${admin}`,
    ),
    '-- This makes MariaDB count logins until it restarts. Also put performance_schema=ON into its configuration.',
    ...choose('@rds', NOTHING, 'SET @rollcall = 1 /*M! , GLOBAL userstat = 1 */'),
    '-- This shows why a replica has stopped:',
    `GRANT SELECT ON performance_schema.replication_applier_status_by_worker TO ${admin};`,
    ...choose(
      '@rds',
      `GRANT REPLICATION CLIENT ON *.* TO ${admin}`,
      `GRANT REPLICATION CLIENT /*M!100509 , SLAVE MONITOR */ ON *.* TO ${admin}`,
    ),
  ];
}

/** SQL has no IF outside of stored programs. */
function choose(condition: string, then: string, otherwise: string): string[] {
  return [
    `SET @step = IF(${condition}, ${quoteText(then)}, ${quoteText(otherwise)});`,
    'PREPARE step FROM @step;',
    'EXECUTE step;',
  ];
}
