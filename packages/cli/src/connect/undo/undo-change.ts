/**
 * Undoes the changes of a failed `rollcall service connect`. `undoFiles` restores the program's files before the unit
 * is restarted to recover. `undoChange` runs last, and restores the front and the agent's configuration. In both,
 * `before` is the agent's configuration from before the command.
 */

import { type ConfigSource, readAgentConfig } from '@rollcall/protocol';
import { loadAgent } from '../../optional-package.ts';
import { deleteTokenFiles } from '../../run/delete-token-files.ts';
import { type AgentSetup, reread } from '../../services/local-agent.ts';
import type { Context } from '../../verb.ts';
import type { AddedFiles } from '../change/manage-file.ts';
import { readIfFile } from '../find/read-unit.ts';
import type { UnitPlan } from '../plan/plan.ts';
import { releaseFile } from './release.ts';
import { undoFront } from './remove-front.ts';

/**
 * Restores the agent's configuration and the unit's front. The prove step has already restored what the unit loads when
 * it starts.
 */
export async function undoChange(
  context: Context,
  before: AgentSetup,
  plan: UnitPlan,
  added: AddedFiles,
): Promise<void> {
  const { from, to } = plan;
  if (plan.kind !== 'wrapper' && plan.front !== undefined) await undoFront(context, before, plan.front);
  await releaseAdded(context, before, added);
  if (plan.kind === 'wrapper' && from?.isWrapped === false) await context.io.configFiles.put(from);
  await restoreAgent(context, before, to.needs);
  if (plan.kind === 'wrapper') await deleteTokenFiles(context, before, to.needs);
}

/**
 * Stops managing the newly added files, and restores their original content. The agent wrote the current version of the
 * secret to them immediately, and that version may be why the program failed.
 */
export async function undoFiles(
  context: Context,
  before: AgentSetup,
  { to }: UnitPlan,
  added: AddedFiles,
): Promise<void> {
  await releaseAdded(context, before, added);
  await restoreAgent(context, before, to.needs);
  const { withFile } = await import('@rollcall/agent/internal/units');
  for (const [path, content] of added)
    if (!content.equals(await readIfFile(context, path))) await withFile(path, (file) => file.replace(content));
}

async function releaseAdded(context: Context, before: AgentSetup, added: AddedFiles): Promise<void> {
  for (const path of added.keys()) await releaseFile(context, before, path).catch(() => undefined);
}

/** Restores the drop-ins of these grants and files to their state in `before`, and reloads the agent. */
async function restoreAgent(context: Context, before: AgentSetup, needs: readonly string[]): Promise<void> {
  const { configFiles } = context.io;
  const isNeeded = (source: ConfigSource): boolean =>
    readAgentConfig(source, {}).tokenFiles?.some(({ name, path }) => needs.includes(name) || needs.includes(path)) ===
    true;
  for (const { file, text } of (await reread(context, before)).dropIns.filter(isNeeded)) {
    const former = before.dropIns.find((source) => source.file === file);
    if (former === undefined) await configFiles.remove(file);
    else if (former.text !== text) await configFiles.put({ path: file, text: former.text });
  }
  // Ignore a failed reload: the original error matters more, and a stopped agent reads the files when it starts.
  await (await loadAgent(context.io)).reloadAgent(before.stateDir).catch(() => undefined);
}
