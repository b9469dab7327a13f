/**
 * Polls the hub for a rotation's status and displays its progress, for commands such as `rollcall rotation watch` and
 * `rehearse`. It tolerates a restart of the hub. On a terminal it redraws the status in place, and otherwise it prints
 * a line for each change. Progress goes to standard error.
 */

import { type ErrorCode, isRollcallError, RollcallError } from '@rollcall/core/errors';
import { isOpenDrop } from '@rollcall/core/internal/risks';
import { limits } from '@rollcall/core/limits';
import { isRehearsal, type Phase } from '@rollcall/core/rotation';
import { encodeTime } from '@rollcall/core/time';
import { formatClock, judgePhase } from '@rollcall/core/wording';
import type { BlockerRow, RotationStatus } from '@rollcall/protocol';
import { adaptHints } from '../../hints/pod-hints.ts';
import { createCopyList } from '../../legacy/old-copies.ts';
import { outlookOf } from '../../legacy/old-hubs.ts';
import { createLiveBlock } from '../../output/live-block.ts';
import { formatOutlook } from '../../output/policy.ts';
import { formatRemedies } from '../../output/remedies.ts';
import {
  formatBrief,
  formatEarlierDeadline,
  formatProgressBar,
  formatRotation,
  formatSummary,
  isEnded,
  phaseOrder,
} from '../../output/rotation.ts';
import { createStyle } from '../../output/style.ts';
import { formatWarnings } from '../../output/verdict.ts';
import type { Context, Result } from '../../verb.ts';
import { nameRotationInHint } from './rotation-results.ts';

/** How long a watch continues without a response, because the hub may be restarting. */
const WATCH_UNREACHABLE_MS = 60_000;

export interface Watch {
  readonly read: () => Promise<RotationStatus>;
  /** Whether the watch can finish successfully with this status. */
  readonly isReached: (status: RotationStatus) => boolean;
  /** How long to watch, or `undefined` for no limit. */
  readonly timeoutMs: number | undefined;
}

/**
 * Polls until `watch.isReached` is true, and returns the last status. The result has exit code 3 and the error
 * `watch_ended` if the rotation ends or the timeout passes first.
 *
 * Throws if the first read fails. Later reads are retried while the hub is unavailable, for up to a minute after its
 * last response. Any other error is thrown immediately.
 */
export async function watchRotation(context: Context, watch: Watch): Promise<Result> {
  const { clock } = context.io;
  const startedMs = clock.monotonic();
  const show = createDisplay(context);
  const listCopies = createCopyList(context);
  let last = await watch.read();
  let answeredMs = clock.monotonic();
  await show.status(last, await listCopies(last));
  for (;;) {
    if (watch.isReached(last)) return show.end({ json: last, text: formatRotation(last, viewNow(context)) });
    if (isEnded(last.rotation.phase)) return show.end(stopped(context, last, `it is ${last.rotation.phase}`));
    const elapsedMs = clock.monotonic() - startedMs;
    if (watch.timeoutMs !== undefined && elapsedMs >= watch.timeoutMs)
      return show.end(stopped(context, last, 'timed out'));
    await clock.sleep(limits.watchIntervalMs);
    try {
      last = await watch.read();
      answeredMs = clock.monotonic();
      await show.status(last, await listCopies(last));
    } catch (error) {
      if (!isTransient(error) || clock.monotonic() - answeredMs > WATCH_UNREACHABLE_MS) throw error;
      show.unanswered(error.code);
    }
  }
}

/** Whether the error is one that is expected while the hub restarts. */
function isTransient(error: unknown): error is RollcallError {
  return ['hub_unreachable', 'hub_no_answer', 'unavailable'].some((code) => isRollcallError(error, code as ErrorCode));
}

/**
 * Whether the rotation is in the phase `until` or a later one. `until` must be in `phaseOrder`. Returns false for
 * phases outside that order, such as those of a rollback.
 */
export function hasReached({ rotation }: RotationStatus, until: Phase): boolean {
  return phaseOrder.includes(rotation.phase) && phaseOrder.indexOf(rotation.phase) >= phaseOrder.indexOf(until);
}

/** Returns the result of a watch that ends before it has reached its goal. */
function stopped(context: Context, status: RotationStatus, reason: string): Result {
  return {
    json: status,
    text: formatRotation(status, viewNow(context)),
    exit: 3,
    failure: nameRotationInHint(new RollcallError('watch_ended', { reason }), status.rotation.secret),
  };
}

interface Display {
  status(status: RotationStatus, copies: readonly string[]): Promise<void>;
  /** Shows that a poll failed with this error code, and will be retried. */
  unanswered(code: string): void;
  /** Clears the live display before the result is printed. */
  end(result: Result): Result;
}

function createDisplay(context: Context): Display {
  const { io, global } = context;
  if (global.quiet === true)
    return { status: async () => undefined, unanswered: () => undefined, end: (result) => result };
  if (!io.stderr.isTerminal) return createPlainDisplay(context);
  const block = createLiveBlock(io.stderr);
  const style = createStyle(io.stderr, io.env, global);
  let lines: readonly string[] = [];
  return {
    status: async (status, copies) => {
      lines = [
        ...formatProgressBar(status),
        ...(await adaptHints(context, formatSummary(status, { ...viewNow(context), style }, copies))),
      ];
      block.draw(lines);
    },
    unanswered: (code) => block.draw([...lines, style.warn(`the hub is not responding (${code}); retrying`)]),
    end: (result) => {
      block.clear();
      return result;
    },
  };
}

/** Returns the display for a log or pipe, which prints only what has changed since the previous poll. */
function createPlainDisplay(context: Context): Display {
  const { io, global, progress } = context;
  const style = createStyle(io.stderr, io.env, global);
  let previousLine = '';
  let previousStep = '';
  let previousDeadlineAdvice = '';
  const shown = new Set<string>();
  const advise = async (lines: readonly string[]): Promise<void> => {
    for (const line of await adaptHints(context, lines)) progress(line);
  };
  const printIfChanged = (line: string) => {
    if (line !== previousLine) progress(`${formatClock(encodeTime(io.clock.now()))} ${line}`);
    previousLine = line;
  };
  return {
    status: async (status, copies) => {
      printIfChanged(formatBrief(status));
      // Print each item that needs an operator once per phase. The key omits its times, which keep changing.
      const { secret, phase } = status.rotation;
      const isNew = ({ code, who, address, userAgent, place, more }: BlockerRow): boolean => {
        const key = JSON.stringify([phase, code, who, address, userAgent, place, more]);
        const wasShown = shown.has(key);
        shown.add(key);
        return !wasShown;
      };
      const { blocked, waiting, unverified, accepted, verdict } = judgePhase(status);
      const view = { ...viewNow(context), style, managedFiles: status.managedFiles };
      const stuck = waiting.filter(({ stuckSince }) => stuckSince !== undefined);
      const toDecide = verdict === 'unverified' || unverified.some(isOpenDrop) ? unverified : [];
      const findings = { blockers: [...blocked, ...stuck].filter(isNew), unverified: toDecide.filter(isNew), copies };
      await advise(formatRemedies(findings, secret, view));
      // Warn about vanished services now. The hub stops tracking them when the rotation ends, so the final status does
      // not list them.
      const vanished = accepted.filter(({ code, who }) => code === 'service_vanished' && !shown.has(who));
      for (const { who } of vanished) shown.add(who);
      await advise(formatWarnings(vanished, secret, view));
      const deadlineAdvice = formatEarlierDeadline(status.rotation, view);
      if (deadlineAdvice.join() !== previousDeadlineAdvice) await advise(deadlineAdvice);
      previousDeadlineAdvice = deadlineAdvice.join();
      const needsOperator = !isEnded(phase) && !isRehearsal(status.rotation) && outlookOf(status) !== 'automatic';
      const step = needsOperator ? formatOutlook(status, view) : [];
      if (step.join() !== previousStep) await advise(step);
      previousStep = step.join();
    },
    unanswered: (code) => printIfChanged(`the hub is not responding (${code}); retrying`),
    end: (result) => result,
  };
}

function viewNow({ view, io }: Context): Context['view'] {
  return { ...view, nowMs: io.clock.now() };
}

/**
 * Returns a function that reads the rotation `chosen`, and follows it across the two passes of a database rotation. The
 * first pass moves programs to a temporary login, and the second moves them back to the original login. The status
 * field `leg` gives the number of the pass and the id of the other one.
 *
 * The function normally moves on to the second pass once that exists. It stays with the first pass if `until` is a
 * phase before `done`, or after a leak, where the watch waits only until the leaked version is rejected. That applies
 * only once it has read the first pass: if its first read already returns the second pass, it follows the second pass.
 */
export function followPasses(
  read: (id: string) => Promise<RotationStatus>,
  chosen: string,
  until: Phase,
): () => Promise<RotationStatus> {
  const staysWithFirstPass = ({ rotation }: RotationStatus): boolean => until !== 'done' || rotation.reason === 'leak';
  let target = chosen;
  let last: RotationStatus | undefined;
  return async () => {
    const status = await read(target);
    const { number, other } = status.leg ?? {};
    // A secret's name resolves to its newest pass, so a watch that must stay with the first pass has to switch back.
    const wantsOther =
      number === 1
        ? !staysWithFirstPass(status)
        : last !== undefined && last.rotation.id === other && staysWithFirstPass(last);
    if (other !== undefined && wantsOther) {
      target = other;
      last = await read(other);
    } else last = status;
    return last;
  };
}
