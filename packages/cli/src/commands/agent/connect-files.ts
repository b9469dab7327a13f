/** The part of `rollcall service connect` that has only files. It asks nothing, because nothing stops. */
import { needsRestart } from '@rollcall/core/internal/units';
import { printable } from '@rollcall/core/wording';
import { readAgentConfig, shellWord } from '@rollcall/protocol';
import { withoutApproval } from '@rollcall/protocol/internal/managed-files';
import { wrap } from '../../output/page.ts';
import { type AgentSetup, choiceFlags, tokenFilesOf } from '../../services/local-agent.ts';
import {
  assertChoicesUsed,
  type ManagedFilePlan,
  manageFile,
  planManagedFile,
  reread,
} from '../../services/managed-files.ts';
import { readSettingFlags, type Settings } from '../../services/settings.ts';
import { tryReload } from '../../services/try-reload.ts';
import { assertFrontsStay, detachFile } from '../../units/change-unit.ts';
import { putConnection } from '../../units/connect-plain.ts';
import { type Connection, readConnections, withMoreFiles } from '../../units/drop-in.ts';
import { guardFileKeys } from '../../units/guard-keys.ts';
import { assertValid } from '../../units/plan-plain.ts';
import { isUnitFile, readProperties, unitIdOf } from '../../units/read-unit.ts';
import { usageError } from '../../usage-error.ts';
import type { Context, Result } from '../../verb.ts';
import { connectMounting } from './connect-mounting.ts';
import { type Connecting, fileJson, formatUndo, type Options } from './connect-output.ts';

export async function prepareFiles(
  context: Context,
  setup: AgentSetup,
  paths: readonly string[],
  options: Options,
): Promise<Connecting> {
  const { secret: secrets, force, dropOldKey, place, skip, ...rest } = options;
  const given = readSettingFlags(rest, []);
  if (paths.some(isUnitFile) && given['reload_command'] === undefined)
    throw usageError(
      'systemd would keep the old secret of a unit file',
      "Connect the unit by its name. For a job, you can add --reload-command '/bin/systemctl daemon-reload' instead.",
    );
  const connections = await readConnections(context, setup);
  const daemon = await findDaemon(context, setup, given, paths, connections);
  const settings = daemon === undefined ? given : {};
  const plans: ManagedFilePlan[] = [];
  for (const path of paths)
    plans.push(await planManagedFile(context, setup, { path, secrets, force, settings, place, skip }));
  assertChoicesUsed(options, plans);
  if (plans.some((plan) => plan.secrets.length === 0))
    throw usageError('--skip leaves a file without a place', 'Leave that file out.');
  const dropIns = plans.flatMap((plan) => plan.dropIns);
  const formerOf = (path: string) => setup.dropIns.find(({ file }) => file === path);
  const changes = dropIns.filter(
    ({ path, text }) => withoutApproval(formerOf(path)?.text ?? '') !== withoutApproval(text),
  );
  if (!force && changes.some(({ path }) => readAgentConfig(formerOf(path), {}).tokenFiles?.[0]?.reload))
    throw usageError(
      'the file already reloads or restarts a program, and can have only one such setting',
      'To replace it, add --force. For several programs, use one --reload-command.',
    );
  const from = connections.find(({ unit }) => unit === daemon);
  const to = daemon === undefined ? undefined : withMoreFiles(setup, daemon, from, plans);
  if (to !== undefined) assertValid(setup, to);
  // The reload takes the place of that unit's restart.
  const isReplaced = ({ unit, isByFile }: Connection): boolean | undefined =>
    Object.keys(settings).length > 0 && (unit === unitIdOf(String(settings['reload_unit'])) || (force && isByFile));
  assertFrontsStay(
    connections.filter(isReplaced),
    plans.map(({ path }) => path),
  );
  await guardFileKeys(context, setup, plans, { dropOldKey });
  const json = { changed: dropIns.length > 0 || to?.text !== from?.text, files: plans.map(fileJson) };

  async function apply(): Promise<Result> {
    const reloaded = plans.filter((plan) => plan.dropIns.some((one) => changes.includes(one)));
    const warnings = await tryReload(
      context,
      setup,
      settings,
      reloaded.map(({ path }) => path),
    );

    using _held = context.io.machine.holdInterrupts();
    const text: string[] = [];
    for (const plan of plans) {
      await manageFile(context, setup, plan);
      await detachFile(context, setup, plan.path, isReplaced);
      text.push(`Connected ${printable(plan.path)}.`, formatUndo(plan.path, options));
    }
    if (to !== undefined) await putConnection(context, setup, to);
    for (const plan of plans) text.push(...(await connectMounting(context, setup, plan, options)));
    const readers = await nameUnconnected(context, await reread(context, setup), plans, choiceFlags(options));
    return {
      json,
      notes: warnings.flatMap((line) => wrap(line, context.view.width)),
      text: [...text, ...readers],
    };
  }
  return { json, plan: plans.flatMap(({ lines }) => lines), apply };
}

/** The daemons that would keep the old version, each with its command. A file's own reload counts for all of them. */
async function nameUnconnected(
  context: Context,
  setup: AgentSetup,
  plans: readonly ManagedFilePlan[],
  agentFlags: string,
): Promise<string[]> {
  const paths = plans
    .map(({ path }) => path)
    .filter((path) => !tokenFilesOf(setup).some((file) => file.path === path && file.reload !== undefined));
  if (!setup.hasSystemd || paths.length === 0) return [];
  const { findReaders } = await import('@rollcall/agent/internal/readers');
  const connections = await readConnections(context, setup);
  return [...(await findReaders(paths))].flatMap(([path, units]) =>
    units
      .filter((unit) => !connections.some((one) => one.unit === unit && one.needs.includes(path)))
      .flatMap((unit) => [
        printable(`${unit} probably reads ${path}, and would keep the old version. Connect it too:`),
        printable(`  rollcall service connect ${shellWord(unit)} ${shellWord(path)}${agentFlags}`),
      ]),
  );
}

/**
 * The daemon of --restart-unit, which is then connected like any other unit. For a target, a job or a stopped unit, and for
 * a file that already has a setting, --restart-unit stays a setting of the file.
 */
async function findDaemon(
  context: Context,
  setup: AgentSetup,
  { restart_unit: name, ...others }: Settings,
  paths: readonly string[],
  connections: readonly Connection[],
): Promise<string | undefined> {
  if (typeof name !== 'string' || Object.keys(others).length > 0 || !setup.hasSystemd) return undefined;
  const real = await Promise.all(paths.map((path) => context.io.configFiles.realPath(path).catch(() => path)));
  if (tokenFilesOf(setup).some(({ path, reload }) => real.includes(path) && reload !== undefined)) return undefined;
  const properties = await readProperties(context, unitIdOf(name));
  const connection = connections.find(({ unit }) => unit === properties['Id']);
  if (connection !== undefined) return connection.isWrapped ? undefined : connection.unit;
  return needsRestart(properties) && properties['Type'] !== 'oneshot' ? properties['Id'] : undefined;
}
