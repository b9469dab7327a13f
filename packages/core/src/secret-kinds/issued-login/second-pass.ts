/**
 * Decides whether the rotation of a database login has a second pass, and creates that pass.
 *
 * The first pass moves programs to a temporary login. The second pass is a rotation of its own that moves them back to
 * the original login, with a new password. Without it, successive rotations alternate between the two logins.
 * `original.away` in the issuer's report lists the versions in use that do not have the original login.
 */

import { stayingVersion } from '../../rotation/model/participant.ts';
import { isSecondPass, secondPassIdOf } from '../../rotation/model/passes.ts';
import { isRunning, phases, type Rotation } from '../../rotation/model/phases.ts';
import { issuerId } from './evidence.ts';
import type { IssuerState } from './next-version.ts';
import type { IssuerOrder } from './order.ts';
import type { IssuerReport } from './report.ts';

/**
 * Returns the new value of `endsOn`, the login on which rotations finish by default. The first report that identifies
 * the original login decides it: `original` if programs use that login, and otherwise `undefined`, which means that
 * logins alternate. In that case the operator may have closed the original login on purpose.
 */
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
 * Returns whether rotations finish on the original login, for an issuer without the setting `alternate`.
 *
 * They do unless `endsOn` is unset, with one exception. Scripts written for release 0.3 advance a PostgreSQL rotation
 * through only one pass, so a running PostgreSQL rotation gets a second pass only if it needs no further commands.
 */
export function returnsByDefault(
  { endsOn, evidence }: IssuerState,
  newest: Rotation | undefined,
  isUnattended: boolean,
): boolean {
  if (endsOn === undefined) return false;
  const isInFirstPostgresPass =
    evidence?.kind === 'postgres' && newest !== undefined && isRunning(newest) && !isSecondPass(newest);
  if (!isInFirstPostgresPass) return true;
  const needsOnePass = newest.phase === 'planned' && evidence.original?.away.includes(newest.from) === true;
  return needsOnePass || isUnattended || newest.terms.auto === 'all';
}

/**
 * Returns whether a second pass follows when this rotation completes. None follows a rehearsal, a rotation from which
 * the issuer is excluded, or a second pass, whichever login the issuer has created for it.
 */
export function isFirstPass(rotation: Rotation, { host, evidence }: IssuerState): boolean {
  const { reason, phase, from, to, excluded } = rotation;
  const original = evidence?.original;
  if (original?.returns !== true || reason === 'rehearsal' || isSecondPass(rotation)) return false;
  if (excluded.includes(issuerId(host))) return false;
  // After a leak, an attacker's session that the issuer cannot terminate would look like a session with the new
  // password.
  if (reason === 'leak' && evidence?.usage?.gaps.some(({ code }) => code === 'sessions_unseen')) return false;
  // The issuer may not have seen the new version yet.
  if (phase === 'planned' || phase === 'accept') return original.away.includes(to) || !original.away.includes(from);
  return phases[phase].callerSends.after === 'new' && original.away.includes(to);
}

/**
 * Returns a rotation that moves programs to the other login, either to free the original login for `secret enable` or
 * to return to it afterward. It advances without an operator. It does not inherit the exclusions of `newest`, because
 * those hosts may be online again.
 */
export function decideMove(id: string, newest: Rotation, highestVersion: number, nowMs: number): Rotation {
  // The version number of a rotation that was canceled before it had a value is not reused.
  const pass = decideSecondPass(newest, Math.max(highestVersion, newest.to));
  const times = { startedAtMs: nowMs, phaseStartedAtMs: nowMs };
  return { ...pass, ...times, id, from: stayingVersion(newest), excluded: [], terms: { ...pass.terms, auto: 'all' } };
}

/**
 * Returns the second pass of a completed first pass, in the phase `planned` and without a value yet. It inherits the
 * exclusions but not the deadline. Its start is never refused: a condition that would keep another rotation from
 * starting blocks one of its phases instead.
 */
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
