/** Reads a unit's ports and the cause of its exit, but only when a decision depends on them, because both are expensive. */
import {
  type Activity,
  type Ending,
  hasProcess,
  type ProgramObservation,
  type RestartState,
  requestedOf,
} from '@rollcall/restarts/internal/engine';
import type { UnitFacts, UnitMemory } from '@rollcall/restarts/internal/units';

export interface DetailReader {
  readActivity(): Promise<Activity>;
  /** `run` is the invocation that has exited. */
  readEnding(run: string | undefined): Promise<Ending>;
}

/** What the owner of a restart knows and intends, beyond the engine's state. */
export interface Interest {
  /** A restart may begin at this observation, and then needs its baseline. */
  readonly mayRestart: boolean;
  readonly memory?: Pick<UnitMemory, 'run' | 'isCrashed'> | undefined;
  /** The state is that of another unit, to which this one is tied. */
  readonly isTied?: boolean;
}

/** Resolves to the details that the engine or its owner needs in this state. */
export async function readDetails(
  reader: DetailReader,
  facts: UnitFacts,
  state: RestartState<unknown>,
  { mayRestart, memory, isTied }: Interest,
): Promise<Pick<ProgramObservation, 'activity' | 'ending'>> {
  const isIdle = state.name === 'idle';
  const requested = requestedOf(state);
  const newRun = requested?.name === 'verifying' && !isTied ? requested.to : undefined;
  const needsActivity = hasProcess(facts) && (mayRestart || !isIdle || (facts.remainsActive && !isTied));
  const isExitExplained = isIdle && memory?.run === undefined && memory?.isCrashed !== undefined;
  const needsEnding = hasProcess(facts)
    ? requested !== undefined && facts.hasCrashed
    : !facts.isJob && !isExitExplained;
  return {
    activity: needsActivity ? await reader.readActivity() : undefined,
    ending: needsEnding ? await reader.readEnding(newRun ?? memory?.run?.invocation) : undefined,
  };
}
