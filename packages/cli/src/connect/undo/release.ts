/** Takes units, files and grants away from the agent. */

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

/** Takes a file from the chosen units without a wrapper. A unit without another file is no longer connected. */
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

/** Without `to`, the unit is no longer connected, and its front ends. */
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

/** Ends the grants and files that no unit needs any more, and returns them. */
export async function releaseUnneeded(context: Context, setup: AgentSetup, ended: Connection): Promise<string[]> {
  const claims = await readRunClaims(setup);
  // Other programs of the same user share a grant.
  const isHeld = (name: string): boolean => claims.get(name)?.some(({ kind }) => kind === 'holds') === true;
  const reloadsAnother = (file: string): boolean => !isUnitFile(file) && hasReload(setup, file);
  const released = unneeded(ended, await readConnections(context, await reread(context, setup))).filter(
    (one) => !isHeld(one) && !reloadsAnother(one),
  );
  for (const one of released)
    await (one.includes('/') ? releaseFile : removeService)(context, await reread(context, setup), one);
  await deleteTokenFiles(context, setup, released);
  return released;
}

/** The file keeps the version that it has. Resolves to whether it was managed. */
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
