/** `rollcall service remove` for whatever `rollcall service connect` has connected. */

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

/** systemd's own default. */
const PLAIN_START_MS = 90_000;

export interface RemoveOptions extends AgentChoice {
  readonly force?: boolean;
}

export interface UnitRemoved {
  readonly kind: 'unit';
  readonly connection: Connection;
  readonly front: FrontPlan | undefined;
  readonly restarted: boolean;
  /** Names of grants, and paths of files. */
  readonly released: readonly string[];
}

/** A unit that got its secrets only by a reload. */
export interface ReloadedRemoved {
  readonly kind: 'reloaded';
  readonly unit: string;
  /** The paths of the files that are no longer managed. */
  readonly released: readonly string[];
}

export type Removed = UnitRemoved | ReloadedRemoved | Exclude<Removal, { readonly kind: 'unit' }>;

/** Resolves to `undefined`, and changes nothing, if `name` is neither a unit nor a file. */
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

async function findRemoval(
  context: Context,
  setup: AgentSetup,
  name: string,
  options: RemoveOptions,
): Promise<Removal | undefined> {
  // A service from `service add` may have the name of a unit.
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
  using _held = context.io.machine.holdInterrupts();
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
