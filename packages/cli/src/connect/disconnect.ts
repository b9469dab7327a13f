/**
 * The part of `rollcall service remove` that undoes `rollcall service connect`. It removes a unit's front (the proxy
 * beside it) or wrapper (`rollcall run`), and its checks. It also stops the agent from managing the files, and removes
 * the grants of secrets, that no other unit needs. A file keeps the secret that it contains.
 */

import { resolve } from 'node:path';
import { needsRestart } from '@rollcall/core/internal/units';
import { readAgentConfig } from '@rollcall/protocol';
import type { FrontPlan } from '@rollcall/run/internal/fronts';
import type { AgentChoice, AgentSetup } from '../services/local-agent.ts';
import type { Context } from '../verb.ts';
import { readProperties } from './find/unit-properties.ts';
import { assertNotRotating, assertSecondariesIdle } from './plan/guard-removal.ts';
import { switchUnit } from './prove/switch-unit.ts';
import { listReloadedChecks } from './records/check-entries.ts';
import { type Connection, readConnections } from './records/connection.ts';
import { readFront } from './records/front-files.ts';
import { isFileArgument, unitIdOf } from './records/unit-names.ts';
import { chooseRemoval, type Removal } from './undo/choose-removal.ts';
import { detachFile, releaseFile, releaseUnneeded, replacePlain } from './undo/release.ts';
import { releaseReloaded, removeChecks } from './undo/remove-checks.ts';
import { removeFront } from './undo/remove-front.ts';

/** How long the unit may take to start without its wrapper. This is systemd's own default. */
const PLAIN_START_MS = 90_000;

export interface RemoveOptions extends AgentChoice {
  readonly force?: boolean;
}

export interface UnitRemoved {
  readonly kind: 'unit';
  readonly connection: Connection;
  readonly front: FrontPlan | undefined;
  readonly restarted: boolean;
  /** The names of the grants and the paths of the managed files that were removed with the unit. */
  readonly released: readonly string[];
}

/** The result for a unit that received its secrets only through a reload. */
export interface ReloadedRemoved {
  readonly kind: 'reloaded';
  readonly unit: string;
  /** The paths of the files that are no longer managed. */
  readonly released: readonly string[];
}

export type Removed = UnitRemoved | ReloadedRemoved | Exclude<Removal, { readonly kind: 'unit' }>;

/**
 * Disconnects the unit or file `name`, and returns what was removed. Returns `undefined` without changing anything if
 * `name` is neither, for example a service from `service add`. Restarts a running unit that has a wrapper.
 *
 * Without `--force`, throws if the removal is unsafe, for example `unit_rotating` if the program would lose a version
 * during a rotation.
 */
export async function disconnect(
  context: Context,
  setup: AgentSetup,
  name: string,
  options: RemoveOptions,
): Promise<Removed | undefined> {
  const unit = isFileArgument(name) ? undefined : unitIdOf(name);
  const connections = await readConnections(context, setup);
  const reloaded = unit === undefined ? [] : listReloadedChecks(setup, unit, connections);
  const removal = await findRemoval(context, setup, name, options);
  const paths = [
    ...reloaded.flatMap(({ tokenFiles }) => tokenFiles),
    ...(removal?.kind === 'unit' ? removal.connection.needs : removal?.kind === 'file' ? [removal.path] : []),
  ];
  if (!options.force) await assertSecondariesIdle(context, setup, paths);
  const removed = await carryOutRemoval(context, setup, { name, removal }, options);
  if (removed === undefined && reloaded.length === 0) return undefined;
  const released = await releaseReloaded(context, setup, reloaded);
  await removeChecks(context, setup, unit);
  return unit !== undefined && reloaded.length > 0 && removed?.kind !== 'unit'
    ? { kind: 'reloaded', unit, released }
    : removed;
}

async function carryOutRemoval(
  context: Context,
  setup: AgentSetup,
  { name, removal }: { readonly name: string; readonly removal: Removal | undefined },
  options: RemoveOptions,
): Promise<Removed | undefined> {
  switch (removal?.kind) {
    case 'unit':
      return disconnectUnit(context, setup, removal.connection, options);
    case 'front':
      await removeFront(context, setup, removal.front);
      return removal;
    case 'file':
      await detachFile(context, setup, removal.path, () => true);
      return (await releaseFile(context, setup, name)) ? removal : { kind: 'nothing' };
    default:
      return removal;
  }
}

/** Decides what `name` refers to. Returns `undefined` if `service connect` did not set it up. */
async function findRemoval(
  context: Context,
  setup: AgentSetup,
  name: string,
  options: RemoveOptions,
): Promise<Removal | undefined> {
  // A service from `service add` takes precedence over a unit of the same name.
  const added = setup.dropIns.find(({ file }) => file.endsWith(`/${name}.yaml`));
  if (readAgentConfig(added, {}).tokenFiles?.some(({ run }) => run === undefined)) return undefined;
  const connections = await readConnections(context, setup);
  const path = isFileArgument(name)
    ? await context.io.configFiles.realPath(name).catch(() => resolve(name))
    : undefined;
  const isKnown = path !== undefined || connections.some(({ unit }) => unit === unitIdOf(name));
  const strayFront = isKnown ? undefined : await readFront(context, setup, unitIdOf(name));
  return chooseRemoval({ name, path, strayFront, isGrant: added !== undefined }, connections, options);
}

async function disconnectUnit(
  context: Context,
  setup: AgentSetup,
  from: Connection,
  { force }: RemoveOptions,
): Promise<UnitRemoved> {
  const { unit, ports, isWrapped } = from;
  const front = await readFront(context, setup, unit);
  const isRunning = needsRestart(await readProperties(context, unit));
  const restarts = isWrapped && isRunning;
  if (isRunning && !force) await assertNotRotating(context, setup, from);
  using _interruptGuard = context.io.machine.holdInterrupts();
  await (isWrapped
    ? switchUnit(context, {
        setup,
        unit,
        from,
        to: undefined,
        ports,
        movedTo: from.to,
        restarts,
        startTimeoutMs: PLAIN_START_MS,
      })
    : replacePlain(context, setup, from, undefined));
  const released = await releaseUnneeded(context, setup, from);
  return { kind: 'unit', connection: from, front, restarted: restarts, released };
}
