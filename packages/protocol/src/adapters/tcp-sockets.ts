/**
 * Lists TCP sockets by parsing Linux's /proc/net/tcp and /proc/net/tcp6. Rollcall uses this to find out which user
 * listens on a port, and which connections are open.
 */
import { closeSync, openSync, read } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { SocketAddress } from 'node:net';
import { endianness } from 'node:os';
import { promisify } from 'node:util';

interface Endpoint {
  readonly address: string;
  readonly port: number;
}

/** One socket. `address` and `port` are its local end. */
export interface TcpSocket extends Endpoint {
  readonly remote: Endpoint;
  readonly isListening: boolean;
  /** For a listener, the number of connections that are waiting to be accepted. */
  readonly queued: number;
  readonly uid: number;
  /** The socket's inode number, or `0` if no process has the socket open. */
  readonly inode: string;
}

/**
 * Returns the IPv4 and IPv6 sockets that have the local port `port` or one of `remotePorts`. Reads the network
 * namespace of the process `pid`, or by default that of this process. Throws if a table is unreadable.
 */
export async function readTcpSockets(
  port: number,
  remotePorts?: ReadonlySet<number>,
  pid?: string,
): Promise<readonly TcpSocket[]> {
  const net = pid === undefined ? '/proc/net' : `/proc/${pid}/net`;
  const tables = await Promise.all([
    readFile(`${net}/tcp`, 'latin1'),
    // A host without IPv6 has no such table.
    readFile(`${net}/tcp6`, 'latin1').catch((error: unknown) => {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return '';
      throw error;
    }),
  ]);
  return parseTable(tables.join(''), port, remotePorts);
}

/**
 * Returns the sockets that listen on `port` in one address family. Throws if the table is unreadable. It is cheaper
 * than `readTcpSockets`: listeners come first in the table, so it stops reading at the first connection.
 */
export async function readTcpListeners(port: number, isIPv6: boolean): Promise<readonly TcpSocket[]> {
  // Open and close synchronously. Only the read can be slow, and a trip through the thread pool costs more than these.
  const table = openSync(isIPv6 ? '/proc/net/tcp6' : '/proc/net/tcp', 'r');
  try {
    const buffer = Buffer.alloc(4_096);
    let text = '';
    let part = '';
    do {
      part = buffer.toString('latin1', 0, (await readPart(table, buffer, 0, buffer.length, null)).bytesRead);
      text += part;
    } while (part !== '' && !OTHER_STATE.test(part));
    // This runs for each request of a probe, so the rows of other ports are not parsed.
    const mark = `:${port.toString(16).toUpperCase().padStart(4, '0')} `;
    const rows = text
      .split('\n')
      .slice(0, -1)
      .filter((row) => row.includes(mark));
    return parseTable(rows.join('\n'), port).filter(({ isListening }) => isListening);
  } finally {
    closeSync(table);
  }
}

const readPart = promisify(read);

function parseTable(text: string, port: number, remotePorts?: ReadonlySet<number>): readonly TcpSocket[] {
  const sockets: TcpSocket[] = [];
  for (const [, local = '', remote = '', rest = ''] of text.matchAll(/^ *\d+: (\S+) (\S+) (.*)/gm)) {
    if (portOf(local) !== port && remotePorts?.has(portOf(remote)) !== true) continue;
    const [state, queues = '', , , uid, , inode = ''] = rest.split(/ +/);
    const isListening = state === LISTEN;
    const queued = Number.parseInt(queues.slice(queues.indexOf(':') + 1), 16);
    sockets.push({
      ...parseEndpoint(local),
      remote: parseEndpoint(remote),
      isListening,
      queued,
      uid: Number(uid),
      inode,
    });
  }
  return sockets;
}

const LISTEN = '0A';
/** Matches a row of the table whose state is not LISTEN. */
const OTHER_STATE = /\n *\d+: \S+ \S+ 0[^A] /;

function portOf(endpoint: string): number {
  return Number.parseInt(endpoint.slice(-4), 16);
}

/** Parses a hexadecimal `ADDRESS:PORT`. The kernel prints the address as 32-bit words in the machine's byte order. */
function parseEndpoint(text: string): Endpoint {
  const bytes = Buffer.from(text.slice(0, -5), 'hex');
  if (endianness() === 'LE') bytes.swap32();
  const address =
    bytes.length === 4
      ? bytes.join('.')
      : new SocketAddress({ family: 'ipv6', address: bytes.toString('hex').replaceAll(/(.{4})(?!$)/g, '$1:') }).address;
  return { address: unmapped(address), port: portOf(text) };
}

/** Converts an IPv4-mapped IPv6 address such as `::ffff:10.0.0.1` to IPv4. Returns other addresses unchanged. */
export function unmapped(address: string): string {
  return address.replace(/^::ffff:(?=\d+\.)/, '');
}
