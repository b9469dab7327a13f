/** The rights of the printed script, as plain statements for a server that is known. */
import { ON_ANY_DATABASE } from './grants.ts';
import { quoteName, type Session } from './sql.ts';

export interface Facts {
  readonly users: readonly string[];
  readonly isMariadb: boolean;
  readonly isRds: boolean;
  readonly hasPerformanceSchema: boolean;
  /** Whether SQL can read it. */
  readonly hasErrorLog: boolean;
}

export async function readFacts({ query, isMariadb }: Session): Promise<Facts> {
  const holds = async (condition: string): Promise<boolean> =>
    (await query(`select 1 from dual where ${condition}`)).length > 0;
  return {
    users: (await query<{ name: string }>('select user as name from mysql.user')).map(({ name }) => name),
    isMariadb,
    isRds: await holds(
      `'rds_kill' in (select routine_name from information_schema.routines where routine_schema = 'mysql')`,
    ),
    hasPerformanceSchema: await holds('@@performance_schema'),
    hasErrorLog: await holds('0 /*!80022 + 1 */'),
  };
}

/** A managed server may refuse the optional statements. */
export function grantsOf(
  facts: Facts,
  account: string,
  database: string,
  copiesGrants: boolean,
): { needed: string[]; optional: string[] } {
  const { isMariadb, isRds } = facts;
  const grant = (what: string, on = '*.*'): string => `GRANT ${what} ON ${on} TO ${account}`;
  const toCopy = (what: string): string | false =>
    copiesGrants && database !== '' && `${grant(what, `${quoteName(database)}.*`)} WITH GRANT OPTION`;
  const readsLog = !copiesGrants && facts.hasErrorLog;
  const needed = [
    grant('CREATE USER, PROCESS'),
    grant('SELECT', 'mysql.*'),
    grant('SELECT', 'performance_schema.accounts'),
    readsLog && grant('SELECT', 'performance_schema.error_log'),
    toCopy(ON_ANY_DATABASE.replaceAll(',', ', ')),
  ];
  const optional = [
    !isRds && toCopy('ALL'),
    isRds ? grant('EXECUTE', 'PROCEDURE mysql.rds_kill') : grant(isMariadb ? 'CONNECTION ADMIN' : 'CONNECTION_ADMIN'),
    grant('SELECT', 'performance_schema.replication_applier_status_by_worker'),
    grant(isMariadb && !isRds ? 'REPLICATION CLIENT, SLAVE MONITOR' : 'REPLICATION CLIENT'),
    !isRds && isMariadb && 'SET GLOBAL userstat = 1',
    !isRds && readsLog && 'SET PERSIST log_error_verbosity = 3',
  ];
  return { needed: needed.filter((text) => text !== false), optional: optional.filter((text) => text !== false) };
}

/** Returns whether the server counts logins only with `userstat`, which each restart turns off. */
export function losesCounters({ isMariadb, hasPerformanceSchema }: Facts): boolean {
  return isMariadb && !hasPerformanceSchema;
}

/**
 * Returns the further optional statements for a server that is a Compose service. The operator reads them before agreeing,
 * so each includes its reason. Root on the issuer's host has the same power over a container anyway.
 */
export function grantsInContainer(facts: Facts, account: string): string[] {
  const reason = 'to turn userstat on after each restart, which performance_schema=ON makes unnecessary';
  return losesCounters(facts) ? [`GRANT SUPER ON *.* TO ${account} /* ${reason} */`] : [];
}
