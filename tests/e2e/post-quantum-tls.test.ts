/** Reads the key exchange of real connections from the wire, so that a change of Node's defaults cannot go unnoticed. */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { pipeline } from 'node:stream';
import { connect as connectTls } from 'node:tls';
import { expect, it, onTestFinished } from 'vitest';
import { freePort } from './harness/fleet.ts';
import { useFleet } from './harness/use-fleet.ts';

const fleet = useFleet();
const X25519 = 0x001d;
const X25519MLKEM768 = 0x11ec;

it('an agent negotiates X25519MLKEM768 with the hub, and with the listener of another agent', async () => {
  const start = async (id: string, hubPort: number, ...flags: string[]) => {
    const token = fleet().write(`${id}.token`, await fleet().addHost(id));
    fleet().startAgent(id, '--join', token, '--hub', `https://127.0.0.1:${hubPort}`, ...flags);
  };
  const port = await freePort();
  const toHub = await startTap(fleet().port);
  await start('a', toHub.port, '--listen', `127.0.0.1:${port}`);
  await fleet().waitUntil('the listener is open', async () => (await fleet().agentStatus('a')).listener?.open === true);
  expect(toHub.groups).toEqual(new Set([X25519MLKEM768]));

  // The second agent takes the listener for its hub. It rejects the certificate, but only after the key exchange.
  const toListener = await startTap(port);
  await start('b', toListener.port);
  await fleet().waitUntil('the second agent has connected', async () => toListener.groups.size > 0);
  expect(toListener.groups).toEqual(new Set([X25519MLKEM768]));

  // Control: the tap reports another group for a client that offers only that one.
  const control = await startTap(port);
  const socket = connectTls({ host: '127.0.0.1', port: control.port, ecdhCurve: 'X25519', rejectUnauthorized: false });
  await once(socket, 'secureConnect');
  socket.destroy();
  expect(control.groups).toEqual(new Set([X25519]));
});

/** Forwards connections, and notes the group of each ServerHello. */
async function startTap(target: number): Promise<{ readonly port: number; readonly groups: Set<number> }> {
  const groups = new Set<number>();
  const tap = createServer((client) => {
    const server = connect({ host: '127.0.0.1', port: target });
    server.once('data', (record: Buffer) => groups.add(groupOf(record)));
    pipeline(client, server, client, () => undefined);
  });
  await once(tap.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void tap.close());
  return { port: (tap.address() as AddressInfo).port, groups };
}

const KEY_SHARE = 51;

/** RFC 8446 §4.1.3. The session id follows the headers, the version and the random bytes. */
function groupOf(record: Buffer): number {
  const sessionIdAt = 5 + 4 + 2 + 32;
  // Skips the session id, the cipher suite, the compression method and the length of the extensions.
  let at = sessionIdAt + 1 + record.readUInt8(sessionIdAt) + 2 + 1 + 2;
  while (record.readUInt16BE(at) !== KEY_SHARE) at += 4 + record.readUInt16BE(at + 2);
  return record.readUInt16BE(at + 4);
}
