/** Proves that the files of a unit still have their secrets after its restart. Some programs replace a password with its hash. */

import { RollcallError } from '@rollcall/core/errors';
import { isPasswordHash } from '../../proposal/password-hashes.ts';
import { type AgentSetup, readStatus } from '../../services/local-agent.ts';
import type { Context } from '../../verb.ts';
import type { ManagedFilePlan } from '../plan/managed-file.ts';

/** The agent may have read a file while its program was writing it. */
const SETTLE_MS = 3_000;

/**
 * Call before the restart. The result throws `managed_file_unsupported` if the program has since rewritten a file in which
 * the secret itself is a password hash. Such a program would also hash each new version, which Rollcall could then not find.
 */
export async function watchHashedFiles(
  context: Context,
  unit: string,
  files: readonly ManagedFilePlan[],
): Promise<() => Promise<void>> {
  const hashed = files.filter(({ judged }) =>
    judged.some(({ verdict, value }) => verdict === 'place' && isPasswordHash(value.secret)),
  );
  const readTime = async (path: string): Promise<number | undefined> =>
    (await context.io.machine.loadSystemd()).modifiedAtMs(path);
  const before = await Promise.all(hashed.map(({ path }) => readTime(path)));
  return async () => {
    for (const [at, { path }] of hashed.entries()) {
      if ((await readTime(path)) === before[at]) continue;
      throw new RollcallError('managed_file_unsupported', {
        cause: `${unit} rewrites ${path}, and stores a hash there instead of the password`,
        hint: 'The unit is not connected, because a rotation would lock out its clients. Import the password itself, and give it to the program in a file that it does not rewrite, such as an EnvironmentFile.',
      });
    }
  };
}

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
      hint: `The file lost the secret when ${unit} restarted, so the unit is not connected. Put the secret in a file that the program does not rewrite, such as an EnvironmentFile, and repeat the command.`,
    });
  }
}
