/**
 * `rollcall rotation rehearse`, `rehearsals` and `calendar`. A rehearsal is a trial rotation that always rolls back,
 * and the problems that it reports are its findings. The hub runs the rehearsal, so interrupting the command does not
 * stop it. The rollback has two phases: callers return to the old version (`reverting`), and then the new version is
 * withdrawn (`withdrawing`).
 */

import { parseSecretName } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import { type RehearsalReport, type RotationStatus, routes } from '@rollcall/protocol';
import { durationOption } from '../../input/time-option.ts';
import { formatHistory, formatReport } from '../../output/rehearsal.ts';
import { warnOfLikelyKey } from '../../questions/likely-key.ts';
import { type Context, defineVerb, type Result, type Verb } from '../../verb.ts';
import { readRotation } from './rotation-results.ts';
import { toCalendar } from './rotation-schedule.ts';
import { watchRotation } from './watch-rotation.ts';

/** `rotation rehearse` stops watching if every blocker of the rollback lasts longer than this. */
const ROLLBACK_WATCH_MS = 300_000; // 5 min

interface RehearseOptions {
  readonly schedule?: string;
  readonly observe?: string;
  readonly phaseTimeout?: string;
  readonly detach?: boolean;
}

export const rehearse: Verb = defineVerb<RehearseOptions>({
  usage: 'rehearse <secret>',
  summary: 'Run a trial rotation that finds problems and always rolls back',
  details:
    'Finds the callers of a shared token that a real rotation would cut off. The hub continues the rehearsal if you interrupt this command. Exits 3 unless the rehearsal completes without findings.',
  examples: [
    'rollcall rotation rehearse fleet-token --observe 30m',
    "rollcall rotation rehearse fleet-token --schedule '0 9 1 * *'",
  ],
  options: [
    { flags: '--schedule <cron>', description: 'rehearse at these times (five fields, UTC) instead of now' },
    { flags: '--observe <duration>', description: 'how long to watch for callers (default: the quiet window)' },
    { flags: '--phase-timeout <duration>', description: 'how long a phase may stay blocked (default: 15m)' },
    { flags: '--detach', description: 'do not wait for the report' },
  ],
  run: async (context, [name], { schedule, observe, phaseTimeout, detach }) => {
    const hub = context.hub();
    const body = {
      secret: parseSecretName(name),
      ...(observe === undefined ? {} : { observeMs: durationOption('--observe', observe) }),
      ...(phaseTimeout === undefined ? {} : { phaseTimeoutMs: durationOption('--phase-timeout', phaseTimeout) }),
    };
    const warnIfKey = async (): Promise<void> => {
      const shown = await hub.call(routes.showSecret, { params: { name: body.secret } }).catch(() => undefined);
      warnOfLikelyKey(context, body.secret, shown);
    };
    if (schedule !== undefined) {
      const calendar = await hub.call(routes.scheduleRehearsals, { body: { ...body, cron: schedule } });
      await warnIfKey();
      return toCalendar(context, calendar);
    }
    const started = await hub.call(routes.startRehearsal, { body });
    await warnIfKey();
    if (detach === true) return { json: started, text: formatReport(started, context.view) };
    const { id } = started.rotation;
    context.progress(`The hub continues if you press Ctrl-C. To see the report later:`);
    context.progress(`  rollcall rotation rehearsals ${id}`);
    const readReport = (): Promise<RehearsalReport> => hub.call(routes.showRehearsal, { params: { id } });
    // The last phase continues past its timeout while it waits for an issuer, the agent that manages the credential.
    // Stop watching once the timeout has passed and the report has a finding.
    let isStuckOnIssuer = false;
    const read = async (): Promise<RotationStatus> => {
      const status = await readRotation(context, id);
      isStuckOnIssuer = isWithdrawalLate(context, status, body.phaseTimeoutMs) && (await readReport()).found > 0;
      return status;
    };
    await watchRotation(context, {
      read,
      isReached: (status) => isStuckOnIssuer || isLongRollback(context, status),
      timeoutMs: undefined,
    });
    return toReport(context, await readReport());
  },
});

/**
 * Whether the rollback has only long waits left, such as a whole quiet window or a sleeping host. The report is ready
 * long before those end.
 */
function isLongRollback({ io }: Context, { rotation, blockers }: RotationStatus): boolean {
  const isLong = ({ since, until }: RotationStatus['blockers'][number]) =>
    (until === undefined ? io.clock.now() : Date.parse(until)) - Date.parse(since) > ROLLBACK_WATCH_MS;
  return rotation.phase === 'reverting' && blockers.length > 0 && blockers.every(isLong);
}

/** Whether the `withdrawing` phase has waited for an issuer for at least the phase timeout. */
function isWithdrawalLate(
  { io }: Context,
  { rotation, blockers }: RotationStatus,
  timeoutMs: number = limits.rehearsalPhaseTimeoutMs,
): boolean {
  return (
    rotation.phase === 'withdrawing' &&
    blockers.some(({ who, since }) => who.startsWith('issuer:') && io.clock.now() - Date.parse(since) >= timeoutMs)
  );
}

export const rehearsals: Verb = defineVerb({
  usage: 'rehearsals [rehearsal]',
  summary: 'List rehearsals, or show the report of one',
  details:
    'To show a report, specify a rehearsal id or a secret name. The command then exits 3 unless the rehearsal completed without findings.',
  examples: ['rollcall rotation rehearsals', 'rollcall rotation rehearsals fleet-token'],
  run: async (context, [id]) => {
    if (id !== undefined) return toReport(context, await context.hub().call(routes.showRehearsal, { params: { id } }));
    const answer = await context.hub().call(routes.listRehearsals);
    return { json: answer, text: formatHistory(answer.rehearsals, context.view) };
  },
});

export const calendar: Verb = defineVerb({
  usage: 'calendar',
  summary: 'List upcoming and overdue rotations and rehearsals',
  examples: ['rollcall rotation calendar'],
  run: async (context) => toCalendar(context, await context.hub().call(routes.listSchedules)),
});

/** Returns the report as a result, with exit code 0 only if the rehearsal completed without findings. */
function toReport({ view, io }: Context, report: RehearsalReport): Result {
  const hasPassed = report.outcome === 'completed' && report.found === 0;
  return { json: report, text: formatReport(report, { ...view, nowMs: io.clock.now() }), exit: hasPassed ? 0 : 3 };
}
