/**
 * Formats the plan and the result of `rollcall service connect` for a "plain" systemd unit, which runs unchanged rather
 * than under the `rollcall run` wrapper. The agent replaces the secret in the unit's own files and restarts it. The
 * unit can have a front, which is a proxy that holds its requests during a restart.
 */

import { describeTiedUnits } from '@rollcall/core/internal/plan-wording';
import { isJob } from '@rollcall/core/internal/units';
import { formatSpan, printable } from '@rollcall/core/wording';
import { shellWord } from '@rollcall/protocol';
import { DEFAULT_DRAIN_COMMAND_TIMEOUT_MS } from '@rollcall/protocol/internal/units';
import type { Connected } from '../../connect/connect.ts';
import type { Options } from '../../connect/find/find-unit.ts';
import type { ListLine } from '../../connect/plan/list-lines.ts';
import { restartOf } from '../../connect/plan/plan.ts';
import type { PlainPlan } from '../../connect/plan/plan-plain.ts';
import { configOf, hasFront } from '../../connect/records/connection.ts';
import { choiceFlags } from '../../services/local-agent.ts';
import type { Openers } from '../../setup/machine.ts';
import type { View } from '../page.ts';
import { describeKilledChildren } from './check.ts';
import { describeBypass, describeFront } from './front.ts';
import { describeManagedFile } from './managed-file.ts';
import { type Description, type Report, wrapAll } from './parts.ts';

/**
 * Returns the lines that describe the planned changes. Includes a confirmation question only if the plan involves a
 * restart or a front.
 */
export function describePlainPlan(plan: PlainPlan, view: View): Description {
  const { unit, front, lines, restart } = plan;
  return {
    lines: [
      ...wrapAll(front ? describeFront(front) : [], view),
      ...lines.map(describeListLine),
      ...formatPlainPlan(plan),
    ],
    question: (restart ?? front) && `Connect ${restartOf(plan) === 'yes' ? 'and restart ' : ''}${unit.id}?`,
  };
}

/** Returns the unit's state after connecting, the files that it was seen to open, and any warnings. */
export function describePlainOutcome(plan: PlainPlan, connected: Connected): Report {
  const { unit, options } = plan;
  const { hasRestarted, isRunning, isSpared, openers } = connected;
  const state = isJob(unit.properties)
    ? 'Each run reads the current version.'
    : !isRunning
      ? 'It is not running, and stays stopped.'
      : hasRestarted
        ? 'It has restarted, and is running.'
        : 'It already has the current version.';
  const { seen, warnings } = describeOpeners(hasRestarted ? plan : { ...plan, watched: [] }, openers, options);
  if (isSpared)
    warnings.push(
      `Warning: Rollcall has not seen ${unit.id} read ${printable(plan.watched.join(' and '))}. Rollcall skipped the restart, which could have interrupted a request on a connection that was opened before the front started.`,
    );
  return { state, details: seen, warnings: [...warnings, ...describeBypass(plan.front, connected)] };
}

function describeListLine({ path, variable, secret }: ListLine): string {
  return printable(`Add ${variable} to ${path}, for the other version of ${secret}.`);
}

/** Returns the plan's line about the `--drain` command, or no lines if the unit has none. */
export function describeDrain({ to }: Pick<PlainPlan, 'to'>): string[] {
  const { drain, drainTimeoutMs = DEFAULT_DRAIN_COMMAND_TIMEOUT_MS } = configOf(to);
  if (drain === undefined) return [];
  return [printable(`Before each restart, root runs this command for at most ${formatSpan(drainTimeoutMs)}: ${drain}`)];
}

function formatPlainPlan(plan: PlainPlan): string[] {
  const { unit, from, to, files, restart, mayProbe, options, killedChildren = [], tiedUnits = [] } = plan;
  // A reload is suggested as an alternative only if the unit supports it, and nothing in the plan depends on a restart.
  const mayReload =
    !hasFront(to) &&
    options.drain === undefined &&
    options.plannedSecondary === undefined &&
    unit.properties['CanReload'] === 'yes' &&
    files.every(({ isLoaded }) => !isLoaded);
  const paths = files.map(({ path }) => shellWord(path)).join(' ');
  const check = options.check === undefined ? '' : ` --check ${shellWord(options.check)}`;
  const reload = `rollcall service connect ${paths} --reload-unit ${shellWord(unit.id)}${check}${choiceFlags(options)}`;
  const ports = from?.ports.join(' and ');
  return [
    ...files.flatMap(describeManagedFile),
    ...(from?.isWrapped ? [`Delete ${from.path}. The program then gets only the variables that its unit sets.`] : []),
    ...(ports ? [`Rollcall then no longer listens on port ${ports}, and no longer checks tokens there.`] : []),
    ...(isJob(unit.properties)
      ? []
      : [
          `At each rotation, systemd restarts ${unit.id} when it gets a restart slot${options.listen && !options.drain && unit.properties['CanReload'] === 'yes' ? ', unless a probe proves that a reload is enough' : ''}.`,
          ...describeDrain(plan),
          ...describeKilledChildren(killedChildren),
          ...(tiedUnits.length === 0 ? [] : [`${describeTiedUnits(tiedUnits)}.`]),
        ]),
    ...(restart === undefined
      ? []
      : [
          `${mayProbe ? 'Unless a probe shows that it has the token, it' : 'It'} also restarts once now, ${printable(restart)}.`,
        ]),
    ...(mayReload
      ? [`If you know that a reload is enough to load the secret, run this instead: ${printable(reload)}`]
      : []),
  ];
}

/**
 * Reports which of the watched files the unit opened when it restarted. Warns about each other file, because it may
 * belong to a different program.
 */
function describeOpeners(
  { unit: { id }, watched, restart }: PlainPlan,
  openers: Openers | undefined,
  options: Options,
): { readonly seen: string[]; readonly warnings: string[] } {
  const { seen = [], unseen = [] } = Object.groupBy(restart === undefined ? [] : watched, (path) =>
    openers?.get(path)?.has(id) ? 'seen' : 'unseen',
  );
  const warn = (path: string): string => {
    const found = [...(openers?.get(path) ?? [undefined])].filter((unit) => unit !== 'rollcall-agent.service');
    const [other] = found.filter((unit) => unit !== undefined);
    if (other !== undefined)
      return `Warning: ${other} opened ${path}, and ${id} did not. If the first unit is the daemon that uses the file, connect that unit instead: rollcall service connect ${shellWord(other)} ${shellWord(path)}${choiceFlags(options)}`;
    return found.length > 0
      ? `Warning: Rollcall could not see whether ${id} opened ${path}.`
      : `Warning: ${id} did not open ${path} when it started. Unless it opens the file later, the file belongs to another program.`;
  };
  return { seen: seen.map((path) => `It opened ${printable(path)}.`), warnings: unseen.map(warn).map(printable) };
}
