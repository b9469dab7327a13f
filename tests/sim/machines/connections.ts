/** Connections to a hub process. They stay open, so a client certificate can outlast its revocation, and a report stays cached. */
import { X509Certificate } from 'node:crypto';
import type { Hub } from '@rollcall/hub/parts';
import type { Request } from './exchange.ts';

export interface Connection {
  readonly socket: object;
  requests: number;
  wake: Request['wake'];
  /** The digest of the report that the hub has confirmed on this connection. */
  confirmed: string | undefined;
}

/** Only connections with a certificate end, to repeat its lookup. Ending the others would hide a stale cache. */
const REQUESTS_PER_HANDSHAKE = 8;
const byHub = new WeakMap<Hub, Map<string, Connection>>();

export function connectionOf(hub: Hub, request: Request): Connection {
  const { from, certificate, report, wake } = request;
  if (certificate === undefined && report === undefined) return connect(request);
  const open = byHub.get(hub) ?? new Map<string, Connection>();
  byHub.set(hub, open);
  const key = certificate === undefined ? from : `${from} ${Buffer.from(certificate).toString('latin1')}`;
  const connection = open.get(key) ?? connect(request);
  connection.requests += 1;
  connection.wake = wake;
  if (certificate === undefined || connection.requests < REQUESTS_PER_HANDSHAKE) open.set(key, connection);
  else open.delete(key);
  return connection;
}

function connect({ from, certificate, wake }: Request): Connection {
  const socket = {
    remoteAddress: from,
    writable: true,
    write: () => connection.wake?.(),
    once: () => undefined,
    off: () => undefined,
    getPeerX509Certificate: () => certificate && new X509Certificate(certificate),
  };
  const connection: Connection = { socket, requests: 0, wake, confirmed: undefined };
  return connection;
}
