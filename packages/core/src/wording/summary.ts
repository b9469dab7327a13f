/** The words for the summary of a secret. */

import type { Readiness, Summary } from '../summary/summary.ts';
import { formatAge, formatSpan } from './age.ts';

const kinds: Readonly<Record<string, string>> = {
  shared_token: 'shared token',
  issued: 'issued',
  issued_by_hand: 'issued by hand',
  master_key: 'master key',
};

export const readinessWords: Readonly<Record<Readiness, string>> = {
  ready: 'can start',
  warnings: 'can start, with warnings',
  waiting: 'needs more reports from hosts',
  unverified: 'would stop and ask',
  blocked: 'would be blocked',
  refused: 'cannot start now',
  running: 'running',
  unplanned: 'not checked yet',
  unknown: 'unknown',
};

export function describeSummary(
  summary: Summary,
  nowMs: number,
): Record<'kind' | 'age' | 'next' | 'readiness', string> {
  const { kind } = summary;
  return {
    kind: kind === null ? 'unknown' : (kinds[kind] ?? kind),
    age: describeAge(summary, nowMs),
    next: describeNext(summary, nowMs),
    readiness: describeReadiness(summary, nowMs),
  };
}

function describeAge({ age }: Summary, nowMs: number): string {
  if (age === null) return 'unknown';
  return `${age.isExact ? '' : 'at least '}${formatSpan(Math.max(0, nowMs - Date.parse(age.since)))}`;
}

function describeNext({ schedule }: Summary, nowMs: number): string {
  if (schedule === null) return 'not scheduled';
  if (schedule.due === null) return 'unknown';
  return `${Date.parse(schedule.due) - nowMs < 1_000 ? 'due ' : ''}${formatAge(schedule.due, nowMs)}`;
}

function describeReadiness({ readiness, running, isOutdated, plannedAt }: Summary, nowMs: number): string {
  if (running === null)
    return readinessWords[readiness] + (isOutdated ? ` (as of ${formatAge(plannedAt, nowMs)})` : '');
  const activity = running.reason === 'rehearsal' ? 'rehearsing' : 'rotating';
  return `${running.isPaused ? 'paused' : activity} (${running.phase})`;
}
