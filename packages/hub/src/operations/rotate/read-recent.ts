/** Keeps monitoring from judging every host of every waiting rotation again and again. No step may depend on it. */
import { keepReadingMs } from '@rollcall/core/internal/samples';
import type { Rotation } from '@rollcall/core/rotation';
import type { Using } from '../../hub.ts';
import type { ObservedRotation } from '../../secrets/rotation/rotator.ts';

type Deps = Using<'evidence' | 'replicas'>;

interface Reader<View, Summary> {
  /** Readers with the same name share their results. */
  readonly name: string;
  readonly rotator: { view(hub: Deps, db: Deps['db'], rotation: Rotation): Promise<View> };
  /** Only its result stays in memory. */
  readonly summarize: (view: View) => Summary;
}

/** A small fleet always gets a new summary. So does a large one after a change of the rotation, or any by an operator. */
export async function readRecent<View extends ObservedRotation, Summary>(
  hub: Deps,
  rotation: Rotation,
  { name, rotator, summarize }: Reader<View, Summary>,
): Promise<Summary> {
  const compute = async (): Promise<{ summary: Summary; keptMs: number }> => {
    const view = await rotator.view(hub, hub.db, rotation);
    return { summary: summarize(view), keptMs: keepReadingMs(view, hub.clock.now(), hub.settings.heartbeatMs) };
  };
  const key = `${name} ${JSON.stringify(rotation)}`;
  return (await hub.reads.read(key, compute, { keptMs: ({ keptMs }) => keptMs })).summary;
}
