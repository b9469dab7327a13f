/** Lets systemd run the replacement of a Compose service, in a unit that exists only for that. */
import { existsSync } from 'node:fs';
import { rm, writeFile } from 'node:fs/promises';
import { isRunning } from '@rollcall/core/internal/units';
import { listContainersOf } from '@rollcall/platforms/internal/docker';
import type { UnitConfig } from '@rollcall/protocol/internal/units';
import type { Request } from '@rollcall/restarts/internal/engine';
import {
  type DependentTarget,
  formatReplacingUnit,
  planReplacement,
  replacingUnitOf,
  type Target,
} from '../../compose/compose-commands.ts';
import { sumStopMs } from '../../compose/container-facts.ts';
import type { Replacement } from '../../compose/replacement.ts';
import { ownCommand } from '../system/own-command.ts';
import { showUnit, systemctl } from '../units/systemctl.ts';
import type { Reading } from './check-service.ts';
import { findProgram } from './run-compose.ts';

/** What a request needs beyond its verb and its service. */
interface Circumstances {
  readonly config: UnitConfig;
  /** Absent if the service only gets its present containers back. */
  readonly reading: Reading | undefined;
  readonly dependents: readonly DependentTarget[];
  readonly mustStop: boolean;
}

const pathOf = (unit: string): string => `/run/systemd/system/${replacingUnitOf(unit)}`;

/** Starts the unit that performs a request of the restart engine, unless the request no longer applies. */
export async function requestReplacement(
  verb: Request | 'renew',
  target: Target,
  circumstances: Circumstances,
): Promise<void> {
  const { config, reading, mustStop } = circumstances;
  // Someone may have started, stopped or removed the service while Compose was checking it.
  const containers = await listContainersOf(config.unit);
  const runs = containers.some(isRunning);
  if (containers.length === 0 || (verb === 'renew' && runs) || (verb === 'try-restart' && !runs)) return;
  const startsOnlyDependents = verb === 'start' && runs && circumstances.dependents.length > 0;
  const dependents = circumstances.dependents.filter((one) => !startsOnlyDependents || !one.containers.some(isRunning));
  if (startsOnlyDependents && dependents.length === 0) return;
  const plan = planReplacement(target, {
    compose: reading?.outdated.length ? reading.project?.compose : undefined,
    composeForHooks: reading?.withHooks?.compose,
    docker: (await findProgram('docker')) ?? '/usr/bin/docker',
    starts: verb !== 'renew' || containers.some(({ State }) => State.Status === 'restarting'),
    mustStop,
    front: config.front,
    dependents,
  });
  const withoutStart = { ...plan, create: undefined, restartFront: undefined, start: undefined };
  const onlyStop = { ...withoutStart, dependents: undefined };
  const onlyDependents = { ...withoutStart, stop: undefined };
  const stopMs = sumStopMs([...containers, ...dependents.flatMap((one) => one.containers)]);
  await startReplacing(
    config.unit,
    target,
    verb === 'stop' ? onlyStop : startsOnlyDependents ? onlyDependents : plan,
    stopMs,
  );
}

async function startReplacing(unit: string, target: Target, plan: Replacement, stopMs: number): Promise<void> {
  const [, args] = ownCommand('replace-main', () => import.meta.url);
  const text = formatReplacingUnit(target, [process.execPath, 'rollcall-replace', ...args], plan, stopMs);
  await systemctl(['reset-failed'], replacingUnitOf(unit));
  await writeFile(pathOf(unit), text, { mode: 0o644 });
  await systemctl(['start', '--no-block'], replacingUnitOf(unit));
}

/** `failed` lasts until `forgetReplacing`. Rejects if systemd does not answer. */
export async function readReplacing(unit: string): Promise<'running' | 'failed' | undefined> {
  if (!existsSync(pathOf(unit))) return undefined;
  const properties = await showUnit(replacingUnitOf(unit));
  if (properties === undefined) throw new Error('systemctl does not answer');
  const { Job, ActiveState } = properties;
  if (Job !== undefined || (ActiveState !== 'inactive' && ActiveState !== 'failed')) return 'running';
  if (ActiveState === 'failed') return 'failed';
  await forgetReplacing(unit);
  return undefined;
}

export async function forgetReplacing(unit: string): Promise<void> {
  await rm(pathOf(unit), { force: true });
  await systemctl(['reset-failed'], replacingUnitOf(unit));
}
