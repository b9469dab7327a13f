/** Chooses where a unit's program listens once Rollcall has its ports. */

import { RollcallError } from '@rollcall/core/errors';
import { type RunOptions, readListen } from '../../../run/read-options.ts';
import { readHold, readProxy } from '../../../run/read-ports.ts';
import type { Context } from '../../../verb.ts';
import type { UnitRecord } from '../../records/connection.ts';
import { assertNotWidened, type Move } from './move-port.ts';

export interface PortsPlan extends Pick<UnitRecord, 'ports' | 'to'> {
  readonly moves: readonly Move[];
}

const ANY_PORT = '{port}';

export const portOf = (address: string): number => Number.parseInt(address.split(':').at(-1) ?? '', 10);

export async function planPorts(
  context: Context,
  options: RunOptions,
  former: UnitRecord | undefined,
  others: readonly UnitRecord[],
): Promise<PortsPlan> {
  const { machine } = context.io;
  const flag = options.listen ? '--listen' : '--hold';
  const ports = (options.listen ?? options.hold ?? []).map((text) => readListen(flag, text).port);
  const overlaps = options.to?.length === 1 && /^(?:(?:127\.0\.0\.1)?:)?\{port\}$/.test(options.to.join());
  const to = overlaps ? [] : [...(options.to ?? [])];
  for (const port of options.to ? [] : ports)
    to.push(
      former?.to[former.ports.indexOf(port)] ??
        (await pickAddress(context, port, [...to, ...others.flatMap((one) => one.to)])),
    );
  const { to: _given, ...rest } = options;
  const filled = overlaps ? rest : { ...rest, to };
  const moves: Move[] = [];
  for (const { listen: from, to: target } of (readProxy(filled, [ANY_PORT]) ?? readHold(filled, [ANY_PORT]))?.ports ??
    []) {
    assertNotWidened(from, await machine.listenersAt(from.port));
    if (target === undefined) moves.push({ from, to: { host: '127.0.0.1', port: ANY_PORT }, isOptional: false });
    if (target === undefined || target.path !== undefined) continue;
    moves.push({ from, to: { host: target.host, port: String(target.port) }, isOptional: options.to !== undefined });
    // If nothing has the public port, the listener may be the program, which the user has already moved.
    const isTaken =
      (await machine.listenersAt(target.port)).length > 0 && (await machine.listenersAt(from.port)).length > 0;
    const isOwn = [from.port, ...(former?.ports ?? []), ...(former?.to.map(portOf) ?? [])].includes(target.port);
    if (isTaken && !isOwn)
      throw new RollcallError('run_backend_taken', { hint: 'Choose another port, or leave out --to.' });
  }
  return { ports, to, moves };
}

/** 18080 for 8080. It stays below the range that Linux uses for outgoing connections. */
async function pickAddress({ io }: Context, from: number, taken: readonly string[]): Promise<string> {
  for (let port = 10_000 + (from % 20_000); ; port += 1) {
    const address = `127.0.0.1:${port}`;
    if (!taken.includes(address) && (await io.machine.listenersAt(port)).length === 0) return address;
  }
}
