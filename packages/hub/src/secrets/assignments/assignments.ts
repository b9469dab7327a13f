/**
 * Reads and writes the `assignments` table. An assignment tells one host which versions of one secret to accept, and
 * which version to send. Each change creates a new revision, and the host proves a revision by using its version in a
 * heartbeat. A row that fails verification is returned as `'unreadable'`.
 */

import { inBatches, upsertRows } from '../../database/batches.ts';
import { everyHost } from '../../database/host-filter.ts';
import { createIntern, intern } from '../../database/intern.ts';
import { readPages } from '../../database/read-pages.ts';
import type { AssignmentsTable, Db, Tx } from '../../database/schema.ts';
import { numberAbove, type Readable, readOrUnreadable, sealRow, verifyRow } from '../../database/trust-row.ts';
import type { Vault } from '../../database/vault.ts';
import { readPurged } from '../../fleet/pools/purged-hosts.ts';
import { MASTER } from '../versions/secrets.ts';

export interface AssignmentRecord {
  readonly host: string;
  readonly secret: string;
  /**
   * The hub's epoch when the assignment was issued. It increases after a restore, or when the hub's time is set back.
   */
  readonly epoch: number;
  readonly revision: number;
  readonly accept: readonly number[];
  readonly send: number;
  /** Disabled versions, which the host must reject and still recognize. */
  readonly refuse: readonly number[];
  readonly issuedAt: number;
  /** The last revision that the host has proven, or 0. */
  readonly ackedRevision: number;
  /**
   * When the host last proved a revision. `null` until its first proof, and again when it is assigned the secret after
   * it has rejoined or dropped the secret.
   */
  readonly ackedAt: number | null;
}

export interface StoredAssignment {
  readonly secret: string;
  readonly assignment: Readable<AssignmentRecord>;
}

/** Returns all assignments of one host, with the master key first and the others sorted by secret. */
export async function findAssignments(db: Db, vault: Vault, host: string): Promise<StoredAssignment[]> {
  const rows = await db.selectFrom('assignments').selectAll().where('host', '=', host).execute();
  return rows.map((row) => open(vault, row)).sort(masterFirst);
}

/** Returns the assignments of all hosts that match `filter`, by host, ordered as in `findAssignments`. */
export async function listAllAssignments(
  db: Db,
  vault: Vault,
  filter = everyHost,
): Promise<ReadonlyMap<string, readonly StoredAssignment[]>> {
  const byHost = new Map<string, StoredAssignment[]>();
  await readPages(db.selectFrom('assignments').selectAll().where(filter('host')), ['host', 'secret'], (row) => {
    const ofHost = byHost.get(row.host);
    if (ofHost === undefined) byHost.set(row.host, [open(vault, row)]);
    else ofHost.push(open(vault, row));
  });
  for (const ofHost of byHost.values()) if (ofHost.length > 1) ofHost.sort(masterFirst);
  return byHost;
}

function open(vault: Vault, row: AssignmentsTable): StoredAssignment {
  return { secret: intern(row.secret), assignment: readOrUnreadable(() => decode(vault, row)) };
}

function masterFirst(a: StoredAssignment, b: StoredAssignment): number {
  return Number(b.secret === MASTER) - Number(a.secret === MASTER) || (a.secret < b.secret ? -1 : 1);
}

/** Returns the assignments of one secret, by host: of all hosts, or only of `hosts`. */
export async function listAssignments(
  db: Db,
  vault: Vault,
  secret: string,
  hosts?: readonly string[],
): Promise<Map<string, Readable<AssignmentRecord>>> {
  const all = db.selectFrom('assignments').selectAll().where('secret', '=', secret);
  const parts = hosts === undefined ? [all] : inBatches(hosts).map((batch) => all.where('host', 'in', batch));
  const byHost = new Map<string, Readable<AssignmentRecord>>();
  for (const part of parts) {
    await readPages(part, ['host', 'secret'], (row) =>
      byHost.set(
        row.host,
        readOrUnreadable(() => decode(vault, row)),
      ),
    );
  }
  return byHost;
}

/** A new revision for one host. `before` is its current assignment, read in the same transaction. */
export interface NewRevision
  extends Pick<AssignmentRecord, 'host' | 'secret' | 'epoch' | 'accept' | 'send' | 'issuedAt'> {
  readonly refuse?: readonly number[];
  readonly before: Readable<AssignmentRecord> | undefined;
  /** How many revision numbers to skip, because the host already has that many revisions after `before`. */
  readonly skips?: number;
  /** Resets `ackedAt`, because earlier proofs say nothing about what the host has now. */
  readonly startsOver?: boolean;
}

/**
 * Stores each assignment with a revision above all the host's earlier ones for this secret, even if the host was
 * removed and added again. A rollback is therefore a new revision, and a replayed delivery is never applied.
 */
export async function issueRevisions(tx: Tx, vault: Vault, revisions: readonly NewRevision[]): Promise<void> {
  // A host without an assignment may have been removed and added again. Its revisions therefore start above `used`, the
  // hub's upper bound for the revisions of all purged hosts. `first` only shows whether there is such a host, and
  // supplies the current time.
  const first = revisions.find(({ before }) => before === undefined);
  const used = first === undefined ? 0 : (await readPurged(tx, vault, first.issuedAt)).revision;
  await writeAssignments(
    tx,
    vault,
    revisions.map(({ before, refuse = [], skips = 0, startsOver = false, ...rest }) => {
      const fields = { ...rest, refuse };
      if (before === 'unreadable')
        return { ...fields, revision: numberAbove(rest.issuedAt), ackedRevision: 0, ackedAt: null };
      const { revision = used, ackedRevision = 0, ackedAt = null } = before ?? {};
      return { ...fields, revision: revision + skips + 1, ackedRevision, ackedAt: startsOver ? null : ackedAt };
    }),
  );
}

/**
 * Inserts or replaces these assignments as given. The caller must have read the current rows in the same transaction.
 */
export async function writeAssignments(tx: Tx, vault: Vault, assignments: readonly AssignmentRecord[]): Promise<void> {
  const rows = assignments.map((assignment) => encode(vault, assignment));
  await upsertRows(tx, 'assignments', ['host', 'secret'], rows);
}

function encode(vault: Vault, assignment: AssignmentRecord): AssignmentsTable {
  return sealRow<AssignmentsTable>(vault, 'assignments', {
    host: assignment.host,
    secret: assignment.secret,
    epoch: assignment.epoch,
    revision: assignment.revision,
    accept: JSON.stringify(assignment.accept),
    send: assignment.send,
    refuse: JSON.stringify(assignment.refuse),
    issued_at: assignment.issuedAt,
    acked_revision: assignment.ackedRevision,
    acked_at: assignment.ackedAt,
  });
}

const parseVersions = createIntern((text) => JSON.parse(text) as readonly number[]);

function decode(vault: Vault, stored: AssignmentsTable): AssignmentRecord {
  const row = verifyRow<AssignmentsTable>(vault, 'assignments', stored);
  return {
    host: row.host,
    secret: intern(row.secret),
    epoch: row.epoch,
    revision: row.revision,
    accept: parseVersions(row.accept),
    send: row.send,
    refuse: parseVersions(row.refuse),
    issuedAt: row.issued_at,
    ackedRevision: row.acked_revision,
    ackedAt: row.acked_at,
  };
}
