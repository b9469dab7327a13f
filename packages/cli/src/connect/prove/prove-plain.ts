/** Proves that a unit without a wrapper works with its managed files and its front. It restarts the unit at most once for that. */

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
  /** It has not restarted, because that could have cut a request. */
  readonly isSpared?: boolean;
  /** Connections from before its front still reach the server directly. */
  readonly isBypassed?: boolean;
  /** Who has opened the watched files, if that could be seen. */
  readonly openers?: Openers | undefined;
}

/** Throws `front_failed`, `unit_change_undone` or `unit_down`. `undoFiles` runs before the unit starts again after a failure. */
export async function provePlain(
  context: Context,
  setup: AgentSetup,
  plan: PlainPlan | ComposePlan,
  undoFiles: () => Promise<void>,
): Promise<Proven> {
  const { front, onDemand } = configOf(plan.to);
  // Otherwise the agent may be using the front.
  if (!onDemand || front === undefined || (plan.front ?? plan.restart) === undefined)
    return proveUnit(context, setup, plan, undoFiles);
  try {
    if (plan.front === undefined) await awaitServing(context, { front, isOnDemand: true });
    return await proveUnit(context, setup, plan, undoFiles);
  } finally {
    // The outcome of the proof matters more, and a front without orders ends by itself.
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
  let [hasRestarted, openers]: [boolean, Openers?] = [false];
  const restartOnce = async (holder?: string): Promise<void> => {
    if (hasRestarted) return;
    hasRestarted = true;
    openers = await restart(context, setup, plan, holder, undoFiles);
  };
  const started = front && (await proveFront(context, setup, front, isStale ? restartOnce : undefined));
  const isDue = restarts && !(plan.mayProbe && started?.isProven);
  const isSpared = isDue && !isStale && front !== undefined && (await staysBypassed(context, front.to));
  if (from?.isWrapped) {
    const proof = { setup: await reread(context, setup), unit: unit.id, ports: from.ports, startTimeoutMs };
    await switchUnit(context, { ...proof, from, to: undefined, restarts });
    hasRestarted = restarts;
  } else if (isDue && !isSpared) await restartOnce(configOf(to).front);
  // A restart ends the connections from before.
  return { hasRestarted, isSpared, isBypassed: !hasRestarted && started?.isBypassed === true, openers };
}

/** `front` is the unit that holds the requests meanwhile. */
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
