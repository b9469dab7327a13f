/** The words for the summary of a secret. */

import { durationMsOf } from '../duration.ts';
import { findProfileNamed } from '../secret-kinds/profiles.ts';
import type { Readiness, Summary } from '../summary/summary.ts';
import { formatAge, formatSpan, spellCode, spellOut } from './age.ts';
import { databases } from './issuer.ts';

export const readinessWords: Readonly<Record<Readiness, string>> = {
  ready: 'can start',
  warnings: 'can start, with warnings',
  waiting: 'needs more reports from hosts',
  unverified: 'would stop for confirmation',
  blocked: 'would be blocked',
  refused: 'cannot start now',
  fixed: 'never rotated',
  running: 'running',
  unplanned: 'not checked yet',
  unknown: 'unknown',
};

export function describeSummary(
  summary: Summary,
  nowMs: number,
): Record<'kind' | 'age' | 'limit' | 'next' | 'readiness', string> {
  const periodMs = durationMsOf(summary.schedule?.every ?? '');
  return {
    kind: describeKind(summary),
    age: describeAge(summary, nowMs),
    limit: periodMs === undefined ? '' : ` (max ${spellOut(periodMs)})`,
    next: describeNext(summary, nowMs),
    readiness: describeReadiness(summary, nowMs),
  };
}

/** Why a rotation would not run through, if the plan names a cause. */
export function describeObstacle({ obstacle }: Summary): string | undefined {
  return obstacle && spellCode(obstacle);
}

function describeKind({ kind, issuer }: Summary): string {
  if (kind === null) return 'unknown';
  return databases.has(issuer)
    ? `${databases.get(issuer)} login`
    : (findProfileNamed(kind)?.words.label ?? kind.replace('master_key', 'master key'));
}

function describeAge({ age }: Summary, nowMs: number): string {
  if (age === null) return 'unknown';
  return `${age.isExact ? '' : 'over '}${formatSpan(Math.max(0, nowMs - Date.parse(age.since)))}`;
}

function describeNext({ kind, schedule }: Summary, nowMs: number): string {
  if (kind === 'fixed') return 'never';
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
