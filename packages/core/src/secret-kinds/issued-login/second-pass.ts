/** When a rotation returns to the login that programs had before. */

import { stayingVersion } from '../../rotation/model/participant.ts';
import { isSecondPass, secondPassIdOf } from '../../rotation/model/passes.ts';
import { isRunning, phases, type Rotation } from '../../rotation/model/phases.ts';
import { issuerId } from './evidence.ts';
import type { IssuerState } from './next-version.ts';
import type { IssuerOrder } from './order.ts';
import type { IssuerReport } from './report.ts';

/** A secret that was adopted on another login keeps alternating: its operator may have closed the original one on purpose. */
export function settleEnding(
  { endsOn }: IssuerState,
  { original }: Pick<IssuerReport, 'original'>,
  { versions }: IssuerOrder,
): IssuerState['endsOn'] {
  if (endsOn !== 'undecided' || original === undefined) return endsOn;
  const isAway = versions.some(({ goal, version }) => goal === 'working' && original.away.includes(version));
  return isAway ? undefined : 'original';
}

/**
 * The default for an issuer without the setting `alternate`. Scripts for 0.3 advance a PostgreSQL rotation through one leg,
 * so a second one follows only if it needs no command.
 */
export function returnsByDefault(
  { endsOn, evidence }: IssuerState,
  newest: Rotation | undefined,
  isUnattended: boolean,
): boolean {
  if (endsOn === undefined) return false;
  if (evidence?.kind !== 'postgres' || newest === undefined || !isRunning(newest) || isSecondPass(newest)) return true;
  const needsOnePass = newest.phase === 'planned' && evidence.original?.away.includes(newest.from) === true;
  return needsOnePass || isUnattended || newest.terms.auto === 'all';
}

/** Whether a way back follows if the rotation is completed. None follows a way back, whatever the issuer has created. */
export function isFirstPass(rotation: Rotation, { host, evidence }: IssuerState): boolean {
  const { reason, phase, from, to, excluded } = rotation;
  const original = evidence?.original;
  if (original?.returns !== true || reason === 'rehearsal' || isSecondPass(rotation)) return false;
  if (excluded.includes(issuerId(host))) return false;
  // An attacker's session that the issuer cannot end would pass for one with the new password.
  if (reason === 'leak' && evidence?.usage?.gaps.some(({ code }) => code === 'sessions_unseen')) return false;
  // The issuer may not have seen the new version yet.
  if (phase === 'planned' || phase === 'accept') return original.away.includes(to) || !original.away.includes(from);
  return phases[phase].callerSends.after === 'new' && original.away.includes(to);
}

/** A leg of a detour. It needs no operator, and waits for the hosts that `newest` has excluded, which may be back. */
export function decideMove(id: string, newest: Rotation, highestVersion: number, nowMs: number): Rotation {
  // A rotation that was canceled without a value keeps its number.
  const leg = decideSecondPass(newest, Math.max(highestVersion, newest.to));
  const times = { startedAtMs: nowMs, phaseStartedAtMs: nowMs };
  return { ...leg, ...times, id, from: stayingVersion(newest), excluded: [], terms: { ...leg.terms, auto: 'all' } };
}

/** Nothing can refuse this start: what would refuse another one blocks a phase instead. */
export function decideSecondPass(first: Rotation, highestVersion: number): Rotation {
  const { id, secret, to, excluded, terms, phaseStartedAtMs } = first;
  return {
    id: secondPassIdOf(id),
    secret,
    from: to,
    to: highestVersion + 1,
    phase: 'planned',
    lacksValue: true,
    reason: 'planned',
    startedAtMs: phaseStartedAtMs,
    phaseStartedAtMs,
    excluded,
    pausedBecause: null,
    canary: null,
    // A rotation with a deadline must finish without another command.
    terms: { auto: terms.deadlineMs === null ? terms.auto : 'all', batch: terms.batch, deadlineMs: null },
  };
}
