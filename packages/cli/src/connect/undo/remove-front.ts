/** Removes a front, or brings the former one back. Neither closes the port. */

import { basename, dirname } from 'node:path';
import { filterDropInOf } from '@rollcall/core/internal/units';
import type { FrontPlan } from '@rollcall/run/internal/fronts';
import { deleteTokenFiles } from '../../run/delete-token-files.ts';
import { removeService } from '../../services/change-service.ts';
import { type AgentSetup, reread } from '../../services/local-agent.ts';
import type { Context } from '../../verb.ts';
import { endDiversion, installFront } from '../change/start-front.ts';
import type { FrontChange } from '../records/front-files.ts';
import { guards, pathsOf } from '../records/front-files.ts';

/** Call this when the new front has replaced the former one for good. */
export async function releaseFormerFront(
  context: Context,
  setup: AgentSetup,
  { from, to }: FrontChange,
): Promise<void> {
  if (!guards(to)) await removeGuard(context, setup, to);
  if (from?.check?.path !== to.check?.path) await removeGrant(context, setup, from);
}

export async function undoFront(context: Context, setup: AgentSetup, { from, to }: FrontChange): Promise<void> {
  if (from === undefined) return removeFront(context, setup, to);
  if (from.isOnDemand) await endDiversion(context, to);
  await installFront(context, setup, from);
  await releaseFormerFront(context, setup, { from: to, to: from, wanted: undefined });
}

/** The agent must no longer give orders to it. */
export async function removeFront(context: Context, setup: AgentSetup, plan: FrontPlan): Promise<void> {
  const { configFiles, machine } = context.io;
  const paths = pathsOf(setup, plan.unit);
  await removeGuard(context, setup, plan);
  await endDiversion(context, plan);
  await configFiles.remove(paths.unit);
  await configFiles.remove(filterDropInOf(plan.front));
  await configFiles.removeIfEmpty(dirname(filterDropInOf(plan.front)));
  await machine.systemctl(['daemon-reload']);
  await machine.systemctl(['reset-failed'], plan.front).catch(() => undefined);
  await removeGrant(context, setup, plan);
  await machine.removeUser(plan.user);
  // Last, so that an interrupted removal can be repeated.
  await configFiles.remove(paths.plan);
  await configFiles.removeIfEmpty(dirname(paths.plan));
}

async function removeGuard({ io }: Context, setup: AgentSetup, { unit }: FrontPlan): Promise<void> {
  const { guard } = pathsOf(setup, unit);
  if ((await io.configFiles.read(guard)) === undefined) return;
  await io.configFiles.remove(guard);
  await io.configFiles.removeIfEmpty(dirname(guard));
  await io.machine.systemctl(['daemon-reload']);
}

async function removeGrant(context: Context, setup: AgentSetup, plan: FrontPlan | undefined): Promise<void> {
  if (plan?.check === undefined) return;
  await removeService(context, await reread(context, setup), basename(plan.check.path));
  await deleteTokenFiles(context, setup, [basename(plan.check.path)]);
}
