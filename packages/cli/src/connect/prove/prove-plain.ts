/**
 * Verifies that a unit without a wrapper works after `rollcall service connect` has handed its files to the agent, and
 * has started its front (the proxy that holds its requests during a restart), if it has one. The test restarts the unit
 * at most once. If that restart fails, the files are restored and the unit is restarted again.
 */

import { type AgentSetup, reread } from '../../services/local-agent.ts';
import type { Openers } from '../../setup/machine.ts';
import type { Context } from '../../verb.ts';
import { dismissFront } from '../change/start-front.ts';
import { staysBypassed } from '../find/front-state.ts';
import { reloadUnitFiles } from '../find/unit-properties.ts';
import type { ComposePlan } from '../plan/plan-compose.ts';
import type { PlainPlan } from '../plan/plan-plain.ts';
import { configOf } from '../records/connection.ts';
import { awaitServing, proveFront } from './prove-front.ts';
import { announceRestart, recover } from './recover.ts';
import { prepareRestart } from './restart-plain.ts';
import { switchUnit } from './switch-unit.ts';

export interface Proven {
  readonly hasRestarted: boolean;
  /** A planned restart was skipped, because it could have interrupted a request that bypasses the front. */
  readonly isSpared?: boolean;
  /** Connections that were opened before the front started still reach the server directly. */
  readonly isBypassed?: boolean;
  /** The processes that opened the watched files during the restart, if that could be observed. */
  readonly openers?: Openers | undefined;
}

/**
 * Tests the unit's new front, restarts the unit if the plan requires it, and returns the outcome. Throws
 * `front_failed`, `unit_change_undone` if the unit failed but works again after the undo, or `unit_down` if it does
 * not. After a failed restart, calls `undoFiles` before the unit starts again.
 */
export async function provePlain(
  context: Context,
  setup: AgentSetup,
  plan: PlainPlan | ComposePlan,
  undoFiles: () => Promise<void>,
): Promise<Proven> {
  const { front, onDemand } = configOf(plan.to);
  // Start and stop an on-demand front only if this command changes the front or restarts the unit. At other times, the
  // agent may be using it.
  if (!onDemand || front === undefined || (plan.front ?? plan.restart) === undefined)
    return proveUnit(context, setup, plan, undoFiles);
  try {
    if (plan.front === undefined) await awaitServing(context, { front, isOnDemand: true });
    return await proveUnit(context, setup, plan, undoFiles);
  } finally {
    // Ignore a failure to stop it: the test's outcome matters more, and a front exits once it receives no instructions.
    await dismissFront(context, front).catch(() => undefined);
  }
}

async function proveUnit(
  context: Context,
  setup: AgentSetup,
  plan: PlainPlan | ComposePlan,
  undoFiles: () => Promise<void>,
): Promise<Proven> {
  const { unit, from, to, front, isStale, startTimeoutMs } = plan;
  const restarts = plan.restart !== undefined;
  let hasRestarted = false;
  let openers: Openers | undefined;
  const restartOnce = async (holdingFront?: string): Promise<void> => {
    if (hasRestarted) return;
    hasRestarted = true;
    openers = await restart(context, setup, plan, holdingFront, undoFiles);
  };
  const started = front && (await proveFront(context, setup, front, isStale ? restartOnce : undefined));
  // The planned restart is unnecessary if the front's probe has already shown that the server uses the token.
  const isDue = restarts && !(plan.mayProbe && started?.isProven);
  const isSpared = isDue && !isStale && front !== undefined && (await staysBypassed(context, front.to));
  if (from?.isWrapped) {
    const proof = { setup: await reread(context, setup), unit: unit.id, ports: from.ports, startTimeoutMs };
    await switchUnit(context, { ...proof, from, to: undefined, restarts });
    hasRestarted = restarts;
  } else if (isDue && !isSpared) await restartOnce(configOf(to).front);
  // A restart closes the connections that bypassed the front.
  return { hasRestarted, isSpared, isBypassed: !hasRestarted && started?.isBypassed === true, openers };
}

/**
 * Restarts the unit and tests its health, while watching who opens its files. After a failure, undoes the files,
 * restarts it again, and throws. `front` is the unit that holds the requests during the restart, if any.
 */
async function restart(
  context: Context,
  setup: AgentSetup,
  { unit: { id }, to, files, watched, startTimeoutMs }: PlainPlan | ComposePlan,
  front: string | undefined,
  undoFiles: () => Promise<void>,
): Promise<Openers | undefined> {
  const { machine } = context.io;
  const loadUnitFiles = async (): Promise<void> => {
    if (files.some(({ isUnitFile }) => isUnitFile)) await reloadUnitFiles(context, id);
  };
  const restartAndEvaluate = await prepareRestart(context, setup, { ...configOf(to), startTimeoutMs, front });
  await loadUnitFiles();
  announceRestart(context, id);
  const { result: cause, openers } = await machine.watchOpeners(watched, restartAndEvaluate);
  if (cause === undefined) return openers;
  throw await recover(context, id, cause, async () => {
    await undoFiles();
    await loadUnitFiles();
    return restartAndEvaluate();
  });
}
