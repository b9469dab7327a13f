/** A row of the calendar in words. */

import { citeCommand } from '../remedies/fix.ts';
import type { Auto } from '../rotation/model/phases.ts';

interface Row {
  readonly secret: string;
  readonly cron: string | null;
  readonly due: string | null;
  readonly overdue: boolean;
  readonly outlived?: boolean;
  readonly problem: string | null;
  readonly running?: boolean;
  readonly auto?: Auto;
  readonly unattended?: boolean;
}

export type ScheduleStateWord = 'overdue' | 'running' | 'scheduled';

export function nameScheduleState({ overdue, outlived, due, running }: Row): ScheduleStateWord {
  if (overdue || outlived) return 'overdue';
  return due === null || running ? 'running' : 'scheduled';
}

/** `every 30d`, or a cron expression. */
export function nameSchedule({ cron }: Row): string {
  return cron?.replace('@every', 'every') ?? '-';
}

export function bySoonest(a: Row, b: Row): number {
  return (a.due ?? '').localeCompare(b.due ?? '');
}

/** Where each run stops for a person, and how to change that. Commands are in backticks. */
export function describeStops({ secret, auto, unattended }: Row): string[] {
  const finish = (flags: string): string =>
    `to let it finish automatically: \`rollcall secret policy ${secret} ${flags}\``;
  if (auto === 'off') return ['waits for an operator in each phase', finish('--unattended --unset auto')];
  if (auto === undefined || unattended) return [];
  return [
    `waits for an operator before it disables the old version${auto === 'all' ? ', if an agent probes a service' : ''}`,
    finish('--unattended'),
  ];
}

/** What holds up the schedule, and the next step. Commands are in backticks. */
export function describeDelay({ secret, problem, running, outlived }: Row): string[] {
  if (problem === null)
    return outlived
      ? ['the secret is older than its rotation period', `to rotate now: ${citeCommand('rotation start', secret)}`]
      : [];
  if (problem === 'rolled_back')
    return ['the last run was rolled back', `repeat it: ${citeCommand('rotation start', secret)}`];
  if (problem === 'pool_expiry_paused')
    return [
      'expiry is paused for a pool’s offline hosts: `rollcall pool list`',
      'if the hosts no longer exist: `rollcall pool expire POOL`',
    ];
  return [
    `delayed by ${problem}`,
    ...(running || problem === 'rotation_running' ? [`details: ${citeCommand('rotation status', secret)}`] : []),
  ];
}
