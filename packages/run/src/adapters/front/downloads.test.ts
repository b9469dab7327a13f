/** Large responses through both fronts, whose connections share the buffers for reading and writing. */
import { hash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingMessage, request, type ServerResponse } from 'node:http';
import { request as requestTls } from 'node:https';
import { buffer } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { NEW, reservePort, startFront, WAIT } from './front.fixture.ts';
import type { Front } from './front.ts';
import { createCertificate } from './http/http.fixture.ts';
import { TcpFront } from './tcp-front.ts';

const MB = 1_048_576;
const RANDOM = randomBytes(9 * MB);
/** More than the buffers of the kernel take from a caller that does not read. */
const bodyOf = (offset: number): Buffer => RANDOM.subarray(offset, offset + 8 * MB);
const digestOf = async (got: IncomingMessage): Promise<string> => hash('sha1', await buffer(got));

describe.each(['--listen', '--listen with TLS', '--hold'])('a download through %s', (mode) => {
  async function start(respond: (response: ServerResponse, offset: number) => void) {
    const port = await reservePort('/ready');
    const daemon = createServer(({ url = '' }, response) =>
      url === '/ready' ? response.end() : respond(response, Number(url.slice(1))),
    );
    await once(daemon.listen(port.to), 'listening');
    const hasTls = mode.endsWith('TLS');
    let front: Front;
    if (mode === '--hold') {
      front = new TcpFront({ ports: [port], holdLimit: 99, holdTimeoutMs: 60_000 });
      await front.listen();
      onTestFinished(() => front.close(true));
    } else ({ front } = await startFront({ ports: [port], ...(hasTls && { tls: createCertificate() }) }));
    onTestFinished(() => daemon.close().closeAllConnections());
    const backend = { to: port.to, token: NEW, isRollback: false };
    await front.probe(backend, WAIT.timeout, true);
    front.serve(backend);
    const open = async (offset = 0): Promise<IncomingMessage> => {
      const options = { ...port.listen, path: `/${offset}`, agent: false, headers: { Authorization: NEW.token } };
      const sent = hasTls ? requestTls({ ...options, rejectUnauthorized: false }) : request(options);
      onTestFinished(() => void sent.destroy());
      return ((await once(sent.on('error', () => undefined).end(), 'response')) as [IncomingMessage])[0];
    };
    return { front, backend, daemon, open };
  }

  it('stays intact for a slow reader while other downloads pass, and delays a restart', async () => {
    const { front, backend, daemon, open } = await start((response, offset) => {
      // An odd offset gets chunks, and an even one a length.
      if (offset % 2 === 1) response.flushHeaders();
      response.end(bodyOf(offset));
    });
    const read = (all: IncomingMessage[]): Promise<string[]> => Promise.all(all.map(digestOf));
    const expected = (offsets: number[]): string[] => offsets.map((offset) => hash('sha1', bodyOf(offset)));
    const slow = await Promise.all([0, 1].map(open));
    expect(await read(await Promise.all([2, 3].map(open)))).toEqual(expected([2, 3]));
    const restart = async (): Promise<void> => {
      await front.drain(() => WAIT.timeout);
      front.disconnect(backend);
      daemon.closeAllConnections();
    };
    const restarted = restart();
    await sleep(50);
    expect(await read(slow)).toEqual(expected([0, 1]));
    await restarted;
  });

  it('stops the server while the caller does not read', async () => {
    let sentMb = 0;
    const { open } = await start((response) => {
      const send = (): unknown => sentMb < 200 && response.write(RANDOM.subarray(0, MB), () => ++sentMb && send());
      send();
    });
    const got = await open();
    for (let before = -1; sentMb > before; await sleep(100)) before = sentMb;
    expect(sentMb).toBeLessThan(100);
    const stalledMb = sentMb;
    got.on('error', () => undefined).resume();
    await vi.waitUntil(() => sentMb > stalledMb, { ...WAIT, interval: 1 });
  });

  it('stays incomplete if the server dies in the body', async () => {
    const { open } = await start((response, missing) => {
      response.setHeader('Content-Length', MB + missing).write(RANDOM.subarray(0, MB), () => response.destroy());
    });
    await expect(open(1).then(digestOf)).rejects.toMatchObject({ code: 'ECONNRESET' });
    expect(await digestOf(await open(0))).toBe(hash('sha1', RANDOM.subarray(0, MB)));
  });
});
