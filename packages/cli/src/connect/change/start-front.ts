/** Installs and starts a front, and ends its diversion. Neither closes the port. */

import { type FrontPlan, pinsOf } from '@rollcall/run/internal/fronts';
import { register } from '../../run/register.ts';
import { type AgentSetup, reread } from '../../services/local-agent.ts';
import type { Context } from '../../verb.ts';
import { orderFront } from '../find/front-state.ts';
import type { FrontChange } from '../records/front-files.ts';
import { formatGuard, formatPlan, formatUnit, guards, pathsOf } from '../records/front-files.ts';

/** After an error, call `undoFront`. */
export async function startFront(
  context: Context,
  setup: AgentSetup,
  { from, to, wanted }: FrontChange,
): Promise<void> {
  await context.io.machine.addUser(to.user);
  if (wanted !== undefined) await register(context, await reread(context, setup), wanted, { owner: to.user });
  // The new front then has a trial, which would open a port that the former one guards.
  if (from !== undefined && !guards(from)) await endDiversion(context, from);
  await installFront(context, setup, to);
}

export async function endDiversion({ io: { configFiles, machine } }: Context, { front }: FrontPlan): Promise<void> {
  await orderFront(front, 'leave');
  if (await machine.hasUnit(front)) await machine.systemctl(['disable', '--now'], front);
  await configFiles.removeTree(pinsOf(front));
}

export async function installFront(
  { io: { configFiles, machine } }: Context,
  setup: AgentSetup,
  plan: FrontPlan,
): Promise<void> {
  const paths = pathsOf(setup, plan.unit);
  const { frontCommand } = await import('@rollcall/run/internal/divert');
  await configFiles.put({ path: paths.plan, text: formatPlan(plan) });
  await configFiles.put({ path: paths.unit, text: formatUnit(plan, [...frontCommand(), paths.plan]) });
  // A front on demand starts for its proof, and for each restart.
  if (plan.isOnDemand) return void (await machine.systemctl(['daemon-reload']));
  await machine.systemctl(['enable'], plan.front);
  await machine.systemctl(['restart'], plan.front);
}

/** Resolves when a front on demand has handed its connections back to the server, and has ended. */
export async function dismissFront({ io }: Context, front: string): Promise<void> {
  await io.machine.systemctl(['stop'], front);
}

export async function putGuard(
  { io }: Context,
  setup: AgentSetup,
  plan: FrontPlan,
  checksItself: boolean,
): Promise<void> {
  await io.configFiles.put({ path: pathsOf(setup, plan.unit).guard, text: formatGuard(plan, checksItself) });
  await io.machine.systemctl(['daemon-reload']);
}
