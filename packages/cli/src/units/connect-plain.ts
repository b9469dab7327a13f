/** Connects a unit without a wrapper, and undoes that if the unit does not come back from its restart. */
import { RollcallError } from '@rollcall/core/errors';
import { shellWord } from '@rollcall/protocol';
import { releaseFormer, type Started, startFront, staysBypassed, undoFront } from '../fronts/change-front.ts';
import { loadAgent } from '../optional-package.ts';
import { type AgentSetup, readStatus } from '../services/local-agent.ts';
import { manageFile, releaseFile, reread } from '../services/managed-files.ts';
import type { Openers } from '../setup/machine.ts';
import type { Context } from '../verb.ts';
import { assertNotRotating, release, restoreAgent } from './change-unit.ts';
import { isVariable, placesOf } from './choose-wrapper.ts';
import { type Connection, configOf } from './drop-in.ts';
import { guardFileKeys, guardUnitKey } from './guard-keys.ts';
import type { PlainPlan } from './plan-plain.ts';
import { readIfFile } from './read-unit.ts';
import { prepareRestart } from './restart-plain.ts';
import { switchUnit } from './switch-unit.ts';

export interface Connected {
  readonly hasRestarted: boolean;
  /** It has not restarted, because that could have cut a request. */
  readonly isSpared: boolean;
  /** Who has opened the watched files, if that could be seen. */
  readonly openers: Openers | undefined;
  readonly front: Started | undefined;
}

/** Throws `front_failed`, `unit_change_undone` or `unit_down`. `undoEdits` takes back what the caller has added to the files. */
export async function connectPlain(
  context: Context,
  before: AgentSetup,
  plan: PlainPlan,
  undoEdits?: () => Promise<void>,
): Promise<Connected> {
  const { unit, from, to, files, front, startTimeoutMs } = plan;
  const restarts = plan.restart !== undefined;
  // Here, --force only says that the program checks the token itself.
  if (from?.isWrapped && restarts) await assertNotRotating(context, before, from);
  await guardKeys(context, before, plan);
  const originals = new Map<string, Buffer>();
  const undo = async (): Promise<void> => {
    for (const path of originals.keys()) await releaseFile(context, before, path).catch(() => undefined);
    await restoreAgent(context, before, to.needs);
  };
  let [openers, started]: [Openers?, Started?] = [];
  let [hasRestarted, isSpared] = [false, false];
  const restartOnce = async (holder?: string): Promise<void> => {
    if (hasRestarted) return;
    hasRestarted = true;
    openers = await restart(context, plan, holder, async () => {
      await undo();
      await restoreContents(context, originals);
      await undoEdits?.();
    });
  };
  try {
    for (const file of files) {
      const content = await readIfFile(context, file.path);
      if (await manageFile(context, before, file)) originals.set(file.path, content);
    }
    if (front !== undefined) started = await startFront(context, before, front, plan.isStale ? restartOnce : undefined);
    const isDue = restarts && !(plan.mayProbe && started?.isProven);
    isSpared = isDue && !plan.isStale && front !== undefined && (await staysBypassed(context, front.to));
    if (from?.isWrapped) {
      const setup = await reread(context, before);
      await switchUnit(context, {
        setup,
        unit: unit.id,
        from,
        to: undefined,
        ports: from.ports,
        restarts,
        startTimeoutMs,
      });
      hasRestarted = restarts;
    } else if (isDue && !isSpared) await restartOnce(configOf(to).front);
    await putConnection(context, before, to);
  } catch (error) {
    if (front !== undefined) await undoFront(context, before, front);
    await undo();
    throw error;
  }
  if (front !== undefined) await releaseFormer(context, before, front);
  if (from !== undefined) await release(context, await reread(context, before), from);
  // A restart ends the connections from before.
  if (hasRestarted && started) started = { ...started, isBypassed: false };
  return { hasRestarted, isSpared, openers, front: started };
}

/** `front` is the unit that holds the requests meanwhile. */
async function restart(
  context: Context,
  plan: PlainPlan,
  front: string | undefined,
  undo: () => Promise<void>,
): Promise<Openers | undefined> {
  const { id } = plan.unit;
  const reloadUnitFiles = async (): Promise<void> => {
    if (plan.files.some(({ isUnitFile }) => isUnitFile)) await context.io.machine.systemctl(['daemon-reload']);
  };
  const restartAndProve = await prepareRestart(context, id, plan.startTimeoutMs, front);
  await reloadUnitFiles();
  context.progress(`Restarting ${id}, and checking that it stays up.`);
  const { result: cause, openers } = await context.io.machine.watchOpeners(plan.watched, restartAndProve);
  if (cause === undefined) return openers;
  context.progress(`That failed. Restoring ${id}.`);
  await undo();
  await reloadUnitFiles();
  const [now, log] = [await restartAndProve(), `journalctl -u ${shellWord(id)}`];
  throw now === undefined
    ? new RollcallError('unit_change_undone', { cause, log })
    : new RollcallError('unit_down', { cause, now, log });
}

/** The agent gives a new file the current version at once, which may be what the program has failed with. */
async function restoreContents(context: Context, originals: ReadonlyMap<string, Buffer>): Promise<void> {
  const { withFile } = await import('@rollcall/agent/internal/units');
  for (const [path, content] of originals)
    if (!content.equals(await readIfFile(context, path))) await withFile(path, (file) => file.replace(content));
}

/** Gives the agent a unit. After a failure, its former entry returns. */
export async function putConnection(context: Context, setup: AgentSetup, to: Connection): Promise<void> {
  const { configFiles } = context.io;
  const [former, agent] = [await configFiles.read(to.path), await loadAgent(context.io)];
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

/** Call before the agent manages the files, because it replaces an old key there at once. */
async function guardKeys(
  context: Context,
  setup: AgentSetup,
  { unit, files, held, options }: PlainPlan,
): Promise<void> {
  const verified: string[] = [];
  for (const key of options.verify === undefined ? [] : held) {
    const own = files.filter(({ secrets, dropIns }) => secrets.includes(key.secret) && dropIns.length > 0);
    const [places, list] = [placesOf(own, key.secret), key.assignment.list?.variable];
    const variable = [...unit.variables.keys()].find((name) => name !== list && isVariable(unit, places, name));
    if (variable === undefined || (list !== undefined && own.some(({ withList }) => !withList.includes(key.secret))))
      continue;
    const paths = own.map(({ path }) => path);
    await guardUnitKey(context, unit, paths, { ...key, variable }, options);
    verified.push(key.secret);
  }
  const rest = files.map((file) => ({ ...file, secrets: file.secrets.filter((one) => !verified.includes(one)) }));
  await guardFileKeys(context, setup, rest, options);
}
