/** Lists the TCP ports of a program, and finds out which of them speak HTTP or TLS. */

import { isComposeUnit } from '@rollcall/core/internal/units';
import type { Context } from '../../../verb.ts';
import type { Target } from '../target.ts';
import { readProperties } from '../unit-properties.ts';
import type { Get } from './find-check.ts';

export interface Port {
  /** As `--listen` takes it. */
  readonly listen: string;
  readonly port: number;
  readonly get: Get;
}

export interface ServerPort extends Port {
  /** The address that reaches it from this host. */
  readonly host: string;
  /** `http` also stands for a port that has not answered, because its server may only be slow. */
  readonly protocol: 'http' | 'tls' | 'other';
}

const FIRST_CLIENT_PORT = 32_768;
const LOOPBACK_OF: Readonly<Record<string, string>> = { '0.0.0.0': '127.0.0.1', '::': '::1' };

/** Lists only the ports at which nothing but the program listens, because they get the token. */
export async function listServerPorts(context: Context, { unit }: Pick<Target, 'unit'>): Promise<ServerPort[]> {
  if (unit === undefined) return [];
  const { machine } = context.io;
  const { ControlGroup = '', ContainerPID, ContainerAddress } = await readProperties(context, unit);
  const { listAddresses } = await import('@rollcall/agent/internal/units');
  const own = await listAddresses(ControlGroup);
  const ports = new Set(own.map((address) => Number(address.slice(address.lastIndexOf(':') + 1))));
  const found: ServerPort[] = [];
  for (const port of [...ports].sort((a, b) => a - b)) {
    const listeners = await machine.inspectPort(ControlGroup, port, ContainerPID);
    const addresses = listeners
      .filter(({ isOwn }) => isOwn)
      .map(({ address }) => address)
      .sort();
    const wide = addresses.find((address) => address in LOOPBACK_OF);
    const [address = ''] = wide ? [wide] : addresses;
    // The printed command must also work on a host without IPv6.
    const isDualStack = listeners.some((one) => one.address === wide && one.options?.takesBoth);
    const local = LOOPBACK_OF[isDualStack ? '0.0.0.0' : address] ?? address;
    const host = isComposeUnit(unit) ? wide && ContainerAddress : local;
    if (!host || listeners.some((one) => !one.isOwn && (wide !== undefined || one.address === address))) continue;
    // Many servers answer plain HTTP at a TLS port, with status 400.
    const isTls = await machine.speaksTls({ host, port });
    const ask = (path: string, headers = {}) => machine.askPort({ host, port, path, headers, isTls });
    const protocol = isTls ? 'tls' : ['http', 'silent'].includes((await ask('/')).kind) ? 'http' : 'other';
    const get: Get = (path, headers) =>
      ask(path, headers).then((one) => (one.kind === 'http' ? one.status : undefined));
    found.push({
      port,
      host,
      protocol,
      get,
      listen: `${wide ? '' : address.includes(':') ? `[${address}]` : address}:${port}`,
    });
  }
  return found;
}

/** Lists the UDP ports at which a unit serves. A client's own ports are above that range. */
export async function listUdpPorts({ io }: Context, { unit }: Pick<Target, 'unit'>): Promise<number[]> {
  if (unit === undefined || isComposeUnit(unit)) return [];
  const { udp } = await io.machine.socketsOf(unit, []);
  return [...new Set(udp.map(({ port }) => port))].filter((port) => port < FIRST_CLIENT_PORT).sort((a, b) => a - b);
}

/** Returns the start of a URL for that port, such as `https://127.0.0.1:7070`. */
export function originOf({ host, port, protocol }: Pick<ServerPort, 'host' | 'port' | 'protocol'>): string {
  return `${protocol === 'tls' ? 'https' : 'http'}://${host.includes(':') ? `[${host}]` : host}:${port}`;
}
