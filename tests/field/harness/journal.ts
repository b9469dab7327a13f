/** What the processes of a unit have logged, on all hosts. The hosts share one clock. */
import type { Host } from './hosts.ts';

export interface Line {
  readonly atMs: number;
  readonly host: string;
  readonly pid: number;
  readonly text: string;
}

export async function readJournal(hosts: readonly Host[], unit: string): Promise<Line[]> {
  const read = async (host: Host): Promise<Line[]> => {
    const entries = await host.run(`journalctl --sync; journalctl -u ${unit} -o json --output-fields=MESSAGE,_PID`);
    return entries.split('\n').map((entry) => {
      const { __REALTIME_TIMESTAMP: microseconds, _PID: pid, MESSAGE: text } = JSON.parse(entry);
      return { atMs: Number(microseconds) / 1_000, host: host.name, pid: Number(pid), text: String(text) };
    });
  };
  return (await Promise.all(hosts.map(read))).flat().toSorted((a, b) => a.atMs - b.atMs);
}
