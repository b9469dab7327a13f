/**
 * The rotation rules for a signing key (`--use signs`). The old version can be disabled one lifetime after the last
 * process has stopped signing with it. The lifetime is the declared time for which a signature, such as a session
 * cookie, stays valid.
 *
 * If a wrapper (`rollcall run --listen`) verifies signatures for a program, it also reports the callers that still
 * present old signatures, and the rotation additionally waits for a quiet window without such calls.
 */
import { listWrapped } from '../../rotation/evidence/wrapped-services.ts';
import type { Blocker } from '../../rotation/model/blocker.ts';
import type { HostScan, Participant } from '../../rotation/model/participant.ts';
import type { Rotation } from '../../rotation/model/phases.ts';
import { everyHostSearchedFor } from '../../rotation/requirements/token-requirements.ts';
import { endKey, ofRetiring } from '../keys/key-ending.ts';
import { findKeyItems, findMissingLists } from '../keys/key-items.ts';
import { predictKeyBlockers, requireOfKey, SEARCHED_IN, withoutLists } from '../keys/key-requirements.ts';
import type { EndingFacts, EndingProgress, EndingView, KindRules } from '../kind.ts';
import { everyWrapperQuiet, listCovered, listSigners } from './wrapped-key.ts';

const requirements = requireOfKey(everyHostSearchedFor(selectCopies), everyWrapperQuiet);

export const signingRules: KindRules = {
  plan(facts) {
    const { participants, terms, quietWindowMs } = facts;
    const plan = { blockers: predictKeyBlockers(facts), observeMs: terms.lifetimeMs ?? 0 };
    if (listWrapped(participants).length === 0) return plan;
    return { ...plan, quietMs: quietWindowMs, assumedSigners: listSigners(participants) };
  },
  requirements: () => requirements,
  searchedIn: SEARCHED_IN,
  findUnverified(claim, rotation, evidence) {
    const covered = new Set(listCovered(evidence.participants));
    return findKeyItems(claim, rotation, evidence, {
      watching: new Set(listWrapped(evidence.participants)),
      evaluateFiles: (files) => findMissingLists(files.filter(({ who }) => !covered.has(who))),
    });
  },
  ending: endKey({
    // Only a copy in a running process restarts the wait. A job may have signed with a copy in a file, but that is too
    // unlikely to justify waiting for another lifetime.
    mayHaveWritten: ({ pid, others = [] }) => [{ pid }, ...others].some((copy) => copy.pid !== undefined),
    advance: (_view, progress) => progress,
    findBlockers: awaitExpiry,
  }),
};

/**
 * Returns the scan with only the copies that block the phase. During `accept`, copies in processes are ignored on a
 * host where a program receives no key list, because that program correctly has only the old version until the switch.
 * Otherwise, processes that have both versions are ignored.
 */
function selectCopies(scan: HostScan, rotation: Rotation, { tokenFiles }: Participant): HostScan {
  const keepsOld = rotation.phase === 'accept' && tokenFiles?.some(({ hasList }) => hasList === false);
  return keepsOld
    ? { ...scan, copies: scan.copies.filter(({ pid }) => pid === undefined) }
    : withoutLists(scan, rotation);
}

/**
 * Returns a `signatures_valid` blocker until one lifetime after the start of the wait, or until the rotation's deadline
 * if that is earlier. The blocker is always returned if the wait has not started.
 */
function awaitExpiry(
  { rotation }: EndingView,
  progress: EndingProgress | undefined,
  { terms: { lifetimeMs = 0 }, nowMs }: EndingFacts,
): Blocker[] {
  const untilMs = Math.min((progress?.sinceMs ?? nowMs) + lifetimeMs, rotation.terms.deadlineMs ?? Infinity);
  return progress !== undefined && nowMs >= untilMs
    ? []
    : [{ ...ofRetiring(rotation), code: 'signatures_valid', untilMs }];
}
