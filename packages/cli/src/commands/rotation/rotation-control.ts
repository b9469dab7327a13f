/**
 * `rollcall rotation pause`, `resume`, `exclude`, `rollback` and `set-deadline`: the commands with which an operator
 * intervenes in a rotation. Each sends the change to the hub and prints the rotation's new status. If the hub refuses
 * with an error whose exit code is 3, the command prints the current status with that error.
 */
import { parseExcluded } from '@rollcall/core/keys';
import { routes } from '@rollcall/protocol';
import { timeOption } from '../../input/time-option.ts';
import { formatReturnWarning, formatRotation } from '../../output/rotation.ts';
import { warnOfLikelyKey } from '../../questions/likely-key.ts';
import { type Context, defineVerb, type Verb, yesOption } from '../../verb.ts';
import {
  chooseRunningRotation,
  excludeOption,
  overwriteOption,
  withAttacker,
  withBlockers,
} from './rotation-results.ts';

interface DeadlineOptions {
  readonly until: string;
  readonly exclude?: readonly string[];
  readonly yes?: boolean;
}

export const pause: Verb = defineVerb<{ readonly reason?: string }>({
  usage: 'pause [rotation]',
  summary: 'Pause a rotation',
  details: 'Pausing does not extend the old version’s deadline. Defaults to the only running rotation.',
  examples: ['rollcall rotation pause', "rollcall rotation pause master --reason 'deploy freeze until Monday'"],
  options: [{ flags: '--reason <text>', description: 'reason to show to other operators' }],
  run: async (context, [named], { reason }) => {
    const id = await chooseRunningRotation(context, named);
    return withBlockers(context, id, async () => {
      const body = { reason: reason ?? 'Paused by an operator.' };
      const answer = await context.hub().call(routes.pauseRotation, { params: { id }, body });
      return { json: answer, text: formatRotation(answer, context.view) };
    });
  },
});

export const resume: Verb = defineVerb({
  usage: 'resume [rotation]',
  summary: 'Resume a paused rotation',
  details: 'Defaults to the only running rotation.',
  examples: ['rollcall rotation resume'],
  run: async (context, [named]) => {
    const id = await chooseRunningRotation(context, named);
    return withBlockers(context, id, async () => {
      const answer = await context.hub().call(routes.resumeRotation, { params: { id } });
      return { json: answer, text: formatRotation(answer, context.view) };
    });
  },
});

export const exclude: Verb = defineVerb<{ readonly reason: string }>({
  usage: 'exclude <rotation> <host...>',
  summary: 'Let a rotation continue without waiting for some hosts',
  details: 'The status of the rotation lists them as excluded.',
  examples: ["rollcall rotation exclude master agent-9 agent-12 --reason 'gone since May'"],
  options: [{ flags: '--reason <text>', description: 'reason for the audit log', required: true }],
  run: (context, [id = '', ...hosts], { reason }) => {
    const body = { exclude: hosts.map(parseExcluded), reason };
    return withBlockers(context, id, async () => {
      const answer = await context.hub().call(routes.excludeRotation, { params: { id }, body });
      return {
        json: answer,
        text: [...formatRotation(answer, context.view), ...formatReturnWarning(answer, context.view)],
      };
    });
  },
});

interface RollbackOptions {
  readonly reason: string;
  readonly overwrite?: boolean;
  readonly yes?: boolean;
}

export const rollback: Verb = defineVerb<RollbackOptions>({
  usage: 'rollback <rotation>',
  summary: 'Undo a rotation that is running or has finished',
  details:
    'Callers return to the old version, and then servers reject the new version. If the rotation has finished, servers first accept the old version again. You can roll back a finished rotation only if it is the latest one of its secret, the secret has no issuer, the hub still stores the old version, that version has not leaked, and no host that received it was evicted. You cannot roll back a rotation that has a deadline or is in the disable phase, or a rotation of the master key.',
  examples: ["rollcall rotation rollback fleet-token --reason 'breaks the deploy job'"],
  options: [
    { flags: '--reason <text>', description: 'reason for the audit log', required: true },
    overwriteOption,
    yesOption,
  ],
  run: async (context, [id = ''], options) => {
    if (options.yes !== true) await warnOfLostKey(context, id);
    await context.confirm(
      `Roll ${id} back to its old version? Servers will then reject the new version. If you have revoked the old version in another system, requests will fail.`,
      options,
    );
    return withBlockers(context, id, async () => {
      const { reason, overwrite } = options;
      const body = { reason, ...(overwrite === undefined ? {} : { overwrite }) };
      const answer = await context.hub().call(routes.rollBackRotation, { params: { id }, body });
      return { json: answer, text: formatRotation(answer, context.view) };
    });
  },
});

/**
 * Warns before the rollback of a finished rotation if its secret looks like a key. The rollback discards the new
 * version, and data may already depend on it.
 */
async function warnOfLostKey(context: Context, id: string): Promise<void> {
  const { rotation, actions } = await context.hub().call(routes.showRotation, { params: { id } });
  if (rotation.phase !== 'done' || actions?.rollBack !== true) return;
  const name = rotation.secret;
  warnOfLikelyKey(context, name, await context.hub().call(routes.showSecret, { params: { name } }));
}

export const setDeadline: Verb = defineVerb<DeadlineOptions>({
  usage: 'set-deadline [rotation]',
  summary: 'Set an earlier deadline for the old version',
  details:
    'At the deadline, callers that still send the old version are rejected. After this command, the rotation advances automatically, as with --auto. Defaults to the only running rotation.',
  examples: [
    'rollcall rotation set-deadline --until 10m',
    'rollcall rotation set-deadline master --until 2h --exclude agent-9',
  ],
  options: [
    { flags: '--until <time>', description: 'when verifiers stop accepting the old version', required: true },
    excludeOption,
    yesOption,
  ],
  run: async (context, [named], options) => {
    const exclude = (options.exclude ?? []).map(parseExcluded);
    const until = await timeOption('--until', options.until, context.hubTimeMs);
    const id = await chooseRunningRotation(context, named);
    const excluded = exclude.length === 0 ? '' : ` This locks out ${exclude.join(', ')}.`;
    await context.confirm(
      `Stop accepting the old version of ${id} at ${until}? This cannot be undone.${excluded}`,
      options,
    );
    return withBlockers(context, id, async () => {
      const body = { until, exclude };
      const answer = await context.hub().call(routes.setDeadline, { params: { id }, body });
      return withAttacker(context, answer, formatRotation(answer, context.view));
    });
  },
});
