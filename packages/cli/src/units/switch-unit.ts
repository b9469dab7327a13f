/** Gives a unit another drop-in or none, and proves that it works. Otherwise the previous state returns, also with a proof. */
import { dirname } from 'node:path';
import { RollcallError } from '@rollcall/core/errors';
import { shellWord } from '@rollcall/protocol';
import { describeFailure } from '../failure.ts';
import type { Context } from '../verb.ts';
import { type Connection, dropInPathOf } from './drop-in.ts';
import { type Proof, restartAndProve } from './prove-unit.ts';

export interface Switch extends Proof {
  readonly from: Connection | undefined;
  readonly to: Connection | undefined;
  readonly restarts: boolean;
}

/** Throws `unit_change_undone` or `unit_down`. */
export async function switchUnit(context: Context, change: Switch): Promise<void> {
  const { unit, from, to, restarts } = change;
  const attempt = async (connection: Connection | undefined): Promise<string | undefined> => {
    try {
      await context.io.machine.systemctl(['daemon-reload']);
      return restarts ? await restartAndProve(context, change, connection) : undefined;
    } catch (error) {
      return describeFailure(error).message;
    }
  };
  await writeDropIn(context, unit, to);
  if (restarts) context.progress(`Restarting ${unit}, and checking that it stays up.`);
  const cause = await attempt(to);
  if (cause === undefined) return;
  context.progress(`That failed. Restoring ${unit}.`);
  await writeDropIn(context, unit, from);
  const now = await attempt(from);
  const log = `journalctl -u ${shellWord(unit)}`;
  throw now === undefined
    ? new RollcallError('unit_change_undone', { cause, log })
    : new RollcallError('unit_down', { cause, now, log });
}

async function writeDropIn({ io }: Context, unit: string, connection: Connection | undefined): Promise<void> {
  const path = dropInPathOf(unit);
  if (connection !== undefined) return void (await io.configFiles.put({ path, text: connection.text }));
  await io.configFiles.remove(path);
  await io.configFiles.removeIfEmpty(dirname(path));
}
