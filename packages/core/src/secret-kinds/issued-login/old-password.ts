/**
 * A login has one password, so the way back displaces the old one. The hub keeps its value. To enable it again, programs
 * move to the second login, and they return when the version is disabled.
 */
import { RollcallError } from '../../errors.ts';
import { stayingVersion } from '../../rotation/model/participant.ts';
import { isSecondPass } from '../../rotation/model/passes.ts';
import { isRunning, type Rotation } from '../../rotation/model/phases.ts';
import { isEnabled, type TokenVersion } from '../../rotation/versions/disabled-versions.ts';
import type { Detour, OldPasswords } from './detour.ts';
import { loginOf } from './login.ts';
import type { IssuerState } from './next-version.ts';

export type LoginVersion = TokenVersion & { readonly text: string | undefined };

export interface LoginFacts {
  readonly issuer: IssuerState;
  readonly newest: Rotation | undefined;
  readonly versions: readonly LoginVersion[];
  readonly epoch: number;
}

export function findDetour({ issuer, newest, epoch }: Omit<LoginFacts, 'versions'>): Detour | undefined {
  const detour = issuer.oldPasswords?.detour;
  // A leak can take over a rotation and keep its id.
  return detour?.epoch === epoch && detour.after === newest?.id && newest.reason !== 'leak' ? detour : undefined;
}

/** The detour whose version gets its password back once programs have left. */
export function findWaiting(facts: LoginFacts): (Detour & { readonly forMs: number }) | undefined {
  const detour = findDetour(facts);
  if (detour === undefined || detour.forMs === null) return undefined;
  if (detour.hasMoved && isRolledBack(facts.newest)) return undefined;
  const isKept = facts.versions.some(({ version, state }) => version === detour.version && state === 'disabled');
  return isKept ? { ...detour, forMs: detour.forMs } : undefined;
}

export function isRolledBack(rotation: Rotation | undefined): boolean {
  return rotation !== undefined && ['reverting', 'withdrawing', 'rolled_back'].includes(rotation.phase);
}

/** The version of a detour, while it waits or is enabled. */
export function findDetourVersion(facts: LoginFacts, nowMs: number): number | undefined {
  const version = findDetour(facts)?.version;
  const isOpen = facts.versions.some((one) => one.version === version && isEnabled(one, nowMs));
  return isOpen || findWaiting(facts) !== undefined ? version : undefined;
}

export function isDisplaced({ oldPasswords }: IssuerState, { version, state }: TokenVersion): boolean {
  return state === 'disabled' && oldPasswords?.displaced?.includes(version) === true;
}

export function hasOriginalLogin({ evidence }: IssuerState, { text }: LoginVersion): boolean {
  const system = (['postgres', 'mysql', 'redis'] as const).find((one) => one === evidence?.kind);
  if (system === undefined || text === undefined || evidence?.original === undefined) return false;
  return loginOf(text, system)?.user === evidence.original.login;
}

/** For a caller that was refused with the user of this version: the first password of that user that the hub keeps. */
export function findEarlierPassword({ issuer, versions }: LoginFacts, refused: number): number | undefined {
  const isOriginal = versions.some((one) => one.version === refused && hasOriginalLogin(issuer, one));
  if (!isOriginal) return undefined;
  return versions.find((one) => one.version < refused && isDisplaced(issuer, one))?.version;
}

/** Whether a detour has given the login of this version to another one, to which its refusals now count. */
export function hasLostLogin({ oldPasswords }: IssuerState, version: number): boolean {
  const { detour, displaced = [] } = oldPasswords ?? {};
  return detour?.forMs === null && detour.version !== version && displaced.includes(version);
}

/** What must happen to the disabled versions before the issuer creates the value of the newest rotation. */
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
 * `secret enable`: whether programs have, or are about to get, a newer password for the login of this version. Throws
 * `version_enabled` while another version waits.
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

export type DetourStep = 'move' | 'enable' | 'return' | 'forget';

export function findDetourStep(facts: LoginFacts, nowMs: number): DetourStep | undefined {
  const { issuer, newest, versions } = facts;
  const detour = findDetour(facts);
  const { evidence } = issuer;
  if (detour === undefined) return issuer.oldPasswords?.detour && 'forget';
  if (newest === undefined || isRunning(newest)) return undefined;
  if (evidence?.original === undefined || versions.some((one) => isEnabled(one, nowMs))) return undefined;
  // The issuer must first take back a password that it has set for a canceled rotation.
  const hasUndone = evidence.rotation === newest.id && evidence.phase === newest.phase && !evidence.problem;
  if (newest.lacksValue && !hasUndone) return undefined;
  const isWanted = findWaiting(facts) !== undefined;
  const isAway = versions.some((one) => one.version === stayingVersion(newest) && !hasOriginalLogin(issuer, one));
  if (!isAway) return isWanted && !detour.hasMoved ? 'move' : 'forget';
  if (isWanted) return 'enable';
  return evidence.original.returns ? 'return' : 'forget';
}

/** Gives the original login to this version, and takes it from the other disabled ones. */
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
