/** Rehearsals and their reports, and the schedules of rehearsals and rotations. The routes are merged into `routes`. */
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
  /** The phases that have ended. */
  phases: Type.Array(Type.Object({ phase, durationMs: count() })),
  /** The number of findings. `findings` may list fewer. */
  found: count(),
  findings: Type.Array(Type.Object({ phase, ...blocker.properties })),
  /** Unverified items that only warn. They are no findings. Absent if there are none. */
  warnings: Type.Optional(Type.Array(unverifiedRow)),
  /** Hosts that had reverted when the hub began the rollback. Absent if there were none. */
  reverted: Type.Optional(Type.Array(revertedRow)),
  /** The current phase has outlasted its time limit by an hour. */
  overdue: Type.Boolean(),
});
export type RehearsalReport = Static<typeof rehearsalReport>;

const terms = {
  /** How long verifiers watch for callers of the old version; by default, the quiet window. */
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
  /** A period has the form `@every 30d`. `null` if the schedule is damaged, or if an overdue rehearsal has none. */
  cron: nullable(sentence(200)),
  /** `null` while a rehearsal of this secret runs. */
  due: nullable(time()),
  overdue: Type.Boolean(),
  /** The error code of the last attempt to start, what holds up the running run, or `rolled_back`. */
  problem: nullable(word()),
});
export type ScheduleRow = Static<typeof scheduleRow>;

/** Shared tokens only. By default, a scheduled rotation advances until before `disable`. */
const rotationTerms = { auto: Type.Optional(auto), batch: Type.Optional(count(1)) };

const rotationScheduleBody = Type.Object({ secret: rotated(), cron: sentence(200), ...rotationTerms });
export type RotationScheduleBody = Static<typeof rotationScheduleBody>;

export const rotationScheduleRow = Type.Object({
  ...scheduleRow.properties,
  ...rotationTerms,
  /** Of `cron`; UTC if absent. */
  timeZone: Type.Optional(sentence(64)),
  /** Runs finish by themselves, unless `auto` is `off`. */
  unattended: Type.Optional(Type.Boolean()),
  /** The run is on time, but the secret is older than its period, as when the run waits for the allowed hours. */
  outlived: Type.Optional(Type.Boolean()),
  /** The last run has not ended, and `problem` is about that run. */
  running: Type.Optional(Type.Boolean()),
});
export type RotationScheduleRow = Static<typeof rotationScheduleRow>;

const calendar = Type.Object({
  /** Of rehearsals. */
  schedules: Type.Array(scheduleRow),
  /** Of real rotations. Absent if there are none. */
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
  /** `:id` may be the name of a secret: its newest rehearsal. */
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
