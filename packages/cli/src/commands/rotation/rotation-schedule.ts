/** `rollcall rotation start --schedule` and `rollcall rotation unschedule`. */
import { isRollcallError } from '@rollcall/core/errors';
import { parseSecretName } from '@rollcall/core/keys';
import { type Calendar, type RotationScheduleBody, routes } from '@rollcall/protocol';
import { formatStops } from '../../output/policy.ts';
import { formatCalendar } from '../../output/rehearsal.ts';
import { warnOfLikelyKey } from '../../questions/likely-key.ts';
import { usageError, wholeNumber } from '../../usage-error.ts';
import { type Context, defineVerb, type Result, type Verb, type VerbOptions } from '../../verb.ts';

export interface ScheduleOptions {
  readonly schedule?: string;
  readonly auto?: string | true;
  readonly batch?: string;
}

export const scheduleOption: VerbOptions = {
  flags: '--schedule <cron>',
  description: 'rotate at these times (five fields, UTC or the policy’s time zone) instead of now; implies --auto',
};

const WITH_SCHEDULE: readonly string[] = ['--schedule', '--auto', '--batch', '--yes'];

/** `declared`: all options of the command. Most apply to a single rotation, and must not be ignored silently. */
export async function scheduleRotations(
  context: Context,
  secret: string,
  options: ScheduleOptions,
  declared: readonly VerbOptions[],
): Promise<Result> {
  const given = Object.keys(options).map((name) => `--${name.replaceAll(/[A-Z]/g, '-$&').toLowerCase()}`);
  const other = given.find(
    (flag) => !WITH_SCHEDULE.includes(flag) && declared.some(({ flags }) => flags.split(' ')[0] === flag),
  );
  if (other !== undefined)
    throw usageError(
      `--schedule and ${other} cannot be combined`,
      'You can combine --schedule only with --auto and --batch.',
    );
  const { schedule: cron = '', auto, batch } = options;
  const body: RotationScheduleBody = {
    secret,
    cron,
    auto: auto === 'all' ? 'all' : 'to_disable',
    ...(batch === undefined ? {} : { batch: wholeNumber('--batch', batch, 1) }),
  };
  const result = toCalendar(context, await context.hub().call(routes.scheduleRotations, { body }));
  if (secret === 'master') return result;
  // The schedule is stored, so a failure here must not fail the command.
  const plan = await context
    .hub()
    .call(routes.planRotation, { params: { name: secret } })
    .catch(() => undefined);
  warnOfLikelyKey(context, secret, plan);
  return { ...result, text: [...result.text, ...formatStops(plan, context.view)] };
}

export const unschedule: Verb = defineVerb<{ readonly only?: 'rotations' | 'rehearsals' }>({
  usage: 'unschedule <secret>',
  summary: 'Remove the schedules of a secret',
  details: 'A running rotation or rehearsal continues.',
  examples: ['rollcall rotation unschedule fleet-token'],
  options: [
    {
      flags: '--only <kind>',
      description: 'remove only this schedule, and keep the other',
      choices: ['rotations', 'rehearsals'],
    },
  ],
  run: async (context, [secret], { only }) => {
    const hub = context.hub();
    const params = { name: parseSecretName(secret) };
    const isLeft = ({ rotations = [] }: Calendar): boolean =>
      only === undefined && rotations.some((row) => row.secret === params.name);
    try {
      const calendar = only === 'rotations' ? undefined : await hub.call(routes.removeSchedule, { params });
      if (calendar !== undefined && !isLeft(calendar)) return toCalendar(context, calendar);
    } catch (error) {
      if (!isRollcallError(error, 'schedule_unknown') || !isLeft(await hub.call(routes.listSchedules))) throw error;
    }
    return toCalendar(context, await hub.call(routes.unscheduleRotations, { params }));
  },
});

export function toCalendar({ view }: Context, answer: Calendar): Result {
  return { json: answer, text: formatCalendar(answer, view) };
}
