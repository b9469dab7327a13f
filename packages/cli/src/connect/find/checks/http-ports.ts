/** Lists the ports at which a program speaks HTTP without TLS. */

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

const LOOPBACK_OF: Readonly<Record<string, string>> = { '0.0.0.0': '127.0.0.1', '::': '::1' };

/** Only those at which nothing but the program listens, because they get the token. */
export async function listHttpPorts(context: Context, { unit }: Target): Promise<Port[]> {
  if (unit === undefined) return [];
  const { machine } = context.io;
  const { ControlGroup = '', ContainerPID, ContainerAddress } = await readProperties(context, unit);
  const { listAddresses } = await import('@rollcall/agent/internal/units');
  const own = await listAddresses(ControlGroup);
  const ports = new Set(own.map((address) => Number(address.slice(address.lastIndexOf(':') + 1))));
  const found: Port[] = [];
  for (const port of [...ports].sort((a, b) => a - b)) {
    const listeners = await machine.inspectPort(ControlGroup, port, ContainerPID);
    const addresses = listeners
      .filter(({ isOwn }) => isOwn)
      .map(({ address }) => address)
      .sort();
    const wide = addresses.find((address) => address in LOOPBACK_OF);
    const [address = ''] = wide ? [wide] : addresses;
    const host = isComposeUnit(unit) ? wide && ContainerAddress : (LOOPBACK_OF[address] ?? address);
    if (!host || listeners.some((one) => !one.isOwn && (wide !== undefined || one.address === address))) continue;
    // Many servers answer plain HTTP at a TLS port, with status 400.
    if (await machine.speaksTls({ host, port })) continue;
    const ask = (path: string, headers = {}) => machine.askPort({ host, port, path, headers });
    // A server that is silent may only be slow.
    if (!['http', 'silent'].includes((await ask('/')).kind)) continue;
    const get: Get = (path, headers) =>
      ask(path, headers).then((one) => (one.kind === 'http' ? one.status : undefined));
    found.push({ port, get, listen: `${wide ? '' : address.includes(':') ? `[${address}]` : address}:${port}` });
  }
  return found;
}
