/** Hosts that each report a probed service, its callers, two token files and a scan. One has a forgotten job. */
import { encodeBase64url, encodeHex, utf8 } from '@rollcall/core/bytes';
import { deriveHostKey, tokenFileDigest } from '@rollcall/core/keys';
import type { HeartbeatAnswer, HeartbeatBody } from '@rollcall/protocol';
import { askOperator, type HubAddress } from '../heartbeat/registry.ts';
import { CONNECTIONS, connectTo } from '../scale/connections.ts';
import { createHost, type Host, sendHeartbeat } from '../scale/host.ts';
import { firstRevision, hostIds, master } from '../scale/seed.ts';

export const SECRET = 'api-token';
export const FORGOTTEN_FILE = '/etc/cron.d/nightly-report';
const VALUE = utf8('a-token-that-only-this-benchmark-uses');
const SERVICES = ['orders', 'search', 'billing'];
const CALLERS = ['storefront/4.2', 'checkout/1.9'];

/** Two thirds of the hosts are in pools. */
export async function reportFleet(hub: HubAddress, size: number): Promise<void> {
  const ids = hostIds(size);
  for (const [at, name] of SERVICES.slice(0, 2).entries()) {
    await askOperator(hub, '/v1/pools', { name, maxHosts: size });
    await askOperator(hub, `/v1/pools/${name}`, {
      addHosts: ids.filter((_id, index) => index % SERVICES.length === at),
    });
  }
  await askOperator(hub, '/v1/secrets', { name: SECRET, value: encodeBase64url(VALUE), usedBy: ['all'] });
  await askOperator(hub, `/v1/secrets/${SECRET}/scan`, {});
  const connections = connectTo(hub.port);
  const queue = ids.map(createHost).entries();
  const sendInTurn = async (): Promise<void> => {
    for (const [index, host] of queue) {
      const { scan = 0 } = JSON.parse(
        await sendHeartbeat(host, connections, reportsOf(host, index)),
      ) as HeartbeatAnswer;
      const copies = index === 7 ? [{ secret: SECRET, version: 1, place: FORGOTTEN_FILE }] : [];
      await sendHeartbeat(host, connections, {
        ...reportsOf(host, index),
        scan: { id: scan, copies, more: 0, unread: 0, skipped: [], isComplete: true, gaps: [] },
      });
    }
  };
  try {
    await Promise.all(Array.from({ length: CONNECTIONS }, sendInTurn));
  } finally {
    connections.close();
  }
}

function reportsOf({ id, instance }: Host, index: number): Partial<HeartbeatBody> {
  const secret = SECRET;
  const version = 1;
  const { revision } = firstRevision;
  const at = new Date().toISOString();
  const name = SERVICES[index % SERVICES.length] ?? '';
  const digest = encodeHex(tokenFileDigest(deriveHostKey(master, 'heartbeat', id, 1), secret, VALUE));
  const file = { secret, version, revision, digest, state: 'reloaded' } as const;
  const address = `10.0.${index >> 8}.${index & 255}`;
  const samples = CALLERS.map((userAgent) => ({ at, address, userAgent, route: '/', host: null, version }));
  const probe = { secret, revision, accepts: [version], refuses: [], randomRefused: true, at };
  return {
    held: { master: firstRevision, [secret]: firstRevision },
    proofs: [{ secret, version, digest }],
    tokenFiles: [
      { ...file, name, checksTokens: true },
      { ...file, name: 'worker', checksTokens: false },
    ],
    services: [{ name, secret, probe, usage: { secret, counter: instance, uses: [{ version, count: 2 }], samples } }],
  };
}
