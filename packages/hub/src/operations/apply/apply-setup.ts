/** `rollcall apply`: makes all changes of a fleet file in one transaction. */

import { RollcallError } from '@rollcall/core/errors';
import { digestRemovals, type FileProblem, type FleetFile, sectionOf } from '@rollcall/core/internal/fleet-file';
import type { AnswerOf, routes } from '@rollcall/protocol';
import type { ApplyBody } from '@rollcall/protocol/internal/fleet-file';
import { assertRole, type Operator } from '../../access/operators/operators.ts';
import { answerInScope } from '../../access/operators/scope.ts';
import type { Tx } from '../../database/schema.ts';
import type { Basics, Using } from '../../hub.ts';
import { commitChange } from '../../transactions/refresh.ts';
import { forgetSecret } from '../manage-secrets/delete-secret.ts';
import { showLikelyUse } from '../manage-secrets/show-declaration.ts';
import { makePlan, showPlan } from './plan-setup.ts';
import { assertNone, problemsOf } from './problems.ts';
import { listSteps, type Step } from './steps.ts';
import { keepDeclarations, listWaiting } from './waiting-secrets.ts';

/** Plans under the write lock, so the second of two requests sees what the first has done. */
export async function applySetup(
  hub: Using<'evidence' | 'wakeups'>,
  body: ApplyBody,
  actor: Operator,
): Promise<AnswerOf<typeof routes.applySetup>> {
  const values = new Map(
    body.values?.map(({ secret, value, variable, weak = false }) => [
      secret,
      { value, weak, ...(variable && { variable }) },
    ]),
  );
  const applied = await commitChange(hub, async (tx) => {
    const plan = await makePlan(hub, tx, body, actor);
    assertNone('fleet_file_invalid', plan.mistakes);
    const waiting = listWaiting(plan, values);
    const steps = listSteps({ hub, tx, actor, plan, values, waiting });
    const refusals = [
      ...plan.obstacles,
      ...plan.needsValue.filter((name) => !values.has(name)).map((name) => lacksValue(name, plan.wanted)),
    ];
    for (const step of steps)
      refusals.push(...(await problemsOf(step.path, () => assertAllowed(hub, tx, step, actor))));
    assertNone('apply_refused', refusals);
    const removals = digestRemovals(plan.changes);
    if (body.prune && removals !== undefined && removals !== body.removals) throw new RollcallError('apply_outdated');
    for (const { path, write } of steps) assertNone('apply_refused', await problemsOf(path, write));
    await keepDeclarations(hub, tx, plan, waiting, actor);
    return plan;
  });
  for (const { kind, action, name, value, waitsFor } of applied.changes) {
    if (kind === 'issuer') hub.wakeups.wake(value as string);
    if (kind === 'secret' && action === 'remove' && !waitsFor) await forgetSecret(hub, name);
  }
  hub.nudgeRotation();
  const secrets = new Set(applied.changes.filter((one) => sectionOf(one) === 'secrets').map(({ name }) => name));
  const found = await Promise.all(
    [...secrets].map(async (secret) => ({ secret, ...(await showLikelyUse(hub, hub.db, secret)) })),
  );
  const likelyKeys = found.filter(({ likelyUse }) => likelyUse !== undefined);
  return { ...showPlan(applied), ...(likelyKeys.length > 0 && { likelyKeys }) };
}

function lacksValue(name: string, { secrets }: FleetFile): FileProblem {
  const other = secrets?.[name]?.issuer ? '' : ', or set `generate: true` if nothing uses it yet';
  const text = `is new, and needs its value: pass --import ${name}=FILE${other}`;
  return { path: ['secrets', name], text };
}

async function assertAllowed(
  hub: Basics,
  tx: Tx,
  { route, name, body = {} }: Step,
  { role, scope }: Operator,
): Promise<void> {
  assertRole(role, route.auth);
  if (scope === undefined) return;
  await answerInScope({ ...hub, db: tx }, scope, route, { params: { name }, body, query: {} }, async () => undefined);
}
