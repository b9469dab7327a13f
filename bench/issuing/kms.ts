/** Compares whole renewals through Vault transit with one bare signature per request, and heartbeats with and without Vault. */
import type { ChildProcess } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { signAuthority } from '@rollcall/hub';
import type { AuthorityRequest, RotationStatus } from '@rollcall/protocol';
import { askOperator, readOperator } from '../heartbeat/registry.ts';
import { atLeast, type BenchResult, figure, median } from '../measure.ts';
import { connectTo } from '../scale/connections.ts';
import { createHost, sendHeartbeat } from '../scale/host.ts';
import { hostIds } from '../scale/seed.ts';
import { startVault } from '../vault/server.ts';
import { waitFor } from '../wait-for.ts';
import { inWorkspace, type Workspace } from '../workspace.ts';
import { createToken } from './beside-vault.ts';
import { compare, createClients, type Post, toRound } from './clients.ts';
import { createCsr, HOSTS, type IssuingHub, startIssuingHub } from './hub.ts';

const OUTAGES = 3;
const NORMAL_MS = 2_000;
/** Longer than the hub's timeout, so it covers calls that hang and calls that are refused. */
const OUTAGE_MS = 6_500;
const RENEWING_HOSTS = 64;
const RENEWAL_PAUSE_MS = 1_000;

export function benchKms(): Promise<BenchResult[]> {
  return inWorkspace(async (workspace) => {
    let server: ChildProcess | undefined;
    const vault = await startVault({ ...workspace, start: (...call) => (server = workspace.start(...call)) });
    await vault.call('POST', 'sys/mounts/transit', { type: 'transit' });
    await vault.call('POST', 'transit/keys/ca', { type: 'ecdsa-p256' });
    const token = await createToken(vault, 'transit/+/ca');
    const hub = await startIssuingHub(workspace, {
      VAULT_ADDR: vault.url,
      VAULT_CACERT: vault.caFile,
      VAULT_TOKEN: token,
    });
    await moveToKms(hub);
    const clients = createClients(workspace, hub.address.port);
    const { rate, baseline, ratio } = await compare(
      hub.toRenewals(clients),
      toRound(
        createClients(workspace, Number(new URL(vault.url).port), token),
        () => randomBytes(32).toString('base64'),
        (post, input) => post('/v1/transit/sign/ca', { input, prehashed: true }),
      ),
    );
    const inOutage = await compareOutage(workspace, hub, clients.slice(0, RENEWING_HOSTS), (signal) =>
      server?.kill(signal),
    );
    return [
      figure('kms.certificates_per_second', rate, '1/s, signed by Vault transit and stored'),
      figure('kms.bare_per_second', baseline, '1/s, transit signatures'),
      atLeast('kms.certificates_of_bare', ratio, 'of it', 0.5),
      atLeast('kms.heartbeats_in_outage', inOutage, 'of heartbeats while the KMS works', 0.9),
    ];
  });
}

async function moveToKms({ dir, address }: IssuingHub): Promise<void> {
  const { request } = (await askOperator(address, '/v1/authority/kms-request', {
    kms: 'vault://transit/ca',
  })) as AuthorityRequest;
  const { chain } = signAuthority(request, { file: readFileSync(`${dir}.offline-root-key.ca.pem`, 'utf8') });
  // No host has a certificate to replace yet.
  await askOperator(address, '/v1/authority/rotate', { chain, auto: 'all', exclude: hostIds(HOSTS) });
  const isDone = async (): Promise<boolean> =>
    ((await readOperator(address, '/v1/rotations/authority')) as RotationStatus).rotation.phase === 'done';
  await waitFor('the key is in the KMS', isDone, 200);
}

async function compareOutage(
  { atEnd }: Workspace,
  hub: IssuingHub,
  clients: readonly Post[],
  signalVault: (signal: NodeJS.Signals) => unknown,
): Promise<number> {
  const hosts = hostIds(HOSTS).map(createHost);
  const connections = connectTo(hub.address.port);
  atEnd(() => connections.close());
  let refused = 0;
  /** Heartbeats per millisecond, while other hosts keep asking for certificates. */
  const measure = async (ms: number): Promise<number> => {
    const startedAt = performance.now();
    const isRunning = (): boolean => performance.now() - startedAt < ms;
    const renewals = clients.map(async (post) => {
      for (; isRunning(); await sleep(RENEWAL_PAUSE_MS)) {
        await hub.renew(post, createCsr()).catch((error: unknown) => {
          if (!String(error).includes('kms_unavailable')) throw error;
          refused += 1;
        });
      }
    });
    const beat = async (): Promise<number> => {
      let count = 0;
      for (; isRunning(); count += HOSTS) await Promise.all(hosts.map((host) => sendHeartbeat(host, connections)));
      return count / (performance.now() - startedAt);
    };
    return (await Promise.all([beat(), ...renewals]))[0];
  };
  await measure(NORMAL_MS);
  const ratios: number[] = [];
  while (ratios.length < OUTAGES) {
    await waitFor('the hub signs again', () => hub.renew(clients[0] as Post, createCsr()), 200);
    const normal = await measure(NORMAL_MS);
    refused = 0;
    signalVault('SIGSTOP');
    ratios.push((await measure(OUTAGE_MS)) / normal);
    signalVault('SIGCONT');
    if (refused === 0) throw new Error('The hub did not notice the outage.');
  }
  return median(ratios);
}
