/**
 * Registers a unit without a wrapper with the agent, which from then on restarts the unit when it changes a secret in
 * the unit's files. This is the last change of `rollcall service connect` for such a unit.
 */

import { RollcallError } from '@rollcall/core/errors';
import { loadAgent } from '../../optional-package.ts';
import { type AgentSetup, readStatus } from '../../services/local-agent.ts';
import type { Context } from '../../verb.ts';
import type { Connection } from '../records/connection.ts';

/**
 * Writes the unit's drop-in of the agent's configuration, and reloads the agent. Throws `drop_in_ignored` if the agent
 * does not list the unit afterwards. After any failure, restores the former drop-in.
 */
export async function putConnection(context: Context, setup: AgentSetup, to: Connection): Promise<void> {
  const { configFiles } = context.io;
  const former = await configFiles.read(to.path);
  const agent = await loadAgent(context.io);
  try {
    await configFiles.put({ path: to.path, text: to.text });
    await agent.reloadAgent(setup.stateDir);
    const { tokenFiles = [] } = await readStatus(context, setup.stateDir);
    if (!tokenFiles.some(({ units }) => units?.includes(to.unit)))
      throw new RollcallError('drop_in_ignored', { file: to.path });
  } catch (error) {
    await (former ? configFiles.put(former) : configFiles.remove(to.path));
    await agent.reloadAgent(setup.stateDir).catch(() => undefined);
    throw error;
  }
}
