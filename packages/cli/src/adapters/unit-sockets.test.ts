import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { readSockets } from './unit-sockets.ts';

it('lists the sockets of the given processes, and no others', async () => {
  const name = `rollcall test ${process.pid}`;
  const tcp = createServer().listen(0, '127.0.0.1');
  const unix = createServer().listen(`\0${name}`);
  const udp = createSocket('udp4').bind(0, '127.0.0.1');
  onTestFinished(() => {
    for (const one of [tcp, unix, udp]) one.close();
  });
  await Promise.all([tcp, unix, udp].map((one) => once(one, 'listening')));
  const { port } = tcp.address() as AddressInfo;
  expect(await readSockets([process.pid], [port])).toEqual({
    tcp: [{ address: '127.0.0.1', port }],
    udp: [{ address: expect.any(String), port: udp.address().port }],
    unix: expect.arrayContaining([expect.stringContaining(`@${name}`)]),
  });
  expect(await readSockets([], [port])).toEqual({ tcp: [], udp: [], unix: [] });
});
