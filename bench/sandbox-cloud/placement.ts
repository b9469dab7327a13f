/**
 * Measures the scheduler and both durable writes of a create, in a SQLite file. Hub and hosts respond from memory, so
 * the result includes neither TLS nor the start of a sandbox. One offer in 20 is refused, and each create is followed
 * by an event with the host's new inventory.
 */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { HubTable, hostRow } from '../../examples/sandbox-cloud/control-plane/hub.fixture.ts';
import { ControlPlane } from '../../examples/sandbox-cloud/control-plane/plane.ts';
import { openSql } from '../../examples/sandbox-cloud/control-plane/sql.ts';
import { ApiError } from '../../examples/sandbox-cloud/shared/http.ts';
import { atLeast, cpuMs, figure, median } from '../measure.ts';

const HOSTS = 10_000;
const CALLERS = 64;
const PER_ROUND = 64 * CALLERS;
const ROUNDS = 7;

const hub = new HubTable();
for (let index = 0; index < HOSTS; index += 1) {
  const host = hostRow(`host-${index}`, { slots: 16 + (index % 49), memory_mb: 16_384 * (1 + (index % 8)) });
  hub.change(host.id, host);
}
let offers = 0;
async function call() {
  offers += 1;
  if (offers % 20 === 0) throw new ApiError(409, 'memory', 'Refused.');
  return { state: 'running' };
}
const directory = mkdtempSync(`${tmpdir()}/placement-`);
const sql = await openSql(`${directory}/plane.db`);
const plane = new ControlPlane({ hub, sql, daemons: { call, async forward() {}, disconnect() {} } });

async function createMany(): Promise<void> {
  for (let count = 0; count < PER_ROUND / CALLERS; count += 1) {
    const { hostId } = await plane.create({ command: ['python3'], memoryMb: 256 << (count % 4) });
    plane.fleet.update(hub.change(hostId, hostRow(hostId, { ...plane.fleet.candidates.get(hostId)?.free })));
  }
}

try {
  await plane.fleet.refresh();
  const rounds: { elapsedMs: number; usedMs: number }[] = [];
  for (let round = 0; round < ROUNDS; round += 1) {
    const startMs = performance.now();
    const startCpuMs = cpuMs();
    await Promise.all(Array.from({ length: CALLERS }, createMany));
    rounds.push({ elapsedMs: performance.now() - startMs, usedMs: cpuMs() - startCpuMs });
  }
  const running = (await plane.records.sandboxes()).filter(({ state }) => state === 'running');
  assert.equal(running.length, ROUNDS * PER_ROUND);
  // Garbage collection on a second core counts too.
  const roundMs = median(rounds.map(({ elapsedMs, usedMs }) => Math.max(elapsedMs, usedMs)));
  const results = [
    atLeast('placement.rate', (1_000 * PER_ROUND) / roundMs, 'per second on 10,000 hosts, without the network', 2_000),
    figure('placement.cpu', median(rounds.map(({ usedMs }) => usedMs)) / PER_ROUND, 'ms per placement'),
  ];
  console.log(JSON.stringify(results));
} finally {
  await sql.close();
  rmSync(directory, { recursive: true });
}
