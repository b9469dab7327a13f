/** Gives a unit another drop-in or none, and proves that it works. Otherwise the previous state returns, also with a proof. */
import { dirname } from 'node:path';
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import { wrapperDropInOf } from '@rollcall/core/internal/units';
import { shellWord } from '@rollcall/protocol';
import { describeFailure } from '../failure.ts';
import type { Context } from '../verb.ts';
import { type Connection, parseRecord, type UnitRecord } from './drop-in.ts';
import { type Proof, restartAndProve } from './prove-unit.ts';

export interface Switch extends Proof {
  readonly from: Connection | undefined;
  readonly to: Connection | undefined;
  readonly restarts: boolean;
}

/** Throws `unit_change_undone`, an error of the guard, or `unit_down`. */
export async function switchUnit(context: Context, change: Switch): Promise<void> {
  const { unit, from, to, restarts } = change;
  let harm: RollcallError | undefined;
  const attempt = async (proof: Proof, connection: UnitRecord | undefined): Promise<string | undefined> => {
    try {
      await context.io.machine.systemctl(['daemon-reload']);
      return restarts ? await restartAndProve(context, proof, connection) : undefined;
    } catch (error) {
      if (isRollcallError(error, 'unit_strangers_admitted') || isRollcallError(error, 'unit_socket_lost')) harm = error;
      return describeFailure(error).message;
    }
  };
  const { configFiles } = context.io;
  // After a killed command, the present drop-in is not one to return to.
  const proven = (await configFiles.read(provenPathOf(unit)))?.text ?? from?.text ?? '';
  await configFiles.put({ path: provenPathOf(unit), text: proven });
  const finish = async (): Promise<void> => {
    await configFiles.remove(provenPathOf(unit));
    await configFiles.removeIfEmpty(dirname(provenPathOf(unit)));
  };
  await writeDropIn(context, unit, to?.text ?? '');
  if (restarts) context.progress(`Restarting ${unit}, and checking that it stays up.`);
  const cause = await attempt(change, to);
  if (cause === undefined) return finish();
  context.progress(`That failed. Restoring ${unit}.`);
  await writeDropIn(context, unit, proven);
  await finish();
  const former = proven === '' ? undefined : parseRecord(provenPathOf(unit), proven);
  const now = await attempt({ ...change, guard: undefined }, former);
  const log = `journalctl -u ${shellWord(unit)}`;
  throw now === undefined
    ? (harm ?? new RollcallError('unit_change_undone', { cause, log }))
    : new RollcallError('unit_down', { cause, now, log });
}

/** Whether a command was killed before it had proven or undone its drop-in. */
export async function isUnproven({ io }: Context, unit: string): Promise<boolean> {
  return (await io.configFiles.read(provenPathOf(unit))) !== undefined;
}

/** During a change, it has the drop-in to return to. It is empty for none, and systemd ignores it. */
function provenPathOf(unit: string): string {
  return `${wrapperDropInOf(unit)}.former`;
}

async function writeDropIn({ io }: Context, unit: string, text: string): Promise<void> {
  const path = wrapperDropInOf(unit);
  await (text === '' ? io.configFiles.remove(path) : io.configFiles.put({ path, text }));
}
