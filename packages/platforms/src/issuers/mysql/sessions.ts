/** Lists and ends the sessions at one server. They survive both a lock and a new password. */
import { NotYet } from '../../not-yet.ts';
import { hasGlobal, readGrants } from './grants.ts';
import { errnoOf, type Session } from './sql.ts';

export interface Thread {
  readonly id: number;
  readonly user: string;
  readonly address: string;
  readonly command: string;
}

const NO_SUCH_THREAD = 1094;
const KILL_DENIED = 1095;
const NO_SUCH_PROCEDURE = 1305;
const CALL_DENIED = 1370;
const MOST_ROUNDS = 5;

export async function listThreads(session: Session): Promise<Thread[]> {
  // Without this privilege, the server silently omits the sessions of other users.
  if (!hasGlobal(await readGrants(session), 'PROCESS'))
    throw new Error(`the issuer cannot see sessions; run GRANT PROCESS ON *.* TO ${session.account}`);
  const rows = await session.query<Thread>(
    `select id as id, user as user, coalesce(host, '') as address, command as command from information_schema.processlist`,
  );
  return rows.map((row) => ({ ...row, address: row.address.replace(/:\d+$/, '') }));
}

export function feedsReplica({ command }: Thread): boolean {
  return command.startsWith('Binlog Dump');
}

export function nameReplica(threads: readonly Thread[]): string {
  return `a replica at ${[...new Set(threads.map(({ address }) => address))].join(' or ')}`;
}

/** The statement without which the issuer cannot end sessions, unless it has been run. */
export async function findGrantToKill(session: Session): Promise<string | undefined> {
  const { isMariadb, account, query } = session;
  const own = await readGrants(session);
  const canCall = own.some(({ what, on }) => what === 'EXECUTE' && on === 'PROCEDURE `mysql`.`rds_kill`');
  if (canCall || hasGlobal(own, 'CONNECTION_ADMIN', 'CONNECTION ADMIN', 'SUPER')) return undefined;
  // MySQL hides the procedure from a user who cannot call it, so the service's own user reveals RDS.
  const isRds = (await query(`select 1 from mysql.user where user = 'rdsadmin'`)).length > 0;
  if (!isRds) return `GRANT ${isMariadb ? 'CONNECTION ADMIN' : 'CONNECTION_ADMIN'} ON *.* TO ${account}`;
  return hasGlobal(own, 'EXECUTE') ? undefined : `GRANT EXECUTE ON PROCEDURE mysql.rds_kill TO ${account}`;
}

/** Sessions that begin later have higher ids. */
export function newestOf(threads: readonly Thread[]): number {
  return threads.reduce((newest, { id }) => Math.max(newest, id), 0);
}

export async function endSessions(
  session: Session,
  user: string,
  newest: number = Number.POSITIVE_INFINITY,
): Promise<void> {
  const ended = new Set<number>();
  for (let round = 0; round < MOST_ROUNDS; round++) {
    const threads = (await listThreads(session)).filter(
      (one) => one.user === user && one.id <= newest && !ended.has(one.id),
    );
    if (threads.length === 0) return;
    for (const { id } of threads) {
      ended.add(id);
      if (await kill(session, Number(id))) continue;
      const grant = await findGrantToKill(session);
      throw new Error(
        `the issuer lacks the privilege to kill session ${id} of ${user}; kill it yourself${grant ? `, or run ${grant}` : ''}`,
      );
    }
  }
  throw new NotYet(`${user} is still opening new sessions`);
}

/** `false` if the issuer lacks the right. Amazon RDS offers a procedure in place of the privilege. */
async function kill({ query }: Session, id: number): Promise<boolean> {
  for (const statement of [`kill connection ${id}`, `call mysql.rds_kill(${id})`]) {
    try {
      await query(statement);
      return true;
    } catch (error) {
      if (errnoOf(error) === NO_SUCH_THREAD) return true;
      if (![KILL_DENIED, NO_SUCH_PROCEDURE, CALL_DENIED].includes(errnoOf(error) ?? 0)) throw error;
    }
  }
  return false;
}
