/**
 * A script makes a run of a scenario contain rare events. It fixes some settings and choices, and leads the run through its cues.
 * The seed still chooses everything else, such as the interleaving, lost messages and the faults that follow the last cue.
 */
import type { Knobs } from '../knobs.ts';
import type { Choices } from './choices.ts';

/** `Stage` is what the cues of a scenario act on, such as its `World`. */
export interface Script<Stage = never> {
  readonly name: string;
  readonly knobs?: Partial<Knobs>;
  readonly choices?: Choices;
  readonly cues?: readonly Cue<Stage>[];
  /** Events that the script brings about without a cue that waits for them. */
  readonly events?: readonly string[];
}

/** Repeats `act` until a goal is reached. A cue without an act only waits, and one without a goal acts once. */
export interface Cue<Stage> {
  /** An event that has occurred in the run, or a condition. */
  readonly until?: string | ((stage: Stage) => boolean);
  readonly act?: (stage: Stage) => void;
  /** The act waits for this condition. */
  readonly when?: (stage: Stage) => boolean;
  /** The pause after the first act, one second by default. Later pauses grow. */
  readonly everyMs?: number;
}

/** Leaves every choice to the seed. */
export const NO_SCRIPT: Script<unknown> = { name: 'none' };

/** The events that a batch expects of the script. */
export function eventsOf({ cues = [], events = [] }: Script): readonly string[] {
  return [...cues.flatMap(({ until }) => (typeof until === 'string' ? [until] : [])), ...events];
}

export function withScript(drawn: Knobs, { knobs, choices = {} }: Script): Knobs {
  return { ...drawn, ...knobs, choices };
}

/** For a cue that picks one act of a weighted list. Without `wanted`, every act keeps its weight. */
export function isWanted(name: string, wanted: string | undefined): boolean {
  return name === (wanted ?? name);
}
