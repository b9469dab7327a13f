/** The wrapper's own ports, and those that it picks for the program. */
import { once } from 'node:events';
import { type AddressInfo, createServer, type Server } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { RollcallError } from '@rollcall/core/errors';
import type { Address, Port } from '../../plan.ts';
import { isListening } from './backend.ts';

const STOP_LOOK_MS = 10;
const BACKLOG = 4_096;

export class OpenPorts {
  readonly addresses: AddressInfo[] = [];
  readonly #servers = new Map<Port, Server>();

  /** Throws `run_listen_failed`. */
  async open(ports: readonly Port[], serverFor: (port: Port) => Server): Promise<void> {
    for (const port of ports) {
      const server = serverFor(port);
      port.diversion?.screen(server);
      await openPort(server, port.listen);
      this.#servers.set(port, server);
      this.addresses.push(server.address() as AddressInfo);
    }
  }

  /**
   * Closes each port when the program closes its own, so that load balancers fail over. Some programs keep serving for a
   * while. `serving` is the address of the process that has the traffic.
   */
  async closeAfter(serving: Address | undefined): Promise<void> {
    const follow = async ([{ to }, server]: [Port, Server]): Promise<void> => {
      for (let ms = STOP_LOOK_MS; serving && server.listening && (await isListening(to ?? serving)); ms += 1)
        await sleep(ms);
      server.close();
    };
    await Promise.all([...this.#servers].map(follow));
  }

  close(): void {
    for (const server of this.#servers.values()) server.close();
  }
}

async function openPort(server: Server, { fd, ...address }: Port['listen']): Promise<void> {
  await once(server.listen(fd === undefined ? address : { fd }, BACKLOG), 'listening').catch((error: unknown) => {
    throw new RollcallError('run_listen_failed', { cause: (error as NodeJS.ErrnoException).code ?? 'unknown' });
  });
  server.on('error', () => undefined);
}

/** Waits for no input or output, so no signal or timer comes between the call and its result. */
export async function pickAddress(): Promise<Address> {
  const server = createServer();
  const host = '127.0.0.1';
  await openPort(server, { host, port: 0 });
  const { port } = server.address() as AddressInfo;
  server.close();
  return { host, port, text: `${host}:${port}` };
}
