/**
 * Installs, starts and stops a front: a proxy with its own systemd unit, to which the kernel diverts the connections
 * for a server's port. Neither starting a front nor removing its diversion closes that port.
 */

import { type FrontPlan, pinsOf } from '@rollcall/run/internal/fronts';
import { register } from '../../run/register.ts';
import { type AgentSetup, reread } from '../../services/local-agent.ts';
import type { Context } from '../../verb.ts';
import { orderFront } from '../find/front-state.ts';
import type { FrontChange } from '../records/front-files.ts';
import { formatGuard, formatPlan, formatUnit, guards, pathsOf } from '../records/front-files.ts';

/**
 * Creates the front's user, grants it the secret that it checks, and installs it, replacing any former front. After an
 * error, the caller must call `undoFront`.
 */
export async function startFront(
  context: Context,
  setup: AgentSetup,
  { from, to, wanted }: FrontChange,
): Promise<void> {
  await context.io.machine.addUser(to.user);
  if (wanted !== undefined) await register(context, await reread(context, setup), wanted, { owner: to.user });
  // Remove the former diversion, so that the new front starts with a trial, during which callers reach the server
  // directly. Keep it if the former front requires a token, because the port would be open during that trial.
  if (from !== undefined && !guards(from)) await endDiversion(context, from);
  await installFront(context, setup, to);
}

/** Stops and disables the front, and removes its pinned BPF objects, so that callers reach the server directly. */
export async function endDiversion({ io: { configFiles, machine } }: Context, { front }: FrontPlan): Promise<void> {
  await orderFront(front, 'leave');
  if (await machine.hasUnit(front)) await machine.systemctl(['disable', '--now'], front);
  await configFiles.removeTree(pinsOf(front));
}

/** Writes the front's plan and unit file. Enables and restarts the front, unless it runs on demand. */
export async function installFront(
  { io: { configFiles, machine } }: Context,
  setup: AgentSetup,
  plan: FrontPlan,
): Promise<void> {
  const paths = pathsOf(setup, plan.unit);
  const { frontCommand } = await import('@rollcall/run/internal/divert');
  await configFiles.put({ path: paths.plan, text: formatPlan(plan) });
  await configFiles.put({ path: paths.unit, text: formatUnit(plan, [...frontCommand(), paths.plan]) });
  // An on-demand front is started later, for the test of the connection and for each restart of the server.
  if (plan.isOnDemand) return void (await machine.systemctl(['daemon-reload']));
  await machine.systemctl(['enable'], plan.front);
  await machine.systemctl(['restart'], plan.front);
}

/** Stops an on-demand front. Resolves once it has handed its connections back to the server and has exited. */
export async function dismissFront({ io }: Context, front: string): Promise<void> {
  await io.machine.systemctl(['stop'], front);
}

/**
 * Installs the drop-in that keeps the server from starting while its port is not diverted to the front. `checksItself`
 * records that the server has rejected a wrong token itself.
 */
export async function putGuard(
  { io }: Context,
  setup: AgentSetup,
  plan: FrontPlan,
  checksItself: boolean,
): Promise<void> {
  await io.configFiles.put({ path: pathsOf(setup, plan.unit).guard, text: formatGuard(plan, checksItself) });
  await io.machine.systemctl(['daemon-reload']);
}
