/** Loads proxies in turns. One of them is named `run`. */
import { startProcess, usableCores } from '../heartbeat/process.ts';
import type { HttpLoadAnswers } from '../http-load.ts';
import { cpuSeconds } from '../libraries.ts';
import type { Workspace } from '../workspace.ts';
import type { Listener } from './processes.ts';

const ROUNDS = 40;
const ROUND_MS = 150;
/** A count instead of a time, because V8 optimizes by the number of calls. */
const WARM_UP_REQUESTS = 60_000;

/** The requests per processor second of each proxy, for each round. */
export async function measureRates<Name extends string>(
  proxies: Readonly<Record<Name, Listener>>,
  load: (name: string, ms: number) => Promise<{ count: number }>,
  warmUpRequests: number = WARM_UP_REQUESTS,
): Promise<Record<Name, number>[]> {
  const all = Object.keys(proxies) as Name[];
  // In turns, so that no proxy is measured right after a long rest.
  for (let sent = 0; sent < warmUpRequests; ) {
    for (const name of all) if (name !== 'run') await load(name, ROUND_MS / 5);
    sent += (await load('run', ROUND_MS)).count;
  }
  const rounds: Record<Name, number>[] = [];
  for (let round = 0; round < ROUNDS; round += 1) {
    const rates = {} as Record<Name, number>;
    for (const name of round % 2 === 0 ? all : all.toReversed()) {
      const before = cpuSeconds(proxies[name].pid);
      const { count } = await load(name, ROUND_MS);
      rates[name] = count / (cpuSeconds(proxies[name].pid) - before);
    }
    rounds.push(rates);
  }
  return rounds;
}

/** The same for HTTP/1.1, on connections that stay open. */
export async function measureHttpRates<Name extends string>(
  { atEnd }: Workspace,
  proxies: Readonly<Record<Name, Listener>>,
  token: string,
): Promise<Record<Name, number>[]> {
  const load = startProcess<HttpLoadAnswers>('../http-load.js', [], usableCores()[1]);
  atEnd(() => load.end());
  const headers = [`X-Node-Token: ${token}`, 'User-Agent: bench/1'];
  for (const [name, { port }] of Object.entries<Listener>(proxies))
    await load.ask('open', { name, port, path: '/', headers, end: '\r\n\r\nok' });
  return measureRates(proxies, (name, ms) => load.ask('run', { name, ms }));
}
