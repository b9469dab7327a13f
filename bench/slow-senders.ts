/**
 * Measures how much 2,000 connections that never finish a request slow down valid heartbeats. Rounds with and without
 * them alternate. tests/e2e/slow-senders.alone.test.ts checks that the hub closes such connections.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect as connectTls } from 'node:tls';
import type { FloodAnswers } from './flood/client.ts';
import { startProcess, usableCores } from './heartbeat/process.ts';
import { joinRegistry } from './heartbeat/registry.ts';
import type { ServerAnswers } from './heartbeat/server.ts';
import { atMost, type BenchResult, figure, p99 } from './measure.ts';

const HOSTS = 20;
const ROUNDS = 3;
const ROUND_MS = 3_000;
/** These connections stall in a header or in the handshake. */
const HEADERS = 700;
const HANDSHAKES = 1_300;
/** Latencies below this are scheduler noise. */
const SCHEDULER_MS = 5;

export async function benchSlowSenders(): Promise<BenchResult[]> {
  const [serverCore, loadCore] = usableCores();
  const dir = mkdtempSync(join(tmpdir(), 'rollcall-slow-'));
  const core = loadCore === undefined ? undefined : serverCore;
  const hub = startProcess<ServerAnswers>('server.js', ['hub', join(dir, 'hub')], core);
  const hosts = startProcess<FloodAnswers>('../flood/client.js', [], loadCore);
  try {
    const address = await hub.ask('started');
    await hosts.ask('openHosts', { port: address.port, requests: await joinRegistry(address, HOSTS) });
    await hosts.ask('heartbeat', ROUND_MS);
    const [alone, beside, open]: [number[], number[], number[]] = [[], [], []];
    for (let round = 0; round < ROUNDS; round += 1) {
      alone.push(p99(await hosts.ask('heartbeat', ROUND_MS)));
      const slow = await openSlowly(address.port);
      beside.push(p99(await hosts.ask('heartbeat', ROUND_MS)));
      open.push([...slow].filter((socket) => !socket.destroyed).length);
      for (const socket of slow) socket.destroy();
    }
    const withoutMs = Math.min(...alone);
    const withMs = Math.min(...beside);
    return [
      figure('slow_senders.open', Math.min(...open), 'connections at the end of a round'),
      figure('slow_senders.p99_alone', withoutMs, `ms, the best of ${ROUNDS} rounds`),
      figure('slow_senders.p99_beside', withMs, `ms, the best of ${ROUNDS} rounds`),
      atMost(
        'slow_senders.slower',
        withMs / Math.max(withoutMs, SCHEDULER_MS),
        `times, of at least ${SCHEDULER_MS} ms`,
        3,
      ),
    ];
  } finally {
    await Promise.all([hub.end(), hosts.end()]);
    rmSync(dir, { recursive: true, force: true });
  }
}

async function openSlowly(port: number): Promise<ReadonlySet<Socket>> {
  const slow = new Set<Socket>();
  const hold = (socket: Socket, bytes: string, event: string) => {
    slow.add(socket);
    socket.on('error', () => undefined);
    socket.resume();
    return new Promise<void>((resolve) => {
      socket.once('close', () => resolve());
      socket.once(event, () => {
        socket.write(bytes, 'latin1');
        resolve();
      });
    });
  };
  for (let opened = 0; opened < HEADERS; opened += 100) {
    const some = Array.from({ length: 100 }, () => connectTls({ port, host: '127.0.0.1', rejectUnauthorized: false }));
    await Promise.all(
      some.map((socket) => hold(socket, 'POST /v1/heartbeat HTTP/1.1\r\nHost: h\r\n', 'secureConnect')),
    );
  }
  for (let opened = 0; opened < HANDSHAKES; opened += 100) {
    const some = Array.from({ length: 100 }, () => connect({ port, host: '127.0.0.1' }));
    await Promise.all(some.map((socket) => hold(socket, '\x16', 'connect')));
    // Staggered, so that the hub does not close all connections at the same moment.
    await sleep(50);
  }
  return slow;
}
