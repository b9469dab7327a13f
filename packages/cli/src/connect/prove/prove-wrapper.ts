/**
 * Verifies that a unit works under its new wrapper (`rollcall run`), and serves its callers as before. A wrapper can
 * take over the program's ports and move the program to loopback. `readBaseline` records the unit's behavior before the
 * change, and `proveWrapper` compares it afterwards.
 */

import { needsRestart } from '@rollcall/core/internal/units';
import { type AgentSetup, reread } from '../../services/local-agent.ts';
import type { Context } from '../../verb.ts';
import { portOf } from '../plan/wrapper/plan-ports.ts';
import type { WrapperPlan } from '../plan/wrapper/plan-wrapper.ts';
import type { UnitRecord } from '../records/connection.ts';
import { guardMove } from './guard-move.ts';
import type { Proven } from './prove-plain.ts';
import type { Proof } from './restart-wrapped.ts';
import { switchUnit } from './switch-unit.ts';

/** How a unit serves its callers before it gets a wrapper. */
export type Baseline = Pick<Proof, 'ports' | 'guard'>;

/**
 * Returns the planned ports at which something listens now, and a guard that detects a change in the unit's answers or
 * sockets at the ports that move. Call it before any change.
 */
export async function readBaseline({ io: { machine } }: Context, plan: WrapperPlan): Promise<Baseline> {
  const { unit, from, to, options } = plan;
  const ports: number[] = [];
  for (const port of to.ports) if ((await machine.listenersAt(port)).length > 0) ports.push(port);
  // Skip the ports that a wrapper already has, because the program sees their callers as loopback before and after.
  const moved = needsRestart(unit.properties)
    ? ports.filter((port) => !(from?.isWrapped && from.ports.includes(port)))
    : [];
  return { ports, guard: moved.length > 0 ? await guardMove(machine, to.unit, options, moved) : undefined };
}

/**
 * Installs the wrapper's drop-in, and restarts and tests the unit. A job or a stopped unit gets the drop-in without a
 * restart or test. After a failure, restores the former drop-in, and throws like `switchUnit`.
 */
export async function proveWrapper(
  context: Context,
  setup: AgentSetup,
  { unit, from, to, startTimeoutMs }: WrapperPlan,
  baseline: Baseline,
): Promise<Proven> {
  const restarts = needsRestart(unit.properties);
  await switchUnit(context, {
    ...{ ...baseline, setup: await reread(context, setup), unit: to.unit, restarts, startTimeoutMs },
    from: from?.isWrapped ? from : undefined,
    to,
  });
  return { hasRestarted: restarts };
}

/** Returns the program's inner ports at which it listens on all addresses, so that callers can bypass the wrapper. */
export async function findExposed({ io }: Context, { to }: UnitRecord): Promise<number[]> {
  const ports = to.map(portOf);
  const listeners = await Promise.all(ports.map((port) => io.machine.listenersAt(port)));
  return ports.filter((_, at) => listeners[at]?.some((host) => host === '0.0.0.0' || host === '::'));
}
