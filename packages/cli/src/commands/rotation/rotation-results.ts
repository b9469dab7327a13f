/**
 * Code that the `rollcall rotation` commands share. It selects the rotation that a command applies to, and extends the
 * command's result with the rotation's blockers (the problems that keep a phase from finishing), the commands that fix
 * them, and the impact of a leak.
 */

import { isDisabling } from '@rollcall/core/auth-methods';
import { errorTable, isRollcallError, RollcallError } from '@rollcall/core/errors';
import { hintOf } from '@rollcall/core/internal/error-hints';
import type { Fix } from '@rollcall/core/internal/fixes';
import { type Finding, listFixes, type RemedyRow, toRemedyRow } from '@rollcall/core/internal/remedies';
import { limits } from '@rollcall/core/limits';
import { isRehearsal } from '@rollcall/core/rotation';
import { judgePhase } from '@rollcall/core/wording';
import { type PlanAnswer, type RotationStatus, routes } from '@rollcall/protocol';
import { formatAffectedHosts } from '../../failure.ts';
import { attackerFacts, formatAttacker } from '../../output/attacker.ts';
import { formatRotation, formatSummary, isEnded } from '../../output/rotation.ts';
import type { Context, Result, VerbOptions } from '../../verb.ts';

export const excludeOption: VerbOptions = {
  flags: '--exclude <host...>',
  description: 'continue without waiting for these hosts',
};

export const overwriteOption: VerbOptions = {
  flags: '--overwrite',
  description: 'last resort after a restore: overwrite the versions on hosts that are newer than those of the hub',
};

/** Fetches a rotation's status from the hub. `id` is a rotation id, or a secret name for its newest rotation. */
export function readRotation(context: Context, id: string): Promise<RotationStatus> {
  return context.hub().call(routes.showRotation, { params: { id } });
}

/**
 * Selects the rotation for a read-only command. Returns `id` if it is given. Otherwise selects the running rotation,
 * else the running rehearsal, else the newest rotation, and returns the name of its secret, so that `watch` also
 * follows a rotation that supersedes it. Returns `master` if there are no rotations.
 *
 * Throws `rotation_ambiguous` if several are running. `verb` is the subcommand to suggest in that error's hint.
 */
export async function chooseRotation(context: Context, verb: string, id: string | undefined): Promise<string> {
  if (id !== undefined) return id;
  const { rotations } = await context.hub().call(routes.listRotations);
  const unfinished = rotations.filter(({ phase }) => !isEnded(phase));
  const real = unfinished.filter((rotation) => !isRehearsal(rotation));
  const running = real.length > 0 ? real : unfinished;
  const [chosen = rotations[0]] = running;
  if (running.length < 2) return chosen?.secret ?? 'master';
  const secrets = running.map(({ secret }) => secret);
  const commands = secrets.slice(0, limits.namesInSentence).map((secret) => `\`rollcall rotation ${verb} ${secret}\``);
  throw new RollcallError('rotation_ambiguous', { running: secrets, hint: `Specify one: ${commands.join(', ')}` });
}

/**
 * Selects the rotation for a command that changes one. Returns `id` if it is given, and otherwise the secret name of
 * the only running rotation or rehearsal. Throws `rotation_not_running` if there is none, and `rotation_ambiguous` if
 * there are several.
 */
export async function chooseRunningRotation(context: Context, id: string | undefined): Promise<string> {
  if (id !== undefined) return id;
  const { rotations } = await context.hub().call(routes.listRotations);
  const running = rotations.filter(({ phase }) => !isEnded(phase)).map(({ secret }) => secret);
  const [only] = running;
  if (only === undefined) throw new RollcallError('rotation_not_running');
  if (running.length === 1) return only;
  // The hint has no command to paste, because that command would lack the user's options, such as --from.
  const names = running.slice(0, limits.namesInSentence).join(', ');
  throw new RollcallError('rotation_ambiguous', { running, hint: `Repeat the command with one name: ${names}` });
}

/** Runs `act`, and adds the rotation's name to the commands in any error hint. */
export async function withRotationHints<T>(id: string, act: () => Promise<T>): Promise<T> {
  try {
    return await act();
  } catch (error) {
    throw isRollcallError(error) ? nameRotationInHint(error, id) : error;
  }
}

/**
 * Returns the error with the rotation's name added to the commands in its standard hint. Without the name, a pasted
 * command could act on another rotation.
 */
export function nameRotationInHint(error: RollcallError, id: string): RollcallError {
  // A hint that was written for this particular failure already contains the names.
  if (error.details['hint'] !== undefined) return error;
  const named = hintOf(error.code, { secret: id });
  if (named === error.row.hint) return error;
  return new RollcallError(error.code, { ...error.details, hint: named }, { cause: error.cause });
}

/**
 * Runs `act` and returns its result. If `act` throws an error whose exit code is 3, returns a failed result that also
 * shows the rotation's status and blockers. Rethrows other errors, and rethrows that error too if the status cannot be
 * read.
 */
export async function withBlockers(context: Context, id: string, act: () => Promise<Result>): Promise<Result> {
  try {
    return await withRotationHints(id, act);
  } catch (error) {
    if (!isRollcallError(error) || errorTable[error.code].exit !== 3) throw error;
    return blocked(context, error, await readRotation(context, id).catch(() => undefined));
  }
}

/**
 * Returns a plan or status for JSON output, with a `remedy` added to each blocker, unverified item and copy. If there
 * are commands to run next, lists them in `fixes`. `start` is the command that starts the rotation, if none is running.
 */
export function withFixes<Answer extends PlanAnswer | RotationStatus>(
  answer: Answer,
  secret: string,
  start?: Fix,
): Answer {
  const withRemedy = <Row extends Finding>(row: Row): Row & { readonly remedy: RemedyRow } => ({
    ...row,
    remedy: toRemedyRow(row, secret, start),
  });
  const copies = 'copies' in answer ? answer.copies : undefined;
  const fixes = listFixes([...answer.blockers, ...(copies ?? []), ...judgePhase(answer).unverified], secret);
  return {
    ...answer,
    blockers: answer.blockers.map(withRemedy),
    ...(answer.unverified && { unverified: answer.unverified.map(withRemedy) }),
    ...(copies && { copies: copies.map(withRemedy) }),
    ...(fixes.length > 0 && { fixes }),
  };
}

/** Returns a result with the status and `text`, followed by what an attacker with the leaked secret can still do. */
export function withAttacker({ view }: Context, status: RotationStatus, text: readonly string[]): Result {
  // An auth method has no value that could be stolen.
  if (isDisabling(status.rotation.secret)) return { json: status, text };
  return {
    json: { ...status, attacker: attackerFacts(status, view.nowMs) },
    text: [...text, '', ...formatAttacker(status, view)],
  };
}

/** Returns the result for a refused command, with the rotation's status. Throws `failure` if there is no status. */
function blocked(context: Context, failure: RollcallError, status: RotationStatus | undefined): Result {
  if (status === undefined) throw failure;
  const { view } = context;
  const text = failure.code === 'phase_blocked' ? formatSummary(status, view) : formatRotation(status, view);
  const json = withFixes(status, status.rotation.secret);
  return { json, text: [...text, ...formatAffectedHosts(failure, view)], exit: 3, failure };
}
