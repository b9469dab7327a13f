/**
 * Decides whether an operator may roll back a rotation that has already finished, and "reopens" it: puts it into the
 * phase `reverting`, in which hosts return to the old version. This makes a disabled version valid again, so it is
 * refused if that version may have leaked, or no longer exists.
 */
import { disabledBy } from '../../auth-methods/disabling.ts';
import { RollcallError } from '../../errors.ts';
import { citeCommand } from '../../remedies/fix.ts';
import type { CredentialKind } from '../../secret-kinds/capabilities.ts';
import { expiryMsOf } from '../../secret-kinds/change-declaration.ts';
import type { Participant } from '../model/participant.ts';
import type { Rotation } from '../model/phases.ts';
import { isEnabled, type TokenVersion } from '../versions/disabled-versions.ts';

/** A reason why an unauthorized party may know the versions of a secret up to `upTo`. */
export type Exposure = { readonly upTo: number } & (
  | { readonly cause: 'leak' | 'lost_history' }
  | { readonly cause: 'eviction'; readonly host: string }
);

export interface ReopenFacts {
  readonly kind: CredentialKind;
  readonly hasIssuer: boolean;
  /** The id of the secret's newest rotation or rehearsal. */
  readonly newestId: string;
  readonly versions: readonly TokenVersion[];
  /** The trust record shows that the old version was destroyed, although the database has it. */
  readonly isOldDestroyed: boolean;
  /** The declared expiry of the old version, if a vendor has issued it. */
  readonly oldExpires: string | undefined;
  /** A check or an operator has shown that the old version is revoked in the system that issued it. */
  readonly isOldRevoked: boolean;
  readonly exposures: readonly Exposure[];
}

/**
 * Returns the error that forbids a rollback of this finished rotation, or `undefined` if the rollback is allowed:
 * - `no_rollback`: the rotation was of the master key, the authority or an auth method, had a deadline or an issuer, or
 *   is not the latest.
 * - `version_leaked` or `version_exposed`: the old version may have leaked, or an evicted host knows it.
 * - `version_destroyed` or `version_revoked`: the old version can no longer work.
 * - `version_enabled`: another disabled version is temporarily enabled.
 */
export function whyNotReopen(rotation: Rotation, facts: ReopenFacts, nowMs: number): RollcallError | undefined {
  return (
    findOwnCredentialRefusal(rotation, facts) ??
    findExposureRefusal(rotation, facts) ??
    findVersionRefusal(rotation, facts, nowMs) ??
    findRotationRefusal(rotation, facts, nowMs)
  );
}

function noRollback(because: string, hint: string): RollcallError {
  return new RollcallError('no_rollback', { phase: 'done', because, hint });
}

/** Refuses a rollback for Rollcall's own credentials: the master key, the certificate authority and auth methods. */
function findOwnCredentialRefusal({ secret }: Rotation, { kind }: ReopenFacts): RollcallError | undefined {
  if (kind === 'master_key')
    return noRollback(
      'master_key',
      'Hosts never return to an older master key. A host that missed the rotation recovers when it reconnects, and `rollcall status` lists the hosts whose recovery needs approval.',
    );
  if (kind === 'authority')
    return noRollback(
      'authority',
      'Hosts no longer trust the old authority. Give the current roots to whatever rejects the new certificates: `rollcall authority bundle`.',
    );
  if (kind !== 'auth_method') return undefined;
  const allow = citeCommand('auth-method allow', disabledBy({ secret }), '--reason', 'TEXT');
  return noRollback('auth_method', `Allow the auth method again instead: ${allow}.`);
}

function findExposureRefusal({ secret, from, reason }: Rotation, facts: ReopenFacts): RollcallError | undefined {
  const exposure = facts.exposures.find(({ upTo }) => upTo >= from);
  if (exposure === undefined && reason !== 'leak') return undefined;
  const hint = `Give the current version to the program that lacks it, or connect that program. ${citeCommand('secret show', secret)} lists refused callers.`;
  if (reason !== 'leak' && exposure?.cause === 'eviction')
    return new RollcallError('version_exposed', { version: from, host: exposure.host, hint });
  const isUnknown = reason !== 'leak' && exposure?.cause === 'lost_history';
  const doubt = isUnknown
    ? 'Part of the history of this secret was lost in a restore, so the hub cannot rule out a leak. '
    : '';
  return new RollcallError('version_leaked', { version: from, hint: doubt + hint });
}

function findVersionRefusal({ secret, from }: Rotation, facts: ReopenFacts, nowMs: number): RollcallError | undefined {
  const { versions, isOldDestroyed, oldExpires, hasIssuer, kind } = facts;
  const state = versions.find(({ version }) => version === from)?.state ?? 'destroyed';
  if (state === 'destroyed' || isOldDestroyed) return new RollcallError('version_destroyed', { version: from });
  const hasExpired = (expiryMsOf(oldExpires ?? 'unknown') ?? Number.POSITIVE_INFINITY) <= nowMs;
  // With an issuer, the rotation has finished only because the operator revoked the old version.
  const wasRevokedByHand = facts.isOldRevoked || (hasIssuer && kind === 'issued_by_hand');
  if (!hasExpired && !wasRevokedByHand) return undefined;
  const hint = `Version ${from} has ${hasExpired ? 'expired' : 'been revoked'} in the system that issued it. Create another value there, and rotate to it: see ${citeCommand('rotation plan', secret)}.`;
  return new RollcallError('version_revoked', { version: from, hint });
}

function findRotationRefusal(rotation: Rotation, facts: ReopenFacts, nowMs: number): RollcallError | undefined {
  const { id, secret, from, to, terms } = rotation;
  const { versions, newestId, hasIssuer } = facts;
  const enable = citeCommand('secret enable', secret, '--version', String(from), '--for', '1d');
  const instead = `To accept version ${from} again while you fix the programs that need it, run ${enable}.`;
  // An operator who learns of a leak during a rotation gives that rotation a deadline.
  if (terms.deadlineMs !== null)
    return noRollback('deadline', `The rotation had a deadline, so version ${from} may have leaked. ${instead}`);
  if (hasIssuer) return noRollback('issuer', `The issuer has disabled the old credential. ${instead}`);
  const isCurrent = versions.some(({ version, state }) => version === to && state === 'current');
  if (newestId !== id || !isCurrent)
    return noRollback('not_latest', `Another rotation or a rehearsal has followed this one. ${instead}`);
  const other = versions.find((one) => one.version !== from && isEnabled(one, nowMs));
  return other && new RollcallError('version_enabled', { version: other.version });
}

/**
 * Returns the rotation at the start of its rollback. It does not check `whyNotReopen`.
 *
 * A host's exclusion is lifted if the host has since switched to the new version, because its programs must then accept
 * the old version again too. For an encryption key (`locksData`), all exclusions are lifted, because the operator has
 * not agreed to lose the data that those hosts have written since.
 */
export function decideReopen(
  rotation: Rotation,
  { locksData }: { readonly locksData: boolean },
  participants: readonly Participant[],
  nowMs: number,
): Rotation {
  const hasCaughtUp = ({ provenVersion, tokenFiles }: Participant): boolean =>
    provenVersion === rotation.to && tokenFiles?.every(({ isReloaded }) => isReloaded) === true;
  const caughtUp = new Set(participants.filter((one) => one.kind === 'host' && hasCaughtUp(one)).map(({ id }) => id));
  const excluded = locksData ? [] : rotation.excluded.filter((id) => !caughtUp.has(id));
  return reopen(rotation, excluded, nowMs);
}

/** Returns the rotation in `reverting`, with these exclusions. */
export function reopen(rotation: Rotation, excluded: readonly string[], nowMs: number): Rotation {
  return { ...rotation, phase: 'reverting', phaseStartedAtMs: nowMs, pausedBecause: null, excluded };
}
