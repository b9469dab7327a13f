/**
 * The hub's rules for enabling an old password of a database login again with `rollcall secret enable`.
 *
 * A login has only one password. When the second pass of a rotation gives the original login a new password, the old
 * version is "displaced": it no longer exists in the database, but the hub keeps its value. Enabling it requires a
 * temporary move, which the code calls a detour:
 *
 * 1. `move`: a rotation moves programs to the second login.
 * 2. `enable`: the issuer (the agent component that manages the logins) gives the original login its old password.
 * 3. `return`: once that version is disabled again, another rotation moves programs back to the original login.
 */
import { RollcallError } from '../../errors.ts';
import { stayingVersion } from '../../rotation/model/participant.ts';
import { isSecondPass } from '../../rotation/model/passes.ts';
import { isRunning, type Rotation } from '../../rotation/model/phases.ts';
import { isEnabled, type TokenVersion } from '../../rotation/versions/disabled-versions.ts';
import type { Detour, OldPasswords } from './detour.ts';
import { loginOf } from './login.ts';
import type { IssuerState } from './next-version.ts';

/** A version with its value, or with `undefined` if the value is not available. */
export type LoginVersion = TokenVersion & { readonly text: string | undefined };

export interface LoginFacts {
  readonly issuer: IssuerState;
  /** The most recent rotation of the secret, whether or not it is running. */
  readonly newest: Rotation | undefined;
  readonly versions: readonly LoginVersion[];
  /** The hub's current epoch, which increases when the hub is restored from a backup. */
  readonly epoch: number;
}

/**
 * Returns the stored temporary move if it still applies, and otherwise `undefined`. A restore of the hub, a later
 * rotation or a leak cancels it.
 */
export function findDetour({ issuer, newest, epoch }: Omit<LoginFacts, 'versions'>): Detour | undefined {
  const detour = issuer.oldPasswords?.detour;
  // The response to a leak can take over a running rotation and keep its id, so the id alone is not enough.
  return detour?.epoch === epoch && detour.after === newest?.id && newest.reason !== 'leak' ? detour : undefined;
}

/**
 * Returns the temporary move if its version is still waiting to be enabled. Returns `undefined` if the version has been
 * enabled or destroyed, the request was canceled, or the rotation that moves programs away was rolled back.
 */
export function findWaiting(facts: LoginFacts): (Detour & { readonly forMs: number }) | undefined {
  const detour = findDetour(facts);
  if (detour === undefined || detour.forMs === null) return undefined;
  if (detour.hasMoved && isRolledBack(facts.newest)) return undefined;
  const isKept = facts.versions.some(({ version, state }) => version === detour.version && state === 'disabled');
  return isKept ? { ...detour, forMs: detour.forMs } : undefined;
}

/** Returns whether the rotation is rolling back or has been rolled back. */
export function isRolledBack(rotation: Rotation | undefined): boolean {
  return rotation !== undefined && ['reverting', 'withdrawing', 'rolled_back'].includes(rotation.phase);
}

/** Returns the version for which programs were moved, while it waits or is enabled, and otherwise `undefined`. */
export function findDetourVersion(facts: LoginFacts, nowMs: number): number | undefined {
  const version = findDetour(facts)?.version;
  const isOpen = facts.versions.some((one) => one.version === version && isEnabled(one, nowMs));
  return isOpen || findWaiting(facts) !== undefined ? version : undefined;
}

/** Returns whether a version is disabled and its login has been given to another version. */
export function isDisplaced({ oldPasswords }: IssuerState, { version, state }: TokenVersion): boolean {
  return state === 'disabled' && oldPasswords?.displaced?.includes(version) === true;
}

/**
 * Returns whether the user in a version is the original login that the issuer has reported. Returns `false` if that is
 * unknown, or if the issuer is not for PostgreSQL, MySQL or Redis.
 */
export function hasOriginalLogin({ evidence }: IssuerState, { text }: LoginVersion): boolean {
  const system = (['postgres', 'mysql', 'redis'] as const).find((one) => one === evidence?.kind);
  if (system === undefined || text === undefined || evidence?.original === undefined) return false;
  return loginOf(text, system)?.user === evidence.original.login;
}

/**
 * Returns the version that a refused caller may be using. `refused` is the version to which the issuer attributes the
 * refusal by its user name. If that user is the original login, the result is the first displaced version that is older
 * than `refused`. Otherwise it is `undefined`.
 */
export function findEarlierPassword({ issuer, versions }: LoginFacts, refused: number): number | undefined {
  const isOriginal = versions.some((one) => one.version === refused && hasOriginalLogin(issuer, one));
  if (!isOriginal) return undefined;
  return versions.find((one) => one.version < refused && isDisplaced(issuer, one))?.version;
}

/**
 * Returns whether a temporary move has given the login of this version to another version. Refusals of that login then
 * count for the other version.
 */
export function hasLostLogin({ oldPasswords }: IssuerState, version: number): boolean {
  const { detour, displaced = [] } = oldPasswords ?? {};
  return detour?.forMs === null && detour.version !== version && displaced.includes(version);
}

/**
 * Returns which disabled versions to destroy and which to displace before the issuer creates the value for the newest
 * rotation. In a second pass or a temporary move, the versions with the original login are displaced or stay so, and
 * the hub keeps their values. All other disabled versions are destroyed.
 */
export function planRoom<Version extends LoginVersion>(
  facts: LoginFacts & { readonly versions: readonly Version[] },
): { readonly destroy: readonly Version[]; readonly displace: readonly Version[] } {
  const { issuer, newest } = facts;
  const keepsOld = newest !== undefined && (isSecondPass(newest) || findDetour(facts) !== undefined);
  const isKept = (one: Version): boolean => keepsOld && (isDisplaced(issuer, one) || hasOriginalLogin(issuer, one));
  const disabled = (facts.versions as readonly Version[]).filter(({ state }) => state === 'disabled');
  return {
    destroy: disabled.filter((one) => !isKept(one)),
    displace: disabled.filter((one) => isKept(one) && !isDisplaced(issuer, one)),
  };
}

/**
 * Returns whether `secret enable` needs a temporary move for the version `wanted`, because programs use, or are about
 * to receive, a newer password for its login. Throws `version_enabled` while another version waits to be enabled.
 */
export function needsDetour(facts: LoginFacts, wanted: number): boolean {
  const { issuer, newest } = facts;
  const waiting = findWaiting(facts);
  if (waiting !== undefined && waiting.version !== wanted)
    throw new RollcallError('version_enabled', { version: waiting.version });
  const version = facts.versions.find((one) => one.version === wanted);
  if (newest === undefined || version === undefined) return false;
  if (!isRunning(newest)) return waiting !== undefined || isDisplaced(issuer, version);
  const isPass = isSecondPass(newest) || findDetour(facts) !== undefined;
  return isPass && (isDisplaced(issuer, version) || hasOriginalLogin(issuer, version));
}

/** The steps in the file comment, and `forget`, which deletes the record of the temporary move. */
export type DetourStep = 'move' | 'enable' | 'return' | 'forget';

/**
 * Returns the step of the temporary move that the hub should take now, or `undefined` if there is none. No step is
 * taken while a rotation is running or a version is enabled, except that a canceled move is forgotten.
 */
export function findDetourStep(facts: LoginFacts, nowMs: number): DetourStep | undefined {
  const { issuer, newest, versions } = facts;
  const detour = findDetour(facts);
  const { evidence } = issuer;
  if (detour === undefined) return issuer.oldPasswords?.detour && 'forget';
  if (newest === undefined || isRunning(newest)) return undefined;
  if (evidence?.original === undefined || versions.some((one) => isEnabled(one, nowMs))) return undefined;
  // The issuer must first undo a password change that it has made for a canceled rotation.
  const hasUndone = evidence.rotation === newest.id && evidence.phase === newest.phase && !evidence.problem;
  if (newest.lacksValue && !hasUndone) return undefined;
  const isWanted = findWaiting(facts) !== undefined;
  const isAway = versions.some((one) => one.version === stayingVersion(newest) && !hasOriginalLogin(issuer, one));
  if (!isAway) return isWanted && !detour.hasMoved ? 'move' : 'forget';
  if (isWanted) return 'enable';
  return evidence.original.returns ? 'return' : 'forget';
}

/**
 * Returns the state to store for the step `enable`. The version of the temporary move is no longer displaced or
 * waiting, and all other disabled versions with the original login become displaced.
 */
export function restorePassword({ issuer, versions }: LoginFacts, detour: Detour, nowMs: number): OldPasswords {
  const { displaced = [], restoredAtMs } = issuer.oldPasswords ?? {};
  const others = versions.filter(
    (one) =>
      one.state === 'disabled' &&
      one.version !== detour.version &&
      (isDisplaced(issuer, one) || hasOriginalLogin(issuer, one)),
  );
  return {
    displaced: others.map(({ version }) => version),
    restoredAtMs: { ...restoredAtMs, ...(displaced.includes(detour.version) && { [detour.version]: nowMs }) },
    detour: { ...detour, forMs: null },
  };
}
