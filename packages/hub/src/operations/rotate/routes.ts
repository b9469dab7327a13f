/** The routes for rotations. */

import { isRollcallError } from '@rollcall/core/errors';
import { parseInstant } from '@rollcall/core/time';
import { routes, type StartRotationBody } from '@rollcall/protocol';
import type { OperatorRegister } from '../../access/operators/register-operator.ts';
import type { Actor } from '../../audit/audit.ts';
import { describeWithoutMessage } from '../../http/errors.ts';
import type { Using } from '../../hub.ts';
import { awaitAdoption } from '../../secrets/adoption/await-adoption.ts';
import { retireRotation } from '../../secrets/master-key/retire.ts';
import { awaitCheck, awaitValue } from '../issued-login/steps/await-issuer.ts';
import { showAccessToSecret } from '../show-access/open-access.ts';
import { acceptUnverified } from './accept-unverified.ts';
import { excludeRotation, pauseRotation, resumeRotation, setDeadline } from './change-rotation.ts';
import { planRotation, showStop } from './plan.ts';
import { retireDependents } from './retire-dependents.ts';
import { advanceRotation, rollBackRotation, startRotation, stepRotation } from './rotation.ts';
import { listRotationsWithResults, showRotation } from './show-rotation.ts';

export function registerRotationRoutes(
  on: OperatorRegister,
  hub: Using<'evidence' | 'keys' | 'replicas' | 'wakeups'>,
): void {
  on(routes.planRotation, async ({ name, query }) => {
    await awaitCheck(hub, name);
    return planRotation(hub, name, query.batch === undefined ? undefined : Math.max(1, Number(query.batch)));
  });
  on(routes.acceptUnverified, async ({ name, body, actor }) => {
    await acceptUnverified(hub, name, body, actor);
    return planRotation(hub, name);
  });
  on(routes.retireDependents, ({ name, body, actor }) => retireDependents(hub, name, body, actor));
  on(routes.listRotations, async () => ({ rotations: await listRotationsWithResults(hub) }));
  on(routes.showRotation, async ({ name, query }) =>
    showRotation(hub, name, Number(query.perKind ?? Number.POSITIVE_INFINITY)),
  );
  const start = async (body: StartRotationBody, actor: Actor, value?: string, expires?: string) => {
    const { reason = 'planned', exclude = [], deadline, ...rest } = body;
    const deadlineMs = deadline === undefined ? null : parseInstant(deadline);
    const input = { ...rest, reason, exclude, deadlineMs, value, expires };
    if (reason !== 'leak') await awaitAdoption(hub, body.secret);
    const { id, supersedes, lacksValue } = await startRotation(hub, input, actor);
    if (lacksValue) await awaitValue(hub, body.secret, id);
    // The first phase often ends at once, and the response shows the next one. If this fails, the rotation job repeats it.
    await stepRotation(hub, body.secret).catch((error: unknown) => {
      const cause = isRollcallError(error) ? { code: error.code } : { error: describeWithoutMessage(error) };
      hub.log.warn('the first step of a rotation failed; the hub retries', { job: 'rotation', ...cause });
    });
    const access = reason === 'leak' && (await showAccessToSecret(hub, body.secret));
    const status = { ...access, ...(await showRotation(hub, id)), ...(await showStop(hub, body.secret)) };
    return supersedes === null ? status : { ...status, superseded: supersedes };
  };
  on(routes.startRotation, ({ body, actor }) => start(body, actor));
  on(routes.addVersion, ({ name, body, actor }) => start({ ...body, secret: name }, actor, body.value, body.expires));

  const show = (name: string, change: Promise<unknown>) => change.then(() => showRotation(hub, name));
  on(routes.advanceRotation, async ({ name, body, actor }) => show(name, advanceRotation(hub, name, body.from, actor)));
  on(routes.rollBackRotation, async ({ name, body, actor }) =>
    show(name, rollBackRotation(hub, name, body.reason, actor, body)),
  );
  on(routes.pauseRotation, async ({ name, body, actor }) => show(name, pauseRotation(hub, name, body.reason, actor)));
  on(routes.resumeRotation, async ({ name, actor }) => show(name, resumeRotation(hub, name, actor)));
  on(routes.excludeRotation, async ({ name, body, actor }) => show(name, excludeRotation(hub, name, body, actor)));
  on(routes.setDeadline, async ({ name, body, actor }) =>
    show(name, setDeadline(hub, name, { untilMs: parseInstant(body.until), exclude: body.exclude }, actor)),
  );
  on(routes.retireRotation, async ({ name, body, actor }) => show(name, retireRotation(hub, name, body, actor)));
}
