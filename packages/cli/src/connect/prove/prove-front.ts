/**
 * Verifies that a newly started front works with its server, during `rollcall service connect`. A front is a proxy to
 * which the kernel diverts the connections for the server's port. With `--listen` it also checks tokens, and probes the
 * server with test requests.
 */

import { RollcallError } from '@rollcall/core/errors';
import { isComposeUnit, needsRestart, type Properties } from '@rollcall/core/internal/units';
import { type FrontPlan, type FrontState, sendOrder } from '@rollcall/run/internal/fronts';
import { type Checked, checkServices } from '../../services/check-services.ts';
import type { AgentSetup } from '../../services/local-agent.ts';
import type { Context } from '../../verb.ts';
import { putGuard } from '../change/start-front.ts';
import { orderFront } from '../find/front-state.ts';
import { readProperties } from '../find/unit-properties.ts';
import type { FrontChange } from '../records/front-files.ts';
import { guards } from '../records/front-files.ts';

const POLL_MS = 200;
const READY_MS = 60_000;
const CHECK_MS = 15_000;

/** The explanation for each reason why a front reports that it cannot serve. */
const OBSTACLES = {
  silent:
    'The server does not answer. --listen needs HTTP at that port, or HTTPS with the key in --tls-key. --hold works with any protocol.',
  refuses:
    'The server rejects the token. Specify where requests carry the token, such as --header NAME, or use another --ready-path.',
  tls: 'The server terminates TLS itself. --listen needs its key in --tls-key, and supports no client certificates. --hold works with any protocol.',
} as const;

export interface Started {
  /** The front's probe shows which version the server has loaded, because the server rejects a wrong token. */
  readonly isProven: boolean;
  /** Connections that were opened before the front started still reach the server directly. */
  readonly isBypassed: boolean;
}

/**
 * Waits until the front serves a running server, and tests its token check if it has one. For a systemd unit whose
 * front requires a token, also installs the drop-in that keeps the server from starting without the front. Throws
 * `front_failed`, or another error of `awaitServing`.
 *
 * `renew` restarts a server that may not have loaded its token yet. It is called if the server rejects the token.
 */
export async function proveFront(
  context: Context,
  setup: AgentSetup,
  { to, wanted }: FrontChange,
  renew?: () => Promise<void>,
): Promise<Started> {
  const isRunning = needsRestart(await readProperties(context, to.unit));
  const { isProven = false } = isRunning ? await awaitServing(context, to, renew) : {};
  if (isRunning) await reportOwnConnections(context, to, await readProperties(context, to.unit));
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

/**
 * Waits up to a minute until the port is diverted and the front serves, and returns the front's state. Starts an
 * on-demand front, even if its previous run is just exiting. If the server rejects the token, calls `renew` once and
 * waits again. Throws `front_failed`, `run_port_unguarded` or `start_failed`.
 */
export async function awaitServing(
  context: Context,
  plan: Pick<FrontPlan, 'front' | 'isOnDemand'>,
  renew?: () => Promise<void>,
): Promise<FrontState> {
  const { clock, machine } = context.io;
  for (const untilMs = clock.monotonic() + READY_MS; clock.monotonic() < untilMs; await clock.sleep(POLL_MS)) {
    const state = await orderFront(plan.front, 'serve');
    if (state === undefined && plan.isOnDemand) await machine.systemctl(['start'], plan.front);
    if (state?.pathFault !== undefined)
      throw new RollcallError('front_failed', { cause: `The front cannot connect to the server: ${state.pathFault}.` });
    if (state?.obstacle === 'refuses' && renew) return renew().then(() => awaitServing(context, plan));
    if (state?.obstacle === 'unguarded') throw new RollcallError('run_port_unguarded');
    if (state?.obstacle !== undefined) throw new RollcallError('front_failed', { cause: OBSTACLES[state.obstacle] });
    if (state?.serving !== undefined && state.isDiverted) return state;
  }
  throw new RollcallError('front_failed', { cause: 'No connection to the server has passed through the front.' });
}

/**
 * Tells the front which connections the server has opened to its own port, as etcd does for its HTTP gateway. Such a
 * connection bypasses the front, and would otherwise block every switch until the server is restarted.
 */
async function reportOwnConnections(context: Context, { front, ports }: FrontPlan, server: Properties): Promise<void> {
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

/**
 * Throws `front_failed` if a Compose service fails its health check behind the front, or if the front requires a token
 * and the server has not rejected a wrong token itself (`isProven`).
 */
async function proveInContainer(
  plan: FrontPlan,
  { isRunning, isProven }: Readonly<Record<'isRunning' | 'isProven', boolean>>,
): Promise<void> {
  if (guards(plan) && !isProven)
    throw new RollcallError('front_failed', {
      cause:
        'Docker can start the server before its front, so the server must also check tokens itself. The server did not reject a wrong token.',
      hint: 'Repeat the command with a --ready-path at which the running server checks the token.',
    });
  const { findTarget, passesHealthCheck } = await import('@rollcall/agent/internal/compose');
  const target = isRunning ? await findTarget(plan.unit) : undefined;
  if (target !== undefined && !(await passesHealthCheck(target)))
    throw new RollcallError('front_failed', {
      cause: 'The health check of the service fails behind the front.',
      hint: 'Repeat the command with --exempt-path and the path that the health check requests.',
    });
}
