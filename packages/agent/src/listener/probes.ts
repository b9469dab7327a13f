/**
 * Schedules the probes of one verifier on this host, and keeps the latest result of each secret for the heartbeat. A
 * verifier is a program that checks tokens: the agent's own listener, or a service. A probe is a set of test requests
 * that shows which versions it accepts, which the hub needs to know before it advances a rotation.
 *
 * Each secret is probed after each new assignment (the versions that the hub tells this host to accept and send), and
 * periodically if `repeat` is set. `probe-plan.ts` decides which tokens to send.
 */

import { type ErrorCode, isRollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import type { Clock, Log, LogFields, Random } from '@rollcall/core/ports';
import { type Assignment, isDrop } from '@rollcall/core/seal';
import type { ProbeReport } from '@rollcall/protocol';
import { problemLine } from '../reports/problem-line.ts';
import { causeText } from '../state/files-on-disk.ts';
import { MASTER } from './acceptance.ts';
import { hasPassed, type Probe, type ProbePlan, performProbe, planProbe } from './probe-plan.ts';

/** The agent's listener or a service. */
export interface ProbedVerifier {
  /** Returns the function that sends one token to the verifier, or `undefined` while the verifier is unavailable. */
  readonly ask: () => Probe | undefined;
  /** Probes that are due wait while this returns `false`. Those that an operator asks for do not. */
  readonly isReady?: () => boolean;
  /** Allows an extra probe before `repeat.afterMs` has passed, so that a success is reported sooner. */
  readonly early?:
    | {
        /** Returns `undefined` until the token file is written and its reload has finished. */
        readonly ask: () => Probe | undefined;
        /**
         * Returns how long every instance then needs to start using the new tokens, or `undefined` if that is unknown.
         */
        readonly settleMs: () => number | undefined;
      }
    | undefined;
  /** Called when a probe result changes. */
  readonly onReport: () => void;
  /** The error code to log when the verifier accepts or refuses the wrong tokens. */
  readonly failure: ErrorCode;
  /** Log fields that identify the verifier. */
  readonly about?: LogFields;
  /** Settings for periodic probes of a verifier that reads its tokens itself, and may run as several instances. */
  readonly repeat?: {
    readonly everyMs: number;
    /** Delay before the first probe of a new revision. */
    readonly afterMs: number;
    /** The number of requests for each token. */
    readonly times: number;
    /** Consecutive probes that must pass after one with mixed results. */
    readonly passes: number;
  };
}

const RELOAD_CHECK_MS = 20;

export type EvaluatedProbe = ProbeReport & { readonly passed: boolean };

export interface Probes {
  /**
   * Sets the current assignments, and schedules a probe for each changed one, discarding its earlier report. The master
   * key and removed secrets are not probed.
   */
  hold(assignments: ReadonlyMap<string, Assignment>): void;
  /** Starts the probes that are due in the background, if the verifier is available. */
  start(): void;
  /** The monotonic time of the first probe of a new revision. `Infinity` if every revision has a report. */
  firstDueAtMs(): number;
  /** Returns the latest result for each secret whose current assignment has one. */
  reports(): readonly EvaluatedProbe[];
  /** Returns the error code if the last probe got no usable response, and otherwise `undefined`. */
  problem(): ErrorCode | undefined;
  /** Describes what a failed probe sent and received. Returns `undefined` if none has failed. */
  detail(): string | undefined;
  /**
   * Probes every secret now, without changing the reports for the hub. Resolves to an empty list if the verifier is
   * unavailable, and rejects if a probe gets no usable response.
   */
  now(
    assignments: ReadonlyMap<string, Assignment>,
    onFailure?: (detail: string) => void,
  ): Promise<readonly EvaluatedProbe[]>;
}

interface SecretState {
  readonly assignment: Assignment;
  readonly plan: ProbePlan;
  dueAtMs: number;
  report?: EvaluatedProbe;
  detail?: string | undefined;
  /** How many more probes must pass before a success is reported, after instances gave different answers. */
  passesMissing: number;
}

/**
 * Creates the scheduler for one verifier. Call `hold` whenever the assignments change, and `start` to run the probes
 * that are due.
 */
export function createProbes(
  { clock, random, log }: { readonly clock: Clock; readonly random: Random; readonly log: Log },
  { ask, early, isReady, onReport, failure, about, repeat }: ProbedVerifier,
): Probes {
  const at = { random, now: () => clock.now() };
  const bySecret = new Map<string, SecretState>();
  let isRunning = false;
  let notBeforeMs = Number.NEGATIVE_INFINITY;
  let problem: { readonly code: ErrorCode; readonly detail: string } | undefined;

  const due = () => [...bySecret.values()].filter(({ dueAtMs }) => clock.monotonic() >= dueAtMs);
  const probe = async (plan: ProbePlan, send: Probe, times = repeat?.times) => {
    const { report, ...found } = await performProbe(plan, send, at, times);
    return { judged: { ...report, passed: hasPassed(plan, report) }, ...found };
  };

  /** Probes one secret, schedules its next probe, and calls `onReport` if the result has changed. */
  const runOne = async (entry: SecretState, send: Probe): Promise<void> => {
    const { judged, isMixed, detail } = await probe(entry.plan, send);
    problem = undefined;
    // The assignment may have changed during the probe.
    if (bySecret.get(judged.secret) !== entry) return;
    entry.dueAtMs = Number.POSITIVE_INFINITY;
    if (repeat !== undefined)
      entry.dueAtMs = clock.monotonic() + (judged.passed ? repeat.everyMs : limits.probeAgainMs);
    if (isMixed) entry.passesMissing = repeat?.passes ?? 0;
    else if (entry.passesMissing > 0) entry.passesMissing -= 1;
    if (judged.passed && entry.passesMissing > 0) {
      entry.dueAtMs = clock.monotonic() + limits.probeAgainMs;
      return;
    }
    const before = entry.report;
    entry.report = judged;
    entry.detail = detail;
    if (before !== undefined && isSameFinding(before, judged)) return;
    if (!judged.passed)
      log.error(...problemLine(failure, { ...about, of: judged.secret, revision: judged.revision, cause: detail }));
    onReport();
  };
  const run = async (): Promise<void> => {
    for (const entry of due()) {
      const send = ask();
      if (send === undefined) return;
      await runOne(entry, send);
    }
  };

  /**
   * Probes as soon as the token file is reloaded, and reports only a success, because the program may still be
   * reloading. The regular probe still follows, and reports any failure. `isSwitch` means that only the version to send
   * has changed.
   */
  const probeEarly = async (entry: SecretState, isSwitch: boolean): Promise<void> => {
    const settleMs = early?.settleMs();
    // A switch does not change what the verifier must accept, so it needs no time to settle.
    const waitMs = isSwitch ? 0 : settleMs;
    if (waitMs === undefined) return;
    const isWanted = () => bySecret.get(entry.assignment.secret) === entry && entry.report === undefined;
    const untilMs = entry.dueAtMs;
    let send: Probe | undefined;
    while (send === undefined) {
      await clock.sleep(RELOAD_CHECK_MS);
      if (!isWanted() || clock.monotonic() >= untilMs) return;
      send = early?.ask();
    }
    if (waitMs > 0) await clock.sleep(waitMs);
    if (!isWanted()) return;
    // One request per token suffices for instances that reread the file by themselves, because they have no reload that
    // could fail in only some of them.
    const times = isSwitch && settleMs !== undefined ? 1 : repeat?.times;
    const { judged } = await probe(entry.plan, send, times);
    if (!judged.passed || !isWanted()) return;
    entry.report = judged;
    onReport();
  };

  const start = (): void => {
    if (isReady?.() === false) return;
    if (isRunning || clock.monotonic() < notBeforeMs || due().length === 0 || ask() === undefined) return;
    isRunning = true;
    run()
      .catch((error: unknown) => {
        notBeforeMs = clock.monotonic() + limits.probeAgainMs;
        const code = isRollcallError(error) ? error.code : 'internal';
        const isNewProblem = problem?.code !== code;
        if (isNewProblem)
          log.warn('the agent got no usable response to a probe and retries; see `rollcall agent status`', {
            ...about,
            cause: causeText(error),
          });
        problem = { code, detail: causeText(error) };
        if (isNewProblem) onReport();
      })
      .finally(() => {
        isRunning = false;
        // An assignment may have arrived during the run.
        start();
      });
  };

  return {
    hold(all) {
      const assignments = new Map([...all].filter(([secret, one]) => secret !== MASTER && !isDrop(one)));
      for (const secret of bySecret.keys()) if (!assignments.has(secret)) bySecret.delete(secret);
      for (const [secret, assignment] of assignments) {
        const { assignment: before, report } = bySecret.get(secret) ?? {};
        if (before === assignment) continue;
        const dueAtMs = repeat === undefined ? Number.NEGATIVE_INFINITY : clock.monotonic() + repeat.afterMs;
        const entry: SecretState = { assignment, plan: planProbe(before, assignment), dueAtMs, passesMissing: 0 };
        bySecret.set(secret, entry);
        if (early === undefined || report?.passed !== true) continue;
        probeEarly(entry, before?.send !== assignment.send && hasPassed(entry.plan, report)).catch(() => undefined);
      }
    },
    start,
    firstDueAtMs: () =>
      Math.min(...Array.from(bySecret.values(), ({ report, dueAtMs }) => (report ? Infinity : dueAtMs))),
    reports: () => [...bySecret.values()].flatMap(({ report }) => report ?? []).slice(0, limits.namedSecrets),
    problem: () => problem?.code,
    detail: () => problem?.detail ?? [...bySecret.values()].find(({ detail }) => detail !== undefined)?.detail,
    async now(assignments, onFailure) {
      const send = ask();
      if (send === undefined) return [];
      const results: EvaluatedProbe[] = [];
      for (const assignment of assignments.values()) {
        if (assignment.secret === MASTER || isDrop(assignment)) continue;
        const { judged, detail } = await probe(planProbe(undefined, assignment), send);
        if (detail !== undefined) onFailure?.(detail);
        results.push(judged);
      }
      return results;
    },
  };
}

function isSameFinding(a: EvaluatedProbe, b: EvaluatedProbe): boolean {
  return JSON.stringify({ ...a, at: b.at }) === JSON.stringify(b);
}
