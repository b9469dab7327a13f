/** Gives a unit the drop-in of another wrapper or of none, and proves that it works. Otherwise the previous one returns, also with a proof. */

import { isRollcallError, type RollcallError } from '@rollcall/core/errors';
import { describeFailure } from '../../failure.ts';
import type { Context } from '../../verb.ts';
import { replaceDropIn } from '../change/wrapper-drop-in.ts';
import type { Connection, UnitRecord } from '../records/connection.ts';
import { announceRestart, recover } from './recover.ts';
import { type Proof, prepareWrappedRestart } from './restart-wrapped.ts';

export interface Switch extends Proof {
  readonly from: Connection | undefined;
  readonly to: Connection | undefined;
  readonly restarts: boolean;
}

/** These errors say more than `unit_change_undone`. */
const HARMS: readonly string[] = ['unit_strangers_admitted', 'unit_socket_lost', 'unit_port_moved'];

/** Throws `unit_change_undone`, one of `HARMS`, or `unit_down`. */
export async function switchUnit(context: Context, change: Switch): Promise<void> {
  const { unit, from, to, restarts } = change;
  const restartAndProve = restarts ? await prepareWrappedRestart(context, change) : undefined;
  let harm: RollcallError | undefined;
  const attempt = async (proof: Proof, connection: UnitRecord | undefined): Promise<string | undefined> => {
    try {
      await context.io.machine.systemctl(['daemon-reload']);
      return await restartAndProve?.(proof, connection);
    } catch (error) {
      if (isRollcallError(error) && HARMS.includes(error.code)) harm = error;
      return describeFailure(error).message;
    }
  };
  const dropIn = await replaceDropIn(context, unit, from, to);
  if (restarts) announceRestart(context, unit);
  const cause = await attempt(change, to);
  if (cause === undefined) return dropIn.keep();
  const error = await recover(context, unit, cause, async () =>
    attempt({ ...change, guard: undefined }, await dropIn.takeBack()),
  );
  throw error.code === 'unit_down' ? error : (harm ?? error);
}
