/**
 * Measures how much readers of the registry slow down heartbeats in a fleet of 100,000 hosts. The readers run together:
 * a metrics scrape, 200 readiness requests a second, the list of hosts and the first-use report. Rounds with and
 * without readers alternate.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { Agent as PlainAgent, request as plainRequest } from 'node:http';
import { Agent, request } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { FloodAnswers } from './flood/client.ts';
import { startProcess, usableCores } from './heartbeat/process.ts';
import { askOperator, type HubAddress, joinRegistry } from './heartbeat/registry.ts';
import type { ServerAnswers } from './heartbeat/server.ts';
import { atMost, type BenchResult, figure, p99 } from './measure.ts';

const HOSTS = 100_000;
const HOSTS_PER_IMPORT = 10_000;
const BEATING = 20;
const ROUNDS = 3;
const ROUND_MS = 5_000;
/** Latencies below this are scheduler noise. */
const SCHEDULER_MS = 5;

interface Readers {
  readonly name: string;
  readonly parallel: number;
  /** The pause between two requests of one reader. */
  readonly everyMs: number;
  readonly ask: (hub: HubAddress) => Promise<void>;
}

const tls = new Agent({ keepAlive: true, rejectUnauthorized: false });
const plain = new PlainAgent({ keepAlive: true });

const kinds: readonly Readers[] = [
  {
    name: 'readiness requests',
    parallel: 20,
    everyMs: 100,
    ask: ({ port }) => read(request({ host: '127.0.0.1', port, path: '/readyz', agent: tls })),
  },
  {
    name: 'reports on first use',
    parallel: 1,
    everyMs: 100,
    ask: ({ operatorSocket: socketPath }) => read(plainRequest({ socketPath, path: '/v1/first-use', agent: plain })),
  },
  {
    name: 'lists of hosts',
    parallel: 1,
    everyMs: 100,
    ask: ({ operatorSocket: socketPath }) => read(plainRequest({ socketPath, path: '/v1/hosts', agent: plain })),
  },
  {
    name: 'scrapes',
    parallel: 1,
    everyMs: 1_000,
    ask: ({ metricsPort: port }) => read(plainRequest({ host: '127.0.0.1', port, path: '/metrics', agent: plain })),
  },
];

export async function benchReads(): Promise<BenchResult[]> {
  const [serverCore, loadCore] = usableCores();
  const dir = mkdtempSync(join(tmpdir(), 'rollcall-reads-'));
  const hub = startProcess<ServerAnswers>('server.js', ['hub', join(dir, 'hub')], serverCore);
  const hosts = startProcess<FloodAnswers>('../flood/client.js', [], loadCore);
  try {
    const address = await hub.ask('started');
    const requests = await joinRegistry(address, BEATING);
    for (let from = 0; from < HOSTS; from += HOSTS_PER_IMPORT) {
      const ids = Array.from(
        { length: HOSTS_PER_IMPORT },
        (_, index) => `web-${String(from + index).padStart(5, '0')}`,
      );
      await askOperator(address, '/v1/host-imports', {
        dryRun: false,
        hosts: ids.map((host) => ({ host, existing: true })),
      });
    }
    // Last: the hub closes a connection that sends nothing.
    await hosts.ask('openHosts', { port: address.port, requests });
    await readWhile(address, () => hosts.ask('heartbeat', ROUND_MS));
    const [alone, beside]: [number[], number[]] = [[], []];
    let answered = '';
    for (let round = 0; round < ROUNDS; round += 1) {
      alone.push(p99(await hosts.ask('heartbeat', ROUND_MS)));
      const [counts, times] = await readWhile(address, () => hosts.ask('heartbeat', ROUND_MS));
      beside.push(p99(times));
      answered = kinds.map(({ name }, at) => `${counts[at]} ${name}`).join(', ');
    }
    const withoutMs = Math.min(...alone);
    const withMs = Math.min(...beside);
    return [
      figure('reads.p99_alone', withoutMs, `ms, the best of ${ROUNDS} rounds`),
      figure(
        'reads.p99_beside',
        withMs,
        `ms, the best of ${ROUNDS} rounds, beside ${answered} in ${ROUND_MS / 1_000} s`,
      ),
      atMost('reads.slower', withMs / Math.max(withoutMs, SCHEDULER_MS), `times, of at least ${SCHEDULER_MS} ms`, 3),
    ];
  } finally {
    tls.destroy();
    plain.destroy();
    await Promise.all([hub.end(), hosts.end()]);
    rmSync(dir, { recursive: true, force: true });
  }
}

/** Returns the number of completed reads of each kind, and the result of `act`. */
async function readWhile<T>(hub: HubAddress, act: () => Promise<T>): Promise<[readonly number[], T]> {
  let isReading = true;
  const answered = kinds.map(() => 0);
  const readOn = async ({ ask, everyMs }: Readers, kind: number) => {
    while (isReading) {
      await ask(hub);
      answered[kind] = (answered[kind] ?? 0) + 1;
      await sleep(everyMs);
    }
  };
  const reading = kinds.flatMap((readers, kind) =>
    Array.from({ length: readers.parallel }, () => readOn(readers, kind)),
  );
  const result = await act();
  isReading = false;
  const counts = [...answered];
  await Promise.all(reading);
  return [counts, result];
}

function read(asked: ReturnType<typeof plainRequest>): Promise<void> {
  return new Promise((resolve, reject) => {
    asked.on('error', reject);
    asked.on('response', (response) => response.on('error', reject).on('end', resolve).resume());
    asked.end();
  });
}
