/**
 * When nothing needs the retiring version of a key any more. First, every process must have stopped writing with it.
 * Then what was written must stop needing it, in the way that the kind says.
 */
import type { Blocker } from '../../rotation/model/blocker.ts';
import { retiringVersion } from '../../rotation/model/participant.ts';
import type { Rotation } from '../../rotation/model/phases.ts';
import type { Ending, EndingFacts, EndingProgress, EndingView, Unfinished } from '../kind.ts';

interface KeyEndingRules {
  /** Whether the wait starts again after this `copy_found`, because something may have written with the copy. */
  readonly mayHaveWritten: (copy: Blocker) => boolean;
  /** The next step once no process writes any more. Returns `progress` itself if there is none. */
  readonly advance: (view: EndingView, progress: EndingProgress) => EndingProgress;
  readonly findBlockers: (view: EndingView, progress: EndingProgress | undefined, facts: EndingFacts) => Blocker[];
}

export function endKey({ mayHaveWritten, advance, findBlockers }: KeyEndingRules): Ending {
  const showsWriter = (blocker: Blocker): boolean =>
    blocker.code === 'copy_found'
      ? mayHaveWritten(blocker)
      : blocker.code === 'switched_back' || blocker.problem === 'run_process_running';
  return {
    next(view, progress, { nowMs }) {
      if (view.blockers.some(showsWriter)) return undefined;
      // Callers of a wrapper may carry old signatures throughout the lifetime, so they must not delay its start.
      if (view.blockers.some(({ code }) => code !== 'quiet_window' && code !== 'old_version_used')) return progress;
      return progress === undefined ? { sinceMs: nowMs } : advance(view, progress);
    },

    judge(view, progress, facts) {
      // Uses are dated when their report arrives.
      const expiryMs = (progress?.sinceMs ?? Infinity) + (facts.terms.lifetimeMs ?? 0) + facts.reportedWithinMs;
      const held = excuseEarlyUses(view, expiryMs);
      return { ...held, blockers: [...held.blockers, ...findBlockers(view, progress, facts)] };
    },
  };
}

/** The fields of a blocker that concerns the retiring version as a whole. */
export function ofRetiring(rotation: Rotation): Pick<Blocker, 'who' | 'sinceMs' | 'version'> {
  return { who: rotation.secret, sinceMs: rotation.phaseStartedAtMs, version: retiringVersion(rotation) };
}

/** Until `expiryMs`, a caller may only carry an old signature, as a browser does. Its use still restarts the quiet window. */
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
