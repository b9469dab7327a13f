/** Restarts a unit without a wrapper, and judges it as the agent will at each rotation. */

import type { Restart } from '@rollcall/agent/internal/units';
import type { Order } from '@rollcall/run/internal/fronts';
import type { Context } from '../../verb.ts';
import { orderFront } from '../find/front-state.ts';
import { readProperties } from '../find/unit-properties.ts';

const POLL_MS = 300;

/**
 * Call while the unit still works. Each call of the result restarts it, and resolves to the problem, if there is one.
 * `front` is the unit that holds its requests meanwhile.
 */
export async function prepareRestart(
  context: Context,
  unit: string,
  startTimeoutMs: number,
  front: string | undefined,
): Promise<() => Promise<string | undefined>> {
  const { factsOf, hasProcess, judgeRestart, systemd } = await import('@rollcall/agent/internal/units');
  const { clock } = context.io;
  const before = { activity: await systemd.readActivity(await readProperties(context, unit)), holdings: {} };
  const order = async (step: Order['step'], run?: string) => (front ? orderFront(front, step, run) : undefined);
  const restartAndJudge = async (): Promise<string | undefined> => {
    const { InvocationID: from = '' } = await readProperties(context, unit);
    while (((await order('drain', from)) ?? { drained: from }).drained !== from) await clock.sleep(POLL_MS);
    await order('restart', from);
    let restart: Restart = { from, before, isWayBack: false, askedAtMs: clock.monotonic() };
    await systemd.request('restart', unit);
    for (; ; await clock.sleep(POLL_MS)) {
      const properties = await systemd.show(unit);
      if (properties === undefined) return 'systemctl does not answer.';
      const facts = factsOf(properties, clock.now(), systemd.uptimeMs());
      const verdict = judgeRestart(restart, {
        facts,
        activity: await systemd.readActivity(properties),
        ending: hasProcess(facts) && !facts.hasCrashed ? undefined : await systemd.readEnding(properties, restart.to),
        front: await order('restart', from),
        startTimeoutMs,
        nowMs: clock.monotonic(),
      });
      if (verdict.is !== 'pending') return verdict.is === 'failed' ? `The program ${verdict.cause}.` : undefined;
      restart = verdict.restart;
    }
  };
  return async () => {
    try {
      return await restartAndJudge();
    } finally {
      await order('serve');
    }
  };
}
