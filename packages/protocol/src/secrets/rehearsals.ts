/**
 * Operator routes and schemas for rehearsals, and for the schedules of both rehearsals and rotations. A rehearsal is a
 * trial rotation that always rolls back, and its findings are the problems that it reports. The routes are merged into
 * the table in `routes.ts`.
 */
import { type Static, Type } from 'typebox';
import { revertedRow } from '../fleet/owners.ts';
import { count } from '../heartbeat/heartbeat.ts';
import { nullable } from '../schema/nullable.ts';
import { get, nothing, post } from '../schema/route.ts';
import { name, rotated, sentence, time, word } from '../schema/text-kinds.ts';
import { auto, blocker, phase, rotationRow, unverifiedRow } from './rotations.ts';

export const rehearsalReport = Type.Object({
  rotation: rotationRow,
  /** `null` until the rehearsal starts to roll back. `blocked`: a phase before observe timed out. */
  outcome: nullable(
    Type.Union([
      Type.Literal('completed'),
      Type.Literal('blocked'),
      Type.Literal('canceled'),
      Type.Literal('superseded'),
      Type.Literal('unreadable'),
    ]),
  ),
  /** The phases that have finished. */
  phases: Type.Array(Type.Object({ phase, durationMs: count() })),
  /** The number of findings. `findings` may list fewer. */
  found: count(),
  findings: Type.Array(Type.Object({ phase, ...blocker.properties })),
  /** Unverified items (things that Rollcall cannot observe) that are only warnings, not findings. Absent if none. */
  warnings: Type.Optional(Type.Array(unverifiedRow)),
  /** Hosts that had gone back to an older version when the hub began the rollback. Absent if there were none. */
  reverted: Type.Optional(Type.Array(revertedRow)),
  /** The current phase has exceeded its time limit by an hour. */
  overdue: Type.Boolean(),
});
export type RehearsalReport = Static<typeof rehearsalReport>;

const terms = {
  /**
   * How long the observe phase watches for callers of the old version. The default is the quiet window, the time for
   * which a real rotation requires the old version to be unused.
   */
  observeMs: Type.Optional(count(1)),
  /** How long a phase may stay blocked. */
  phaseTimeoutMs: Type.Optional(count(1)),
};

const startRehearsalBody = Type.Object({ secret: rotated(), ...terms });
export type StartRehearsalBody = Static<typeof startRehearsalBody>;

/** `cron`: five fields, in UTC. */
const scheduleBody = Type.Object({ secret: rotated(), cron: sentence(200), ...terms });
export type ScheduleBody = Static<typeof scheduleBody>;

const scheduleRow = Type.Object({
  secret: name(),
  /**
   * A cron expression, or a period such as `@every 30d`. `null` if the stored schedule is damaged, or if the row
   * describes an overdue rehearsal that has no schedule.
   */
  cron: nullable(sentence(200)),
  /** When the next run is due. `null` while a rehearsal of this secret runs. */
  due: nullable(time()),
  overdue: Type.Boolean(),
  /** The error code of the last attempt to start, what blocks the run in progress, or `rolled_back`. */
  problem: nullable(word()),
});
export type ScheduleRow = Static<typeof scheduleRow>;

/** Options for shared tokens only. By default, a scheduled rotation advances until just before `disable`. */
const rotationTerms = { auto: Type.Optional(auto), batch: Type.Optional(count(1)) };

const rotationScheduleBody = Type.Object({ secret: rotated(), cron: sentence(200), ...rotationTerms });
export type RotationScheduleBody = Static<typeof rotationScheduleBody>;

export const rotationScheduleRow = Type.Object({
  ...scheduleRow.properties,
  ...rotationTerms,
  /** The time zone of `cron`; UTC if absent. */
  timeZone: Type.Optional(sentence(64)),
  /** Runs finish without an operator, unless `auto` is `off`. */
  unattended: Type.Optional(Type.Boolean()),
  /**
   * The run is on time, but the secret is older than its period, for example because the run waits for the hours that
   * the policy allows.
   */
  outlived: Type.Optional(Type.Boolean()),
  /** The last run has not finished, and `problem` describes that run. */
  running: Type.Optional(Type.Boolean()),
});
export type RotationScheduleRow = Static<typeof rotationScheduleRow>;

const calendar = Type.Object({
  /** The schedules of rehearsals. */
  schedules: Type.Array(scheduleRow),
  /** The schedules of real rotations. Absent if there are none. */
  rotations: Type.Optional(Type.Array(rotationScheduleRow)),
});
export type Calendar = Static<typeof calendar>;

export const rehearsalRoutes = {
  listRehearsals: get(
    'operator',
    '/v1/rehearsals',
    'viewer',
    'List the latest rehearsals with their reports, newest first',
    Type.Object({ rehearsals: Type.Array(rehearsalReport) }),
  ),
  /** `:id` may also be the name of a secret, which selects its newest rehearsal. */
  showRehearsal: get('operator', '/v1/rehearsals/:id', 'viewer', 'Show the report of a rehearsal', rehearsalReport),
  startRehearsal: post(
    'operator',
    '/v1/rehearsals',
    'operator',
    'Rehearse the rotation of a shared token',
    startRehearsalBody,
    rehearsalReport,
  ),
  listSchedules: get('operator', '/v1/schedules', 'viewer', 'List scheduled rehearsals and rotations', calendar),
  scheduleRehearsals: post('operator', '/v1/schedules', 'operator', 'Schedule rehearsals', scheduleBody, calendar),
  removeSchedule: post(
    'operator',
    '/v1/schedules/:name/delete',
    'operator',
    'Remove the schedule of rehearsals',
    nothing,
    calendar,
  ),
  scheduleRotations: post(
    'operator',
    '/v1/rotation-schedules',
    'operator',
    'Schedule rotations',
    rotationScheduleBody,
    calendar,
  ),
  unscheduleRotations: post(
    'operator',
    '/v1/rotation-schedules/:name/delete',
    'operator',
    'Remove the schedule of rotations',
    nothing,
    calendar,
  ),
} as const;
