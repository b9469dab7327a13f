/**
 * Measures how much thousands of invalid tokens per second slow down valid heartbeats. Rounds with and without the flood
 * alternate. The hub runs on one core and the clients share another.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { FloodAnswers } from './flood/client.ts';
import { startProcess, usableCores } from './heartbeat/process.ts';
import { joinRegistry } from './heartbeat/registry.ts';
import type { ServerAnswers } from './heartbeat/server.ts';
import { type BenchResult, figure, median, p99 } from './measure.ts';

const HOSTS = 20;
const STRANGERS = 50;
const PER_SECOND = 4_000;
const ROUNDS = 6;
const ROUND_MS = 2_000;
/** Latencies below this are scheduler noise. */
const SCHEDULER_MS = 5;

export async function benchFlood(): Promise<BenchResult[]> {
  const [serverCore, loadCore] = usableCores();
  const dir = mkdtempSync(join(tmpdir(), 'rollcall-flood-'));
  const script = '../flood/client.js';
  const hub = startProcess<ServerAnswers>(
    'server.js',
    ['hub', join(dir, 'hub')],
    loadCore === undefined ? undefined : serverCore,
  );
  const hosts = startProcess<FloodAnswers>(script, [], loadCore);
  const strangers = startProcess<FloodAnswers>(script, [], loadCore);
  try {
    const address = await hub.ask('started');
    await hosts.ask('openHosts', { port: address.port, requests: await joinRegistry(address, HOSTS) });
    await strangers.ask('openStrangers', { port: address.port, connections: STRANGERS });
    await hosts.ask('heartbeat', ROUND_MS);
    await strangers.ask('flood', { perSecond: PER_SECOND, ms: ROUND_MS });
    const [alone, beside, refusals, cpu]: [number[], number[], number[], number[]] = [[], [], [], []];
    for (let round = 0; round < ROUNDS; round += 1) {
      alone.push(p99(await hosts.ask('heartbeat', ROUND_MS)));
      const cpuBefore = await hub.ask('cpuMs');
      const [times, perSecond] = await Promise.all([
        hosts.ask('heartbeat', ROUND_MS),
        strangers.ask('flood', { perSecond: PER_SECOND, ms: ROUND_MS }),
      ]);
      cpu.push(((await hub.ask('cpuMs')) - cpuBefore) / ROUND_MS);
      beside.push(p99(times));
      refusals.push(perSecond);
    }
    const withoutMs = Math.min(...alone);
    const withMs = Math.min(...beside);
    return [
      figure('flood.refused_per_second', median(refusals), '1/s'),
      figure('flood.hub_busy', median(cpu), 'of one core, including valid heartbeats'),
      figure('flood.p99_alone', withoutMs, `ms, the best of ${ROUNDS} rounds`),
      figure('flood.p99_beside', withMs, `ms, the best of ${ROUNDS} rounds`),
      // This ratio has no bound, because the flood saturates the hub's core.
      figure('flood.slower', withMs / Math.max(withoutMs, SCHEDULER_MS), `times, of at least ${SCHEDULER_MS} ms`),
    ];
  } finally {
    await Promise.all([hub.end(), hosts.end(), strangers.end()]);
    rmSync(dir, { recursive: true, force: true });
  }
}
