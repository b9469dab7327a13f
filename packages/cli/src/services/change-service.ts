/** Writes or deletes the files of a service, and reloads the agent. If the agent refuses, the former files return. */
import { dirname } from 'node:path';
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import { readAgentConfig } from '@rollcall/protocol';
import { DEFAULT_STATE_DIR } from '../config/agent-state.ts';
import type { ConfigFile } from '../config/config-files.ts';
import { loadAgent } from '../optional-package.ts';
import { usageError } from '../usage-error.ts';
import type { Context } from '../verb.ts';
import type { FittedPlan } from './fit-service.ts';
import { type AgentSetup, choiceFlags, findDropIn, readStatus } from './local-agent.ts';

export interface Changes {
  readonly changed: boolean;
  /** The proxy must load its configuration again. */
  readonly proxyChanged: boolean;
}

export async function addService(context: Context, setup: AgentSetup, plan: FittedPlan): Promise<Changes> {
  const { configFiles } = context.io;
  const { name, path, service, owner, group } = plan.tokenFile;
  assertNotRun(setup, name);
  const agent = await loadAgent(context.io);
  // Fails before any change if the agent is not running.
  await readStatus(context, setup.stateDir);
  const replaced: Replaced[] = [];
  const isReplaced = (file: ConfigFile): boolean => replaced.some((one) => one.path === file.path);
  try {
    // The proxy's files come first, because the agent reloads the proxy as soon as it has written the token file.
    for (const file of [...plan.spareFiles, ...plan.proxyFiles, plan.dropIn]) {
      const former = await configFiles.read(file.path);
      if (await configFiles.put(file)) replaced.push({ path: file.path, former });
    }
    await configFiles.makeDirectory(dirname(path));
    if (plan.proxyFiles.length > 0 && service?.accessLog !== undefined) {
      // A proxy that runs as another user must create its log itself.
      if ((owner ?? group) === undefined) await configFiles.touch(service.accessLog);
      else await configFiles.makeDirectory(dirname(service.accessLog));
    }
    // Also if no file has changed: an earlier run may have been interrupted here.
    const { changed } = await agent.reloadAgent(setup.stateDir);
    const { tokenFiles = [] } = await agent.readAgentStatus(setup.stateDir);
    if (!tokenFiles.some((one) => one.name === name && one.path === path))
      throw new RollcallError('drop_in_ignored', { file: plan.dropIn.path });
    return {
      changed: [...plan.proxyFiles, plan.dropIn].some(isReplaced) || changed.length > 0,
      proxyChanged: plan.proxyFiles.some(isReplaced),
    };
  } catch (error) {
    for (const file of replaced)
      await (file.former === undefined ? configFiles.remove(file.path) : configFiles.put(file.former));
    throw error;
  }
}

/** A program under `rollcall run` cannot start again once its registration is replaced. */
function assertNotRun(setup: AgentSetup, name: string): void {
  const { tokenFiles = [] } = readAgentConfig(findDropIn(setup, name).existing, {});
  if (tokenFiles.every(({ run }) => run === undefined)) return;
  const flags = choiceFlags(setup.stateDir === DEFAULT_STATE_DIR ? {} : { state: setup.stateDir });
  throw usageError(
    `${name} is already connected by \`rollcall run\``,
    `Check it: \`rollcall service check ${name}${flags}\`. To replace it, stop its program and run \`rollcall service remove ${name}${flags}\` first.`,
  );
}

/** Resolves to whether anything has changed. Also works while the agent is stopped. */
export async function removeService(context: Context, setup: AgentSetup, name: string): Promise<boolean> {
  const { configFiles } = context.io;
  const { file, existing } = findDropIn(setup, name);
  if (existing !== undefined) await configFiles.remove(file);
  try {
    const { changed } = await (await loadAgent(context.io)).reloadAgent(setup.stateDir);
    const { tokenFiles = [] } = await readStatus(context, setup.stateDir);
    if (tokenFiles.some((one) => one.name === name)) throw new RollcallError('drop_in_ignored', { file });
    return existing !== undefined || changed.length > 0;
  } catch (error) {
    if (isRollcallError(error, 'agent_not_running')) return existing !== undefined;
    if (existing !== undefined) await configFiles.put({ path: file, text: existing.text });
    throw error;
  }
}

interface Replaced {
  readonly path: string;
  readonly former: ConfigFile | undefined;
}
