/**
 * Generates the two BPF programs that the kernel runs for a front (the proxy that receives a server's connections). One
 * diverts new connections for the server's addresses to the front. The other shows the server each caller's own address
 * instead of the front's. Neither reads or changes a packet.
 *
 * Both use the table in `slots.ts`. Before the front connects to the server, it writes a "ticket" with the caller's
 * address to the "slot" that its source address and port identify. A "fate" says what happens to a new connection.
 * Strings in the instruction lists are jump labels.
 */
import { isIPv4 } from 'node:net';
import { type Code, call, exit, jump, jumpIf, load, lookUp, set, store, swapPort } from './bpf-code.ts';
import {
  bytesOf,
  type Endpoint,
  FATES,
  FIRST_PORT,
  LAST_SOURCE,
  PORT_BITS,
  SEEN,
  SLOTS,
  SOURCE_NETWORK,
  SWITCH,
  TICKET,
  TICKET_BYTES,
} from './slots.ts';

/** An address and port whose connections are diverted. `0.0.0.0` and `::` each match all addresses of their family. */
export interface Route extends Endpoint {
  /**
   * The key of the front's listener in the map of sockets. If the map has no socket there, the front counts as absent.
   */
  readonly listener: number;
}

/** The file descriptors of the BPF maps. */
export interface Maps {
  readonly slots: number;
  readonly sockets: number;
}

const AF_INET = 2;
const AF_INET6 = 10;
const TCP = 6;
/** Offsets in `bpf_sk_lookup`, `bpf_sock_addr` and `bpf_sock`, from linux/bpf.h. */
const LOOKUP = { family: 8, protocol: 12, remote4: 16, remote6: 20, remotePort: 36, local4: 40, local6: 44, port: 60 };
const PEER = { address4: 4, address6: 8, port: 24, socket: 64 };
const SOCKET = { protocol: 12, local4: 24, local6: 28, port: 44 };

const wordsOf = (address: string): number[] => [0, 4, 8, 12].map((at) => bytesOf(address).readInt32LE(at));
const [, , MAPPED = 0, NETWORK = 0] = wordsOf(`${SOURCE_NETWORK}.0`);
const [, , , LOOPBACK = 0] = wordsOf('::1');

/**
 * Returns the program that runs when the kernel looks up the listener for a new connection, which is after the
 * firewall. TCP connections that match a route are diverted, passed or refused, as the table's fates specify. The
 * front's own connections, which have a matching ticket, and all other traffic pass unchanged.
 */
export function divertProgram(routes: readonly Route[], { slots, sockets }: Maps): Code {
  return [
    set('r6', '=', 'r1'),
    load('r2', 'r6', LOOKUP.protocol),
    jumpIf('r2', '!=', TCP, 'pass'),
    ...routes.flatMap((route, at) => matchRoute(route, `after route ${at}`)),
    jump('pass'),

    // r7 contains the key of the listener. The last 32 bits of the server's address are loaded into r8.
    'matched',
    load('r2', 'r6', LOOKUP.family),
    jumpIf('r2', '==', AF_INET6, 'of IPv6'),
    load('r8', 'r6', LOOKUP.local4),
    ...loadAddress(LOOKUP.remote4, false),
    jump('loaded'),
    'of IPv6',
    load('r8', 'r6', LOOKUP.local6 + 12),
    ...loadAddress(LOOKUP.remote6, true),
    'loaded',
    ...findSlot(slots, LOOKUP.remotePort, 'caller'),
    ...Array.from({ length: TICKET_BYTES / 4 }, (_, at) => [
      load('r2', 'r0', 4 * at),
      store('r0', SEEN + 4 * at, 'r2'),
    ]).flat(),
    load('r9', 'r6', LOOKUP.port),
    ...requireServer(0, 'caller'),
    // The ticket matches, so this is the front's own connection, which must reach the server.
    jump('pass'),

    'caller',
    set('r2', '=', SLOTS),
    ...lookUp(slots, 'r2', 'refuse'),
    load('r8', 'r0', SWITCH.absent),
    load('r9', 'r0', SWITCH.present),
    load('r2', 'r6', LOOKUP.family),
    jumpIf('r2', '!=', AF_INET6, 'has fates'),
    load('r9', 'r0', SWITCH.presentIPv6),
    'has fates',
    // The kernel removes a socket from the map when its process exits, so the fate for an absent front then applies.
    ...lookUp(sockets, 'r7', 'decide'),
    set('r7', '=', 'r0'),
    set('r8', '=', 'r9'),
    jumpIf('r8', '!=', FATES.divert, 'release'),
    set('r1', '=', 'r6'),
    set('r2', '=', 'r7'),
    set('r3', '=', 0),
    call('sk_assign'),
    jumpIf('r0', '!=', 0, 'release'),
    // Once a socket is assigned, the verdict `pass` delivers the connection to that socket.
    set('r8', '=', FATES.pass),
    'release',
    set('r1', '=', 'r7'),
    call('sk_release'),
    'decide',
    jumpIf('r8', '==', FATES.pass, 'pass'),
    'refuse',
    ...exit(FATES.refuse),
    'pass',
    ...exit(FATES.pass),
  ];
}

/**
 * Returns the program that runs in `accept` and `getpeername` for the sockets of one address family. For a connection
 * from the front, it replaces the peer's address and port with those of the caller in the ticket. An IPv6 socket can
 * have an IPv4 peer.
 */
export function peerProgram(isIPv6: boolean, slots: number): Code {
  const fields = isIPv6 ? [0, 4, 8, 12].map((at) => [at, PEER.address6 + at]) : [[12, PEER.address4]];
  return [
    set('r6', '=', 'r1'),
    ...loadAddress(isIPv6 ? PEER.address6 : PEER.address4, isIPv6),
    ...findSlot(slots, PEER.port, 'done'),
    load('r7', 'r6', PEER.socket, 8),
    load('r2', 'r7', SOCKET.protocol),
    jumpIf('r2', '!=', TCP, 'done'),
    load('r8', 'r7', isIPv6 ? SOCKET.local6 + 12 : SOCKET.local4),
    load('r9', 'r7', SOCKET.port),
    ...requireServer(SEEN, 'done'),
    ...fields.flatMap(([from = 0, to = 0]) => [load('r2', 'r0', SEEN + TICKET.caller + from), store('r6', to, 'r2')]),
    load('r2', 'r0', SEEN + TICKET.callerPort),
    store('r6', PEER.port, 'r2'),
    'done',
    ...exit(1),
  ];
}

/** Emits code that sets r7 to the route's listener and jumps to `matched` if the destination matches the route. */
function matchRoute({ address, port, listener }: Route, otherwise: string): Code {
  const isAll = address === '0.0.0.0' || address === '::';
  const words = wordsOf(address);
  const parts = isIPv4(address) ? [[LOOKUP.local4, words[3]]] : words.map((word, at) => [LOOKUP.local6 + 4 * at, word]);
  const fields = [[LOOKUP.port, port], [LOOKUP.family, isIPv4(address) ? AF_INET : AF_INET6], ...(isAll ? [] : parts)];
  return [
    ...fields.flatMap(([offset = 0, value = 0]) => [load('r2', 'r6', offset), jumpIf('r2', '!=', value, otherwise)]),
    set('r7', '=', listener),
    jump('matched'),
    otherwise,
  ];
}

/** Emits code that loads an address from the context in r6 into r2 to r5. IPv4 is mapped to IPv6. */
function loadAddress(offset: number, isIPv6: boolean): Code {
  return isIPv6
    ? (['r2', 'r3', 'r4', 'r5'] as const).map((register, at) => load(register, 'r6', offset + 4 * at))
    : [set('r2', '=', 0), set('r3', '=', 0), set('r4', '=', MAPPED), load('r5', 'r6', offset)];
}

/**
 * Emits the inverse of `sourceOf`: points r0 at the slot for the address in r2 to r5 and the port in the context. Jumps
 * to `none` if they do not identify a slot.
 */
function findSlot(slots: number, portOffset: number, none: string): Code {
  return [
    set('r2', '|=', 'r3'),
    jumpIf('r2', '!=', 0, none),
    jumpIf('r4', '==', MAPPED, 'from IPv4'),
    jumpIf('r4', '!=', 0, none),
    jumpIf('r5', '!=', LOOPBACK, none),
    jump('from source'),
    'from IPv4',
    set('r2', '=', 'r5'),
    set('r5', '&=', 0xff_ffff),
    jumpIf('r5', '!=', NETWORK, none),
    set('r2', '>>=', 24),
    jumpIf('r2', '>', LAST_SOURCE, none),
    'from source',
    load('r3', 'r6', portOffset, 2),
    swapPort('r3'),
    jumpIf('r3', '<', FIRST_PORT, none),
    set('r2', '<<=', PORT_BITS),
    set('r2', '+=', 'r3'),
    set('r2', '+=', -FIRST_PORT),
    ...lookUp(slots, 'r2', none),
  ];
}

/**
 * Emits code that jumps to `otherwise` unless the ticket at `offset` from r0 is for this server: the last 32 bits of
 * its address are in r8, and its port is in r9.
 */
function requireServer(offset: number, otherwise: string): Code {
  return [
    load('r2', 'r0', offset + TICKET.serverEnd),
    jumpIf('r2', '!=', 'r8', otherwise),
    load('r2', 'r0', offset + TICKET.serverPort),
    jumpIf('r2', '!=', 'r9', otherwise),
  ];
}
