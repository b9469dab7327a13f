/**
 * Formats the parts of the plan and result of `rollcall service connect` that concern a server's check command, which
 * is the operator's own command for testing whether the server accepts a value.
 * They also cover the "secondary" (the file or setting from which the server reads a second accepted token), the
 * "trial" (a test of the secondary with a random token), and the usage metric that shows whether callers still send
 * that token.
 */

import { formatFix } from '@rollcall/core/internal/fixes';
import { formatSecondary } from '@rollcall/core/internal/managed-files';
import { countOf, printable } from '@rollcall/core/wording';
import { fixOf } from '../../connect/find/target.ts';
import type { CheckPlan, Plan } from '../../connect/plan/plan.ts';
import { NO_RELOAD } from '../../connect/plan/plan-check.ts';
import type { SecondaryTrial } from '../../connect/plan/plan-secondary.ts';
import type { TrialResult } from '../../connect/prove/prove-secondary.ts';
import type { View } from '../page.ts';
import { type Description, wrapAll } from './parts.ts';
import { describeSetCommand } from './set-command.ts';

const HEALTH_ONLY =
  'Warning: the check also succeeds with a wrong value. Rollcall keeps it as a health check, but cannot use it to verify which version the server accepts.';
const CALLERS_UNSEEN =
  'Without --usage-metric, Rollcall cannot see who still sends the old version to this server. Rotations wait in the observe phase until you accept the risk usage_unreported.';
const WRONG_VALUES =
  'Each rotation sends two values that the server should reject: one before any caller switches, and the old version at the end.';
const DEADLINE_RESTART =
  'If the server still accepts the old version after a deadline, such as the deadline after a leak, Rollcall restarts it once.';

/**
 * Returns the program's plan with the lines about the check appended. If a trial is planned, also replaces the
 * confirmation question.
 */
export function withCheck(plan: Plan, check: CheckPlan, program: Description, view: View): Description {
  const { entry, trial, subject } = check;
  const { secret, healthOnly, usageMetric, metricsUrl } = entry.config;
  const name = subject.unitId ?? 'the server';
  const lines = [
    ...(trial === undefined ? [] : describeTrial(plan, subject.unitId, trial)),
    ...(healthOnly
      ? [HEALTH_ONLY]
      : [
          `The check shows that the server accepts the current version of ${secret}, and rejects a wrong value.`,
          WRONG_VALUES,
        ]),
    ...describeSetCommand(check),
    ...(usageMetric === undefined
      ? []
      : [`The quiet window waits until ${usageMetric} at ${metricsUrl} stops rising.`]),
    ...(usageMetric === undefined && check.secondary !== undefined ? [CALLERS_UNSEEN] : []),
  ];
  const verb = plan.kind === 'files' ? 'test' : 'restart';
  return {
    lines: [...program.lines, ...wrapAll(lines.map(printable), view)],
    question: trial === undefined ? program.question : `Connect and ${verb} ${name}?`,
  };
}

/** Explains how rotations use the secondary, and how the trial will test it. */
function describeTrial(plan: Plan, unit: string | undefined, trial: SecondaryTrial): string[] {
  const name = unit ?? 'the server';
  const { secondary, trialPath, path } = trial;
  const isSelfLoading = plan.kind === 'files' && String(plan.settings['reload_command']) === NO_RELOAD;
  const load =
    plan.kind !== 'files'
      ? `restarts ${name} twice`
      : isSelfLoading
        ? `waits for ${name} to read it`
        : `reloads ${name} twice`;
  const location = {
    file: `${trialPath}, which gets the owner and mode of ${path}`,
    variable: formatSecondary(secondary),
    list: 'the same setting, as a list',
  }[secondary.kind];
  return [
    `During a rotation, Rollcall writes the second accepted version to ${location}.`,
    ...(plan.kind === 'files'
      ? [
          `Planned rotations ${isSelfLoading ? 'do not reload or' : `reload ${name}, and never`} restart it.`,
          ...(unit === undefined ? [] : [DEADLINE_RESTART]),
        ]
      : []),
    `To test this setup now, Rollcall writes a random trial token as the second accepted value, ${load}, and removes the token. The test also sends up to three more values that the server should reject.`,
    ...(secondary.kind === 'list'
      ? ['If the server cannot read this list, it rejects its callers until Rollcall restores the file.']
      : []),
  ];
}

/** Returns the lines that report the trial's results, and any warnings. Both are empty if the plan has no check. */
export function describeCheckOutcome(
  plan: Plan,
  trial: TrialResult | undefined,
): Record<'details' | 'warnings', string[]> {
  const { check } = plan;
  if (check === undefined) return { details: [], warnings: [] };
  const { usageMetric, secret } = check.entry.config;
  const idle = trial?.isEmptyWhenIdle
    ? 'is empty, because the server rejects an empty token'
    : 'contains the same token as the primary';
  const details = [
    'The server accepted the trial token alongside the current token, and rejected the trial token after it was removed.',
    ...(usageMetric === undefined ? [] : ['The usage metric increased only for the trial token.']),
    ...(check.secondary?.secondary.kind === 'list' ? [] : [`Between rotations, the secondary ${idle}.`]),
  ];
  const others = plan.kind === 'files' && check.subject.unit !== undefined ? listOtherSecrets(check, secret) : [];
  const connectOthers = formatFix(
    fixOf(
      { unit: check.subject.unitId, paths: check.subject.otherSources.map(({ path }) => path) },
      plan.request.options,
    ),
  );
  return {
    details: trial === undefined ? [] : details,
    warnings: [
      ...(trial?.acceptedEmptyToken
        ? [
            'Warning: the server accepted an EMPTY token while its secondary was empty. Anyone could have called it. Check its log.',
          ]
        : []),
      ...(others.length > 0
        ? [
            printable(
              `Rollcall reloads the unit only for ${secret}. To restart the unit for ${others.join(' and ')}, run \`${connectOthers}\`.`,
            ),
          ]
        : []),
    ],
  };
}

/** Returns the other secrets that the unit reads, and for which it is not connected. */
function listOtherSecrets({ subject }: CheckPlan, checked: string): string[] {
  const all = subject.otherSources.flatMap(({ secrets }) => secrets);
  return [...new Set(all)].filter((secret) => secret !== checked && !subject.connection?.secrets.includes(secret));
}

/**
 * Returns the lines with a command that repeats the operator's answers without prompts, for a script or for the
 * service's other hosts. Returns no lines unless the target has a check command or a TLS key.
 */
export function describeScriptCommand({ request: { target, options } }: Plan): string[] {
  if ((target.flags?.check ?? target.flags?.tlsKey) === undefined) return [];
  // A set command changes the server itself, so only one host needs it.
  const where = target.flags?.setCommand === undefined ? 'On other hosts' : 'In a script';
  return [
    `${where}, use this command, which asks no questions:`,
    printable(`  ${formatFix(fixOf(target, options))} --yes`),
  ];
}

/**
 * Returns a line that counts the unit's other processes, which each restart kills. Returns no lines if there are none.
 */
export function describeKilledChildren(names: readonly string[]): string[] {
  const counts = [...Map.groupBy(names, String)].map(([name, { length }]) =>
    length > 1 ? `${name} (${length})` : name,
  );
  const text = `Each restart also kills ${countOf(names.length, 'other process', 'other processes')} of the unit: ${counts.join(', ')}.`;
  return names.length === 0 ? [] : [printable(text)];
}
