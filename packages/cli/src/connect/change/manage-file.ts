/**
 * Makes an operator's file a managed file, in which the agent replaces the secrets and leaves the rest unchanged. This
 * step of `rollcall service connect` writes the planned drop-ins of the agent's configuration, reloads the agent, and
 * waits until it has taken over the file.
 */

import { type ErrorCode, RollcallError } from '@rollcall/core/errors';
import { loadAgent } from '../../optional-package.ts';
import { type AgentSetup, readStatus, reread } from '../../services/local-agent.ts';
import type { Context } from '../../verb.ts';
import { readIfFile } from '../find/read-unit.ts';
import type { ManagedFilePlan } from '../plan/managed-file.ts';
import { allowWrites, forbidWrites } from '../records/agent-sandbox.ts';
import { entriesOf } from '../records/managed-entries.ts';

/** How long to wait for the agent to report a version of one secret in the file. */
const WAIT_MS = 15_000;

/** The original content of each file that was not managed before this command, by path. */
export type AddedFiles = Map<string, Buffer>;

/**
 * Calls `manageFile` for each plan. Records each newly managed file in `added` immediately, so that the caller can undo
 * the earlier files if a later one fails.
 */
export async function manageFiles(
  context: Context,
  setup: AgentSetup,
  plans: readonly ManagedFilePlan[],
  added: AddedFiles,
): Promise<void> {
  for (const plan of plans) {
    const content = await readIfFile(context, plan.path);
    if (await manageFile(context, setup, plan)) added.set(plan.path, content);
  }
}

/**
 * Hands one file to the agent, and returns true if it was not managed before. After a failure, restores the agent's
 * former configuration and rethrows. Throws `drop_in_ignored` if the agent does not load the drop-in, the agent's own
 * error code if it cannot update the file, and `token_file_missing` on a timeout.
 */
export async function manageFile(context: Context, given: AgentSetup, plan: ManagedFilePlan): Promise<boolean> {
  const { configFiles } = context.io;
  const setup = await reread(context, given);
  const agent = await loadAgent(context.io);
  const isNew = entriesOf(setup, plan.path).length === 0;
  // Fails before any change if the agent is not running.
  await readStatus(context, setup.stateDir);
  try {
    await allowWrites(context, setup, plan.path);
    for (const dropIn of plan.dropIns) await configFiles.put(dropIn);
    await agent.reloadAgent(setup.stateDir);
    for (const secret of plan.secrets) await awaitAgent(context, setup, plan.path, secret);
    return isNew;
  } catch (error) {
    for (const { path } of plan.dropIns) {
      const text = setup.dropIns.find(({ file }) => file === path)?.text;
      await (text === undefined ? configFiles.remove(path) : configFiles.put({ path, text }));
    }
    if (isNew) await forbidWrites(context, setup, plan.path);
    await agent.reloadAgent(setup.stateDir).catch(() => undefined);
    throw error;
  }
}

/** Waits until the agent reports a version of `secret` in the file. */
async function awaitAgent(context: Context, { stateDir }: AgentSetup, path: string, secret: string): Promise<void> {
  const { clock } = context.io;
  for (const endMs = clock.monotonic() + WAIT_MS; clock.monotonic() < endMs; await clock.sleep(50)) {
    const { tokenFiles = [] } = await readStatus(context, stateDir);
    const file = tokenFiles.find((one) => one.path === path && one.secret === secret);
    if (file === undefined) throw new RollcallError('drop_in_ignored', { file: path });
    if (file.version !== null) return;
    if (file.problem !== null) throw new RollcallError(file.problem as ErrorCode, { cause: file.cause ?? path });
  }
  throw new RollcallError('token_file_missing', { file: path });
}
