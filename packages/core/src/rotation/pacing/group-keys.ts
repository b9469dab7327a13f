/**
 * Gives hosts in the same state the same key, so that a round needs to check only a few of them. A fact that lets
 * one host cause a step must be part of the key, or that step waits for the host's turn.
 */
import { hostOfParticipant } from '../evidence/turnover.ts';
import type { Unverified } from '../evidence/unverified.ts';
import type { Blocker } from '../model/blocker.ts';
import { isExcluded, type Participant } from '../model/participant.ts';
import type { Rotation } from '../model/phases.ts';

/** Each kind of rotation knows other facts about its hosts. */
type Subject = { readonly id: string; readonly status: string } & Partial<Omit<Participant, 'status'>>;

export interface GroupedView {
  readonly rotation: Rotation;
  readonly blockers: readonly Blocker[];
  readonly unverified?: readonly Unverified[];
  readonly participants?: readonly Subject[];
  readonly hosts?: readonly Subject[];
}

/** Maps each host to its key. `poolOf` returns `undefined` for other participants. */
export function findGroupKeys(
  { rotation, blockers, unverified = [], hosts = [], participants = hosts }: GroupedView,
  poolOf: (host: string) => string | null | undefined,
): ReadonlyMap<string, string> {
  const excluded = new Set(rotation.excluded);
  const keys = new Map<string, string>();
  for (const one of participants) {
    const host = hostOfParticipant(one.id);
    const pool = poolOf(host);
    if (pool !== undefined)
      keys.set(host, `${keys.get(host) ?? pool}|${isExcluded(one.id, excluded)},${describe(one)}`);
  }
  for (const { who, code } of [...blockers, ...unverified.filter(({ accepted }) => accepted === undefined)]) {
    const host = hostOfParticipant(who);
    if (keys.has(host)) keys.set(host, `${keys.get(host)}|${code}`);
  }
  return keys;
}

function describe(one: Subject): string {
  const { id, status, pin, provenVersion, refusal, unreadable, probedBy, probe, problem, probeError } = one;
  // A store's host may have taken it over from a lost one, so every sample must include that host.
  const files = one.tokenFiles?.map((file) => [flagsOf(file), file.problem, file.gaps?.length, file.store && id]);
  const probed = [probedBy, probe?.accepts, 'refuses', probe?.refuses, probe?.randomRefused, problem, probeError];
  const gaps = [one.gaps?.length, one.scan?.gaps?.length, one.wrapper && 'wrapped'];
  return [flagsOf(one), status, pin, provenVersion, refusal, unreadable, probed, gaps, files].join();
}

/** All of them, so that a new flag needs no change here. */
function flagsOf(facts: object): string {
  let flags = '';
  for (const value of Object.values(facts)) flags += value === true ? '1' : '0';
  return flags;
}

/** The hosts that a rotation names: its canary, and the cause of its pause. */
export function findNamedHosts({ canary, pausedBecause: pause }: Rotation): string[] {
  const cause = pause !== null && ('host' in pause ? pause.host : pause.refusedBy);
  return [canary, cause].filter((who) => typeof who === 'string').map(hostOfParticipant);
}
