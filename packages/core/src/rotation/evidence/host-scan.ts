/** Copies of a shared token on hosts. They reveal jobs that run too rarely for a verifier to see. */
import { limits } from '../../limits.ts';
import type { Reason } from '../model/blocker.ts';
import { type HostScan, retiringVersion, type ScanCoverage } from '../model/participant.ts';
import type { Rotation } from '../model/phases.ts';

/**
 * Before the phase can end, every host must have been searched since this time. The time advances during the phase, so
 * that the last search is always recent.
 */
export function scanDueMs({ phaseStartedAtMs }: Rotation, nowMs: number): number {
  const passed = Math.max(0, nowMs - phaseStartedAtMs);
  return phaseStartedAtMs + passed - (passed % limits.scanAgainMs);
}

/** Why the retiring version may still be needed on this host; `null`: nothing is known to contain it. */
export function findCopy(rotation: Rotation, { copies, more, moreOf }: HostScan): Reason | null {
  const version = retiringVersion(rotation);
  const [first, ...others] = copies
    .filter((copy) => copy.version === version)
    .map(({ place, pid }) => ({ place, ...(pid !== undefined && { pid }) }));
  const unlisted = moreOf?.includes(version) === false ? 0 : more;
  if (first === undefined) return unlisted === 0 ? null : { code: 'many_copies', version };
  return {
    code: 'copy_found',
    version,
    ...first,
    more: others.length + unlisted,
    ...(others.length > 0 && { others }),
  };
}

/**
 * Why the search may have missed the configuration of a job; `null`: it counts as complete. Large files and protected
 * processes do not count: most hosts have some, and even an agent that runs as root skips them.
 */
export function findScanGap({ isComplete, unread, skipped }: ScanCoverage): Reason | null {
  if (!isComplete) return { code: 'scan_timed_out' };
  const unreadable = skipped.filter(({ reason }) => reason === 'unreadable');
  // If unreadable paths fill the whole list, there may be others that no operator can see or dismiss.
  if (unreadable.length === skipped.length && unread > skipped.length) return { code: 'many_paths_unreadable' };
  const [first, ...others] = unreadable.filter(({ dismissed }) => dismissed === null);
  return first === undefined ? null : { code: 'path_unreadable', place: first.place, more: others.length };
}
