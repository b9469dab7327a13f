/**
 * Plans a program that has `--check`. The program itself is planned like any other, either as files with a reload or as
 * a unit that restarts. This chooses between the two, and adds the check.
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

/** The program rereads its file by itself, or reads it for each request. */
export const NO_RELOAD = '/bin/true';

/** `planProgram` plans a request without regard to its check. Throws `check_unusable` if the command does not work. */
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
  const named = await locateSecondary(context, setup, subject, options);
  const present = findPresentSecondary(setup, subject);
  const runner = await runnerOf(
    context,
    unitId,
    sources.map(({ path }) => path),
  );
  const command = { command: options.check ?? '', ...runner };
  const triedCheck =
    given.target.triedCheck ?? findEarlierResult(subject, options) ?? (await tryCheck(context, command, held));
  if (setCommand !== undefined) assertVerifiable(subject, triedCheck, (named ?? present) !== undefined);
  if (triedCheck.isHealthOnly && (named ?? present) !== undefined)
    throw refuseCheck(
      'the check command also succeeds with a wrong value, so it cannot show that the server accepts a second token',
      'Choose a request that needs the token. With curl, add -f.',
    );
  const request = { ...given, target: { ...given.target, triedCheck } };
  const added = present === undefined ? named : undefined;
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

  const secondary = present ?? planned;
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

function findPresentSecondary(
  setup: AgentSetup,
  { sources, held: { secret } }: CheckSubject,
): PlannedSecondary | undefined {
  const entries = sources.flatMap(({ path }) => entriesOf(setup, path)).filter((entry) => entry.secret === secret);
  return entries.flatMap(({ path, secondary }) => (secondary ? { path, secret, secondary } : []))[0];
}

/**
 * Returns the flags of the reload if the program gets its secret without a restart, and otherwise `undefined`. Rollcall
 * chooses a reload only for a new secondary, because only that lets it prove the reload without rejecting a caller.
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
  if (unitId !== undefined && (earlier !== undefined || hasReload) && !isRestarted) {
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

/** Plans only the checked secret. The trial proves nothing about how the program loads another one. */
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

/** Without `--usage-metric`, the metric of an earlier command stays. */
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
