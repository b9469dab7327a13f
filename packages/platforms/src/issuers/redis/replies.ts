/** Reads what a server says about itself and its clients. */
import type { Connection } from './connection.ts';

export type Facts = Readonly<Record<string, string | undefined>>;

export interface Client {
  readonly id: string;
  readonly user: string;
  /** Without the port. */
  readonly address: string;
  readonly program: string;
  readonly role: 'replica' | 'sentinel' | 'caller';
  /** A new connection has the user `default` before it logs in. */
  readonly isWaiting: boolean;
  /** It has been waiting for at most a second. */
  readonly isSilent: boolean;
  /** Neither a replica's link to its primary, nor a connection that has said QUIT. */
  readonly isIncoming: boolean;
}

/** From a reply in which names and values take turns. */
export function parsePairs(reply: readonly (string | number)[]): Facts {
  return Object.fromEntries(reply.flatMap((name, at) => (at % 2 === 0 ? [[name, String(reply[at + 1])]] : [])));
}

export function parseFacts(text: string, between: string, sign: string): Facts {
  return Object.fromEntries(
    text.split(between).map((part) => [part.slice(0, part.indexOf(sign)), part.slice(part.indexOf(sign) + 1)]),
  );
}

/** RQ, for example, names a worker anew at each start. Such a caller would never be seen to switch. */
const UUID = /[\da-f]{8}(?:-?[\da-f]{4}){3}-?[\da-f]{12}/gi;

export function parseClient(line: string): Client {
  const {
    id = '',
    user = '',
    addr = '',
    name = '',
    flags = '',
    cmd,
    age,
    'lib-name': library = '',
  } = parseFacts(line.trim(), ' ', '=');
  const role = flags.includes('S') ? 'replica' : /^sentinel-\w+-(?:cmd|pubsub)$/.test(name) ? 'sentinel' : 'caller';
  const isWaiting = user === 'default' && cmd === 'NULL';
  return {
    id,
    user,
    address: flags.includes('U') ? '[local]' : addr.replace(/^\[?(.*?)\]?:\d+$/, '$1'),
    program: role === 'caller' ? name.replaceAll(UUID, '*') || library : role,
    role,
    isWaiting,
    isIncoming: !flags.includes('M') && cmd !== 'quit',
    // An unknown command also leaves NULL, so a connection that stays must count.
    isSilent: isWaiting && Number(age) <= 1,
  };
}

export async function readClients({ send }: Connection): Promise<Client[]> {
  return (await send('CLIENT', 'LIST')).trim().split('\n').map(parseClient);
}

/** `undefined` if CONFIG is renamed or denied. */
export async function readSetting({ send }: Connection, name: string): Promise<string | undefined> {
  try {
    return (await send<string[]>('CONFIG', 'GET', name))[1] ?? '';
  } catch (error) {
    if (error instanceof Error && /^(?:NOPERM|ERR unknown)/.test(error.message)) return undefined;
    throw error;
  }
}

/** The statistics as they are now. Each module is a fact with the name `module NAME`. */
export async function readInfo({ send }: Connection): Promise<Facts> {
  return parseFacts((await send('INFO', 'all')).replaceAll(/^module:name=([^,]*),/gm, 'module $1:'), '\r\n', ':');
}

/** Since the server's start, or CONFIG RESETSTAT. */
export function countCalls(info: Facts, command: string): { succeeded: number; failed: number } {
  const { calls = 0, failed_calls: failed = 0 } = parseFacts(info[`cmdstat_${command}`] ?? '', ',', '=');
  return { succeeded: Number(calls) - Number(failed), failed: Number(failed) };
}
