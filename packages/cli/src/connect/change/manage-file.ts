/** Hands a file of the user to the agent, which then replaces the secrets in it. */

import { type ErrorCode, RollcallError } from '@rollcall/core/errors';
import { loadAgent } from '../../optional-package.ts';
import { type AgentSetup, readStatus, reread } from '../../services/local-agent.ts';
import type { Context } from '../../verb.ts';
import { readIfFile } from '../find/read-unit.ts';
import type { ManagedFilePlan } from '../plan/managed-file.ts';
import { allowWrites, forbidWrites } from '../records/agent-sandbox.ts';
import { entriesOf } from '../records/managed-entries.ts';

const WAIT_MS = 15_000;

/** The files that were not managed before, each with the content that it had then. */
export type AddedFiles = Map<string, Buffer>;

/** Notes each new file in `added` at once, so that the caller can undo those before a failure. */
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

/** Resolves to whether the file was not managed before. After a failure, the former settings return. */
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
