/** Starts a front and proves that it works with its server, and removes one. Neither closes the port. */
import { basename, dirname } from 'node:path';
import { RollcallError } from '@rollcall/core/errors';
import { isComposeUnit, needsRestart, type Properties } from '@rollcall/core/internal/units';
import { type FrontPlan, type FrontState, type Order, pinsOf, sendOrder } from '@rollcall/run/internal/fronts';
import { deleteTokenFiles } from '../run/delete-token-files.ts';
import type { WantedSecret } from '../run/read-options.ts';
import { register } from '../run/register.ts';
import { removeService } from '../services/change-service.ts';
import { type Checked, checkServices } from '../services/check-services.ts';
import type { AgentSetup } from '../services/local-agent.ts';
import { reread } from '../services/managed-files.ts';
import { readProperties } from '../services/unit-properties.ts';
import type { Context } from '../verb.ts';
import { formatGuard, formatPlan, formatUnit, guards, pathsOf } from './front-files.ts';
import { proveInContainer } from './prove-in-container.ts';

export interface FrontChange {
  readonly from: FrontPlan | undefined;
  readonly to: FrontPlan;
  /** The secret that it checks. */
  readonly wanted: WantedSecret | undefined;
}

const POLL_MS = 200;
const READY_MS = 60_000;
const CHECK_MS = 15_000;
/** A front looks for direct connections once a second, and most callers close an idle one within five. */
const BYPASS = { lookMs: 1_500, looks: 4 } as const;

const OBSTACLES = {
  silent: 'The server does not answer. --listen needs HTTP without TLS at that port, and --hold takes any protocol.',
  refuses: 'The server refuses the token. Name where requests have it, such as --header NAME, or another --ready-path.',
} as const;

/** The orders of a command come before those of the agent. */
export function orderFront(front: string, step: Order['step'], invocation = ''): Promise<FrontState | undefined> {
  return sendOrder(front, { step, invocation, versions: {}, isFromCommand: true });
}

/** Whether the front already runs with this plan. `known` is the one that the agent has for the unit. */
export async function isInPlace({ from, to }: FrontChange, known: string | undefined): Promise<boolean> {
  if (from === undefined || known === undefined || formatPlan(from) !== formatPlan(to)) return false;
  return (await orderFront(to.front, 'serve')) !== undefined;
}

export interface Started {
  /** A probe tells which version the server has. */
  readonly isProven: boolean;
  /** Earlier connections still reach the server directly. */
  readonly isBypassed: boolean;
}

/** `renew` restarts a server that may not have loaded its token yet. After an error, call `undoFront`. */
export async function startFront(
  context: Context,
  setup: AgentSetup,
  { from, to, wanted }: FrontChange,
  renew?: () => Promise<void>,
): Promise<Started> {
  const { machine } = context.io;
  await machine.addUser(to.user);
  if (wanted !== undefined) await register(context, await reread(context, setup), wanted, { owner: to.user });
  // The new front then has a trial, which would open a port that the former one guards.
  if (from !== undefined && !guards(from)) await endDiversion(context, from);
  await applyPlan(context, setup, to);
  const isRunning = needsRestart(await readProperties(context, to.unit));
  const { isProven = false } = isRunning ? await awaitServing(context, to, renew) : {};
  if (isRunning) await nameOwnConnections(context, to, await readProperties(context, to.unit));
  if (isComposeUnit(to.unit)) await proveInContainer(to, { isRunning, isProven });
  else if (guards(to)) await putGuard(context, setup, to, isProven);
  if (!isRunning || wanted?.service === undefined) return { isProven, isBypassed: false };
  const isBypassed = ({ check }: Checked): boolean => check.problem?.code === 'run_front_bypassed';
  const [checked] = await checkServices(context, setup.stateDir, {
    name: wanted.service.name,
    timeoutMs: CHECK_MS,
    until: (one) => one.check.ok || (isBypassed(one) && one.check.reportsCallers === true),
  });
  const problem = checked && !checked.check.ok && !isBypassed(checked) && checked.check.problem;
  if (problem) throw new RollcallError('front_failed', { cause: `${problem.text} ${problem.hint}` });
  return { isProven, isBypassed: checked !== undefined && isBypassed(checked) };
}

/** Whether callers keep connections from before the front. It cannot hold their requests, so a restart may cut one. */
export async function staysBypassed({ io }: Context, { front }: FrontPlan): Promise<boolean> {
  for (let look = 0; look < BYPASS.looks; look += 1) {
    await io.clock.sleep(BYPASS.lookMs);
    if ((await orderFront(front, 'serve'))?.hasBypass !== true) return false;
  }
  return true;
}

/** Call this when the new front has replaced the former one for good. */
export async function releaseFormer(context: Context, setup: AgentSetup, { from, to }: FrontChange): Promise<void> {
  if (!guards(to)) await removeGuard(context, setup, to);
  if (from?.check?.path !== to.check?.path) await removeGrant(context, setup, from);
}

export async function undoFront(context: Context, setup: AgentSetup, { from, to }: FrontChange): Promise<void> {
  if (from === undefined) return removeFront(context, setup, to);
  await applyPlan(context, setup, from);
  await releaseFormer(context, setup, { from: to, to: from, wanted: undefined });
}

/** The agent must no longer give orders to it. */
export async function removeFront(context: Context, setup: AgentSetup, plan: FrontPlan): Promise<void> {
  const { configFiles, machine } = context.io;
  const paths = pathsOf(setup, plan.unit);
  await removeGuard(context, setup, plan);
  await endDiversion(context, plan);
  await configFiles.remove(paths.unit);
  await machine.systemctl(['daemon-reload']);
  await machine.systemctl(['reset-failed'], plan.front).catch(() => undefined);
  await removeGrant(context, setup, plan);
  await machine.removeUser(plan.user);
  // Last, so that an interrupted removal can be repeated.
  await configFiles.remove(paths.plan);
  await configFiles.removeIfEmpty(dirname(paths.plan));
}

async function endDiversion({ io: { configFiles, machine } }: Context, { front }: FrontPlan): Promise<void> {
  await orderFront(front, 'leave');
  if (await machine.hasUnit(front)) await machine.systemctl(['disable', '--now'], front);
  await configFiles.removeTree(pinsOf(front));
}

async function applyPlan({ io: { configFiles, machine } }: Context, setup: AgentSetup, plan: FrontPlan): Promise<void> {
  const paths = pathsOf(setup, plan.unit);
  const { frontCommand } = await import('@rollcall/run/internal/divert');
  await configFiles.put({ path: paths.plan, text: formatPlan(plan) });
  await configFiles.put({ path: paths.unit, text: formatUnit(plan, [...frontCommand(), paths.plan]) });
  await machine.systemctl(['enable'], plan.front);
  await machine.systemctl(['restart'], plan.front);
}

async function awaitServing(context: Context, plan: FrontPlan, renew?: () => Promise<void>): Promise<FrontState> {
  const { clock } = context.io;
  for (const untilMs = clock.monotonic() + READY_MS; clock.monotonic() < untilMs; await clock.sleep(POLL_MS)) {
    const state = await orderFront(plan.front, 'serve');
    if (state?.obstacle === 'refuses' && renew) return renew().then(() => awaitServing(context, plan));
    if (state?.obstacle === 'unguarded') throw new RollcallError('run_port_unguarded');
    if (state?.obstacle !== undefined) throw new RollcallError('front_failed', { cause: OBSTACLES[state.obstacle] });
    if (state?.serving !== undefined && state.isDiverted) return state;
  }
  throw new RollcallError('front_failed', { cause: 'No connection to the server has passed through the front.' });
}

/** Such a connection, as etcd has for its HTTP gateway, would hold every switch until somebody restarts the server. */
async function nameOwnConnections(context: Context, { front, ports }: FrontPlan, server: Properties): Promise<void> {
  const { ControlGroup: group = '', ContainerPID: pid } = server;
  const found = await Promise.all(ports.map(({ port }) => context.io.machine.listOwnConnections(group, port, pid)));
  await sendOrder(front, {
    step: 'serve',
    invocation: '',
    versions: {},
    isFromCommand: true,
    ownConnections: found.flat(),
  });
}

async function putGuard({ io }: Context, setup: AgentSetup, plan: FrontPlan, checksItself: boolean): Promise<void> {
  await io.configFiles.put({ path: pathsOf(setup, plan.unit).guard, text: formatGuard(plan, checksItself) });
  await io.machine.systemctl(['daemon-reload']);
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
