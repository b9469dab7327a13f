/** The state of a rotation, for the Events of adopted Secrets. */
import type { Progress } from '@rollcall/core/internal/adoption';
import { findAttention, isRunning, judgePhase, type Rotation } from '@rollcall/core/rotation';
import type { Using } from '../../hub.ts';
import { rotatorOf } from '../rotate/rotator-of.ts';
import { toBlockerRow } from '../rotate/show-rotation.ts';

type Deps = Using<'evidence' | 'replicas'>;

/** Shorter than the life of an Event, whose name keeps a restarted agent from repeating it. */
const END_SHOWN_MS = 1_800_000;

/** A view visits every host of the secret, so it is kept for one heartbeat interval. */
const views = new WeakMap<Rotation, { readonly atMs: number; readonly progress: Promise<Progress> }>();

export async function readProgress(hub: Deps, secret: string): Promise<Progress | undefined> {
  const rotation = hub.secrets.rotation(secret);
  if (rotation === undefined) return undefined;
  if (!isRunning(rotation))
    return hub.clock.now() - rotation.phaseStartedAtMs < END_SHOWN_MS ? { rotation } : undefined;
  const last = views.get(rotation);
  const atMs = hub.clock.monotonic();
  if (last !== undefined && atMs - last.atMs < hub.settings.heartbeatMs) return last.progress;
  const progress = judge(hub, rotation);
  views.set(rotation, { atMs, progress });
  return progress;
}

async function judge(hub: Deps, rotation: Rotation): Promise<Progress> {
  const rotator = rotatorOf(rotation.secret);
  const view = await rotator.view(hub, hub.db, rotation);
  const attention = findAttention(view, rotator.continuesAutomatically(view));
  if (attention === null) return { rotation };
  // A service fails its probes until its pods have the new content.
  const updating = new Set(judgePhase(view).waiting.map(({ who, tokenFile = '' }) => `${who}/${tokenFile}`));
  const holding = attention.items
    .filter(({ who }) => !updating.has(who))
    .map((item) => toBlockerRow({ sinceMs: 0, ...item }));
  return holding.length > 0 || attention.reason === 'ready' ? { rotation, holding } : { rotation };
}
