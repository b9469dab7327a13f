/** Proves that the files of a unit still have their secrets after its restart. Some programs replace a password with its hash. */

import { RollcallError } from '@rollcall/core/errors';
import { type AgentSetup, readStatus } from '../../services/local-agent.ts';
import type { Context } from '../../verb.ts';

/** The agent may have read a file while its program was writing it. */
const SETTLE_MS = 3_000;

/** Throws `managed_file_no_copy`. */
export async function proveFiles(
  context: Context,
  { stateDir }: AgentSetup,
  unit: string,
  paths: readonly string[],
): Promise<void> {
  const { clock } = context.io;
  for (const endMs = clock.monotonic() + SETTLE_MS; ; await clock.sleep(250)) {
    const { tokenFiles = [] } = await readStatus(context, stateDir);
    const lost = tokenFiles.find(({ path, problem }) => paths.includes(path) && problem === 'managed_file_no_copy');
    if (lost === undefined) return;
    if (clock.monotonic() < endMs) continue;
    throw new RollcallError('managed_file_no_copy', {
      file: lost.path,
      hint: `The file lost the secret when ${unit} restarted, so the unit is not connected. Give it the secret in a file that it does not rewrite, such as an EnvironmentFile, and repeat the command.`,
    });
  }
}
