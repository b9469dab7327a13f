/** An independent table of what verifiers accept and callers send in each phase of a token rotation. */
import { isOver, type RotationRow, type StoreSnapshot, type TokenVersionRow } from './machines/store-snapshot.ts';

type Side = 'old' | 'new';

interface Row {
  readonly accepts: readonly Side[];
  readonly sends: readonly Side[];
}

const phases: Readonly<Record<string, Row>> = {
  planned: { accepts: ['old'], sends: ['old'] },
  accept: { accepts: ['old', 'new'], sends: ['old'] },
  switch: { accepts: ['old', 'new'], sends: ['old', 'new'] },
  observe: { accepts: ['old', 'new'], sends: ['new'] },
  disable: { accepts: ['new'], sends: ['new'] },
  reverting: { accepts: ['old', 'new'], sends: ['old'] },
  withdrawing: { accepts: ['old'], sends: ['old'] },
};

export interface ReferenceSets {
  readonly accepts: readonly number[];
  readonly sends: readonly number[];
}

/** The disabled version that an operator has enabled again, even if that has expired. */
export function enabledOf({ tokenVersions }: StoreSnapshot, secret: string): TokenVersionRow | undefined {
  return [...tokenVersions.values()].find((row) => row.secret === secret && row.enabled_until !== null);
}

/** `hasEnded`: the deadline of the old version has passed. */
export function referenceSets(snapshot: StoreSnapshot, secret: string, hasEnded: boolean): ReferenceSets {
  const rotation = runningOf(snapshot, secret);
  if (rotation === undefined) {
    const current = [snapshot.currentTokens.get(secret) ?? 0];
    const enabled = enabledOf(snapshot, secret);
    return { accepts: hasEnded || enabled === undefined ? current : [...current, enabled.version], sends: current };
  }
  const { from_version, to_version, phase } = rotation;
  if (hasEnded) return { accepts: [to_version], sends: [to_version] };
  // Callers stay on the new version of a finished rotation until verifiers accept the old one again.
  const isReenabling = phase === 'reverting' && snapshot.currentTokens.get(secret) === to_version;
  const { accepts, sends } = phases[isReenabling ? 'observe' : phase] as Row;
  const numbers = (sides: readonly Side[]) => sides.map((side) => (side === 'old' ? from_version : to_version));
  // Callers may still send the version of a superseded rotation.
  const handedOver = phase === 'planned' ? (enabledOf(snapshot, secret)?.version ?? []) : [];
  return { accepts: numbers(accepts).concat(handedOver), sends: numbers(sends) };
}

export function runningOf(snapshot: StoreSnapshot, secret: string): RotationRow | undefined {
  const newest = snapshot.tokenRotations.get(secret);
  return newest === undefined || isOver(newest) ? undefined : newest;
}

/** Returns the step of the cutover of the secret's running rotation, if that has one. */
export function cutoverStepOf(snapshot: StoreSnapshot, secret: string): string | undefined {
  const cutover = snapshot.cutovers.get(secret);
  return cutover?.rotation === runningOf(snapshot, secret)?.id ? cutover?.step.name : undefined;
}

/** Which version is retiring, and which one stays. */
export function sidesOf({ phase, from_version, to_version }: RotationRow): {
  readonly goes: number;
  readonly stays: number;
} {
  const isBack = phase === 'reverting' || phase === 'withdrawing' || phase === 'rolled_back';
  return isBack ? { goes: to_version, stays: from_version } : { goes: from_version, stays: to_version };
}

/** The rotation of this secret, if it had disabled its old version before this commit, and is now being rolled back. */
export function reopenedIn(before: StoreSnapshot, after: StoreSnapshot, secret: string): RotationRow | undefined {
  const was = before.tokenRotations.get(secret);
  const is = after.tokenRotations.get(secret);
  const hadDisabled = was?.phase === 'done' || was?.phase === 'disable';
  return hadDisabled && is?.id === was.id && sidesOf(is).stays === is.from_version ? is : undefined;
}
