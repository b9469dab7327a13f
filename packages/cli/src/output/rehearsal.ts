/** Formats the report of a rehearsal, the history and the calendar. */

import { citeCommand } from '@rollcall/core/internal/fixes';
import { groupBlockers } from '@rollcall/core/internal/group-blockers';
import { describeFinding, resultOf } from '@rollcall/core/internal/plan-wording';
import {
  bySoonest,
  describeDelay,
  describeStops,
  nameSchedule,
  nameScheduleState,
} from '@rollcall/core/internal/schedule-wording';
import { formatAge, formatInstant, formatSpan, printable } from '@rollcall/core/wording';
import type { Calendar, RehearsalReport, RotationScheduleRow } from '@rollcall/protocol';
import { formatReverted } from './old-versions.ts';
import { formatFields, type View, wrap } from './page.ts';
import { formatProblems, type Problem } from './problems.ts';
import { isEnded, titleOf } from './rotation.ts';
import { formatTable } from './table.ts';
import { formatWarnings } from './verdict.ts';

export function formatReport(report: RehearsalReport, view: View): string[] {
  const { rotation, phases, findings, found } = report;
  const { id, secret, from, phase } = rotation;
  const durations = phases.map((ended) => [ended.phase, formatSpan(ended.durationMs)] as const);
  const state = isEnded(phase)
    ? `Rolled back. Version ${from} of ${secret} was accepted the whole time.`
    : `The rehearsal is still running, in the ${phase} phase. See ${citeCommand('rotation status', secret)}.`;
  return [
    view.style.bold(`${titleOf(rotation)}: ${resultOf(report)}`),
    ...formatFields([['started', formatInstant(rotation.startedAt, view.nowMs)], ...durations, ['id', id]], view),
    ...[...Map.groupBy(findings, (finding) => finding.phase)].flatMap(([foundIn, group]) => [
      view.style.warn(`Found in ${printable(foundIn)}:`),
      ...formatProblems(groupBlockers(group).map(toProblem), secret, view),
    ]),
    ...(found > findings.length ? [`  … and ${found - findings.length} more that the hub did not store`] : []),
    ...formatWarnings(report.warnings, secret, view),
    ...formatReverted(report.reverted, view),
    ...wrap(printable(state), view.width),
  ];
}

function toProblem(finding: Problem): Problem {
  const text = describeFinding(finding);
  return text === undefined ? finding : { ...finding, text };
}

export function formatHistory(reports: readonly RehearsalReport[], view: View): string[] {
  if (reports.length === 0) return ['No rehearsals yet. Start one: rollcall rotation rehearse SECRET'];
  const rows = reports.map((report) => {
    const { id, secret, phase, startedAt } = report.rotation;
    const result = { text: resultOf(report), paint: report.found === 0 ? view.style.good : view.style.warn };
    return { cells: [id, secret, result, phase, formatAge(startedAt, view.nowMs)] };
  });
  const columns = [{ title: 'ID' }, { title: 'SECRET' }, { title: 'RESULT', elastic: 6 }];
  return formatTable([...columns, { title: 'PHASE', elastic: 7 }, { title: 'STARTED', elastic: 7 }], rows, view.width);
}

export function formatCalendar({ schedules, rotations = [] }: Calendar, view: View): string[] {
  if (rotations.length === 0 && schedules.length === 0)
    return [
      "No schedules. Add one: rollcall rotation rehearse SECRET --schedule 'CRON'",
      'For real rotations: rollcall secret policy SECRET --every 30d',
    ];
  if (rotations.length === 0) return formatSchedules(schedules, view);
  const rehearsals =
    schedules.length === 0 ? [] : ['', view.style.bold('Rehearsals'), ...formatSchedules(schedules, view)];
  return [view.style.bold('Rotations'), ...formatSchedules(rotations, view), ...rehearsals];
}

function formatSchedules(schedules: readonly RotationScheduleRow[], view: View): string[] {
  const toLine = (text: string): string => `  ${printable(text.replaceAll('`', ''))}`;
  const rows = schedules.toSorted(bySoonest).map((row) => {
    const { secret, due, timeZone } = row;
    const next = due === null ? '-' : formatInstant(due, view.nowMs);
    const state = nameScheduleState(row);
    const terms = [...(timeZone === undefined ? [] : [`time zone: ${timeZone}`]), ...describeStops(row)];
    const below = [...terms.map(toLine), ...describeDelay(row).map(toLine).map(view.style.warn)];
    return {
      cells: [secret, nameSchedule(row), state === 'overdue' ? { text: state, paint: view.style.bad } : state, next],
      below,
    };
  });
  const isUtc = schedules.every(({ cron, timeZone }) => timeZone === undefined && !cron?.startsWith('@every'));
  const columns = [{ title: 'SECRET' }, { title: isUtc ? 'CRON (UTC)' : 'SCHEDULE', elastic: 10 }, { title: 'STATE' }];
  return formatTable([...columns, { title: 'NEXT', elastic: 20 }], rows, view.width);
}
