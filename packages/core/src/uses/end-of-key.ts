/**
 * When nothing needs the retiring version of a key any more. First, every process must have stopped signing or
 * encrypting with it. Then its signatures must expire, or each program must re-encrypt its data, one after another.
 */

import type { Blocker, Reason } from '../rotation/model/blocker.ts';
import { isExcluded, type Participant, retiringVersion, serviceId } from '../rotation/model/participant.ts';
import type { Rotation } from '../rotation/model/phases.ts';
import { isEvicted } from '../rotation/model/registry.ts';
import { orderOf, type Reencrypter } from '../run/reencryption.ts';
import type { UseTerms } from './declaration.ts';
import { mayLoseKey } from './key-gate.ts';

/** Exists once no process signs or encrypts with the retiring version. */
export interface KeyEnding {
  readonly sinceMs: number;
  /** The program that may re-encrypt now. */
  readonly turn?: { readonly host: string; readonly program: string };
  /** `HOST/SERVICE` of those that have passed. A new deployment of one need not prove that again. */
  readonly passed?: readonly string[];
}

interface KeyView {
  readonly rotation: Rotation;
  readonly participants: readonly Participant[];
  /** Without those of `findEndingBlockers`. */
  readonly blockers: readonly Blocker[];
}

type OnHost = Reencrypter & { readonly host: string; readonly tokenFile: string };

/** Whether the end of this phase takes the retiring version away from programs. */
export function isEndingKey({ phase }: Rotation): boolean {
  return phase === 'observe' || phase === 'reverting';
}

/** Returns `ending` itself if nothing changes. */
export function nextEnding(
  view: KeyView,
  { use }: UseTerms,
  ending: KeyEnding | undefined,
  nowMs: number,
): KeyEnding | undefined {
  const { rotation, participants, blockers } = view;
  if (blockers.some((blocker) => showsWriter(blocker, use))) return undefined;
  // Callers of a wrapper may carry old signatures throughout the lifetime, so they must not delay its start.
  if (blockers.some(({ code }) => code !== 'quiet_window' && code !== 'old_version_used')) return ending;
  if (ending === undefined) return { sinceMs: nowMs };
  if (use !== 'encrypts' || rotation.pausedBecause !== null) return ending;
  return nextTurn(listReencrypters(participants, rotation.excluded), ending);
}

/** A job may have used a copy in a file. That costs another `--verify`, but is too unlikely to cost another lifetime. */
function showsWriter({ code, problem, pid, others = [] }: Blocker, use: UseTerms['use']): boolean {
  if (code === 'copy_found') return use === 'encrypts' || [{ pid }, ...others].some((copy) => copy.pid !== undefined);
  return code === 'switched_back' || problem === 'run_process_running';
}

function nextTurn(all: readonly OnHost[], ending: KeyEnding): KeyEnding {
  const due = all.filter((one) => !hasFinished(one, ending));
  if (due.some((one) => hasTurn(one, ending))) return ending;
  const { host = '', program } = due.find((one) => one.program !== undefined) ?? {};
  if (program === undefined && ending.turn === undefined) return ending;
  const passed = [...Map.groupBy(all, dataOf)].flatMap(([data, own]) =>
    own.every((one) => resultOf(one, ending) === 'passed') ? data : [],
  );
  return { sinceMs: ending.sinceMs, passed, ...(program !== undefined && { turn: { host, program } }) };
}

function dataOf({ host, service }: OnHost): string {
  return serviceId(host, service);
}

export function findEndingBlockers(
  { rotation, participants }: KeyView,
  { use, lifetimeMs = 0 }: UseTerms,
  ending: KeyEnding | undefined,
  nowMs: number,
): Blocker[] {
  const ofSecret = { who: rotation.secret, sinceMs: rotation.phaseStartedAtMs, version: retiringVersion(rotation) };
  if (use === 'signs') {
    const untilMs = Math.min((ending?.sinceMs ?? nowMs) + lifetimeMs, rotation.terms.deadlineMs ?? Infinity);
    return ending !== undefined && nowMs >= untilMs ? [] : [{ ...ofSecret, code: 'signatures_valid', untilMs }];
  }
  const all = listReencrypters(participants, rotation.excluded);
  if (all.length === 0) return [{ ...ofSecret, code: 'reencryption_missing' }];
  return all
    .filter((one) => !hasFinished(one, ending))
    .map((one) => ({ ...ofSecret, who: one.host, tokenFile: one.tokenFile, ...whyUnfinished(one, ending) }));
}

export function listReencrypters(participants: readonly Participant[], excluded: readonly string[]): OnHost[] {
  const left = new Set(excluded);
  return participants
    .filter((participant) => !isEvicted(participant))
    .flatMap(({ id: host, tokenFiles }) =>
      (tokenFiles ?? []).flatMap(({ name: tokenFile, reencrypters = [] }) =>
        reencrypters.map((one) => ({ ...one, host, tokenFile })),
      ),
    )
    .filter(({ host, tokenFile }) => !isExcluded(serviceId(host, tokenFile), left));
}

function hasTurn({ host, program }: OnHost, { turn }: KeyEnding): boolean {
  return turn?.host === host && turn.program === program;
}

/** A result from before the last writer had switched proves nothing. */
function resultOf(one: OnHost, ending: KeyEnding | undefined): Reencrypter['state'] {
  if (ending?.passed?.includes(dataOf(one))) return 'passed';
  return ending !== undefined && one.order === orderOf(ending.sinceMs) ? one.state : 'idle';
}

/** `unproven` is an unverified item instead of a blocker, so it waits for a person. */
function hasFinished(one: OnHost, ending: KeyEnding | undefined): boolean {
  const proof = resultOf(one, ending);
  return proof === 'unproven' || mayLoseKey('declared', { by: 'rotation', proof });
}

function whyUnfinished(one: OnHost, ending: KeyEnding | undefined): Reason {
  const [place, result] = [one.service, resultOf(one, ending)];
  if (one.program === undefined) return { code: 'reencryption_stopped', place };
  if (result === 'failed') return { code: 'reencryption_failed', place };
  if (result === 'incomplete') return { code: 'old_key_needed', place };
  return {
    code: ending !== undefined && hasTurn(one, ending) ? 'reencryption_running' : 'reencryption_pending',
    place,
  };
}
