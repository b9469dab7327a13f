/** Makes a server load its changed files during the proof of its secondary, in the way that rotations will use. */

import { needsRestart } from '@rollcall/core/internal/units';
import { readAgentConfig } from '@rollcall/protocol';
import type { Context } from '../../verb.ts';
import { readProperties, reloadUnitFiles } from '../find/unit-properties.ts';
import type { Plan } from '../plan/plan.ts';
import type { FilesPlan } from '../plan/plan-files.ts';
import type { PlainPlan } from '../plan/plan-plain.ts';
import type { SecondaryTrial } from '../plan/plan-secondary.ts';
import { configOf } from '../records/connection.ts';
import { announceRestart } from './recover.ts';
import { prepareRestart } from './restart-plain.ts';

/** Resolves to the problem, if there is one. */
export type Load = () => Promise<string | undefined>;

/** A program that a reload signal terminates needs a moment to exit. */
const EXIT_MS = 500;
const START_TIMEOUT_MS = 30_000;

/** Call it while the server still works. If a reload has terminated the server, the next load starts it again. */
export async function prepareReload(
  context: Context,
  { setup, files, check }: Plan<FilesPlan>,
  { path, secret }: SecondaryTrial,
): Promise<Load> {
  const { reloadNow } = await import('@rollcall/agent/internal/checks');
  const entries = files
    .flatMap(({ dropIns }) => dropIns)
    .flatMap(({ path: file, text }) => readAgentConfig({ file, text }, {}).tokenFiles ?? []);
  const entry = entries.find((one) => one.path === path && one.secret === secret);
  const { uid } = await context.io.files.stat(path);
  const reload: Load = async () => entry && (await reloadNow(entry, uid));
  const unit = check?.subject.unitId;
  if (unit === undefined) return reload;
  const start = await prepareRestart(context, setup, { unit, startTimeoutMs: START_TIMEOUT_MS, front: undefined });
  const { InvocationID: run } = await readProperties(context, unit);
  let isStopped = false;
  return async () => {
    if (isStopped) return start();
    context.progress(`Reloading ${unit}.`);
    const failure = await reload();
    await context.io.clock.sleep(EXIT_MS);
    const now = await readProperties(context, unit);
    isStopped = !needsRestart(now) || now['InvocationID'] !== run;
    return isStopped ? RELOAD_TERMINATES : failure && `the reload failed (${failure})`;
  };
}

export const RELOAD_TERMINATES = 'the reload terminated the server';

/** Call it while the server still works, in its restart slot. */
export async function prepareRestarts(
  context: Context,
  { setup, unit, from, to, files, startTimeoutMs }: Plan<PlainPlan>,
): Promise<Load> {
  const { front, onDemand } = from === undefined ? { front: undefined, onDemand: false } : configOf(from);
  const restart = await prepareRestart(context, setup, {
    ...configOf(to),
    startTimeoutMs,
    front: onDemand ? undefined : front,
  });
  return async () => {
    if (files.some(({ isUnitFile }) => isUnitFile)) await reloadUnitFiles(context, unit.id);
    announceRestart(context, unit.id);
    return restart();
  };
}
