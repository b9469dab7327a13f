/** Compares the result of a run with what Rollcall promises. */
import type { Growth } from './resources.ts';
import { BASELINE_ROTATION, type Plan, type Result } from './run.ts';

export type Check = readonly [isMet: boolean, text: string];

const TARGET_MINUTES = 30;
/** What 0.5.0 takes on two cores of a 2 GHz Xeon. */
const RECORDED = [
  { rotations: 52, faults: 0, minutes: 46.1 },
  { rotations: 52, faults: 4, minutes: 51.9 },
] as const;
/** The share by which a run may take longer than the recorded one. */
const NOISE = 0.25;
const MAX_GROWTH = 0.2;

export function judge(plan: Pick<Plan, 'rotations' | 'faults'>, result: Result): Check[] {
  const { failure, rotations, events, commands, calls, requests, daemon, growth, minutes } = result;
  const { served, refused, failed } = requests;
  const kinds = [...Map.groupBy(events.toSorted(), String)].map(([name, all]) => `${name} ${all.length}`);
  const isUnmeasured = plan.rotations > BASELINE_ROTATION && growth.length === 0;
  return [
    failure === null ? judgeDuration(plan, minutes) : [false, failure],
    ...Object.entries(rotations).map(
      ([secret, done]): Check => [done >= plan.rotations, `${done} rotations of ${secret}`],
    ),
    [events.length >= plan.rotations, `${events.length} events: ${kinds.join(', ')}`],
    [commands.length === 0, [`${commands.length} operator commands`, ...new Set(commands)].join(', ')],
    [calls.length === plan.faults.length, `${calls.length} calls for a person, with ${plan.faults.length} faults`],
    ...plan.faults.map(({ name, named }): Check => {
      const own = result.faults.find((fault) => fault.name === name)?.calls;
      if (own === undefined) return [false, `${name}: no rotation has ended after a call and a fix`];
      const isNamed = own.every(({ text, data }) => text.includes(named) && data.owner !== undefined);
      return [own.length === 1 && isNamed, `${name}: ${own.map(({ text }) => text).join(' AND ')}`];
    }),
    [served > 0 && refused + failed === 0, `${served} requests served, ${refused} refused, ${failed} failed otherwise`],
    // Only a deadline may override the budget, and no rotation of the soak has one.
    [
      daemon.restarts > 0 && daemon.mostDown <= 1,
      `${daemon.restarts} restarts of the daemon, ${daemon.mostDown} at a time`,
    ],
    [result.refusesFirstValues, 'every service and PostgreSQL must refuse the first value at the end'],
    ...(isUnmeasured ? [[false, 'memory and open files were not compared'] as const] : growth.map(judgeGrowth)),
  ];
}

/** Only the guard fails the run. For a plan without a recorded duration, the target is the guard. */
function judgeDuration(plan: Pick<Plan, 'rotations' | 'faults'>, minutes: number): Check {
  const same = RECORDED.find(({ rotations, faults }) => rotations === plan.rotations && faults === plan.faults.length);
  const guard = same === undefined ? TARGET_MINUTES : Number((same.minutes * (1 + NOISE)).toPrecision(3));
  const target = `target ${minutes <= TARGET_MINUTES ? 'met' : 'missed'}: at most ${TARGET_MINUTES}`;
  return [minutes <= guard, `${minutes.toFixed(1)} minutes; guard: at most ${guard}; ${target}`];
}

function judgeGrowth({ name, megabytes, files }: Growth): Check {
  const show = ([before, after]: Growth['files'], unit: string): string =>
    `${Math.round(before)} to ${Math.round(after)} ${unit} (${Math.round((after / before - 1) * 100)} %)`;
  const isMet = [megabytes, files].every(([before, after]) => after <= before * (1 + MAX_GROWTH));
  return [isMet, `${name}: ${show(megabytes, 'MB')}, ${show(files, 'open files')}`];
}
