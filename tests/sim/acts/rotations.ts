/** Short names for the hub's operations on rotations. */
import { isRollcallError } from '@rollcall/core/errors';
import { startRotation } from '@rollcall/hub/parts';

export {
  advanceRotation as advance,
  excludeRotation as exclude,
  pauseRotation as pause,
  resumeRotation as resume,
  rollBackRotation as rollBack,
  setDeadline,
  startRotation as start,
} from '@rollcall/hub/parts';

type Start = Parameters<typeof startRotation>;

/** If the hub refuses because some hosts cannot follow, starts again without them. */
export function startExcludingStranded(
  hub: Start[0],
  input: Omit<Start[1], 'exclude'>,
  actor: Start[2],
): ReturnType<typeof startRotation> {
  return startRotation(hub, { ...input, exclude: [] }, actor).catch((error: unknown) => {
    if (!isRollcallError(error, 'would_strand')) throw error;
    return startRotation(hub, { ...input, exclude: error.details['hosts'] as string[] }, actor);
  });
}
