/**
 * Records proofs from heartbeats. A host proves an assignment by reporting its revision and using the version that the
 * assignment tells it to send. A rotation advances only on such proof, and never because a delivery was sent. Proofs
 * that arrive at the same time are written in one shared transaction.
 */

import type { AuthMethod } from '@rollcall/core/auth-methods';
import { RollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import { classifyAssignment } from '@rollcall/core/rotation';
import { isDrop } from '@rollcall/core/seal';
import { appendAudits } from '../../audit/audit.ts';
import { findBySecret } from '../../database/by-secret.ts';
import { type ChangeSpan, readLastChange } from '../../database/changes.ts';
import { onlyHosts } from '../../database/host-filter.ts';
import type { Tx } from '../../database/schema.ts';
import { asOutcome, type Outcome, shareTransactions } from '../../database/shared-transaction.ts';
import type { Readable } from '../../database/trust-row.ts';
import { findHosts, type HostRecord, putHosts } from '../../fleet/hosts/host-rows.ts';
import type { ReceivedHeartbeat } from '../../fleet/hosts/received-heartbeat.ts';
import type { Basics, Caches, Hub } from '../../hub.ts';
import { MASTER } from '../versions/secrets.ts';
import { type AssignmentRecord, listAllAssignments, type StoredAssignment, writeAssignments } from './assignments.ts';

export interface Proofs {
  /** The verified host id. */
  readonly host: string;
  readonly authMethod: AuthMethod;
  readonly incarnation: number;
  /** The master key version from which the host's token was derived; `null` if the token was issued at random. */
  readonly version: number | null;
  /** The revisions that the host reported and proved by sending their assigned versions. */
  readonly revisions: readonly { readonly secret: string; readonly revision: number }[];
}

type Deps = Caches & Partial<Pick<Hub, 'wakeups'>>;

/**
 * The result of writing one proof. `postponed` means that it must be submitted again. `onlyAssignments` is the range of
 * changes that the transaction made, and is absent if the transaction also wrote a row in `hosts`.
 */
type Written = 'postponed' | { onlyAssignments?: ChangeSpan };

/** How long a proof may wait for others to share its transaction. */
export const GATHER_MS = 100;

const NONE: Proofs['revisions'] = [];

/** Returns what the heartbeat proves, or `undefined` if it proves nothing new. */
function proofsOf({ sender, body }: ReceivedHeartbeat): Proofs | undefined {
  const { entry, version, tokens, incarnation } = sender;
  let revisions: Proofs['revisions'] = NONE;
  for (const { wanted } of entry.assignments) {
    if (wanted === undefined || wanted.ackedRevision === wanted.revision) continue;
    const { secret, revision, send } = wanted;
    if (classifyAssignment(body.held[secret], wanted) !== 'current') continue;
    const used = secret === MASTER ? version : findBySecret(tokens, secret)?.version;
    // A host proves a withdrawal by sending a heartbeat without the token.
    if (isDrop(wanted) && findBySecret(body.proofs ?? [], secret) !== undefined) continue;
    if (used === (isDrop(wanted) ? undefined : send)) revisions = [...revisions, { secret, revision }];
  }
  const rises = version !== null && (entry.provenVersion === null || version > entry.provenVersion);
  if (revisions === NONE && !rises) return undefined;
  return { host: entry.id, authMethod: sender.authMethod, incarnation, version, revisions };
}

/** Stores what the heartbeat proves, if that is anything new. Throws like `writeProofs`. */
export async function recordProofs(hub: Deps, heartbeat: ReceivedHeartbeat): Promise<void> {
  const proofs = proofsOf(heartbeat);
  if (proofs !== undefined) await writeProofs(hub, proofs);
}

const queues = new WeakMap<Basics, (proofs: Proofs) => Promise<Written>>();

/**
 * Stores one host's proofs with their audit records, and updates the registry cache. Ignores them if the host has
 * rejoined or lost access meanwhile. Throws `host_unknown` or `store_unreadable`.
 *
 * Concurrent proofs share a transaction, because during a rotation all hosts send one within a heartbeat interval.
 */
export async function writeProofs(hub: Deps, proofs: Proofs): Promise<void> {
  const write =
    queues.get(hub) ??
    shareTransactions(
      hub.db,
      (tx, all: readonly Proofs[]) => writeAll(hub, tx, all),
      (full) => gather(hub, full),
    );
  queues.set(hub, write);
  const written = await write(proofs);
  if (written === 'postponed') return writeProofs(hub, proofs);
  if (written.onlyAssignments !== undefined) hub.registry.recordOnlyAssignments(written.onlyAssignments);
  await hub.registry.catchUp();
  if (hub.registry.size <= limits.nudgingHosts) hub.nudgeRotation();
}

/**
 * Waits briefly for more proofs if enough hosts to fill a transaction are being woken. A transaction costs far more
 * than one proof in it.
 */
function gather({ wakeups, clock }: Deps, full: AbortSignal): Promise<void> | undefined {
  return (wakeups?.pending ?? 0) >= limits.requestsPerTransaction ? clock.sleep(GATHER_MS, full) : undefined;
}

/**
 * Writes a batch of proofs, and returns the outcome of each. Processes only one heartbeat per host. A second one is
 * postponed, because it must see the rows that the first one writes.
 */
async function writeAll(hub: Basics, tx: Tx, all: readonly Proofs[]) {
  const at = hub.clock.now();
  const ids = all.map(({ host }) => host);
  const hosts = await findHosts(tx, hub.vault, ids);
  const assignments = await listAllAssignments(tx, hub.vault, onlyHosts(ids));
  const outcomes = new Map<Proofs, Outcome<Written>>();
  const done: Written = {};
  const rows: Rows = { hosts: [], assignments: [], audit: [] };
  for (const [index, proofs] of all.entries()) {
    try {
      const isFirst = ids.indexOf(proofs.host) === index;
      if (isFirst)
        addRows(rows, proofs, { host: hosts.get(proofs.host), assignments: assignments.get(proofs.host), at });
      outcomes.set(proofs, isFirst ? done : 'postponed');
    } catch (error) {
      outcomes.set(proofs, asOutcome(error));
    }
  }
  await putHosts(tx, hub.vault, rows.hosts);
  const after = await readLastChange(tx);
  await writeAssignments(tx, hub.vault, rows.assignments);
  if (rows.hosts.length === 0) done.onlyAssignments = { after, last: await readLastChange(tx) };
  await appendAudits(tx, rows.audit);
  return outcomes;
}

interface Rows {
  readonly hosts: HostRecord[];
  readonly assignments: AssignmentRecord[];
  readonly audit: Parameters<typeof appendAudits>[1][number][];
}

interface Stored {
  readonly host: Readable<HostRecord> | undefined;
  readonly assignments: readonly StoredAssignment[] | undefined;
  readonly at: number;
}

/** Appends the rows to write for one host's proofs to `rows`. Appends nothing if it throws. */
function addRows(rows: Rows, proofs: Proofs, { host, assignments = [], at }: Stored): void {
  if (host === 'unreadable') throw new RollcallError('store_unreadable', { table: 'hosts', row: proofs.host });
  if (host === undefined || host.status === 'removed') throw new RollcallError('host_unknown', { host: proofs.host });
  const { incarnation, version, authMethod } = proofs;
  // Discard the proof if the host has rejoined or lost access since the heartbeat was verified.
  if (host.incarnation !== incarnation || host.status !== 'active') return;
  const proven = provenAssignments(proofs, assignments);
  const rises = version !== null && (host.proven_version === null || version > host.proven_version);
  const isFirstProofSinceRejoin = version !== null && host.former_incarnation_until !== null;
  if (rises || isFirstProofSinceRejoin) {
    // The first proof from the new incarnation invalidates the former incarnation.
    rows.hosts.push({ ...host, former_incarnation_until: null, proven_version: rises ? version : host.proven_version });
  }
  const actor = { id: host.id, kind: 'host', authMethod, verified: true } as const;
  const record = (details: Readonly<Record<string, string | number | boolean | null>>) =>
    rows.audit.push({ at, actor, action: 'host.proved', target: host.id, outcome: 'done', details });
  for (const assignment of proven) {
    const { secret, revision, send } = assignment;
    rows.assignments.push({ ...assignment, ackedRevision: revision, ackedAt: at });
    record({ secret, ...(isDrop(assignment) ? { dropped: true } : { version: send }), revision });
  }
  if (rises && !proven.some(({ secret }) => secret === MASTER)) record({ secret: MASTER, version, revision: null });
}

/** Returns the stored assignments that the proofs confirm. Omits proofs of revisions that have been superseded. */
function provenAssignments({ host, revisions }: Proofs, stored: readonly StoredAssignment[]): AssignmentRecord[] {
  return revisions.flatMap(({ secret, revision }) => {
    const assignment = findBySecret(stored, secret)?.assignment;
    if (assignment === 'unreadable') throw new RollcallError('store_unreadable', { table: 'assignments', row: host });
    return assignment?.revision === revision ? [assignment] : [];
  });
}
