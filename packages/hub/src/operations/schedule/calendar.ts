/**
 * Builds the calendar, which shows when each scheduled rotation or rehearsal (a trial rotation that always rolls back)
 * runs next, and why a run is late. Operator routes, metrics and webhook alerts read these rows.
 */

import { type Capability, whyUnsupported } from '@rollcall/core/internal/capabilities';
import type { ScheduledWork } from '@rollcall/core/internal/schedule';
import { evaluateAge } from '@rollcall/core/internal/summary';
import { findAttention, isRehearsal } from '@rollcall/core/rotation';
import { parseDuration } from '@rollcall/core/time';
import type { Calendar, RotationScheduleRow as Row } from '@rollcall/protocol';
import { awaitOrUnreadable } from '../../database/trust-row.ts';
import { toTime } from '../../http/to-time.ts';
import type { Caches, Using } from '../../hub.ts';
import { readCredentialKind } from '../../secrets/kinds/read-kind.ts';
import { policyOf } from '../../secrets/policy/policy.ts';
import { findRunning, listRunning } from '../../secrets/rotation/rotations.ts';
import { readRecent } from '../rotate/read-recent.ts';
import { rotatorOf } from '../rotate/rotator-of.ts';
import { type EvaluatedSchedule, listSchedules } from './schedules.ts';
import { showRehearsal } from './show-rehearsals.ts';

/** Returns the code of the problem that delays a secret's running rotation, or `null` if there is none. */
type Explain = (secret: string, isOverdue: boolean) => Promise<string | null>;

/** Returns the calendar, with the rehearsals in `schedules` and the scheduled rotations, if any, in `rotations`. */
export async function showCalendar(hub: Using<'evidence' | 'replicas'>): Promise<Calendar> {
  const rotations = await listRows(hub, 'rotation', (secret, isOverdue) => explainRun(hub, secret, isOverdue));
  const schedules = await withRefusals(hub, await listRehearsalRows(hub), 'rehearse');
  return { schedules, ...(rotations.length > 0 && { rotations: await withRefusals(hub, rotations, 'schedule') }) };
}

/** Returns the calendar row for the rotations of one secret, or `undefined` if it has no rotation schedule. */
export async function findRotationRow(hub: Using<'evidence' | 'replicas'>, name: string): Promise<Row | undefined> {
  const explain: Explain = async (secret, isOverdue) => (secret === name ? explainRun(hub, secret, isOverdue) : null);
  return (await listRows(hub, 'rotation', explain)).find(({ secret }) => secret === name);
}

/**
 * Sets `problem` on each row whose kind of credential does not support the scheduled work. The kind may have changed
 * since the schedule was set, and the operator must see that before the run is due.
 */
async function withRefusals(hub: Caches, rows: readonly Row[], capability: Capability): Promise<Row[]> {
  const checked: Row[] = [];
  for (const row of rows) {
    const kind = row.problem === null ? await awaitOrUnreadable(readCredentialKind(hub, hub.db, row.secret)) : null;
    const refusal = kind === 'unreadable' ? 'store_unreadable' : kind && whyUnsupported(kind, capability)?.code;
    checked.push({ ...row, problem: refusal ?? row.problem });
  }
  return checked;
}

/**
 * Returns a row for each rotation schedule. The rows do not say what blocks a running rotation, because finding that
 * requires evaluating every host.
 */
export function listRotationRows(hub: Caches): Promise<Row[]> {
  return listRows(hub, 'rotation');
}

/**
 * Returns a row for each rehearsal schedule. Also returns a row for a secret without a schedule if its rehearsal is
 * overdue, so that the calendar explains every alert.
 */
export async function listRehearsalRows(hub: Caches): Promise<Row[]> {
  const rows = new Map((await listRows(hub, 'rehearsal')).map((row) => [row.secret, row]));
  for (const [secret, run] of await listRunning(hub.db, hub.vault)) {
    if (run === 'unreadable' || !isRehearsal(run) || rows.get(secret)?.cron === null) continue;
    const { overdue } = await showRehearsal(hub, run.id);
    const cron = rows.get(secret)?.cron ?? null;
    const waitReason = rows.get(secret)?.problem === 'rotation_running' ? 'rotation_running' : null;
    if (cron !== null || overdue)
      rows.set(secret, { secret, cron, due: null, overdue, problem: overdue ? 'phase_blocked' : waitReason });
  }
  return [...rows.values()];
}

async function listRows(hub: Caches, work: ScheduledWork, explain?: Explain): Promise<Row[]> {
  const rows: Row[] = [];
  for (const [secret, found] of await listSchedules(hub, work)) {
    const row = found === 'unreadable' ? found : await awaitOrUnreadable(toRow(hub, secret, found, explain));
    if (row === 'unreadable') rows.push({ secret, cron: null, due: null, overdue: true, problem: 'store_unreadable' });
    else rows.push(work === 'rotation' && policyOf(hub, secret).unattended ? { ...row, unattended: true } : row);
  }
  return rows;
}

/**
 * Returns whether the current version is overdue by its age, given the period `every`. The list of secrets shows such a
 * secret as overdue even if its scheduled run is not late. That case raises no alert.
 */
function hasOutlived({ secrets, clock }: Caches, secret: string, every: string): boolean {
  const facts = {
    versions: secrets.versions(secret),
    rotation: secrets.rotation(secret),
    periodMs: parseDuration(every),
  };
  return evaluateAge(facts, clock.now())?.isOverdue === true;
}

async function toRow(hub: Caches, secret: string, found: EvaluatedSchedule, explain?: Explain): Promise<Row> {
  const { schedule, step, startMs, unfinished, isOverdue: overdue } = found;
  const { every, timeZone, cron = `@every ${every}` } = schedule;
  const row = {
    secret,
    cron,
    ...(timeZone !== undefined && { timeZone }),
    due: toTime(startMs),
    overdue,
    ...(!overdue && every !== undefined && hasOutlived(hub, secret, every) && { outlived: true }),
    problem: null,
    ...schedule.terms,
  };
  if (step !== 'wait' && schedule.problem !== null) return { ...row, problem: schedule.problem };
  if (unfinished === 'running') return { ...row, running: true, problem: (await explain?.(secret, overdue)) ?? null };
  return { ...row, problem: unfinished };
}

/**
 * Returns the code of the problem for which a running rotation needs an operator, or `null` if there is none. For an
 * overdue run, falls back to its first blocker.
 */
async function explainRun(
  hub: Using<'evidence' | 'replicas'>,
  secret: string,
  isOverdue: boolean,
): Promise<string | null> {
  const run = await findRunning(hub.db, hub.vault, secret);
  if (run === undefined) return null;
  if (run.pausedBecause !== null) return 'rotation_paused';
  const rotator = rotatorOf(secret);
  return readRecent(hub, run, {
    name: isOverdue ? 'overdue run' : 'run',
    rotator,
    summarize: (view) => {
      const attention = findAttention(view, rotator.continuesAutomatically(view));
      if (attention !== null) return attention.items[0]?.code ?? 'advance_needed';
      return isOverdue ? (view.blockers[0]?.code ?? null) : null;
    },
  });
}
