/**
 * Tests a new secondary, the file or setting from which a server reads a second accepted token. The test uses the
 * operator's check command and a random trial token. The primary, which contains the server's first token, does not
 * change, so callers keep working.
 * 1. Write the trial token to the secondary, and make the server load it. The server must accept both tokens.
 * 2. With `--usage-metric`, the counter must rise with the trial token, and not with the current one.
 * 3. Remove the trial token, and make the server load its files again. The server must now reject that token.
 */

import type { RunCheck, TrialContents } from '@rollcall/agent/internal/checks';
import { RollcallError } from '@rollcall/core/errors';
import { generateLike } from '@rollcall/core/internal/declaring';
import type { Approval } from '@rollcall/core/internal/managed-files';
import type { Context } from '../../verb.ts';
import { prepareCheck } from '../find/checks/try-check.ts';
import { readIfFile } from '../find/read-unit.ts';
import type { CheckPlan, ProvenSecondary } from '../plan/plan.ts';
import type { SecondaryTrial } from '../plan/plan-secondary.ts';
import type { Load } from './load-files.ts';
import { logOf } from './recover.ts';

export interface TrialResult extends ProvenSecondary {
  /** The server accepted an empty token while its secondary was empty. */
  readonly acceptedEmptyToken: boolean;
}

/** The wait before each attempt of the check. A reload signal returns before the server has read its files. */
const WAITS_MS = [1_000, 4_000];

/** The state and functions that the steps of one trial share. */
interface Steps {
  readonly context: Context;
  /** Runs the check command with one value. */
  readonly run: RunCheck;
  /** The token in the primary. */
  readonly current: string;
  /**
   * Writes the file that contains the secondary, and makes the server load it. Throws `secondary_unproven` on failure.
   */
  readonly apply: (content: Buffer) => Promise<void>;
}

/**
 * Runs the trial, and leaves the secondary in the state in which the agent keeps it between rotations. Returns whether
 * that state is empty. After a failure, restores the file, makes the server load it, and throws `secondary_unproven` or
 * `usage_metric_unproven`. Throws `unit_down` instead if the server then does not work.
 */
export async function proveSecondary(
  context: Context,
  check: CheckPlan & { readonly trial: SecondaryTrial },
  approval: Approval,
  load: Load,
): Promise<TrialResult> {
  const { makeFileLike, renderTrial } = await import('@rollcall/agent/internal/checks');
  const { withFile } = await import('@rollcall/agent/internal/units');
  const { subject, entry, trial } = check;
  const { path, trialPath, version, secondary } = trial;
  const current = subject.held.versions.find((one) => one.version === version)?.token ?? '';
  const token = generateLike(current, context.io.random);
  const primary = { path, content: await readIfFile(context, path), approval, version };
  const contents = renderTrial(primary, subject.held.assignment, secondary, token);
  const existed = await context.io.files.stat(trialPath).then(Boolean, () => false);
  const original = await readIfFile(context, trialPath);
  const write = async (content: Buffer): Promise<void> => {
    if (!(await withFile(trialPath, (file) => file.replace(content))))
      throw unproven(`${trialPath} changed during the test`);
  };
  const steps: Steps = {
    ...{ context, current, run: await prepareCheck(context, entry.config, subject.held) },
    async apply(content) {
      await write(content);
      const failure = await load();
      if (failure !== undefined) throw unproven(failure);
    },
  };
  if (secondary.kind === 'file') await makeFileLike(trialPath, path);
  await withFile(trialPath, (file) => file.assertReplaceable(contents.withTrial.length));
  try {
    await steps.apply(contents.withTrial);
    await expectAnswer(steps, token, 'accepted');
    await proveMetric(steps, check, token);
    return await endTrial(steps, contents, token, trial.isEmptyNow);
  } catch (error) {
    context.progress('That failed. Restoring the files.');
    await (existed ? write(original) : context.io.configFiles.remove(trialPath));
    const now = (await load()) ?? (await findOutage(steps));
    if (now === undefined) throw error;
    const cause = error instanceof RollcallError ? String(error.details['cause']) : 'an unexpected error';
    throw new RollcallError('unit_down', { cause, now, ...(subject.unitId && { log: logOf(subject.unitId) }) });
  }
}

function unproven(cause: string): RollcallError {
  return new RollcallError('secondary_unproven', { cause });
}

/**
 * Throws `secondary_unproven` unless the server gives the wanted answer to the trial token, and still accepts the
 * current token.
 */
async function expectAnswer(steps: Steps, token: string, wanted: 'accepted' | 'rejected'): Promise<void> {
  const { testValues } = await import('@rollcall/agent/internal/checks');
  for (const waitMs of WAITS_MS) {
    await steps.context.io.clock.sleep(waitMs);
    const result = await testValues(steps.run, { references: [steps.current], values: [token] });
    // The server may be rejecting every caller, so there is no second attempt.
    if (result.kind === 'inconclusive') throw unproven(`the check failed with the current token: ${result.cause}`);
    if (result[wanted].includes(token)) return;
  }
  throw unproven(
    wanted === 'accepted' ? TRIAL_REJECTED : 'the server still accepted the trial token after its removal',
  );
}

/** The `cause` of `secondary_unproven` if the server never accepted the trial token. */
export const TRIAL_REJECTED = 'the server rejected the trial token';

/**
 * Tests the usage metric, if there is one. Nobody else knows the trial token, so the counter must rise for a request
 * with that token, and must not rise for one with the current token. Otherwise throws `usage_metric_unproven`.
 */
async function proveMetric({ context, run, current }: Steps, { entry }: CheckPlan, token: string): Promise<void> {
  const { metricsUrl, usageMetric } = entry.config;
  if (metricsUrl === undefined || usageMetric === undefined) return;
  const { calibrate, isSuccess, readMetric } = await import('@rollcall/agent/internal/checks');
  const read = () => readMetric(metricsUrl, usageMetric);
  const result = await calibrate({
    clock: context.io.clock,
    read,
    useSecondary: async () => isSuccess(await run(token)),
  });
  if ('cause' in result) throw new RollcallError('usage_metric_unproven', result);
  await run(current);
  const after = await read();
  if (after.kind === 'read' && after.value === result.baseline) return;
  const cause =
    after.kind === 'failed' ? after.cause : 'the counter also increased for requests with the primary token';
  throw new RollcallError('usage_metric_unproven', { cause });
}

/**
 * Removes the trial token, and decides what the secondary contains between rotations. It becomes empty only if it was
 * empty before and the server rejects an empty token. Otherwise it repeats the primary's token. An empty secondary is
 * tried only if it was empty before, so that the test cannot newly admit callers without a token.
 */
async function endTrial(steps: Steps, contents: TrialContents, token: string, wasEmpty: boolean): Promise<TrialResult> {
  await steps.apply(wasEmpty ? contents.empty : contents.repeated);
  await expectAnswer(steps, token, 'rejected');
  if (!wasEmpty) return { isEmptyWhenIdle: false, acceptedEmptyToken: false };
  const answer = await askWithEmptyToken(steps);
  if (answer === 'rejected') return { isEmptyWhenIdle: true, acceptedEmptyToken: false };
  await steps.apply(contents.repeated);
  const outage = await findOutage(steps);
  if (outage !== undefined) throw unproven(outage);
  if (answer === 'accepted' && (await askWithEmptyToken(steps)) === 'accepted')
    throw unproven(
      'the check succeeds with an empty token, even while the secondary contains the same token as the primary',
    );
  return { isEmptyWhenIdle: false, acceptedEmptyToken: answer === 'accepted' };
}

async function askWithEmptyToken({ run, current }: Steps): Promise<'accepted' | 'rejected' | 'inconclusive'> {
  const { testValues } = await import('@rollcall/agent/internal/checks');
  const result = await testValues(run, { references: [current], values: [''] });
  if (result.kind === 'inconclusive') return 'inconclusive';
  return result.accepted.includes('') ? 'accepted' : 'rejected';
}

/** Returns a description of the problem if the server does not accept the current token, and otherwise `undefined`. */
async function findOutage({ context, run, current }: Steps): Promise<string | undefined> {
  const { isSuccess } = await import('@rollcall/agent/internal/checks');
  for (const waitMs of WAITS_MS) {
    await context.io.clock.sleep(waitMs);
    if (isSuccess(await run(current))) return undefined;
  }
  return 'The check fails with the current token.';
}
