/**
 * Two phases both restart programs and search for copies: accept for a key, and reverting. Until its restart, a program has
 * only the retiring version, and a scan would list it as a copy. So in these phases, a scan counts for the secret only if the
 * hub requested it after the host's programs had loaded that secret's assignment.
 */
import { restartsBeforeScan } from '@rollcall/core/internal/blockers';
import type { Rotation } from '@rollcall/core/rotation';
import { filterBySecret } from '../../database/by-secret.ts';
import type { HostEntry } from '../../fleet/registry/host-entry.ts';
import type { Using } from '../../hub.ts';
import { assignmentOf } from '../assignments/assignment-entries.ts';
import type { TokenFileReport } from './token-file-report.ts';

/** The result of `scansCountFromMs` while a program still waits for its restart. It is later than any scan. */
export const AFTER_RESTART: number = Number.POSITIVE_INFINITY;

/**
 * Returns the earliest request time of a scan of this host that counts for `rotation`. That is `AFTER_RESTART` while a
 * program of the secret waits for its restart, and 0 if the phase has restarted none.
 */
export function scansCountFromMs(
  { reports }: Pick<Using<'evidence'>, 'reports'>,
  host: HostEntry,
  rotation: Rotation | null | undefined,
): number {
  if (!rotation) return 0;
  let fromMs = 0;
  for (const file of filterBySecret(reports.of(host.id, host.incarnation).tokenFiles, rotation.secret)) {
    if (!restartsBeforeScan(rotation, file)) continue;
    if (file.reloadedRevision !== assignmentOf(host, rotation.secret)?.wanted?.revision) return AFTER_RESTART;
    fromMs = Math.max(fromMs, file.reloadedAtMs ?? 0);
  }
  return fromMs;
}

/**
 * Returns `file` with the time of its reload, if the phase of `rotation` needs that time. `before` is from the host's
 * previous report.
 */
export function withReloadTime(
  file: TokenFileReport,
  before: readonly TokenFileReport[],
  rotation: Rotation | undefined,
  nowMs: number,
): TokenFileReport {
  if (rotation === undefined || !restartsBeforeScan(rotation, file) || file.reloadedRevision === null) return file;
  const last = filterBySecret(before, file.secret).find(({ name }) => name === file.name);
  const atMs = last?.reloadedRevision === file.reloadedRevision ? last.reloadedAtMs : nowMs;
  // If the clock was set back, no scan could answer a request from the future.
  return atMs === undefined ? file : { ...file, reloadedAtMs: Math.floor(Math.min(atMs, nowMs)) };
}
