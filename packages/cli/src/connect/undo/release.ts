/**
 * Removes units, managed files and grants from the agent's configuration, for `rollcall service remove` and after a
 * change of a connection. A managed file is an operator's file in which the agent replaces a secret. A grant lets the
 * user of a wrapper (`rollcall run`) read a secret.
 */

import { resolve } from 'node:path';
import { isRollcallError } from '@rollcall/core/errors';
import { secondaryFileOf } from '@rollcall/protocol/internal/managed-files';
import { loadAgent } from '../../optional-package.ts';
import { deleteTokenFiles } from '../../run/delete-token-files.ts';
import { removeService } from '../../services/change-service.ts';
import { type AgentSetup, reread } from '../../services/local-agent.ts';
import type { Context } from '../../verb.ts';
import { realPathOf } from '../find/read-unit.ts';
import { readRunClaims } from '../find/wrapper-claims.ts';
import { forbidWrites } from '../records/agent-sandbox.ts';
import { type Connection, readConnections, unneeded, withoutFile } from '../records/connection.ts';
import { readFront } from '../records/front-files.ts';
import { entriesOf, hasReload } from '../records/managed-entries.ts';
import { isUnitFile } from '../records/unit-names.ts';
import { removeFront } from './remove-front.ts';

/**
 * Removes a file from each connection without a wrapper for which `isChosen` is true. A unit that has no other file is
 * disconnected. The file itself stays managed.
 */
export async function detachFile(
  context: Context,
  setup: AgentSetup,
  path: string,
  isChosen: (connection: Connection) => boolean | undefined,
): Promise<void> {
  for (const one of await readConnections(context, await reread(context, setup)))
    if (!one.isWrapped && one.needs.includes(path) && isChosen(one))
      await replacePlain(context, setup, one, withoutFile(setup, one, path));
}

/**
 * Replaces the connection of a unit without a wrapper, and reloads the agent if it is running. If `to` is `undefined`,
 * disconnects the unit and removes its front.
 */
export async function replacePlain(
  context: Context,
  setup: AgentSetup,
  from: Connection,
  to: Connection | undefined,
): Promise<void> {
  const { io } = context;
  await (to ? io.configFiles.put(to) : io.configFiles.remove(from.path));
  await (await loadAgent(io)).reloadAgent(setup.stateDir).catch((error: unknown) => {
    // A stopped agent reads the files when it starts.
    if (!isRollcallError(error, 'agent_not_running')) throw error;
  });
  const front = to === undefined ? await readFront(context, setup, from.unit) : undefined;
  if (front !== undefined) await removeFront(context, setup, front);
}

/**
 * Removes the grants and managed files of the connection `ended` that nothing needs anymore, and returns their names
 * and paths. Keeps those that another unit needs, that a running wrapper uses, or that reload another program.
 */
export async function releaseUnneeded(context: Context, setup: AgentSetup, ended: Connection): Promise<string[]> {
  const claims = await readRunClaims(setup);
  // Other programs of the same user share a grant, so keep it while any process uses it.
  const isInUse = (name: string): boolean => claims.get(name)?.some(({ kind }) => kind === 'holds') === true;
  const reloadsAnother = (file: string): boolean => !isUnitFile(file) && hasReload(setup, file);
  const released = unneeded(ended, await readConnections(context, await reread(context, setup))).filter(
    (one) => !isInUse(one) && !reloadsAnother(one),
  );
  for (const one of released)
    await (one.includes('/') ? releaseFile : removeService)(context, await reread(context, setup), one);
  await deleteTokenFiles(context, setup, released);
  return released;
}

/** Stops the agent from managing a file, which keeps the version that it contains. Returns whether it was managed. */
export async function releaseFile(context: Context, given: AgentSetup, path: string): Promise<boolean> {
  const setup = await reread(context, given);
  const named = entriesOf(setup, resolve(path));
  const entries = named.length > 0 ? named : entriesOf(setup, await realPathOf(context, resolve(path)));
  for (const entry of entries) {
    await removeService(context, setup, entry.name);
    for (const file of [entry.path, secondaryFileOf(entry) ?? []].flat()) await forbidWrites(context, setup, file);
  }
  return entries.length > 0;
}
