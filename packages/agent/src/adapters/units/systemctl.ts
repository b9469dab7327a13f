/** Runs `systemctl` for the connected units. */
import { type Properties, parseProperties } from '@rollcall/core/internal/units';
import { readCommand } from '@rollcall/platforms/internal/run-command';
import { SYSTEM_PATH, SYSTEMCTL } from '../../token-files/reload-program.ts';
import { runSafeCommand } from '../system/system-processes.ts';

export const ENVIRONMENT = { PATH: SYSTEM_PATH, TZ: 'UTC' } as const;

/** Resolves to its output, or to `undefined` if it has failed. */
export async function systemctl(action: readonly string[], unit?: string): Promise<string | undefined> {
  const options = { environment: ENVIRONMENT, timeoutMs: 30_000, maxBytes: 1_048_576 };
  const { output, failure } = await readCommand(
    runSafeCommand,
    [...SYSTEMCTL, ...action, ...(unit === undefined ? [] : ['--', unit])],
    options,
  );
  return failure === undefined ? output.toString() : undefined;
}

export async function showUnit(unit: string): Promise<Properties | undefined> {
  const text = await systemctl(['show'], unit);
  return text === undefined ? undefined : parseProperties(text);
}
