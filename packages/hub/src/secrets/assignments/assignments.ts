/** Assignments: which versions of a secret each host accepts and sends, and which revision it has proven. */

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
  readonly epoch: number;
  readonly revision: number;
  readonly accept: readonly number[];
  readonly send: number;
  /** Disabled versions, which the host must reject and still recognize. */
  readonly refuse: readonly number[];
  readonly issuedAt: number;
  readonly ackedRevision: number;
  /** `null` until the host has proven the secret, and again after it has rejoined or dropped the secret. */
  readonly ackedAt: number | null;
}

export interface StoredAssignment {
  readonly secret: string;
  readonly assignment: Readable<AssignmentRecord>;
}

/** All assignments of one host. The master key comes first. */
export async function findAssignments(db: Db, vault: Vault, host: string): Promise<StoredAssignment[]> {
  const rows = await db.selectFrom('assignments').selectAll().where('host', '=', host).execute();
  return rows.map((row) => open(vault, row)).sort(masterFirst);
}

/** The assignments of all hosts, by host. */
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

/** The assignments of one secret, by host: of all hosts, or only of `hosts`. */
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
  /** How many revisions after `before` the host already has. */
  readonly skips?: number;
  /** The earlier proofs say nothing about what the host has now. */
  readonly startsOver?: boolean;
}

/**
 * Gives each host a revision above all its earlier ones for this secret, even if the host was removed and added again.
 * A rollback is therefore a new revision, and a replayed delivery is never applied.
 */
export async function issueRevisions(tx: Tx, vault: Vault, revisions: readonly NewRevision[]): Promise<void> {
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

/** Read the current rows in the same transaction. */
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
