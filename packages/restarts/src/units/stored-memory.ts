/** Reads the stored memory of a unit, in today's form or in that of release 0.6.0. */
import type { Activity } from '../engine/observation.ts';
import { type Baseline, type Failure, IDLE, resume, type Step } from '../engine/state.ts';
import type { ByFile, Stamps, UnitMemory, UnitState, UnitTrait } from './unit-memory.ts';

/** Release 0.6.0 stored these fields instead of `state` and `traits`. */
interface Released {
  readonly restart?: ReleasedRestart | undefined;
  readonly failure?: ReleasedFailure | undefined;
  readonly hasDaemon?: boolean;
  readonly ignoresReload?: boolean;
  readonly needsClosedPort?: boolean;
}

interface ReleasedBaseline {
  readonly activity: Activity;
  readonly holdings: ByFile<number>;
}

interface ReleasedRestart {
  readonly from: string;
  readonly to?: string;
  readonly before: ReleasedBaseline;
  readonly isWayBack: boolean;
  readonly reloads?: Stamps;
  readonly isAfterBoot?: boolean;
  readonly askedAtMs: number;
}

interface ReleasedFailure extends Pick<Failure, 'cause' | 'target' | 'count' | 'retryAtMs'> {
  readonly before: ReleasedBaseline;
  readonly isReturning: boolean;
  readonly isDown: boolean;
  readonly isOfReload?: boolean;
  readonly closesPort?: boolean;
}

export type StoredMemory = Omit<UnitMemory, 'state' | 'traits'> &
  Partial<Pick<UnitMemory, 'state' | 'traits'>> &
  Released;

/** Returns the memory with which a new agent process continues. */
export function resumeUnit(stored: StoredMemory, isSameBoot: boolean, nowMs: number): UnitMemory {
  const { restart, failure, hasDaemon, ignoresReload, needsClosedPort, state = IDLE, traits = [], ...rest } = stored;
  const flags: Partial<Record<UnitTrait, boolean | undefined>> = { hasDaemon, ignoresReload, needsClosedPort };
  const releasedTraits = (Object.keys(flags) as UnitTrait[]).filter((trait) => flags[trait]);
  return {
    ...rest,
    // An agent of 0.6.0 leaves `state` as it is, so its own fields are newer after a downgrade.
    state: resume(convertState(restart, failure, rest.seen) ?? state, isSameBoot ? 'crash' : 'boot', nowMs),
    traits: [...new Set([...traits, ...releasedTraits])],
    renewedAtMs: undefined,
    repairRestartsAtMs: undefined,
  };
}

function convertState(
  restart: ReleasedRestart | undefined,
  released: ReleasedFailure | undefined,
  seen: Stamps,
): UnitState | undefined {
  const before = restart?.before ?? released?.before;
  if (before === undefined) return undefined;
  const baseline = convertBaseline(before);
  const failure = released && convertFailure(released);
  if (restart !== undefined) {
    const step = convertStep(restart, failure !== undefined, seen);
    const method = restart.reloads ? 'reload' : 'restart';
    if (restart.isWayBack && failure) return { name: 'rollingBack', step, attempt: { baseline, method, failure } };
    return { ...step, attempt: { baseline, method, failure } };
  }
  if (failure === undefined) return undefined;
  if (!released?.isReturning) return { name: 'failed', baseline, failure };
  const attempt = { baseline, failure, method: failure.of === 'reload' ? 'reload' : 'restart' } as const;
  return { name: 'rollingBack', step: { name: 'holding', program: 'serving' }, attempt };
}

function convertStep(
  { from, to, reloads, askedAtMs, isAfterBoot }: ReleasedRestart,
  isRetry: boolean,
  seen: Stamps,
): Step<Stamps> {
  const requested = { from, askedAtMs, interruptedBy: isAfterBoot ? 'boot' : undefined } as const;
  if (reloads !== undefined && !isAfterBoot) return { name: 'reloading', written: reloads, ...requested };
  if (to !== undefined) return { name: 'verifying', written: seen, to, ...requested };
  return { name: 'restarting', written: seen, request: isRetry ? 'restart' : 'try-restart', ...requested };
}

function convertBaseline({ activity, holdings }: ReleasedBaseline): Baseline<Stamps> {
  const versions = Object.entries(holdings).map(([name, holding]) => [name, { holding }] as const);
  return { activity, versions: Object.fromEntries(versions) };
}

function convertFailure({ cause, target, count, retryAtMs, isDown, isOfReload, closesPort }: ReleasedFailure): Failure {
  const of = closesPort ? 'heldPort' : isOfReload ? 'reload' : 'restart';
  return { of, cause, target, count, retryAtMs, program: isDown ? 'down' : 'running' };
}
