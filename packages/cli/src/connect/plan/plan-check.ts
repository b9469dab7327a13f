/**
 * Plans `rollcall service connect --check`. A check is the operator's command that tests one value against the server.
 * A secondary is the file or setting from which the server reads a second accepted token.
 *
 * The program itself is planned like any other, either as files with a reload or as a unit that restarts. This file
 * chooses between the two, and adds the check, its secondary, its set command and its usage metric to the plan.
 */

import { basename } from 'node:path';
import { RollcallError } from '@rollcall/core/errors';
import { citeCommand } from '@rollcall/core/internal/fixes';
import { parseMetricSelector } from '@rollcall/core/internal/metrics-text';
import { type CheckConfig, checkNameOf } from '@rollcall/protocol/internal/checks';
import { toServiceName } from '../../run/read-options.ts';
import type { AgentSetup } from '../../services/local-agent.ts';
import { usageError } from '../../usage-error.ts';
import type { Context } from '../../verb.ts';
import { type CheckSubject, findCheckSubject } from '../find/checks/check-subject.ts';
import { findMetricsPages } from '../find/checks/metrics-page.ts';
import { listServerPorts } from '../find/checks/server-ports.ts';
import { runnerOf, tryCheck } from '../find/checks/try-check.ts';
import type { Options, PlannedSecondary } from '../find/find-unit.ts';
import { checkEntryOf, readCheckEntries } from '../records/check-entries.ts';
import { assertValid } from '../records/connection.ts';
import { entriesOf } from '../records/managed-entries.ts';
import { serviceNameOf, unitIdOf } from '../records/unit-names.ts';
import type { CheckPlan, Plan, Request } from './plan.ts';
import { type FilesPlan, planFiles } from './plan-files.ts';
import { locateSecondary, planTrial, refuseCheck } from './plan-secondary.ts';
import {
  assertVerifiable,
  chooseSetCommand,
  findEarlierResult,
  isBehindFront,
  planWithoutFiles,
} from './plan-set-command.ts';

/** The reload command for a program that rereads its file by itself, or reads it for each request. */
export const NO_RELOAD = '/bin/true';

/**
 * Returns the program's plan with its check. `planProgram` plans a request without regard to the check. Runs the check
 * command once to test it, unless its result is already known. Throws `check_unusable` if the command does not work,
 * and `check_unsupported` or `usage` if the options do not fit the program.
 */
export async function planChecked(
  context: Context,
  setup: AgentSetup,
  given: Request,
  planProgram: (request: Request) => Promise<Plan>,
): Promise<Plan> {
  const options: Options = { ...given.options, ...given.target.flags };
  const subject = await findCheckSubject(context, setup, given.target, options);
  const { held, unitId, sources } = subject;
  const setCommand = await chooseSetCommand(setup, subject, options);
  const requestedSecondary = await locateSecondary(context, setup, subject, options);
  const existingSecondary = findPresentSecondary(setup, subject);
  const runner = await runnerOf(
    context,
    unitId,
    sources.map(({ path }) => path),
  );
  const command = { command: options.check ?? '', ...runner };
  const triedCheck =
    given.target.triedCheck ?? findEarlierResult(subject, options) ?? (await tryCheck(context, command, held));
  if (setCommand !== undefined)
    assertVerifiable(subject, triedCheck, (requestedSecondary ?? existingSecondary) !== undefined);
  if (triedCheck.isHealthOnly && (requestedSecondary ?? existingSecondary) !== undefined)
    throw refuseCheck(
      'the check command also succeeds with a wrong value, so it cannot show that the server accepts a second token',
      'Choose a request that needs the token. With curl, add -f.',
    );
  const request = { ...given, target: { ...given.target, triedCheck } };
  const added = existingSecondary === undefined ? requestedSecondary : undefined;
  const planned = added && { ...added, secondary: { ...added.secondary, ...given.provenSecondary } };
  const programOptions = { ...options, plannedSecondary: planned };
  const reload = chooseReload(setup, subject, options, added !== undefined);
  const files =
    (setCommand === undefined ? undefined : planWithoutFiles(subject, request)) ??
    (reload && (await planReloaded(context, setup, subject, { ...programOptions, ...reload })));
  const plan: Plan = files ? { ...files, request, setup } : await planProgram({ ...request, options: programOptions });
  if (plan.kind === 'wrapper' && planned !== undefined)
    throw refuseCheck(
      `the unit needs a wrapper, because ${plan.reason}`,
      'Remove that cause, or leave out --secondary.',
    );

  const secondary = existingSecondary ?? planned;
  const config: CheckConfig = {
    ...{ name: nameCheck(setup, subject, plan), secret: held.secret, ...command },
    tokenFiles:
      plan.kind === 'wrapper'
        ? plan.to.needs
        : plan.files.flatMap((file) => (file.secrets.includes(held.secret) ? file.path : [])),
    ...(setCommand !== undefined && { setCommand }),
    ...(triedCheck.isHealthOnly && { healthOnly: true }),
    ...(await planMetric(context, subject, options, secondary !== undefined)),
  };
  const entry = checkEntryOf(setup, config);
  assertValid(setup, entry);
  const needsTrial = added !== undefined && given.provenSecondary === undefined;
  const acceptsTwo = (secondary ?? held.assignment.list) !== undefined || isBehindFront(plan, config);
  const check: CheckPlan = {
    ...{ subject, entry, secondary },
    acceptsOneValue: !triedCheck.isHealthOnly && !acceptsTwo,
    isChanged: setup.dropIns.every(({ file, text }) => file !== entry.path || text !== entry.text),
    trial: needsTrial ? await planTrial(context, subject, added, plan.files) : undefined,
  };
  return { ...plan, request, check };
}

/** Returns the secondary that an earlier command has configured for this secret in the program's files, if any. */
function findPresentSecondary(
  setup: AgentSetup,
  { sources, held: { secret } }: CheckSubject,
): PlannedSecondary | undefined {
  const entries = sources.flatMap(({ path }) => entriesOf(setup, path)).filter((entry) => entry.secret === secret);
  return entries.flatMap(({ path, secondary }) => (secondary ? { path, secret, secondary } : []))[0];
}

/**
 * Returns `undefined` if the program is to be restarted for a new version. Otherwise returns the reload flags to add,
 * which are empty if the command or an earlier connection already specifies the reload.
 *
 * Rollcall chooses a reload by itself only for a new secondary, because only the trial of that secondary can test the
 * reload without rejecting a caller.
 */
function chooseReload(
  setup: AgentSetup,
  { unitId, unit, connection, held, sources, earlier }: CheckSubject,
  options: Options,
  hasNewSecondary: boolean,
): Options | undefined {
  const hasReloadFlag = (options.reloadUnit ?? options.reloadPidFile ?? options.reloadCommand) !== undefined;
  const wantsRestart = Boolean(options.restart ?? options.listen ?? options.hold ?? options.restartUnit);
  if (hasReloadFlag && wantsRestart) throw usageError('a reload cannot be combined with --restart, --listen or --hold');
  const isRestarted = connection?.secrets.includes(held.secret) === true;
  const entries = sources.flatMap(({ path }) => entriesOf(setup, path)).filter(({ secret }) => secret === held.secret);
  const hasReload = entries.some(({ reload, secondary }) =>
    reload?.by === 'unit'
      ? unitIdOf(reload.unit) === unitId && !reload.restart
      : reload !== undefined && secondary !== undefined,
  );
  const isConnectedWithReload = (earlier !== undefined || hasReload) && !isRestarted;
  if (unitId !== undefined && isConnectedWithReload) {
    if (!wantsRestart) return {};
    throw refuseCheck(
      `${unitId} is already connected, and set to reload instead of restart`,
      `Run ${citeCommand('service remove', earlier ? unitId : (entries[0]?.path ?? unitId))} first.`,
    );
  }
  if (hasReloadFlag) return {};
  if (!hasNewSecondary || wantsRestart || sources.some(({ isLoaded }) => isLoaded)) return undefined;
  return unit?.properties['CanReload'] === 'yes' ? { reloadUnit: unit.id } : { reloadCommand: NO_RELOAD };
}

/**
 * Plans the files of a program that is reloaded. Covers only the checked secret, because the trial shows nothing about
 * how the program loads any other.
 */
async function planReloaded(
  context: Context,
  setup: AgentSetup,
  subject: CheckSubject,
  options: Options,
): Promise<FilesPlan> {
  const { unitId, connection, held, sources } = subject;
  const secondary = options.plannedSecondary?.secondary;
  const paths = sources.map(({ path }) => path).filter((path) => secondary?.kind !== 'file' || path !== secondary.path);
  const sharesFile = subject.otherSources.some(({ path }) => paths.includes(path));
  if (sharesFile && connection?.secrets.includes(held.secret))
    throw refuseCheck(
      `${connection.unit} is already set to restart for several secrets that share one file`,
      `Run ${citeCommand('service remove', connection.unit)}, repeat the command, and then connect the unit again for its other secrets.`,
    );
  const restarted = connection?.secrets.includes(held.secret) ? unitId : '';
  return planFiles(context, setup, paths, { ...options, secret: [held.secret] }, restarted);
}

/** Returns the name of the existing check, or else the first unused name derived from the service or file. */
function nameCheck(setup: AgentSetup, { earlier, unitId, sources, held }: CheckSubject, plan: Plan): string {
  if (earlier !== undefined) return earlier.name;
  const ofFile = toServiceName(basename(sources[0]?.path ?? ''));
  const service = plan.to?.name || (unitId === undefined ? ofFile : serviceNameOf({ id: unitId }));
  const taken = new Set(readCheckEntries(setup).map(({ config }) => config.name));
  const numbered = Array.from({ length: taken.size }, (_, at) => `${at + 2}-${service}`);
  return [service, `${held.secret}-${service}`, ...numbered]
    .map(checkNameOf)
    .find((name) => !taken.has(name)) as string;
}

/**
 * Returns the page and counter of `--usage-metric`, or those of the existing check if the flag is absent. Without a URL
 * in the flag, searches the program's ports, and throws `usage_metric_unproven` if none serves metrics.
 */
async function planMetric(
  context: Context,
  { unitId, earlier }: CheckSubject,
  { usageMetric: flag }: Options,
  hasSecondary: boolean,
): Promise<Pick<CheckConfig, 'metricsUrl' | 'usageMetric'>> {
  if (flag === undefined)
    return earlier?.metricsUrl && earlier.usageMetric
      ? { metricsUrl: earlier.metricsUrl, usageMetric: earlier.usageMetric }
      : {};
  const [, url, usageMetric = flag] = /^(https?:\/\/[^#\s]+)#(.*)$/s.exec(flag) ?? [];
  const selector = parseMetricSelector(usageMetric);
  if (selector === undefined)
    throw usageError(
      '--usage-metric is not a valid counter',
      `Write 'NAME{LABEL="VALUE"}', or 'URL#NAME{LABEL="VALUE"}'.`,
    );
  if (!hasSecondary) throw usageError('--usage-metric requires --secondary');
  if (url !== undefined) return { metricsUrl: url, usageMetric };
  const pages = await findMetricsPages(await listServerPorts(context, { unit: unitId }));
  const page = pages.find(({ text }) => text.includes(selector.name)) ?? pages[0];
  if (page !== undefined) return { metricsUrl: page.url, usageMetric };
  throw new RollcallError('usage_metric_unproven', {
    cause: 'no port of the program serves metrics at /metrics without a token',
    hint: `Put the URL of the metrics page before the counter: --usage-metric 'http://127.0.0.1:9100/metrics#${selector.name}'.`,
  });
}
