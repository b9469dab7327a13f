/** The wrapper's own port, and those that it picks for the program. */
import { once } from 'node:events';
import { type AddressInfo, createServer, type Server } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { RollcallError } from '@rollcall/core/errors';
import type { Address, PortPlan } from '../../plan.ts';
import { isListening } from './backend.ts';

const STOP_LOOK_MS = 10;
const BACKLOG = 4_096;

/** Throws `run_listen_failed`. */
export async function openPort(server: Server, { fd, ...address }: PortPlan['listen']): Promise<void> {
  await once(server.listen(fd === undefined ? address : { fd }, BACKLOG), 'listening').catch((error: unknown) => {
    throw new RollcallError('run_listen_failed', { cause: (error as NodeJS.ErrnoException).code ?? 'unknown' });
  });
  server.on('error', () => undefined);
}

/** Closes the port when the program closes its own, so that load balancers fail over. Some programs keep serving for a while. */
export async function closeAfter(server: Server | undefined, to: Address | undefined): Promise<void> {
  for (let ms = STOP_LOOK_MS; to !== undefined && server?.listening && (await isListening(to)); ms += 1)
    await sleep(ms);
  server?.close();
}

/** Waits for no input or output, so no signal or timer comes between the call and its result. */
export async function pickAddress(): Promise<Address> {
  const [server, host] = [createServer(), '127.0.0.1'];
  await openPort(server, { host, port: 0 });
  const { port } = server.address() as AddressInfo;
  server.close();
  return { host, port, text: `${host}:${port}` };
}
