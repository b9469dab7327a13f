/** The part of `rollcall service remove` that undoes `rollcall service connect`. */
import { resolve } from 'node:path';
import { RollcallError } from '@rollcall/core/errors';
import { printable } from '@rollcall/core/wording';
import { readAgentConfig, shellWord } from '@rollcall/protocol';
import { removeFront } from '../../fronts/change-front.ts';
import { portsOf } from '../../fronts/describe-front.ts';
import { readFront } from '../../fronts/front-files.ts';
import { wrap } from '../../output/page.ts';
import { type AgentChoice, type AgentSetup, choiceFlags } from '../../services/local-agent.ts';
import { releaseFile } from '../../services/managed-files.ts';
import { assertFrontsStay, detachFile, disconnectUnit } from '../../units/change-unit.ts';
import { type Connection, hasFront, readConnections } from '../../units/drop-in.ts';
import { isFileArgument, unitIdOf } from '../../units/read-unit.ts';
import type { Context, Result } from '../../verb.ts';

export interface RemoveOptions extends AgentChoice {
  readonly force?: boolean;
}

/** Resolves to `undefined` if `name` is neither a unit nor a file. */
export async function disconnect(
  context: Context,
  setup: AgentSetup,
  name: string,
  options: RemoveOptions,
): Promise<Result | undefined> {
  // A service from `service add` may have the name of a unit.
  const added = setup.dropIns.find(({ file }) => file.endsWith(`/${name}.yaml`));
  if (readAgentConfig(added, {}).tokenFiles?.some(({ run }) => run === undefined)) return undefined;
  const connections = await readConnections(context, setup);
  const isFile = isFileArgument(name);
  const need = isFile ? await context.io.configFiles.realPath(name).catch(() => resolve(name)) : name;
  const user = connections.find(
    (one) => !one.isByFile && (one.needs.includes(need) || (hasFront(one) && added !== undefined && one.name === name)),
  );
  const connection = connections.find(({ unit }) => unit === unitIdOf(name));
  // A command that was killed has left it.
  const stray = isFile || connection ? undefined : await readFront(context, setup, unitIdOf(name));
  if (stray !== undefined) {
    await removeFront(context, setup, stray);
    return { json: { name, changed: true }, text: [`Removed ${stray.front}.`] };
  }
  if (user === undefined && added !== undefined) return undefined;
  if (connection !== undefined) return removeUnit(context, setup, connection, options);
  if (user !== undefined && !options.force) {
    const hint = `Remove the unit instead: \`rollcall service remove ${shellWord(user.unit)}${choiceFlags(options)}\`. To remove only this, add --force.`;
    throw new RollcallError('unit_depends', { hint });
  }
  if (!isFile && !/\.service$|@|^compose:/.test(name)) return undefined;
  assertFrontsStay(connections, [need]);
  if (isFile) await detachFile(context, setup, need, () => true);
  const changed = isFile && (await releaseFile(context, setup, name));
  return { json: { name, changed }, text: [changed ? formatReleased(need) : `${printable(name)} is not connected.`] };
}

async function removeUnit(
  context: Context,
  setup: AgentSetup,
  connection: Connection,
  { force }: RemoveOptions,
): Promise<Result> {
  const { name, unit, needs, isWrapped } = connection;
  const front = await readFront(context, setup, unit);
  const { restarted, released } = await disconnectUnit(context, setup, connection, force === true);
  const text = [
    isWrapped
      ? `Removed the drop-in of ${unit}.${restarted ? ' It has restarted, and stays up.' : ''}`
      : `Disconnected ${unit}.`,
    ...(front
      ? [
          `Callers reach ${portsOf(front)} directly again${front.check ? ', and only the server checks their token' : ''}.`,
        ]
      : []),
    ...needs.map((one) =>
      released.includes(one) ? formatReleased(one) : `${printable(one)} stays connected for other programs.`,
    ),
    'Rotations no longer restart the unit.',
  ];
  return {
    json: { name, changed: true, unit, restarted, released },
    text: text.flatMap((line) => wrap(line, context.view.width)),
  };
}

function formatReleased(need: string): string {
  return need.includes('/')
    ? `${printable(need)} keeps its secret, and gets no new one.`
    : `Removed the grant ${need}.`;
}
