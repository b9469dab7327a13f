/** Creates a hub whose hosts have joined and proven the master key. Writes their rows directly, because joins take minutes. */

import { execFileSync } from 'node:child_process';
import { hash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { encodeBase64url } from '@rollcall/core/bytes';
import { parseHubRootFile } from '@rollcall/core/keys';
import { noProofs } from '@rollcall/core/pins';
import { generateHostKey } from '@rollcall/core/seal';
import {
  inBatches,
  openDatabase,
  openStorage,
  putHosts,
  transact,
  writeAssignments,
  writeHostKeys,
} from '@rollcall/hub/parts';
import { askOperator } from '../heartbeat/registry.ts';
import { type HubLocation, startReplica } from './replica.ts';

export const command = join(import.meta.dirname, '../../../packages/cli/bin/rollcall.js');
/** Fixed, like the host key, so that a load generator in another process has the same. */
export const master: Uint8Array = Uint8Array.from(hash('sha256', 'the master key of benchmarks', 'buffer'));
/** All hosts have this key. The hub does not notice, so it does the same work as for different keys. */
export const hostKey = generateHostKey((bytes) => new Uint8Array(bytes).fill(1));
export const firstRevision = { epoch: 1, revision: 1 };

export function hostIds(count: number): string[] {
  return Array.from({ length: count }, (_, index) => `worker-eu1-${String(index).padStart(6, '0')}`);
}

export async function seedHub(location: HubLocation, hosts: number) {
  // In another process, because it changes the umask.
  const flags = Object.entries({ dir: location.dir, database: location.database, 'kek-file': location.kekFile })
    .filter(([, value]) => value !== undefined)
    .map(([name, value]) => `--${name}=${value}`);
  execFileSync(process.execPath, [command, 'hub', 'init', '--listen=127.0.0.1:0', ...flags], { stdio: 'pipe' });
  await importMaster(location);
  const root = await writeHosts(location, hosts);
  // Brings the trust record and the checkpoint up to date.
  await (await startReplica(location)).stop();
  return root;
}

/** The hub must have the master key, and be stopped. Returns its root. */
export async function writeHosts(location: HubLocation, hosts: number): Promise<ReturnType<typeof parseHubRootFile>> {
  const { paths, vault } = openStorage(location);
  const { db, close } = await openDatabase(paths.database, { ...location, create: false });
  for (const ids of inBatches(hostIds(hosts))) {
    await transact(db, async (tx) => {
      await putHosts(tx, vault, ids.map(toHost));
      await writeHostKeys(tx, vault, ids.map(toPin));
      await writeAssignments(tx, vault, ids.map(toAssignment));
    });
  }
  await close();
  return parseHubRootFile(readFileSync(paths.hubRoot, 'utf8'));
}

async function importMaster(location: HubLocation): Promise<void> {
  const replica = await startReplica(location);
  try {
    await askOperator(replica.address, '/v1/secrets', { name: 'master', value: encodeBase64url(master) });
  } finally {
    await replica.stop();
  }
}

function toHost(id: string) {
  return {
    id,
    lowercase_id: id,
    status: 'active',
    address: null,
    incarnation: 1,
    former_incarnation_until: null,
    identities: null,
    banned: 0,
    proven_version: 1,
    added_at: Date.now(),
    known_master_version: null,
  } as const;
}

function toPin(host: string) {
  return {
    host,
    fingerprint: hostKey.public.fingerprint,
    state: 'pinned',
    since: Date.now(),
    public: hostKey.public.bytes,
    trust_source: 'join-token',
    proofs: JSON.stringify({ ...noProofs, incarnation: 1, grantedVersion: 1 }),
  } as const;
}

function toAssignment(host: string) {
  const proven = { issuedAt: Date.now(), ackedRevision: firstRevision.revision, ackedAt: Date.now() };
  return { host, secret: 'master', ...firstRevision, accept: [1], send: 1, refuse: [], ...proven };
}
