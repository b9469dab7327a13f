/** Many secrets with a few hosts each. Writes their rows directly, because 100,000 deliveries take minutes. */
import { utf8 } from '@rollcall/core/bytes';
import { addMembers, createVersion, insertRotation, writeSecret, writeVersion } from '@rollcall/hub/internal/seed';
import { openDatabase, openStorage, transact, type Vault, writeAssignments } from '@rollcall/hub/parts';
import type { HubLocation } from '../scale/replica.ts';
import { hostIds } from '../scale/seed.ts';

const SECRETS_PER_HOST = 10;
const HOSTS_PER_SECRET = 200;

export interface SeededSecret {
  readonly secret: string;
  readonly hosts: readonly string[];
  /** The version that hosts send, and the revision of their assignments. It is 2 during a rotation. */
  readonly version: number;
  readonly accept: number[];
}

type Tx = Parameters<typeof writeSecret>[0];

/** With `isRotating`, one secret of every host is in the observe phase. */
export function listSecrets(size: number, isRotating: boolean): SeededSecret[] {
  const groups = Map.groupBy(hostIds(size), (_id, index) => index % Math.ceil(size / HOSTS_PER_SECRET));
  return [...groups].flatMap(([team, hosts]) =>
    Array.from({ length: SECRETS_PER_HOST }, (_, index) => {
      const accept = isRotating && index === 0 ? [2, 1] : [1];
      return { secret: `team-${team}-api-${index}`, hosts, version: accept.length, accept };
    }),
  );
}

export function tokenOf(secret: string, version: number): Uint8Array {
  return utf8(`a-token-that-only-this-benchmark-uses-${secret}-${version}`);
}

export async function seedSecrets(location: HubLocation, secrets: readonly SeededSecret[]): Promise<void> {
  const { paths, vault } = openStorage(location);
  const { db, close } = await openDatabase(paths.database, { ...location, create: false });
  await transact(db, async (tx) => {
    for (const secret of secrets) await seedSecret(tx, vault, secret);
  });
  await close();
}

async function seedSecret(tx: Tx, vault: Vault, { secret, hosts, version: send, accept }: SeededSecret): Promise<void> {
  const nowMs = Date.now();
  await writeSecret(tx, vault, { name: secret, weak: false, createdAtMs: nowMs });
  for (const version of accept) {
    const state = version === 1 ? 'current' : 'next';
    const fields = { secret, version, state, scheme: null, createdAtMs: nowMs } as const;
    await writeVersion(tx, vault, createVersion(vault, tokenOf(secret, version), fields));
  }
  await addMembers(tx, vault, secret, hosts);
  const proven = { epoch: 1, revision: send, issuedAt: nowMs, ackedRevision: send, ackedAt: nowMs };
  const assignments = hosts.map((host) => ({ host, secret, accept, send, refuse: [], ...proven }));
  await writeAssignments(tx, vault, assignments);
  if (send === 1) return;
  await insertRotation(tx, vault, {
    id: `r-${secret}`,
    secret,
    from: 1,
    to: send,
    phase: 'observe',
    reason: 'planned',
    startedAtMs: nowMs,
    phaseStartedAtMs: nowMs,
    excluded: [],
    pausedBecause: null,
    canary: null,
    terms: { auto: 'to_disable', batch: HOSTS_PER_SECRET, deadlineMs: null },
  });
}
