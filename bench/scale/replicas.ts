/**
 * The processor time of heartbeats on two replicas and their PostgreSQL, compared with one hub on SQLite. The hub refreshes
 * a host's row every 60 intervals, so a short interval lets the measurement include those writes.
 */
import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { atLeast, type BenchResult, figure } from '../measure.ts';
import { createFleet, PER_ROUND, runRounds } from './fleet.ts';
import { startPostgres } from './postgres.ts';
import { type HubLocation, type Replica, startReplica } from './replica.ts';
import { seedHub } from './seed.ts';

/** Each host sends one heartbeat in a round. */
const HOSTS = PER_ROUND;
/** Long enough for both fleets. If a round took longer, the hubs would refresh more rows per heartbeat than in production. */
const INTERVAL_MS = 2_000;
const WARM_UP_ROUNDS = 10;
const ROUNDS = 60;

export async function benchReplicas(): Promise<BenchResult[]> {
  const dir = mkdtempSync(join(tmpdir(), 'rollcall-bench-'));
  const postgres = await startPostgres();
  const started: Replica[] = [];
  const start = async (location: HubLocation) => {
    const replica = await startReplica({ ...location, heartbeatMs: INTERVAL_MS });
    started.push(replica);
    return replica;
  };
  try {
    const sqlite = { dir: join(dir, 'sqlite') };
    const first = { dir: join(dir, 'first'), database: postgres.url, kekFile: join(dir, 'replicas.kek') };
    const second = { ...first, dir: join(dir, 'second') };
    await Promise.all([seedHub(sqlite, HOSTS), seedHub(first, HOSTS)]);
    cpSync(first.dir, second.dir, { recursive: true });

    const [alone, ...replicas] = await Promise.all([start(sqlite), start(first), start(second)]);
    const fleets = [createFleet(HOSTS, [alone]), createFleet(HOSTS, replicas)] as const;
    await runRounds(fleets, WARM_UP_ROUNDS, INTERVAL_MS);
    const databaseBefore = postgres.cpuMs();
    const [sqliteMs, replicasMs] = await runRounds(fleets, ROUNDS, INTERVAL_MS);
    const databaseMs = postgres.cpuMs() - databaseBefore;
    for (const fleet of fleets) fleet.disconnect();
    return [
      figure('replicas.heartbeats', (ROUNDS * PER_ROUND * 1_000) / (replicasMs + databaseMs), 'per CPU second'),
      figure('replicas.postgres_share', databaseMs / (replicasMs + databaseMs), 'of the processor time'),
      atLeast('replicas.of_sqlite', sqliteMs / (replicasMs + databaseMs), 'of one hub on SQLite, per CPU second', 0.9),
    ];
  } finally {
    await Promise.all(started.map((replica) => replica.end()));
    await postgres.stop();
    rmSync(dir, { recursive: true, force: true });
  }
}
