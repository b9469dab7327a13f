/**
 * Stores the copies of a token that an operator has dismissed, that is, marked as unused so that they do not block
 * rotations. A copy is a file or process in which an agent's scan found the token. An operator can also dismiss a path
 * that the agent could not read, or a wrong suspicion that a program reads a managed file.
 */

import type { HostScan } from '@rollcall/core/rotation';
import type { ScanReport } from '@rollcall/protocol';
import { keyedRecord } from '../../database/records.ts';
import type { Db, Tx } from '../../database/schema.ts';
import type { Vault } from '../../database/vault.ts';
import type { StoredScan } from './host-scans.ts';

interface FoundCopy {
  readonly place: string;
  readonly pid?: number;
  /** Absent for a path that the agent could not read. */
  readonly version?: number;
  readonly readers?: readonly { readonly file?: string; readonly clue?: string }[];
}

export interface DismissedCopy extends Omit<FoundCopy, 'readers'> {
  /** The managed file that this program was wrongly suspected to read. */
  readonly suspectedOf?: string;
  readonly host: string;
  readonly reason: string;
  /** The operator who dismissed the copy. Absent in records from before Rollcall 0.4.0. */
  readonly by?: string;
}

const dismissedCopies = keyedRecord<readonly DismissedCopy[]>('dismissed');

/** Returns the dismissed copies of a secret on all hosts. Throws `store_unreadable` if the record is damaged. */
export async function listDismissed(db: Db, vault: Vault, secret: string): Promise<readonly DismissedCopy[]> {
  return (await dismissedCopies.find(db, vault, secret)) ?? [];
}

/** Stores these dismissals, and replaces earlier dismissals of the same copies. */
export async function addDismissed(
  tx: Tx,
  vault: Vault,
  secret: string,
  copies: readonly DismissedCopy[],
): Promise<void> {
  const kept = (await listDismissed(tx, vault, secret)).filter(
    (before) => findDismissed(copies, before.host, before) === undefined,
  );
  await dismissedCopies.write(tx, vault, secret, [...kept, ...copies]);
}

/** Returns the managed file that this program is only suspected to read, based on a clue, or else `undefined`. */
export function suspicionOf({ readers: [reader] = [] }: FoundCopy): string | undefined {
  return reader?.clue === undefined ? undefined : reader.file;
}

/**
 * Returns the dismissal that matches this copy, or `undefined`. A dismissed copy must match in version and pid, so a
 * restarted process counts as a new copy. A dismissed suspicion applies to every version and pid.
 */
export function findDismissed(
  dismissed: readonly DismissedCopy[],
  host: string,
  copy: FoundCopy | DismissedCopy,
): DismissedCopy | undefined {
  const { version, place, pid } = copy;
  const file = 'suspectedOf' in copy ? copy.suspectedOf : suspicionOf(copy);
  return dismissed.find(
    (one) =>
      one.host === host &&
      one.place === place &&
      one.suspectedOf === file &&
      (file !== undefined || (one.version === version && one.pid === pid)),
  );
}

/** Returns a host's scan result for one secret, without dismissed copies and inner tokens. */
export function withoutDismissed(
  report: StoredScan,
  host: string,
  secret: string,
  dismissed: readonly DismissedCopy[],
): HostScan {
  const { id, copies, more, moreOf, unread, skipped, isComplete } = report;
  return {
    askedAtMs: id,
    copies: copies.filter(
      (copy) =>
        copy.secret === secret && copy.innerOf === undefined && findDismissed(dismissed, host, copy) === undefined,
    ),
    more,
    moreOf: moreOf?.filter((cut) => cut.secret === secret).map(({ version }) => version),
    unread,
    skipped: markDismissed(skipped, host, dismissed),
    isComplete,
    gaps: gapsOf(report, secret),
    covered: report.covered,
    gone: report.gone?.filter((copy) => copy.secret === secret),
    ...(dismissed.length > 0 && {
      dismissed: [...copies.filter((copy) => copy.secret === secret), ...skipped].flatMap(
        (one) => findDismissed(dismissed, host, one) ?? [],
      ),
    }),
  };
}

/**
 * Returns what the scan could not cover for this secret. One scan serves the requests for all tokens, but says nothing
 * about a token that had not yet reached the host, which gives the gap `token_not_held`.
 */
export function gapsOf({ covered, gaps }: ScanReport, secret: string): ScanReport['gaps'] {
  return covered?.secrets?.includes(secret) === false ? [{ code: 'token_not_held' }] : gaps;
}

/**
 * Returns the paths that a scan skipped, each with the operator's reason in `dismissed`, or `null` if not dismissed.
 */
export function markDismissed(skipped: ScanReport['skipped'], host: string, dismissed: readonly DismissedCopy[]) {
  return skipped.map((one) => ({ ...one, dismissed: findDismissed(dismissed, host, one)?.reason ?? null }));
}
