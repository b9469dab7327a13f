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

/** Exists once no process signs or encrypts with the retiring version. */
export interface KeyEnding {
  readonly sinceMs: number;
  /** The program that may re-encrypt now. */
  readonly turn?: { readonly host: string; readonly program: string };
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
  if (blockers.some(({ code }) => code === 'switched_back')) return undefined;
  if (blockers.length > 0) return ending;
  if (ending === undefined) return { sinceMs: nowMs };
  if (use !== 'encrypts' || rotation.pausedBecause !== null) return ending;
  const due = listReencrypters(participants, rotation.excluded).filter((one) => !hasFinished(one, ending));
  if (due.some((one) => hasTurn(one, ending))) return ending;
  const next = due.find(({ program }) => program !== undefined);
  return next?.program === undefined ? ending : { ...ending, turn: { host: next.host, program: next.program } };
}

export function findEndingBlockers(
  { rotation, participants }: KeyView,
  { use, lifetimeMs = 0 }: UseTerms,
  ending: KeyEnding | undefined,
  nowMs: number,
): Blocker[] {
  const ofSecret = { who: rotation.secret, sinceMs: rotation.phaseStartedAtMs, version: retiringVersion(rotation) };
  if (use === 'signs') {
    const untilMs = (ending?.sinceMs ?? nowMs) + lifetimeMs;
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
function resultOf({ order, state }: Reencrypter, ending: KeyEnding | undefined): Reencrypter['state'] {
  return ending !== undefined && order === orderOf(ending.sinceMs) ? state : 'idle';
}

/** `unproven` is an unverified item instead of a blocker. */
function hasFinished(one: Reencrypter, ending: KeyEnding | undefined): boolean {
  return ['passed', 'unproven'].includes(resultOf(one, ending));
}

function whyUnfinished(one: Reencrypter, ending: KeyEnding | undefined): Reason {
  const [place, result] = [one.service, resultOf(one, ending)];
  if (one.program === undefined) return { code: 'reencryption_stopped', place };
  if (result === 'failed') return { code: 'reencryption_failed', place };
  return { code: result === 'incomplete' ? 'old_key_needed' : 'reencryption_pending', place };
}
