/**
 * Keeps the clients of a pooler from appearing as callers of the pooler's own login.
 *
 * PgBouncer gives a server connection the `application_name` of the client that it currently serves. Such a client has no copy of the
 * password, and may never return, so a rotation must not wait for it. The name at the login cannot be used instead, because the JDBC
 * driver also sets its program's name only afterward.
 */
import type { LoggedLogin } from './connection-log.ts';

type Connection = LoggedLogin & { readonly pid: number };

export interface NamedConnections {
  /** The connections, each under the first name that it was seen with. */
  readonly open: readonly LoggedLogin[];
  /** Names that a pooler has borrowed, each with the login to which that pooler has just switched. */
  readonly switched: readonly LoggedLogin[];
}

const MAX_BORROWED_NAMES = 64;

/**
 * Returns a function that names the open connections of each observation.
 *
 * A connection keeps its first name, so later clients never appear. If the connection changes its name, the first one was borrowed
 * too, but has already been reported. That name therefore switches once all connections from its address use another login.
 */
export function createConnectionNamer(): (connections: readonly Connection[]) => NamedConnections {
  let firstNames = new Map<string, string>();
  const borrowed = new Map<string, LoggedLogin>();
  const idOf = ({ pid, user, address }: Connection): string => `${pid} ${user} ${address}`;

  return (connections) => {
    const open = connections.map((connection) => {
      const { user, address } = connection;
      const application = firstNames.get(idOf(connection)) ?? connection.application;
      if (application !== connection.application)
        borrowed.set(`${address} ${application}`, { user, address, application });
      return { ...connection, application };
    });
    firstNames = new Map(open.map((connection) => [idOf(connection), connection.application]));
    for (const oldest of [...borrowed.keys()].slice(0, -MAX_BORROWED_NAMES)) borrowed.delete(oldest);

    const switched: LoggedLogin[] = [];
    for (const [key, name] of borrowed) {
      const users = open.filter(({ address }) => address === name.address).map(({ user }) => user);
      if (users[0] === undefined || users.includes(name.user)) continue;
      const moved = { ...name, user: users[0] };
      borrowed.set(key, moved);
      switched.push(moved);
    }
    return { open, switched };
  };
}
