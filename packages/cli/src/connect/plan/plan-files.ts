/**
 * Plans `rollcall service connect` for files that are given without a unit, and for a program that is reloaded instead
 * of restarted. The agent replaces the secrets in such managed files, and then runs the reload that the flags specify,
 * if any. Nothing here changes a file.
 */

import { needsRestart } from '@rollcall/core/internal/units';
import { readAgentConfig } from '@rollcall/protocol';
import { withoutApproval } from '@rollcall/protocol/internal/managed-files';
import type { AgentSetup } from '../../services/local-agent.ts';
import { readSettingFlags, type Settings } from '../../services/settings.ts';
import { usageError } from '../../usage-error.ts';
import type { Context } from '../../verb.ts';
import type { Options } from '../find/find-unit.ts';
import { realPathOf } from '../find/read-unit.ts';
import { readProperties } from '../find/unit-properties.ts';
import { assertValid, type Connection, readConnections, withMoreFiles } from '../records/connection.ts';
import { hasReload, withoutSecondary } from '../records/managed-entries.ts';
import { isUnitFile, unitIdOf } from '../records/unit-names.ts';
import { guardFileKeys } from './guard-keys.ts';
import { assertFrontsStay } from './guard-removal.ts';
import { assertChoicesUsed, type ManagedFilePlan, planManagedFile } from './managed-file.ts';

export interface FilesPlan {
  readonly kind: 'files';
  readonly files: readonly ManagedFilePlan[];
  /** The settings with which the agent reloads the files' program. */
  readonly settings: Settings;
  /** The files whose agent configuration changes in more than the list of approved locations. */
  readonly reconfigured: readonly string[];
  /** The current connection of the daemon that `--restart-unit` specifies. `to` is its new connection. */
  readonly from: Connection | undefined;
  readonly to: Connection | undefined;
  /** The units that are no longer restarted for these files, because the reload replaces their restart. */
  readonly replaced: readonly string[];
}

/**
 * Returns the plan for the files. `reloadedUnit` is the unit that the reload in `options` applies to, if
 * `--reload-unit` does not specify it.
 *
 * Throws `usage` for a unit file without a reload command, if `--skip` leaves a file nothing to update, or if an
 * existing reload would be replaced without `--replace-reload`. Also throws like `planManagedFile` and `guardFileKeys`.
 */
export async function planFiles(
  context: Context,
  setup: AgentSetup,
  paths: readonly string[],
  options: Options,
  reloadedUnit?: string,
): Promise<FilesPlan> {
  const {
    secret: secrets,
    allowTrackedFile,
    replaceReload,
    dropOldKey,
    place,
    skip,
    plannedSecondary,
    ...rest
  } = options;
  const given = readSettingFlags(rest, []);
  if (paths.some(isUnitFile) && given['reload_command'] === undefined)
    throw usageError(
      'systemd would keep using the old secret, because it does not reread a changed unit file',
      "Connect the unit by its name. For a job, you can add --reload-command '/bin/systemctl daemon-reload' instead.",
    );
  const connections = await readConnections(context, setup);
  const daemon = await findDaemon(context, setup, given, paths, connections);
  const settings = daemon === undefined ? given : {};
  const plans: ManagedFilePlan[] = [];
  for (const path of paths)
    plans.push(
      await planManagedFile(context, setup, {
        path,
        secrets,
        allowTrackedFile,
        settings,
        place,
        skip,
        plannedSecondary,
      }),
    );
  assertChoicesUsed(options, plans);
  if (plans.some((plan) => plan.secrets.length === 0))
    throw usageError('--skip would leave no setting to update in one of the files', 'Leave that file out.');
  const dropIns = plans.flatMap((plan) => plan.dropIns);
  const formerOf = (path: string) => setup.dropIns.find(({ file }) => file === path);
  const changes = dropIns.filter(
    ({ path, text }) => withoutApproval(formerOf(path)?.text ?? '') !== withoutApproval(text),
  );
  const replacesReload = changes.some(
    ({ path, text }) =>
      readAgentConfig(formerOf(path), {}).tokenFiles?.[0]?.reload !== undefined &&
      withoutSecondary(withoutApproval(formerOf(path)?.text ?? '')) !== withoutSecondary(withoutApproval(text)),
  );
  if (!replaceReload && replacesReload)
    throw usageError(
      'the file already reloads or restarts a program, and can have only one such setting',
      'To replace it, add --replace-reload. For several programs, use one --reload-command.',
    );
  const from = connections.find(({ unit }) => unit === daemon);
  const to = daemon === undefined ? undefined : withMoreFiles(setup, daemon, from, plans);
  if (to !== undefined) assertValid(setup, to);
  const replaced = connections.filter(
    ({ unit, isByFile }) =>
      Object.keys(settings).length > 0 &&
      (unit === (reloadedUnit ?? unitIdOf(String(settings['reload_unit']))) || (replaceReload && isByFile)),
  );
  assertFrontsStay(
    replaced,
    plans.map(({ path }) => path),
  );
  await guardFileKeys(context, setup, plans, { dropOldKey });
  const reconfigured = plans.flatMap((plan) => (plan.dropIns.some((one) => changes.includes(one)) ? plan.path : []));
  return { kind: 'files', files: plans, settings, reconfigured, from, to, replaced: replaced.map(({ unit }) => unit) };
}

/**
 * Returns the unit of `--restart-unit` if it is a daemon that can be connected like any other unit. Otherwise returns
 * `undefined`, and `--restart-unit` stays a setting of the file. That applies to a wrapped unit, to an unconnected
 * target, job or stopped unit, and to a file that already has a reload setting.
 */
async function findDaemon(
  context: Context,
  setup: AgentSetup,
  { restart_unit: name, ...others }: Settings,
  paths: readonly string[],
  connections: readonly Connection[],
): Promise<string | undefined> {
  if (typeof name !== 'string' || Object.keys(others).length > 0 || !setup.hasSystemd) return undefined;
  const real = await Promise.all(paths.map((path) => realPathOf(context, path)));
  if (real.some((path) => hasReload(setup, path))) return undefined;
  const properties = await readProperties(context, unitIdOf(name));
  const connection = connections.find(({ unit }) => unit === properties['Id']);
  if (connection !== undefined) return connection.isWrapped ? undefined : connection.unit;
  return needsRestart(properties) && properties['Type'] !== 'oneshot' ? properties['Id'] : undefined;
}
