/**
 * How a rotation gets its new version from an issuer. The other system may have room for only two versions, so the issuer
 * first checks that it could create one, then destroys the disabled one, and only then creates.
 */
import { RollcallError } from '../../errors.ts';
import type { Reason } from '../../rotation/model/blocker.ts';
import type { Rotation, RotationReason } from '../../rotation/model/phases.ts';
import { shortestDeadlineMs } from '../../rotation/time/shortest-deadline.ts';
import type { IssuerEvidence } from './dated-report.ts';
import type { OldPasswords } from './detour.ts';

export interface IssuerState {
  readonly host: string;
  readonly evidence?: IssuerEvidence | undefined;
  /** Changes with each start and plan. Only a report that answers it says what would happen now. */
  readonly check?: string | undefined;
  /** Why the hub refused the last value. It asks for no other until an operator repeats the start. */
  readonly failure?: string | undefined;
  /** The newest rotation was started with `--overwrite`, because the hub's versions are out of date. */
  readonly overwrites?: boolean | undefined;
  /** Where rotations end by default. The first report decides. Absent if logins alternate, as for all secrets of 0.3. */
  readonly endsOn?: 'undecided' | 'original' | undefined;
  readonly oldPasswords?: OldPasswords | undefined;
}

/** Time for the issuer to test the new version. */
const TEST_MARGIN_MS = 5_000;

export function hasAnsweredCheck({ evidence, check }: IssuerState): boolean {
  return evidence !== undefined && evidence.checked === check;
}

/** Why the rotation would probably fail. After a leak, a disabled version can never be enabled, so nothing is at stake. */
export function whyKeepDisabled({ reason }: Rotation, { evidence, overwrites }: IssuerState): string | undefined {
  if (reason === 'leak' || overwrites === true) return undefined;
  // A rotation is the cure for a current version that has expired.
  const isExpired = /^test version \d+: it is refused$/.test(evidence?.problem ?? '');
  return evidence?.obstacle ?? (isExpired ? undefined : evidence?.problem);
}

export function whyNoValue(rotation: Rotation, issuer: IssuerState): Reason {
  const { evidence, failure } = issuer;
  if (failure !== undefined) return { code: 'issued_value_unusable', place: failure };
  if (evidence?.kind === 'manual')
    return { code: 'issuer_problem', place: 'create: start the rotation again with --value-file' };
  const place = evidence?.failedRequest === rotation.id ? evidence.problem : whyKeepDisabled(rotation, issuer);
  return place !== undefined && hasAnsweredCheck(issuer)
    ? { code: 'issuer_problem', place }
    : { code: 'issuer_report_pending' };
}

/** A start can be repeated while the rotation waits for its value. Only a leak replaces a deadline or ends a pause. */
export function assertMayRepeat(waiting: Rotation, reason: RotationReason): void {
  if (reason === 'leak') return;
  if (waiting.terms.deadlineMs !== null) throw new RollcallError('issuer_pending');
  if (waiting.pausedBecause !== null) throw new RollcallError('rotation_paused');
}

export function earliestDeadlineMs(nowMs: number, heartbeatMs: number): number {
  return nowMs + shortestDeadlineMs(heartbeatMs) + TEST_MARGIN_MS;
}

/** After a restore: the hub's version no longer works, and hosts use a later one that only the issuer has. */
export function isReplacedByLost(version: number, issuer: IssuerState | undefined): boolean {
  const { unknown = [], accepts = [] } = issuer?.evidence ?? {};
  return unknown.some(({ isHeld }) => isHeld) && !accepts.includes(version);
}

/** Starts the accept phase. Hosts get time to switch before the deadline, however long the issuer took. */
export function decideArrival(
  { lacksValue: _lacked, ...rotation }: Rotation,
  highestVersion: number,
  { nowMs, heartbeatMs }: { readonly nowMs: number; readonly heartbeatMs: number },
): Rotation {
  const { terms } = rotation;
  const earliestMs = earliestDeadlineMs(nowMs, heartbeatMs);
  return {
    ...rotation,
    // After a restore, hosts may know another value under the planned number.
    to: Math.max(rotation.to, highestVersion + 1),
    phase: 'accept',
    phaseStartedAtMs: nowMs,
    terms: { ...terms, deadlineMs: terms.deadlineMs === null ? null : Math.max(terms.deadlineMs, earliestMs) },
  };
}
