/** Starts the rotations and rehearsals that are due. One that cannot start stays due, and its schedule says why. */
import { isRollcallError } from '@rollcall/core/errors';
import type { ScheduledWork } from '@rollcall/core/internal/schedule';
import { hubActor } from '../../audit/audit.ts';
import type { Fence } from '../../continuity/replicas/replicas.ts';
import type { Tx } from '../../database/schema.ts';
import { transact } from '../../database/transaction.ts';
import { awaitOrUnreadable } from '../../database/trust-row.ts';
import type { Using } from '../../hub.ts';
import { assertSupported } from '../../secrets/kinds/read-kind.ts';
import { scheduledRunRecord } from '../../secrets/policy/policy.ts';
import { refresh } from '../../transactions/refresh.ts';
import { storeStart } from '../rotate/rotation.ts';
import { storeRehearsal } from './rehearse.ts';
import {
  type EvaluatedSchedule,
  failureOf,
  findSchedule,
  listSchedules,
  type Schedule,
  scheduleRecords,
} from './schedules.ts';

type Deps = Using<'evidence' | 'keys'>;

/** How often to look for runs that are due: every 30 seconds, unless a period is too short for that. */
export function scheduleCheckMs({ secrets }: Pick<Deps, 'secrets'>): number {
  return Math.min(30_000, Math.max(500, secrets.policies().shortestPeriodMs / 10));
}

/** For the holder of the job lease. Rotations come first, so that frequent rehearsals cannot hold them up. */
export async function startDueRuns(hub: Deps, fence?: Fence): Promise<void> {
  for (const work of ['rotation', 'rehearsal'] as const) {
    // The calendar reports a damaged row, which must not stop the other schedules.
    for (const [secret, seen] of await listSchedules(hub, work))
      if (seen !== 'unreadable') await awaitOrUnreadable(followSchedule(hub, work, secret, seen, fence));
  }
}

async function followSchedule(
  hub: Deps,
  work: ScheduledWork,
  secret: string,
  seen: EvaluatedSchedule,
  fence?: Fence,
): Promise<void> {
  const save = async (tx: Tx, problem: string | null): Promise<void> => {
    const found = await findSchedule(hub, tx, work, secret);
    if (found !== undefined) await scheduleRecords[work].write(tx, hub.vault, secret, { ...found.schedule, problem });
  };
  const note = async (problem: string | null): Promise<void> => {
    if (!seen.hasMoved && problem === seen.schedule.problem) return;
    await transact(hub.db, async (tx) => {
      await fence?.(tx);
      await save(tx, problem);
    });
  };
  if (seen.step === 'closed') return note(failureOf(seen.schedule));
  // A period may well end before its rotation does.
  const isHeldUp =
    seen.step === 'held' && (seen.schedule.every === undefined || seen.unfinished !== 'running' || seen.isOverdue);
  if (seen.step !== 'start') return note(isHeldUp ? 'rotation_running' : null);

  await hub.trust.testWrite();
  try {
    await transact(hub.db, async (tx) => {
      await fence?.(tx);
      const due = await findSchedule(hub, tx, work, secret);
      if (due?.step !== 'start') return;
      await storeRun(hub, tx, work, secret, due.schedule);
      await save(tx, null);
    });
  } catch (error) {
    if (!isRollcallError(error)) throw error;
    return note(error.code);
  }
  await refresh(hub);
  hub.nudgeRotation();
}

async function storeRun(hub: Deps, tx: Tx, work: ScheduledWork, secret: string, schedule: Schedule): Promise<unknown> {
  if (work === 'rehearsal') return storeRehearsal(hub, tx, { ...schedule, secret }, hubActor);
  // The kind of credential may have changed since the schedule was set.
  await assertSupported(hub, tx, secret, 'schedule');
  const input = { ...schedule.terms, secret, reason: 'planned', exclude: [], deadlineMs: null } as const;
  const { id } = await storeStart(hub, tx, input, hubActor);
  return scheduledRunRecord.write(tx, hub.vault, secret, { id });
}
