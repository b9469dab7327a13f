/**
 * Defines the table that a front (the proxy that receives a server's connections) shares with its BPF programs in
 * `programs.ts`. The front connects to the server from a loopback address and port that together identify a "slot" in
 * the table. It first writes a "ticket" to that slot, with the caller's address and the destination. The kernel can
 * then recognize the front's connection, and show the server the caller's address.
 */
import { isIPv4 } from 'node:net';

export interface Endpoint {
  readonly address: string;
  readonly port: number;
}

/** The lowest source port of a slot. By default, Linux assigns only lower ports to other outgoing connections. */
export const FIRST_PORT = 61_440;
export const PORT_BITS = 12;
/** The first 4,096 slots are for `::1`, and each further 4,096 for one of `127.83.0.1` to `127.83.0.7`. */
export const SOURCE_NETWORK = '127.83.0';
export const LAST_SOURCE = 7;
export const SLOTS: number = (LAST_SOURCE + 1) << PORT_BITS;

/**
 * The byte offsets of a ticket's fields. IPv4 addresses are mapped to IPv6. `serverEnd` contains the last 32 bits of
 * the server's address.
 */
export const TICKET = { caller: 0, callerPort: 16, serverPort: 20, serverEnd: 24 } as const;
export const TICKET_BYTES = 28;
/**
 * The offset in a slot to which the kernel copies the ticket when the connection arrives. The copy lasts for as long as
 * the server can ask for the peer's address.
 */
export const SEEN: number = TICKET_BYTES;
export const SLOT_BYTES: number = 2 * TICKET_BYTES;

/**
 * The byte offsets in the entry after the last slot, which contains the fates of new connections. `present` (IPv4) and
 * `presentIPv6` apply while the front is listening, and `absent` applies while it is not.
 */
export const SWITCH = { present: 0, absent: 4, presentIPv6: 8 } as const;
/**
 * What happens to a new connection: it is refused, passed to the server, or diverted to the front. The first two values
 * are the kernel's own verdicts. A new table is filled with zeros, and so refuses.
 */
export const FATES = { refuse: 0, pass: 1, divert: 2 } as const;
export type Fate = keyof typeof FATES;

/** Returns the source address and port from which the front connects when it uses this slot. */
export function sourceOf(slot: number): Endpoint {
  const source = slot >> PORT_BITS;
  return {
    address: source === 0 ? '::1' : `${SOURCE_NETWORK}.${source}`,
    port: FIRST_PORT + slot - (source << PORT_BITS),
  };
}

/** Returns whether the endpoint is in the range of addresses and ports that the front connects from. */
export function isSource({ address, port }: Endpoint): boolean {
  return port >= FIRST_PORT && (address === '::1' || address.startsWith(`${SOURCE_NETWORK}.`));
}

/** The slots from `first` up to, but not including, `end`. */
export interface SlotRange {
  readonly first: number;
  readonly end: number;
}

/** Returns the slots of an address family. */
export function slotsOf(isIPv6: boolean): SlotRange {
  return isIPv6 ? { first: 0, end: 1 << PORT_BITS } : { first: 1 << PORT_BITS, end: SLOTS };
}

/**
 * Returns the slot `step` places after `last` in the range, or the range's first slot without `last`. Slots are used in
 * rotation, so that TCP has forgotten the previous connection from the same source.
 */
export function nextSlot(last: number | undefined, { first, end }: SlotRange, step = 1): number {
  return last === undefined ? first : first + ((last - first + step) % (end - first));
}

/** Returns the encoded ticket for a connection from `caller` to `server`. */
export function ticketOf(caller: Endpoint, server: Endpoint): Buffer {
  const ticket = Buffer.alloc(TICKET_BYTES);
  bytesOf(caller.address).copy(ticket, TICKET.caller);
  ticket.writeUInt16BE(caller.port, TICKET.callerPort);
  ticket.writeUInt32LE(server.port, TICKET.serverPort);
  bytesOf(server.address).copy(ticket, TICKET.serverEnd, 12);
  return ticket;
}

/** Returns an IP address as 16 bytes. An IPv4 address is mapped to IPv6. */
export function bytesOf(address: string): Buffer {
  if (isIPv4(address)) return Buffer.from([0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 255, 255, ...address.split('.').map(Number)]);
  // The URL parser normalizes the address to groups of hex digits, even if it ends in a dotted IPv4 address.
  const text = new URL(`http://[${address.replace(/%.*/, '')}]`).hostname.slice(1, -1);
  const [head = [], tail = []] = text.split('::').map((part) => (part === '' ? [] : part.split(':')));
  const groups = [...head, ...Array<string>(8 - head.length - tail.length).fill('0'), ...tail];
  return Buffer.from(groups.map((group) => group.padStart(4, '0')).join(''), 'hex');
}
