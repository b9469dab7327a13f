/** Follows a rotation across hub restarts. Redraws in place on a terminal, and otherwise prints one line per change. */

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
  readonly isReached: (status: RotationStatus) => boolean;
  readonly timeoutMs: number | undefined;
}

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

/** Errors that are expected while the hub restarts. */
function isTransient(error: unknown): error is RollcallError {
  return ['hub_unreachable', 'hub_no_answer', 'unavailable'].some((code) => isRollcallError(error, code as ErrorCode));
}

/** `until` is one of `phaseOrder`. */
export function hasReached({ rotation }: RotationStatus, until: Phase): boolean {
  return phaseOrder.includes(rotation.phase) && phaseOrder.indexOf(rotation.phase) >= phaseOrder.indexOf(until);
}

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

function createPlainDisplay(context: Context): Display {
  const { io, global, progress } = context;
  const style = createStyle(io.stderr, io.env, global);
  let before = '';
  let stepBefore = '';
  let soonerBefore = '';
  const shown = new Set<string>();
  const advise = async (lines: readonly string[]): Promise<void> => {
    for (const line of await adaptHints(context, lines)) progress(line);
  };
  const say = (line: string) => {
    if (line !== before) progress(`${formatClock(encodeTime(io.clock.now()))} ${line}`);
    before = line;
  };
  return {
    status: async (status, copies) => {
      say(formatBrief(status));
      // What needs the operator is printed once in each phase, although its times keep changing.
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
      // The end of the rotation retires these services, so its last status does not name them.
      const vanished = accepted.filter(({ code, who }) => code === 'service_vanished' && !shown.has(who));
      for (const { who } of vanished) shown.add(who);
      await advise(formatWarnings(vanished, secret, view));
      const sooner = formatEarlierDeadline(status.rotation, view);
      if (sooner.join() !== soonerBefore) await advise(sooner);
      soonerBefore = sooner.join();
      const needsOperator = !isEnded(phase) && !isRehearsal(status.rotation) && outlookOf(status) !== 'automatic';
      const step = needsOperator ? formatOutlook(status, view) : [];
      if (step.join() !== stepBefore) await advise(step);
      stepBefore = step.join();
    },
    unanswered: (code) => say(`the hub is not responding (${code}); retrying`),
    end: (result) => result,
  };
}

function viewNow({ view, io }: Context): Context['view'] {
  return { ...view, nowMs: io.clock.now() };
}

/**
 * Reads a rotation for `watch`, which ends with the second leg. It stays with the first if it waits for an earlier
 * phase, or for a leaked version to be refused.
 */
export function followPasses(
  read: (id: string) => Promise<RotationStatus>,
  chosen: string,
  until: Phase,
): () => Promise<RotationStatus> {
  const staysWith = ({ rotation }: RotationStatus): boolean => until !== 'done' || rotation.reason === 'leak';
  let target = chosen;
  let last: RotationStatus | undefined;
  return async () => {
    const status = await read(target);
    const { number, other } = status.leg ?? {};
    const wantsOther =
      number === 1 ? !staysWith(status) : last !== undefined && last.rotation.id === other && staysWith(last);
    if (other !== undefined && wantsOther) {
      target = other;
      last = await read(other);
    } else last = status;
    return last;
  };
}
