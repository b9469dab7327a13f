/**
 * The table that the front shares with the kernel. The front reaches the server from a loopback address and port that
 * together number a slot. It first writes a ticket there, which says whose connection this is, and where it goes.
 */
import { isIPv4 } from 'node:net';

export interface Endpoint {
  readonly address: string;
  readonly port: number;
}

/** Linux gives lower ports to other outgoing connections. */
export const FIRST_PORT = 61_440;
export const PORT_BITS = 12;
/** The first 4,096 slots are for `::1`, and each further 4,096 for one of `127.83.0.1` to `127.83.0.7`. */
export const SOURCE_NETWORK = '127.83.0';
export const LAST_SOURCE = 7;
export const SLOTS: number = (LAST_SOURCE + 1) << PORT_BITS;

/** Offsets. An address of IPv4 is mapped to IPv6, and `serverEnd` has the last 32 bits of one. */
export const TICKET = { caller: 0, callerPort: 16, serverPort: 20, serverEnd: 24 } as const;
export const TICKET_BYTES = 28;
/** The kernel copies the ticket here when the connection arrives. So it lasts as long as the server can ask for it. */
export const SEEN: number = TICKET_BYTES;
export const SLOT_BYTES: number = 2 * TICKET_BYTES;

/** The entry after the last slot says what new connections meet, with and without a listening front. The first is for IPv4. */
export const SWITCH = { present: 0, absent: 4, presentIPv6: 8 } as const;
/** The first two are the kernel's own verdicts. A new table refuses. */
export const FATES = { refuse: 0, pass: 1, divert: 2 } as const;
export type Fate = keyof typeof FATES;

export function sourceOf(slot: number): Endpoint {
  const source = slot >> PORT_BITS;
  return {
    address: source === 0 ? '::1' : `${SOURCE_NETWORK}.${source}`,
    port: FIRST_PORT + slot - (source << PORT_BITS),
  };
}

export function isSource({ address, port }: Endpoint): boolean {
  return port >= FIRST_PORT && (address === '::1' || address.startsWith(`${SOURCE_NETWORK}.`));
}

/** Slots take turns, so that TCP has forgotten the last connection from the same source. */
export function nextSlot(last: number | undefined, isIPv6: boolean, step = 1): number {
  const [first, end] = isIPv6 ? [0, 1 << PORT_BITS] : [1 << PORT_BITS, SLOTS];
  return last === undefined ? first : first + ((last - first + step) % (end - first));
}

export function ticketOf(caller: Endpoint, server: Endpoint): Buffer {
  const ticket = Buffer.alloc(TICKET_BYTES);
  bytesOf(caller.address).copy(ticket, TICKET.caller);
  ticket.writeUInt16BE(caller.port, TICKET.callerPort);
  ticket.writeUInt32LE(server.port, TICKET.serverPort);
  bytesOf(server.address).copy(ticket, TICKET.serverEnd, 12);
  return ticket;
}

/** Always 16 bytes. */
export function bytesOf(address: string): Buffer {
  if (isIPv4(address)) return Buffer.from([0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 255, 255, ...address.split('.').map(Number)]);
  // A URL has only groups of hex digits, also for an address that ends in one of IPv4.
  const text = new URL(`http://[${address.replace(/%.*/, '')}]`).hostname.slice(1, -1);
  const [head = [], tail = []] = text.split('::').map((part) => (part === '' ? [] : part.split(':')));
  const groups = [...head, ...Array<string>(8 - head.length - tail.length).fill('0'), ...tail];
  return Buffer.from(groups.map((group) => group.padStart(4, '0')).join(''), 'hex');
}
