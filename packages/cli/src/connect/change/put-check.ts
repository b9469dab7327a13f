/** Gives a check to the agent, which runs it from then on. */

import { RollcallError } from '@rollcall/core/errors';
import { loadAgent } from '../../optional-package.ts';
import { type AgentSetup, readStatus } from '../../services/local-agent.ts';
import type { Context } from '../../verb.ts';
import type { CheckEntry } from '../records/check-entries.ts';

const FIRST_TEST_MS = 15_000;

/** Writes the drop-in, reloads the agent, and waits briefly for its first test. After a failure, the former drop-in returns. */
export async function putCheck(context: Context, { stateDir }: AgentSetup, entry: CheckEntry): Promise<void> {
  const { configFiles } = context.io;
  const former = await configFiles.read(entry.path);
  const agent = await loadAgent(context.io);
  try {
    await configFiles.put({ path: entry.path, text: entry.text });
    await agent.reloadAgent(stateDir);
    const { services = [] } = await readStatus(context, stateDir);
    if (!services.some(({ name }) => name === entry.config.name))
      throw new RollcallError('drop_in_ignored', { file: entry.path });
  } catch (error) {
    await (former ? configFiles.put(former) : configFiles.remove(entry.path));
    await agent.reloadAgent(stateDir).catch(() => undefined);
    throw error;
  }
  // The result prompts a heartbeat, so that the operator's next command on the hub knows about the check.
  const { clock } = context.io;
  for (const endMs = clock.monotonic() + FIRST_TEST_MS; clock.monotonic() < endMs; await clock.sleep(250)) {
    const { services = [] } = await readStatus(context, stateDir);
    if (services.find(({ name }) => name === entry.config.name)?.passed !== null) return;
  }
}
