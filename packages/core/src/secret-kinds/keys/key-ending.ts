/**
 * Decides when the retiring version of a signing or encryption key (the old key or, in a rollback, the new key) is no
 * longer needed. There are two steps:
 *
 * 1. Every process must stop writing, that is, signing or encrypting, with that version.
 * 2. What was written must stop depending on it. Each kind supplies this step: signatures expire, and data is
 *    re-encrypted.
 */
import type { Blocker } from '../../rotation/model/blocker.ts';
import { retiringVersion } from '../../rotation/model/participant.ts';
import type { Rotation } from '../../rotation/model/phases.ts';
import type { Ending, EndingFacts, EndingProgress, EndingView, Unfinished } from '../kind.ts';

interface KeyEndingRules {
  /** Returns whether a `copy_found` blocker restarts the wait, because something may have written with that copy. */
  readonly mayHaveWritten: (copy: Blocker) => boolean;
  /** Returns the next progress once no process writes with the retiring version, or `progress` if it is unchanged. */
  readonly advance: (view: EndingView, progress: EndingProgress) => EndingProgress;
  /** Returns the blockers of the second step. `progress` is `undefined` until that step has begun. */
  readonly findBlockers: (view: EndingView, progress: EndingProgress | undefined, facts: EndingFacts) => Blocker[];
}

/**
 * Builds the `Ending` of a kind of key. The wait starts when no blockers remain other than `quiet_window` and
 * `old_version_used`. It restarts if a blocker shows that a process may still write with the retiring version. Any
 * other blocker keeps the wait from starting or advancing, but does not reset it.
 */
export function endKey({ mayHaveWritten, advance, findBlockers }: KeyEndingRules): Ending {
  const showsWriter = (blocker: Blocker): boolean =>
    blocker.code === 'copy_found'
      ? mayHaveWritten(blocker)
      : blocker.code === 'switched_back' || blocker.problem === 'run_process_running';
  return {
    next(view, progress, { nowMs }) {
      if (view.blockers.some(showsWriter)) return undefined;
      // A wrapper (`rollcall run --listen`) reports the callers that present old signatures. Those signatures are valid
      // for the whole lifetime, so such callers must not delay the start of the wait.
      if (view.blockers.some(({ code }) => code !== 'quiet_window' && code !== 'old_version_used')) return progress;
      return progress === undefined ? { sinceMs: nowMs } : advance(view, progress);
    },

    judge(view, progress, facts) {
      // A use is timestamped when its report reaches the hub, so allow for the delay of a report.
      const expiryMs = (progress?.sinceMs ?? Infinity) + (facts.terms.lifetimeMs ?? 0) + facts.reportedWithinMs;
      const unfinished = excuseEarlyUses(view, expiryMs);
      return { ...unfinished, blockers: [...unfinished.blockers, ...findBlockers(view, progress, facts)] };
    },
  };
}

/** Returns the common fields of a blocker that concerns the retiring version as a whole, and no particular host. */
export function ofRetiring(rotation: Rotation): Pick<Blocker, 'who' | 'sinceMs' | 'version'> {
  return { who: rotation.secret, sinceMs: rotation.phaseStartedAtMs, version: retiringVersion(rotation) };
}

/**
 * Stops reporting callers whose last use of the retiring version was at or before `expiryMs`. Such a caller may merely
 * present an old signature that is still valid, as a browser does. Its use still restarts the quiet window, so its
 * `old_version_used` blocker becomes a `quiet_window` blocker.
 */
function excuseEarlyUses({ blockers, unverified, callersBehind }: Unfinished, expiryMs: number): Unfinished {
  const isLate = ({ atMs = Infinity }: Pick<Blocker, 'atMs'>): boolean => atMs > expiryMs;
  return {
    blockers: blockers.map((blocker) => {
      const { who, code, sinceMs, untilMs } = blocker;
      if (code !== 'old_version_used' || isLate(blocker)) return blocker;
      return { who, code: 'quiet_window', sinceMs, ...(untilMs !== undefined && { untilMs }) };
    }),
    unverified: unverified.filter((item) => item.address === undefined || isLate(item)),
    callersBehind: callersBehind.filter(isLate),
  };
}
