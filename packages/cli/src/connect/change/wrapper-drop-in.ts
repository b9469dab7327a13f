/** Replaces the drop-in of a unit's wrapper, so that even a killed command leaves the way back on disk. */

import { dirname } from 'node:path';
import { wrapperDropInOf } from '@rollcall/core/internal/units';
import type { Context } from '../../verb.ts';
import { type Connection, parseRecord, provenPathOf, type UnitRecord } from '../records/connection.ts';

export interface Replacement {
  /** Makes the new drop-in final. */
  keep(): Promise<void>;
  /** Brings back the last drop-in that was proven, and resolves to its record if there was one. */
  takeBack(): Promise<UnitRecord | undefined>;
}

/** Without `to`, the unit loses its drop-in. systemd sees either only after a `daemon-reload`. */
export async function replaceDropIn(
  context: Context,
  unit: string,
  from: Connection | undefined,
  to: Connection | undefined,
): Promise<Replacement> {
  const { configFiles } = context.io;
  const path = provenPathOf(unit);
  // After a killed command, the present drop-in is not one to return to.
  const proven = (await configFiles.read(path))?.text ?? from?.text ?? '';
  await configFiles.put({ path, text: proven });
  await writeDropIn(context, unit, to?.text ?? '');
  const keep = async (): Promise<void> => {
    await configFiles.remove(path);
    await configFiles.removeIfEmpty(dirname(path));
  };
  return {
    keep,
    async takeBack() {
      await writeDropIn(context, unit, proven);
      await keep();
      return proven === '' ? undefined : parseRecord(path, proven);
    },
  };
}

async function writeDropIn({ io }: Context, unit: string, text: string): Promise<void> {
  const path = wrapperDropInOf(unit);
  await (text === '' ? io.configFiles.remove(path) : io.configFiles.put({ path, text }));
}
