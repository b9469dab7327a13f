/**
 * Stores, reads and removes the schedules of rotations and of rehearsals (trial rotations that always roll back). A
 * secret can have one schedule of each type. A schedule uses either a cron expression or a period, and each rotation or
 * rehearsal that it counts is called a run. Reading a schedule also evaluates whether a run is due or overdue.
 */
import { RollcallError } from '@rollcall/core/errors';
import { firstPassIdOf, isSecondPass } from '@rollcall/core/internal/passes';
import { nextAllowedMs, type Policy } from '@rollcall/core/internal/policy';
import {
  evaluateSchedule,
  type ScheduledWork,
  type ScheduleState,
  type ScheduleVerdict,
} from '@rollcall/core/internal/schedule';
import type { Auto, RehearsalTerms, Rotation } from '@rollcall/core/rotation';
import { parseDuration } from '@rollcall/core/time';
import type { RotationScheduleBody, ScheduleBody } from '@rollcall/protocol';
import { type Actor, auditChange } from '../../audit/audit.ts';
import { type KeyedRecord, keyedRecord } from '../../database/records.ts';
import type { Db, Tx } from '../../database/schema.ts';
import { transact } from '../../database/transaction.ts';
import { awaitOrUnreadable, type Readable } from '../../database/trust-row.ts';
import type { Basics, Caches } from '../../hub.ts';
import { assertSupported } from '../../secrets/kinds/read-kind.ts';
import { policyOf, policyRecord, quietWindowOf } from '../../secrets/policy/policy.ts';
import { findRotation, findRunning, listRunning } from '../../secrets/rotation/rotations.ts';
import { listVersions, MASTER, readSecret } from '../../secrets/versions/secrets.ts';
import { findNextMatchMs } from './cron.ts';
import { readTerms } from './rehearse.ts';

/** The part of a schedule that the operator sets. */
interface Plan extends Partial<RehearsalTerms> {
  /** The cron expression. Absent if the schedule uses a period. */
  readonly cron?: string | undefined;
  /** The time zone of `cron`, UTC by default. */
  readonly timeZone?: string | undefined;
  /** The period between runs, as a duration such as `30d`. */
  readonly every?: string | undefined;
  /** The settings with which scheduled rotations start. Empty for the master key, which always advances by itself. */
  readonly terms?: { readonly auto?: Auto; readonly batch?: number };
}

export interface Schedule extends Plan, ScheduleState {
  /** The error code of the last attempt to start a run, or `null` if there was no error. */
  readonly problem: string | null;
}

export const scheduleRecords: Readonly<Record<ScheduledWork, KeyedRecord<Schedule>>> = {
  rotation: keyedRecord('rotation_schedule'),
  rehearsal: keyedRecord('schedule'),
};

/** Sets or replaces the cron schedule for a secret's rotations, and audits it. Throws like `storeRotationSchedule`. */
export function scheduleRotations(hub: Basics, request: RotationScheduleBody, actor: Actor): Promise<void> {
  const { secret, cron } = request;
  const terms = termsOf(secret, request);
  return transact(hub.db, async (tx) => {
    const policy = await policyRecord.find(tx, hub.vault, secret);
    await storeRotationSchedule(hub, tx, secret, { ...policy, ...terms, schedule: cron });
    await auditChange(hub, tx, actor, 'rotation.scheduled', secret, { cron, ...terms });
  });
}

/**
 * Stores the rotation schedule that `policy` specifies. Throws `secret_unknown`, `schedule_invalid`, or the kind's
 * error if it cannot be scheduled.
 *
 * With `keepsTimes`, an existing schedule keeps its due time, so a run that is due stays due. With `keepsRun`, the new
 * schedule continues to track a rotation that is still running as the old schedule's last run.
 */
export async function storeRotationSchedule(
  hub: Basics,
  tx: Tx,
  secret: string,
  policy: Policy,
  { keepsTimes = false, keepsRun = false }: { readonly keepsTimes?: boolean; readonly keepsRun?: boolean } = {},
): Promise<void> {
  await assertSupported(hub, tx, secret, 'schedule');
  await readSecret(hub, tx, secret);
  const { schedule: cron, every, timeZone } = policy;
  const plan: Plan = { ...(every === undefined ? { cron, timeZone } : { every }), terms: termsOf(secret, policy) };
  const kept = keepsTimes || keepsRun ? await scheduleRecords.rotation.find(tx, hub.vault, secret) : undefined;
  if (keepsTimes && kept !== undefined)
    return scheduleRecords.rotation.write(tx, hub.vault, secret, { ...kept, ...plan });
  const lastRun = kept?.lastRun;
  const isRunning = lastRun && (await findRunning(tx, hub.vault, secret))?.startedAtMs === lastRun.startedAtMs;
  return replaceSchedule(hub, tx, 'rotation', secret, { ...plan, ...(isRunning && { lastRun }) });
}

function termsOf(secret: string, { auto = 'to_disable', batch }: Policy): NonNullable<Plan['terms']> {
  return secret === MASTER ? {} : { auto, ...(batch !== undefined && { batch }) };
}

/**
 * Sets or replaces the cron schedule for a secret's rehearsals, and audits it. Throws `schedule_invalid` for bad cron.
 */
export function scheduleRehearsals(hub: Caches, request: ScheduleBody, actor: Actor): Promise<void> {
  return transact(hub.db, async (tx) => {
    const plan = { cron: request.cron, ...(await readTerms(hub, tx, request)) };
    await replaceSchedule(hub, tx, 'rehearsal', request.secret, plan);
    await auditChange(hub, tx, actor, 'rehearsal.scheduled', request.secret, plan);
  });
}

/** Stores a schedule with a newly computed due time, which is never in the past. */
async function replaceSchedule(
  hub: Basics,
  tx: Tx,
  work: ScheduledWork,
  secret: string,
  plan: Plan & Pick<Schedule, 'lastRun'>,
): Promise<void> {
  const nowMs = hub.clock.now();
  // The first period counts from the creation of the current version.
  const versions = plan.every === undefined ? [] : await listVersions(tx, hub.vault, secret);
  const sinceMs = Math.min(nowMs, versions.find(({ state }) => state === 'current')?.createdAtMs ?? nowMs);
  const dueMs = Math.max(nowMs, nextRunMs(plan, sinceMs));
  return scheduleRecords[work].write(tx, hub.vault, secret, { ...plan, dueMs, problem: null });
}

/** Deletes a schedule, even a damaged one, and audits that. Throws `schedule_unknown` if there is none. */
export function removeSchedule(hub: Basics, work: ScheduledWork, secret: string, actor: Actor): Promise<void> {
  return transact(hub.db, async (tx) => {
    if (!(await scheduleRecords[work].listIds(tx)).includes(secret)) throw new RollcallError('schedule_unknown');
    await scheduleRecords[work].delete(tx, secret);
    await auditChange(hub, tx, actor, `${work}.unscheduled`, secret);
  });
}

export interface EvaluatedSchedule extends Omit<ScheduleVerdict, 'state'> {
  readonly schedule: Schedule;
  /** Whether `schedule` differs from the stored record, because it already counts the newest run. */
  readonly hasMoved: boolean;
}

/**
 * Reads and evaluates one schedule in a transaction. Returns `undefined` if the secret has none. Throws
 * `store_unreadable` if the schedule, the policy or the newest rotation is damaged.
 */
export async function findSchedule(
  hub: Caches,
  tx: Tx,
  work: ScheduledWork,
  secret: string,
): Promise<EvaluatedSchedule | undefined> {
  const stored = await scheduleRecords[work].find(tx, hub.vault, secret);
  if (policyOf(hub, secret).isUnreadable)
    throw new RollcallError('store_unreadable', { table: 'meta', row: `policy ${secret}` });
  return (
    stored &&
    evaluateStored(hub, work, secret, stored, await asWholeRun(hub, tx, await findRotation(tx, hub.vault, secret)))
  );
}

/**
 * Returns all schedules of one type, evaluated, with `'unreadable'` for those that depend on a damaged row. Finished
 * rotations come from the cache, so use `findSchedule` for decisions. Runs two SQL statements, plus one for each secret
 * whose newest rotation is a second pass.
 */
export async function listSchedules(
  hub: Caches,
  work: ScheduledWork,
): Promise<(readonly [secret: string, found: Readable<EvaluatedSchedule>])[]> {
  const records = await scheduleRecords[work].list(hub.db, hub.vault);
  if (records.length === 0) return [];
  const running = await listRunning(hub.db, hub.vault);
  const evaluated: (readonly [string, Readable<EvaluatedSchedule>])[] = [];
  for (const [secret, stored] of records) {
    const newest = running.get(secret) ?? hub.secrets.rotation(secret);
    const isDamaged = stored === 'unreadable' || newest === 'unreadable' || policyOf(hub, secret).isUnreadable;
    evaluated.push([
      secret,
      isDamaged ? 'unreadable' : evaluateStored(hub, work, secret, stored, await asWholeRun(hub, hub.db, newest)),
    ]);
  }
  return evaluated;
}

/**
 * Returns the newest rotation as a schedule counts it. A database rotation has two passes (to a temporary login and
 * back), which count as one run that began with the first pass. A second pass that was rolled back is returned
 * unchanged, because its rollback does not undo the first pass.
 */
async function asWholeRun({ vault }: Basics, db: Db, newest: Rotation | undefined): Promise<Rotation | undefined> {
  if (newest === undefined || !isSecondPass(newest) || newest.phase === 'rolled_back') return newest;
  const first = await awaitOrUnreadable(findRotation(db, vault, firstPassIdOf(newest.id)));
  return typeof first === 'object' ? { ...newest, from: first.from, startedAtMs: first.startedAtMs } : newest;
}

function evaluateStored(
  hub: Caches,
  work: ScheduledWork,
  secret: string,
  stored: Schedule,
  newest: Rotation | undefined,
): EvaluatedSchedule {
  const { state, ...verdict } = evaluateSchedule(work, stored, newest, {
    nowMs: hub.clock.now(),
    quietWindowMs: quietWindowOf(hub, secret),
    lifetimeMs: hub.secrets.declaration(secret).lifetimeMs,
    nextAfter: (ms) => nextRunMs(stored, ms),
    isPeriod: stored.every !== undefined,
    nextAllowed: (ms) => nextAllowedMs(policyOf(hub, secret).hours, ms),
    hasFailed: failureOf(stored) !== null,
  });
  const hasMoved = state.dueMs !== stored.dueMs;
  return { ...verdict, hasMoved, schedule: hasMoved ? { ...stored, ...state, problem: null } : stored };
}

/**
 * Returns the error code of the last failed attempt to start a run, or `null`. Waiting for another rotation to finish
 * does not count as a failure.
 */
export function failureOf({ problem }: Schedule): string | null {
  return problem === 'rotation_running' ? null : problem;
}

/**
 * Returns the plan's first run time after `afterMs`. Throws `schedule_invalid` if the cron is invalid or never matches.
 */
function nextRunMs({ cron = '', timeZone, every }: Plan, afterMs: number): number {
  const nextMs = every === undefined ? findNextMatchMs(cron, afterMs, timeZone) : afterMs + parseDuration(every);
  if (nextMs === undefined) throw new RollcallError('schedule_invalid');
  return nextMs;
}
