/** Hosts that take turns sending heartbeats. Each host stays with one replica. */
import { setTimeout as sleep } from 'node:timers/promises';
import { CONNECTIONS, type Connections, connectTo } from './connections.ts';
import { createHost, type Host, sendHeartbeat } from './host.ts';
import type { Replica } from './replica.ts';
import { hostIds } from './seed.ts';

export type Fleet = ReturnType<typeof createFleet>;

export function createFleet(size: number, replicas: readonly Replica[]) {
  const hosts = hostIds(size).map(createHost);
  const hubs = replicas.map(({ address }) => connectTo(address.port));
  let sent = 0;
  return {
    lastBytes: (hubs[0] as Connections).lastBytes,
    /** Sends `count` heartbeats as fast as possible. One replica works at a time, or they would compete for a core. */
    async send(count: number): Promise<void> {
      const from = sent;
      sent += count;
      for (const [offset, hub] of hubs.entries()) {
        let next = from + offset;
        const sendInTurn = async () => {
          while (next < sent) {
            // A prime stride, because real hosts do not arrive in the order of the hub's memory and tables.
            const host = hosts[(next * 7_919) % size] as Host;
            next += hubs.length;
            await sendHeartbeat(host, hub);
          }
        };
        await Promise.all(Array.from({ length: CONNECTIONS }, sendInTurn));
      }
    },
    /** The totals of all replicas so far. */
    async usage() {
      const each = await Promise.all(replicas.map((replica) => replica.ask('usage')));
      const sum = (name: keyof (typeof each)[number]) => each.reduce((total, usage) => total + usage[name], 0);
      return { cpuMs: sum('cpuMs'), statements: sum('statements'), rows: sum('rows') };
    },
    disconnect() {
      for (const hub of hubs) hub.close();
    },
  };
}

/** What 100,000 hosts send in a second. */
export const PER_ROUND = 10_000;

/**
 * The fleets alternate, so that noise affects both equally. Returns the processor time of each fleet's hubs, including
 * their background jobs between rounds.
 */
export async function runRounds(
  [a, b]: readonly [Fleet, Fleet],
  rounds: number,
  roundMs = 1_000,
): Promise<[number, number]> {
  const before = await Promise.all([a.usage(), b.usage()]);
  for (let round = 0; round < rounds; round += 1) {
    await Promise.all([sleep(roundMs), a.send(PER_ROUND).then(() => b.send(PER_ROUND))]);
  }
  const after = await Promise.all([a.usage(), b.usage()]);
  return [after[0].cpuMs - before[0].cpuMs, after[1].cpuMs - before[1].cpuMs];
}
