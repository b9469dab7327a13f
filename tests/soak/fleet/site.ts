/** What all hosts of a run share: the hub, PostgreSQL, Vault, the webhook's receiver, and the traffic. */
import { appendFileSync } from 'node:fs';
import { type Database, startDatabase } from '../../../examples/database/servers.ts';
import { type Receiver, receiveWebhooks } from '../../../scripts/surface/receive-webhooks.ts';
import { createFleet, type Fleet } from '../../e2e/harness/fleet.ts';
import { startVault, type Vault } from '../../e2e/harness/vault.ts';
import type { Nothing } from '../../e2e/harness/wait-until.ts';
import { waitUntil } from '../../e2e/harness/wait-until.ts';
import { callService } from '../programs/requests.ts';
import { type Drain, Traffic } from './traffic.ts';

export const secrets = ['api-token', 'app-db'] as const;
export type Secret = (typeof secrets)[number];

export interface Site {
  readonly fleet: Fleet;
  readonly database: Database;
  readonly vault: Vault;
  readonly receiver: Receiver;
  readonly traffic: Traffic;
  /** Ends the processes of the run, the newest first. */
  readonly cleanup: AsyncDisposableStack;
  readonly say: (text: string) => void;
  /** The first restart turns the webhook on. */
  readonly restartHub: (signal: NodeJS.Signals) => Promise<void>;
  /** The token as a machine without an agent has it: from Vault, or from its cache while Vault is down. */
  readonly storedToken: () => Promise<string>;
  /** Sends that token to the URL, twice a second. */
  readonly sendTraffic: (url: string) => Drain;
  /** Rejects when the run ends. */
  readonly until: <T>(what: string, probe: () => T | Nothing | Promise<T | Nothing>, withinMs?: number) => Promise<T>;
}

export async function startSite(cleanup: AsyncDisposableStack, say: Site['say']): Promise<Site> {
  const receiver = cleanup.adopt(await receiveWebhooks(), (one) => one.close());
  const vault = cleanup.adopt(await startVault(), (one) => one.stop());
  const database = cleanup.adopt(await startDatabase(), (one) => one.stop());
  const [rules] = await database.query<{ hba_file: string }>('show hba_file');
  appendFileSync(rules?.hba_file ?? '', 'host all all 127.0.0.0/8 scram-sha-256\n');
  // As `agent issuer-setup` does. No agent logs in through that line, so the issuer must be able to read it.
  for (const right of ['select on pg_hba_file_rules', 'execute on function pg_hba_file_rules()'])
    await database.query(`grant ${right} to rollcall`);
  await database.query('select pg_reload_conf()');

  const hubFlags = ['--heartbeat', '1s'];
  const fleet = cleanup.adopt(await createFleet({ hubFlags }), (one) => one.close());
  const url = fleet.write('webhook-url', receiver.url);
  const key = fleet.write('webhook-secret', receiver.secret);
  const restartHub: Site['restartHub'] = async (signal) => {
    await fleet.hub().kill(signal);
    await fleet.startHub('--webhook-url-file', url, '--webhook-secret-file', key);
  };

  const traffic = new Traffic(say);
  const storedToken = cacheToken(vault);
  const partner = { name: 'partner/1', address: '127.0.2.1' };
  return {
    fleet,
    database,
    vault,
    receiver,
    traffic,
    cleanup,
    say,
    restartHub,
    storedToken,
    sendTraffic: (to) => traffic.repeat(500, async () => callService(partner, to, await storedToken())),
    until: (what, probe, withinMs = 180_000) =>
      waitUntil(what, () => (cleanup.disposed ? Promise.reject(new Error('the run has ended')) : probe()), {
        withinMs,
        everyMs: 200,
      }),
  };
}

function cacheToken(vault: Vault): Site['storedToken'] {
  let token = '';
  let readAtMs = Number.NEGATIVE_INFINITY;
  return async () => {
    if (performance.now() - readAtMs < 1_000) return token;
    readAtMs = performance.now();
    const read = vault.call<{ data: { data: { token: string } } }>('GET', 'secret/data/api-token');
    token = await read.then(
      ({ data }) => data.data.token,
      () => token,
    );
    return token;
  };
}
