/** A hub with 100,000 hosts: its memory, its start, and the processor time of a heartbeat compared with 1,000 hosts. */
import { mkdtempSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { limits } from '@rollcall/core/limits';
import { askOperator } from './heartbeat/registry.ts';
import { atLeast, atMost, type BenchResult, figure, median } from './measure.ts';
import { createFleet, PER_ROUND, runRounds } from './scale/fleet.ts';
import { type HubLocation, type Replica, startReplica } from './scale/replica.ts';
import { hostIds, seedHub } from './scale/seed.ts';
import { measureStart } from './scale/start.ts';

const LARGE = 100_000;
const SMALL = 1_000;
/** A full garbage collection of the large hub costs as much as a round or two. In a short run, it would decide the result. */
const ROUNDS = 60;

export async function benchScale(): Promise<BenchResult[]> {
  const dir = mkdtempSync(join(tmpdir(), 'rollcall-bench-'));
  const started: Replica[] = [];
  try {
    const small = { dir: join(dir, 'small') };
    const large = { dir: join(dir, 'large') };
    await Promise.all([seedHub(small, SMALL), seedHub(large, LARGE)]);
    // On a slow machine, hosts would miss a shorter interval, and the hub would store that they are offline.
    const start = (location: HubLocation) => startReplica({ ...location, heartbeatMs: limits.heartbeatMaxMs });
    const hubs = await Promise.all([start(small), start(large)]);
    started.push(...hubs);
    const results = await compareSizes(...hubs);
    await Promise.all(hubs.map((hub) => hub.stop()));
    const { ready, loaded } = await measureStart(large, hostIds(LARGE).at(-1) ?? '');
    return [
      ...results,
      figure('scale.database_per_host', statSync(join(large.dir, 'hub.db')).size / LARGE, 'bytes, without audit log'),
      atMost('scale.start', ready, 's until ready, with 100,000 hosts', 3),
      figure('scale.loaded', loaded, 's until all hosts are in memory'),
    ];
  } finally {
    await Promise.all(started.map((replica) => replica.end()));
    rmSync(dir, { recursive: true, force: true });
  }
}

async function compareSizes(small: Replica, large: Replica): Promise<BenchResult[]> {
  const fleets = [createFleet(SMALL, [small]), createFleet(LARGE, [large])] as const;
  // Each host sends three heartbeats, so the hubs have written that it is online.
  await runRounds(fleets, (3 * LARGE) / PER_ROUND);
  const [smallMs, largeMs] = await runRounds(fleets, ROUNDS);
  const [few, many] = await Promise.all([small.ask('memory'), large.ask('memory')]);
  const { request, response } = fleets[1].lastBytes;
  for (const fleet of fleets) fleet.disconnect();
  return [
    figure('scale.heartbeats', (ROUNDS * PER_ROUND * 1_000) / largeMs, 'per CPU second, with 100,000 hosts'),
    atLeast('scale.of_1000_hosts', smallMs / largeMs, 'of the same with 1,000 hosts', 0.85),
    atMost('scale.memory_per_host', (many.liveBytes - few.liveBytes) / (LARGE - SMALL), 'bytes', 2_048),
    figure('scale.resident', many.residentBytes / 2 ** 20, 'MiB, with 100,000 hosts and without their connections'),
    figure('scale.heartbeat_bytes', request + response, 'bytes of request and response, without TLS'),
    figure('scale.add_host', (await addHostMs(large)) / (await addHostMs(small)), 'times as long as with 1,000 hosts'),
  ];
}

async function addHostMs({ address }: Replica): Promise<number> {
  const times: number[] = [];
  for (let index = 0; index < 30; index += 1) {
    const startedAt = performance.now();
    await askOperator(address, '/v1/hosts', { host: `added-${index}` });
    times.push(performance.now() - startedAt);
  }
  return median(times);
}
