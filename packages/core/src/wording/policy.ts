/** The policy of a secret in words, for the command line and the dashboard. */

import { durationMsOf } from '../duration.ts';
import { isEveryDay, isWholeDays } from '../policy/allowed-hours.ts';
import type { Policy } from '../policy/policy.ts';
import { formatCommand } from '../remedies/fix.ts';
import { formatInstant, spellCode, spellOut } from './age.ts';

interface NextRun {
  readonly secret: string;
  readonly due: string | null;
  readonly running?: boolean;
  readonly overdue: boolean;
  readonly outlived?: boolean;
  readonly problem: string | null;
}

/** `policyAnswer` in protocol describes the fields. */
export interface ShownPolicy {
  readonly secret: string;
  readonly policy: Policy;
  readonly quietWindowMs?: number;
  readonly next?: NextRun;
}

export function describePolicy(
  { secret, policy, quietWindowMs, next }: ShownPolicy,
  nowMs: number,
): (readonly [label: string, text: string])[] {
  const { owner = 'none', every, schedule, allowedHours, timeZone = 'UTC', quietWindow, auto, batch } = policy;
  const periodMs = durationMsOf(every ?? '');
  const byCron = schedule === undefined ? 'only when started manually' : `${schedule} (${timeZone})`;
  const source = quietWindow === undefined ? ' (the hub’s setting)' : '';
  const fields: Record<string, string | false | null | undefined> = {
    owner,
    rotates: every === undefined ? byCron : `every ${periodMs === undefined ? every : spellOut(periodMs)}`,
    now: next && describeRun(next),
    next: next && describeNext(next, nowMs),
    'allowed hours': allowedHours === undefined ? 'any' : `${allowedHours.map(describeRange).join('; ')} (${timeZone})`,
    'time zone': (schedule ?? allowedHours) === undefined && policy.timeZone,
    'quiet window': quietWindowMs !== undefined && spellOut(quietWindowMs) + source,
    unattended: secret === 'master' ? 'always' : policy.unattended ? 'yes, based on agents’ reports' : 'no',
    switch: policy.switch && 'together, ignoring the restart budget',
    auto: auto === 'off' ? 'off: each phase waits for an operator' : auto,
    batch: batch?.toString(),
  };
  return Object.entries(fields).flatMap(([label, text]) => (text ? [[label, text] as const] : []));
}

function describeRange(range: string): string {
  if (isWholeDays(range)) return `${range} all day`;
  return isEveryDay(range) ? `every day ${range}` : range;
}

function describeRun({ secret, running, overdue, outlived, problem }: NextRun): string | undefined {
  const states = [
    running && 'running',
    (overdue || outlived) && 'overdue',
    problem && `delayed (${spellCode(problem)})`,
  ].filter(Boolean);
  const command = running ? formatCommand('rotation status', secret) : 'rollcall rotation calendar';
  return states.length === 0 ? undefined : `${states.join(', ')}; see \`${command}\``;
}

function describeNext({ due, running }: NextRun, nowMs: number): string | null {
  return due && (running && Date.parse(due) <= nowMs ? 'after the running rotation' : formatInstant(due, nowMs));
}
