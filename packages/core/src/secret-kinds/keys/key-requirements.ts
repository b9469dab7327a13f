/** What the phases of a key require, whether it signs or encrypts. Nobody sends a key, so these rest on what processes have. */
import type { Blocker } from '../../rotation/model/blocker.ts';
import { reasonOf } from '../../rotation/model/host-reason.ts';
import type { HostScan, Participant } from '../../rotation/model/participant.ts';
import type { Phase, Rotation } from '../../rotation/model/phases.ts';
import { isEvicted } from '../../rotation/model/registry.ts';
import type { Requirement, RequirementFactory, Requirements } from '../../rotation/requirements/check-requirements.ts';
import {
  everyCallerSwitched,
  everyCheckPassed,
  everyTokenFileReloaded,
  everyVerifierAcceptsBoth,
} from '../../rotation/requirements/token-requirements.ts';
import type { PlanFacts } from '../kind.ts';
import { ofToken } from '../sent-token/rules.ts';
import { concernsKey } from './key-items.ts';

export const SEARCHED_IN: readonly Phase[] = ['accept', 'observe', 'reverting'];

/**
 * Every holder of a key may read what any other has written. So all need the new version before the first switch, and a
 * stray copy shows one that would not get it. The kind's ending takes the place of the quiet window.
 */
export function requireOfKey(
  searched: RequirementFactory<Participant>,
  ...atEnd: readonly RequirementFactory<Participant>[]
): Requirements<Participant> {
  const unused = [everyCallerSwitched, everyCheckPassed, everyTokenFileReloaded, searched, ...atEnd];
  return {
    ...ofToken,
    accept: [everyVerifierAcceptsBoth, everyHostHasBoth, everyTokenFileReloaded, searched],
    switch: [everyCallerSwitched, everyCheckPassed, everyTokenFileReloaded],
    observe: unused,
    reverting: unused,
  };
}

/** Also a host without a token file, because a program can start there at any time. */
function everyHostHasBoth(): Requirement<Participant> {
  return {
    appliesTo: ({ sends, isReleased }) => sends && !isReleased,
    findMissing: (host) => (host.provenVersion === null ? reasonOf(host, { code: 'delivery_unconfirmed' }) : null),
    ifNoneApplies: null,
  };
}

/** A process with both versions of a key has got its list from a token file, such as `env`, whose restart the phase awaits. */
export function withoutLists(scan: HostScan, { from, to }: Rotation): HostScan {
  const has = (pid: number, version: number): boolean =>
    scan.copies.some((copy) => copy.pid === pid && copy.version === version);
  return { ...scan, copies: scan.copies.filter(({ pid }) => pid === undefined || !has(pid, from) || !has(pid, to)) };
}

export function predictKeyBlockers({ blockers, participants, current, nowMs }: PlanFacts): Blocker[] {
  return [...blockers.filter(concernsKey), ...predictCopies(participants, current, nowMs)];
}

/** Files that the last search found, which would block the first phase. A process may still get its list in that phase. */
function predictCopies(participants: readonly Participant[], version: number, nowMs: number): Blocker[] {
  return participants.flatMap((host): Blocker[] => {
    const [first, ...others] =
      host.scan?.copies.filter((copy) => copy.version === version && copy.pid === undefined) ?? [];
    if (first === undefined || host.kind !== 'host' || isEvicted(host)) return [];
    return [{ who: host.id, sinceMs: nowMs, code: 'copy_found', version, place: first.place, more: others.length }];
  });
}
