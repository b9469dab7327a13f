/** Reads the output of systemd's tools. */

import { type Properties, parseProperties } from '@rollcall/core/internal/units';
import { readCommand } from '@rollcall/platforms/internal/run-command';
import type { Processes } from './ports.ts';
import { SYSTEM_PATH } from './reload-program.ts';

/** Runs the command, and resolves to its lines `NAME=value`, or to `undefined` if it fails. */
export async function readFields(
  { processes }: { readonly processes: Processes },
  command: readonly string[],
): Promise<Properties | undefined> {
  const options = { environment: { PATH: SYSTEM_PATH, TZ: 'UTC' }, timeoutMs: 30_000, maxBytes: 16_384 };
  const { output, failure: failed } = await readCommand((...given) => processes.run(...given), command, options);
  return failed === undefined ? parseProperties(output.toString()) : undefined;
}
