/** The servers of one issuer. Users are not replicated, so all get the same commands, whichever is the primary now. */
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
  /** `HOST:PORT` */
  readonly name: string;
  readonly info: Facts;
  readonly own: OwnLogins;
  accepts(login: Pick<Target, 'user' | 'password'>): Promise<boolean>;
}

export interface MissedServer extends ServerAddress {
  readonly name: string;
  readonly cause: string;
  readonly isSilent: boolean;
}

/** Throws if a server that does not answer may be the only primary. */
export type Visit = <T>(act: (servers: readonly Server[], missed: readonly MissedServer[]) => Promise<T>) => Promise<T>;

/** For a server that gave no answer last time. A leak rotation has many steps, and each would wait for it. */
const RETRY_MS = 2_000;

export function createVisit(settings: RedisSettings, context: IssuerContext): Visit {
  const { redis = '', passwordFile = '' } = settings;
  const url = new URL(redis);
  const addresses = targetsOf(settings);
  const silent = new Set<ServerAddress>();
  // The other half is for the work at the servers that answer.
  const patienceWith = (address: ServerAddress): number =>
    Math.min(context.timeoutMs / 2, silent.has(address) ? RETRY_MS : Infinity);
  return async (act) => {
    const password = decodeText(await context.readFile(passwordFile))?.trim() ?? '';
    const login = { user: url.username, password, tls: await readTls(url, context) };
    const found = await Promise.all(
      addresses.map((address) => open({ ...address, ...login }, context, patienceWith(address))),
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

/** A failure at one server keeps no other from finishing. */
export async function atEach<T>(servers: readonly Server[], act: (server: Server) => Promise<T>): Promise<T[]> {
  return (await Promise.allSettled(servers.map(act))).map((result, at) => {
    if (result.status === 'rejected') throw new Error(`${servers[at]?.name}: ${describeError(result.reason)}`);
    return result.value;
  });
}

export function describeMissed({ name, cause }: MissedServer): string {
  return `the issuer cannot log in at ${name} (${cause}); if that server is gone, remove it from the issuer's settings`;
}

async function open(target: Target, context: IssuerContext, withinMs: number): Promise<Server | MissedServer> {
  const address = { host: target.host, port: target.port, name: formatServerAddress(target) };
  const own = ownLoginsAt(target.container ?? address.name, context.random);
  const given = new AbortController();
  const cancelTimer = context.clock.after(withinMs, () => given.abort());
  try {
    const connection = await own.open(target, { ...context, signal: AbortSignal.any([context.signal, given.signal]) });
    const info = parseFacts(await connection.send('INFO'), '\r\n', ':');
    return {
      ...connection,
      ...address,
      info,
      own,
      accepts: ({ user, password }) => own.accepts({ ...target, user, password }, context),
    };
  } catch (error) {
    const isSilent = given.signal.aborted;
    const cause = isSilent ? `no answer within ${withinMs} ms` : describeError(error);
    given.abort();
    return { ...address, cause, isSilent };
  } finally {
    cancelTimer();
  }
}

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
