/** Leads a run through the cues of its script. */
import { step } from '../run.ts';
import type { World } from '../world.ts';
import type { Cue, Script } from './script.ts';

/** How long a cue waits for its goal, in heartbeats. */
const PATIENCE = 30;
/** Each pause between two acts is longer by this factor, so that a cue that misses its goal stays cheap. */
const SLOWDOWN = 1.06;

/** Begins the event that names a missed cue. */
export const GAVE_UP = 'the script gave up at';

/**
 * Returns after the last cue, or after the first one that misses its goal. A miss is no violation, because the seed's faults
 * may be the cause. The run continues with all its checks, and the batch notices the missing events.
 */
export async function playCues<Stage>(world: World, { cues = [] }: Script<Stage>, stage: Stage): Promise<void> {
  for (const [index, cue] of cues.entries()) {
    const name = `cue ${index + 1}${typeof cue.until === 'string' ? ` (${cue.until})` : ''}`;
    world.record(`script: ${name}`);
    if (await playCue(world, cue, stage)) continue;
    world.record('script: gives up');
    world.coverage.note(`${GAVE_UP} ${name}`);
    return;
  }
}

async function playCue<Stage>(world: World, cue: Cue<Stage>, stage: Stage): Promise<boolean> {
  const { until, act, when = (): boolean => true, everyMs = 1_000 } = cue;
  const { scheduler, coverage, knobs } = world;
  const giveUpAtMs = scheduler.nowMs + PATIENCE * knobs.heartbeatMs;
  let actAtMs = scheduler.nowMs;
  let pauseMs = everyMs;
  while (!(typeof until === 'string' ? coverage.counts.has(until) : until?.(stage))) {
    if (scheduler.nowMs >= giveUpAtMs) return false;
    if (scheduler.nowMs >= actAtMs && when(stage)) {
      act?.(stage);
      if (until === undefined) break;
      actAtMs = scheduler.nowMs + pauseMs;
      pauseMs *= SLOWDOWN;
    } else await step(world, actAtMs > scheduler.nowMs ? actAtMs : giveUpAtMs);
  }
  return true;
}
