/** Proves that a unit works behind its new wrapper, and serves its callers as before. */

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

/** Call this before any change. */
export async function readBaseline({ io: { machine } }: Context, plan: WrapperPlan): Promise<Baseline> {
  const { unit, from, to, options } = plan;
  const ports: number[] = [];
  for (const port of to.ports) if ((await machine.listenersAt(port)).length > 0) ports.push(port);
  // At a port that a wrapper has already, the callers come from loopback before and after.
  const moved = needsRestart(unit.properties)
    ? ports.filter((port) => !(from?.isWrapped && from.ports.includes(port)))
    : [];
  return { ports, guard: moved.length > 0 ? await guardMove(machine, to.unit, options, moved) : undefined };
}

/** Throws as `switchUnit` does. A job or a stopped unit gets its drop-in without a proof. */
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

/** The ports of `to` at which the program listens on every address. */
export async function findExposed({ io }: Context, { to }: UnitRecord): Promise<number[]> {
  const ports = to.map(portOf);
  const listeners = await Promise.all(ports.map((port) => io.machine.listenersAt(port)));
  return ports.filter((_, at) => listeners[at]?.some((host) => host === '0.0.0.0' || host === '::'));
}
