/**
 * Connects the Redis issuer to all of its configured servers for one operation. Redis does not replicate ACL users, so
 * every server receives the same commands, whichever of them is currently the primary.
 */
import type { ConnectionOptions } from 'node:tls';
import { decodeText } from '@rollcall/core/text';
import { formatServerAddress, type ServerAddress } from '../../database-settings.ts';
import { describeError } from '../../error-text.ts';
import type { IssuerContext } from '../../issuer-provider.ts';
import type { Connection, Target } from './connection.ts';
import { type OwnLogins, ownLoginsAt } from './own-logins.ts';
import { type Facts, parseFacts } from './replies.ts';
import { type RedisSettings, targetsOf } from './settings.ts';

export interface Server extends Connection, ServerAddress {
  /** The server's `HOST:PORT`. */
  readonly name: string;
  /** The fields of INFO, read when the connection was opened. */
  readonly info: Facts;
  /** Counts the issuer's own logins on this server, so that they are not mistaken for those of callers. */
  readonly own: OwnLogins;
  /** Tries the login on a new connection, and returns whether the server accepts it. */
  accepts(login: Pick<Target, 'user' | 'password'>): Promise<boolean>;
}

/** A configured server on which the issuer could not log in. */
export interface MissedServer extends ServerAddress {
  readonly name: string;
  readonly cause: string;
  /** Whether the server did not answer in time, as opposed to returning an error. */
  readonly isSilent: boolean;
}

/**
 * Logs in on all servers, runs `act`, and closes the connections. `missed` lists the servers where the login failed.
 * Throws without running `act` if a login failed and none of the remaining servers is a primary.
 */
export type Visit = <T>(act: (servers: readonly Server[], missed: readonly MissedServer[]) => Promise<T>) => Promise<T>;

/**
 * The shorter timeout for a server that did not answer last time. A rotation after a leak has many steps, and each
 * would otherwise wait the full timeout for that server.
 */
const RETRY_MS = 2_000;

/** Returns the `Visit` function for these settings. It reads the password file and TLS files again for each call. */
export function createVisit(settings: RedisSettings, context: IssuerContext): Visit {
  const { redis = '', passwordFile = '' } = settings;
  const url = new URL(redis);
  const addresses = targetsOf(settings);
  const silent = new Set<ServerAddress>();
  // Use at most half of the timeout for logging in, to leave time for the work on the servers that answer.
  const loginTimeoutFor = (address: ServerAddress): number =>
    Math.min(context.timeoutMs / 2, silent.has(address) ? RETRY_MS : Infinity);
  return async (act) => {
    const password = decodeText(await context.readFile(passwordFile))?.trim() ?? '';
    const login = { user: url.username, password, tls: await readTls(url, context) };
    const found = await Promise.all(
      addresses.map((address) => open({ ...address, ...login }, context, loginTimeoutFor(address))),
    );
    const servers = found.filter((one) => 'info' in one);
    const missed = found.filter((one) => 'cause' in one);
    silent.clear();
    try {
      if (missed[0] !== undefined && !servers.some(({ info }) => info['role'] === 'master'))
        throw new Error(`the issuer cannot log in at ${missed[0].name}: ${missed[0].cause}`);
      for (const address of addresses)
        if (missed.some(({ name, isSilent }) => isSilent && name === formatServerAddress(address))) silent.add(address);
      return await act(servers, missed);
    } finally {
      for (const server of servers) server.close();
    }
  };
}

/**
 * Runs `act` on all servers in parallel, and returns the results. If any call fails, the others still finish, and the
 * first error is then thrown with its server's name.
 */
export async function atEach<T>(servers: readonly Server[], act: (server: Server) => Promise<T>): Promise<T[]> {
  return (await Promise.allSettled(servers.map(act))).map((result, at) => {
    if (result.status === 'rejected') throw new Error(`${servers[at]?.name}: ${describeError(result.reason)}`);
    return result.value;
  });
}

/** Returns the error message for a server where the login failed, with the remedy. */
export function describeMissed({ name, cause }: MissedServer): string {
  return `the issuer cannot log in at ${name} (${cause}); if that server is gone, remove it from the issuer's settings`;
}

async function open(target: Target, context: IssuerContext, withinMs: number): Promise<Server | MissedServer> {
  const address = { host: target.host, port: target.port, name: formatServerAddress(target) };
  const own = ownLoginsAt(target.container ?? address.name, context.random);
  const cancellation = new AbortController();
  const cancelTimer = context.clock.after(withinMs, () => cancellation.abort());
  try {
    const connection = await own.open(target, {
      ...context,
      signal: AbortSignal.any([context.signal, cancellation.signal]),
    });
    const info = parseFacts(await connection.send('INFO'), '\r\n', ':');
    return {
      ...connection,
      ...address,
      info,
      own,
      accepts: ({ user, password }) => own.accepts({ ...target, user, password }, context),
    };
  } catch (error) {
    const isSilent = cancellation.signal.aborted;
    const cause = isSilent ? `no answer within ${withinMs} ms` : describeError(error);
    cancellation.abort();
    return { ...address, cause, isSilent };
  } finally {
    cancelTimer();
  }
}

/**
 * Returns the TLS options for a `rediss:` URL, or `undefined` for any other. Each query parameter, such as `cacert`, is
 * the path of a file to read.
 */
export async function readTls(
  { protocol, searchParams }: URL,
  { readFile }: IssuerContext,
): Promise<ConnectionOptions | undefined> {
  if (protocol !== 'rediss:') return undefined;
  const files = [...searchParams].map(async ([name, path]) => [
    name === 'cacert' ? 'ca' : name,
    Buffer.from(await readFile(path)),
  ]);
  return Object.fromEntries(await Promise.all(files));
}
