/** Removes the values that the agent has stored for a set command, unless the server may accept one that the hub lacks. */

import { resolve } from 'node:path';
import { RollcallError } from '@rollcall/core/errors';
import type { CheckConfig } from '@rollcall/protocol/internal/checks';
import { type AgentSetup, reread } from '../../services/local-agent.ts';
import type { Context } from '../../verb.ts';
import { readHeldSecrets } from '../find/held-secrets.ts';
import { readCheckEntries } from '../records/check-entries.ts';
import { isFileArgument, unitIdOf } from '../records/unit-names.ts';

/** What has happened to the set command of a removed check. */
export interface RemovedSetCommand {
  readonly secret: string;
  /** Set if the file with its values stays. */
  readonly keptPath: string | undefined;
}

interface Inspection {
  readonly path: string;
  readonly isRotating: boolean;
  /** The server can accept only the version that this host sends. */
  readonly isSettled: boolean;
}

/** Throws `unit_rotating` or `set_command_unsettled` if `service remove NAME` would drop a set command that is still needed. */
export async function assertSetCommandsIdle(context: Context, setup: AgentSetup, name: string): Promise<void> {
  const path = isFileArgument(name)
    ? await context.io.configFiles.realPath(name).catch(() => resolve(name))
    : undefined;
  const isNamed = (check: CheckConfig): boolean =>
    path === undefined ? check.name === name || check.unit === unitIdOf(name) : check.tokenFiles.join() === path;
  for (const check of listSetCommands(setup).filter(isNamed)) {
    const { secret } = check;
    const { isRotating, isSettled } = await inspect(context, setup, check);
    if (isRotating)
      throw new RollcallError('unit_rotating', { secret, reason: 'nothing would change the value on the server' });
    if (!isSettled) throw new RollcallError('set_command_unsettled', { secret });
  }
}

/** Deletes the stored values of each set command that is no longer configured, if they are settled. `before` still lists it. */
export async function removeStoredValues(context: Context, before: AgentSetup): Promise<RemovedSetCommand[]> {
  const former = listSetCommands(before);
  if (former.length === 0) return [];
  const remaining = listSetCommands(await reread(context, before)).map(({ name }) => name);
  const removed: RemovedSetCommand[] = [];
  for (const check of former.filter(({ name }) => !remaining.includes(name))) {
    const { path, isSettled } = await inspect(context, before, check);
    if (isSettled) await context.io.configFiles.remove(path);
    removed.push({ secret: check.secret, keptPath: isSettled ? undefined : path });
  }
  return removed;
}

function listSetCommands(setup: AgentSetup): CheckConfig[] {
  return readCheckEntries(setup).flatMap(({ config }) => (config.setCommand === undefined ? [] : config));
}

async function inspect(context: Context, setup: AgentSetup, check: CheckConfig): Promise<Inspection> {
  const held = (await readHeldSecrets(context, setup)).find(({ secret }) => secret === check.secret);
  const sent = held?.versions.find(({ version }) => version === held.assignment.send)?.token;
  const { readStoredValues } = await import('@rollcall/agent/internal/checks');
  const { path, values } = await readStoredValues(setup.stateDir, check);
  return {
    path,
    isRotating: (held?.assignment.accept.length ?? 0) > 1,
    isSettled: values?.every((value) => value === sent) === true,
  };
}
