/** Ends the sessions of a login. Background workers, as of pg_cron and subscriptions, have used no password and stay. */
import type { IssuerContext } from '../../issuer-provider.ts';
import { NotYet } from '../../not-yet.ts';
import type { Query } from './sql.ts';

/** `backend_type` is null if the issuer may not see the session's details. */
const TERMINATE = `
  select pg_terminate_backend(pid) from pg_stat_activity
  where usename = $1 and (client_port is not null or backend_type is null)`;

/** While a client authenticates, its process has a transaction, but neither a user nor a database. */
const AUTHENTICATING = `
  select pid || '/' || virtualxid as id from pg_locks l where locktype = 'virtualxid' and granted and not exists (
    select from pg_stat_activity a where a.pid = l.pid and (usesysid is not null or datid is not null or backend_type = 'startup'))`;

const POLLS = 10;
const POLL_MS = 100;

export async function terminateSessions(query: Query, user: string): Promise<void> {
  await query(TERMINATE, [user]);
}

/**
 * For one server, after the password has expired there. The server reads the expiry when a login begins, so a slow client
 * can still get in until `authentication_timeout`. The result throws `NotYet` while such a login is under way.
 */
export function createSessionEnder({
  clock,
  signal,
}: Pick<IssuerContext, 'clock' | 'signal'>): (query: Query, user: string) => Promise<void> {
  /** Logins that begin later are refused, and must not prolong the wait. */
  const begun = new Map<string, readonly string[]>();
  return async (query, user) => {
    for (let poll = 0; poll < POLLS; poll++) {
      const found = (await query<{ id: string }>(AUTHENTICATING)).map(({ id }) => id);
      const left = found.filter((id) => begun.get(user)?.includes(id) ?? true);
      await terminateSessions(query, user);
      if (left.length === 0) return void begun.delete(user);
      begun.set(user, left);
      await clock.sleep(POLL_MS, signal);
    }
    throw new NotYet(`a login attempt that began before ${user} was disabled is still in progress`);
  };
}
