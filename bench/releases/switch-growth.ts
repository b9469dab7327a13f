/**
 * The hub's processor time per host to switch a fleet to a new shared token, by the size of the fleet. The arguments are the sizes.
 * A process cannot open 100,000 files, so hosts share connections at every size. That rules out wake-ups: in their place,
 * the benchmark reads from the database which hosts have a new assignment.
 */
import assert from 'node:assert/strict';
import { DatabaseSync } from 'node:sqlite';
import { setTimeout as sleep } from 'node:timers/promises';
import { decodeUtf8 } from '@rollcall/core/bytes';
import type { JsonValue } from '@rollcall/core/json';
import { openDelivery } from '@rollcall/core/seal';
import type { RotationStatus } from '@rollcall/protocol';
import { buildRelease } from '../../tests/e2e/harness/previous-release.ts';
import { askOperator, readOperator } from '../heartbeat/registry.ts';
import { atMost, figure } from '../measure.ts';
import { CONNECTIONS, type Connections, connectTo } from '../scale/connections.ts';
import { createHost, type Host, sendHeartbeat } from '../scale/host.ts';
import { firstRevision, hostIds, hostKey } from '../scale/seed.ts';
import { waitFor } from '../wait-for.ts';
import { inWorkspace } from '../workspace.ts';
import { type SeededHub, startSeededHub } from './seeded-hub.ts';

/** The longest that a hub allows. Regular heartbeats count too, and a longer switch has more of them. */
const INTERVAL_SECONDS = 60;
const POLL_MS = 250;
const sizes = process.argv.length > 2 ? process.argv.slice(2).map(Number) : [1_000, 10_000, 100_000];

interface TokenHost extends Host {
  /** A host sends one heartbeat at a time. */
  turn: Promise<void>;
  token?: { readonly held: typeof firstRevision; readonly version: number; readonly value: string };
}

const costs: number[] = [];
await inWorkspace(async ({ dir }) => {
  const main = await buildRelease('HEAD', dir);
  for (const size of sizes) costs.push(await measure(main, size));
});
const growth = Number(costs.at(-1)) / Number(costs[0]);
process.stdout.write(
  JSON.stringify([
    ...costs.map((ms, index) => figure(`switch-growth.cpu_${sizes[index]}_hosts`, ms, 'ms per host')),
    atMost('switch-growth.largest_over_smallest', growth, `times the time per host at ${sizes[0]} hosts`, 1.5),
  ]),
);

function measure(main: string, size: number): Promise<number> {
  return inWorkspace(async (workspace) => {
    const hub = await startSeededHub(workspace, main, size, ['--heartbeat', `${INTERVAL_SECONDS}s`]);
    const hosts: TokenHost[] = hostIds(size).map((id) => ({ ...createHost(id), turn: Promise.resolve() }));
    const connections = connectTo(hub.port);
    workspace.atEnd(() => connections.close());
    // A failure stays in `turn`, and so ends the benchmark.
    const visit = (host: TokenHost): Promise<void> => {
      host.turn = host.turn.then(() => exchange(hub, connections, host));
      return host.turn;
    };
    const database = new DatabaseSync(hub.database, { readOnly: true, timeout: 5_000 });
    workspace.atEnd(() => database.close());
    const unproven = database.prepare('select host from assignments where revision > acked_revision');
    const untilSent = async (version: number): Promise<void> => {
      const isSent = (): boolean => hosts.every(({ token }) => token?.version === version);
      while (!isSent()) {
        await sleep(POLL_MS);
        await waitFor('the next batch begins', () => isSent() || unproven.get(), POLL_MS);
        const due = new Set(unproven.all().map(({ host }) => host));
        const queue = hosts.filter(({ id }) => due.has(id)).values();
        const work = async (): Promise<void> => {
          for (const host of queue) await visit(host);
        };
        await Promise.all(Array.from({ length: CONNECTIONS }, work));
      }
      await Promise.all(hosts.map(({ turn }) => turn));
    };
    // Like an agent, a host does not make up for the heartbeats that it has missed while it waited for a response.
    const waiting = new Set<TokenHost>();
    const visitRegularly = async (host: TokenHost): Promise<void> => {
      if (waiting.has(host)) return;
      waiting.add(host);
      await visit(host);
      waiting.delete(host);
    };
    let second = 0;
    const regular = setInterval(() => {
      second += 1;
      for (const [index, host] of hosts.entries())
        if ((index + second) % INTERVAL_SECONDS === 0) visitRegularly(host).catch(() => undefined);
    }, 1_000);
    workspace.atEnd(() => clearInterval(regular));

    await askOperator(hub, '/v1/secrets', { name: 'api', usedBy: ['all'] });
    await untilSent(1);
    const startMs = hub.cpuMs();
    await askOperator(hub, '/v1/rotations', { secret: 'api', auto: 'to_disable' });
    await untilSent(2);
    const ms = hub.cpuMs() - startMs;
    // A hub that ignored the proofs would look fast.
    const read = async () => (await readOperator(hub, '/v1/rotations/api')) as RotationStatus;
    await waitFor('the switch has ended', async () => (await read()).rotation.phase === 'observe', 1_000);
    return ms / size;
  });
}

/** Sends a heartbeat, and confirms a delivery at once. */
async function exchange(hub: SeededHub, connections: Connections, host: TokenHost): Promise<void> {
  const { id, token } = host;
  const header = token === undefined ? '' : `x-node-token: ${token.value}\r\n`;
  const send = (request: string) => connections.send(request.replace('content-type:', `${header}content-type:`));
  const held = { master: firstRevision, ...(token && { api: token.held }) };
  const response = await sendHeartbeat(host, { ...connections, send }, { held });
  const [delivery] = (JSON.parse(response) as { deliveries: JsonValue[] }).deliveries;
  if (delivery === undefined) return;
  const opened = openDelivery(delivery, {
    host: id,
    hostKeys: [hostKey],
    held: () => token?.held,
    hubRoot: hub.hubRoot,
    highestSerial: 1,
  });
  assert.ok(opened.kind !== 'held');
  const { epoch, revision, accept, send: version } = opened.assignment;
  const value = accept.find((one) => one.version === version)?.value;
  assert.ok(value !== undefined && !('keys' in value));
  host.token = { held: { epoch, revision }, version, value: String(decodeUtf8(value.reveal())) };
  await exchange(hub, connections, host);
}
