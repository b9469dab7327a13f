/** The routes for releases: operators manage them, and hosts download them. */
import { RollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import { routes } from '@rollcall/protocol';
import type { FastifyInstance, FastifyRequest } from 'fastify';
import type { OperatorRegister } from '../../access/operators/register-operator.ts';
import { tooMany } from '../../http/anonymous-limit.ts';
import { createRateLimit } from '../../http/rate-limit.ts';
import { register } from '../../http/register.ts';
import type { Using } from '../../hub.ts';
import { authenticateAndNote } from '../../secrets/evidence/record-uses.ts';
import {
  downloadRelease,
  removeRelease,
  showReleases,
  startRollout,
  stopRollout,
  uploadRelease,
} from './manage-releases.ts';

export function registerReleaseRoutes(on: OperatorRegister, hub: Using<'releases'>): void {
  on(routes.releaseStatus, () => showReleases(hub));
  on(routes.uploadRelease, async ({ body, actor }) => ({ isComplete: await uploadRelease(hub, body, actor) }));
  on(routes.removeRelease, async ({ name, actor }) => ({ removed: await removeRelease(hub, name, actor) }));
  on(routes.startRollout, async ({ body, actor }) => ({ rollout: await startRollout(hub, body, actor) }));
  on(routes.stopRollout, async ({ actor }) => ({ rollout: await stopRollout(hub, actor) }));
}

export function registerReleaseDownload(app: FastifyInstance, hub: Using<'releases' | 'evidence'>): void {
  const perSecond = limits.releasePiecesPerSecond;
  const limit = createRateLimit({ perSecond, burst: perSecond }, limits.rateLimitedKeys);
  const hosts = new WeakMap<FastifyRequest, string>();
  const onRequest = async (request: FastifyRequest) => {
    const sender = await authenticateAndNote(hub, request.raw, routes.downloadRelease.path);
    if (sender.authMethod === 'shared-token') throw new RollcallError('unauthenticated');
    const waitMs = limit.take(sender.entry.id, hub.clock.monotonic());
    if (waitMs > 0) throw tooMany(waitMs);
    hosts.set(request, sender.entry.id);
  };
  register(
    app,
    routes.downloadRelease,
    ({ request, query }) => downloadRelease(hub, hosts.get(request) as string, query, Number(query.offset)),
    { onRequest },
  );
}
