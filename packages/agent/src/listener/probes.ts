/** Probes one verifier on this host for each secret after each new assignment, and keeps the last report of each. */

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
  /** Returns `undefined` while the verifier is unavailable. */
  readonly ask: () => Probe | undefined;
  /** Probes that are due wait while this returns `false`. Those that an operator asks for do not. */
  readonly isReady?: () => boolean;
  /** For a probe before `repeat.afterMs`. */
  readonly early?:
    | {
        /** Returns `undefined` until the token file is written and its reload has ended. */
        readonly ask: () => Probe | undefined;
        /** How long every instance then needs to use the new tokens, if there is evidence for that. */
        readonly settleMs: () => number | undefined;
      }
    | undefined;
  /** Called when a probe result changes. */
  readonly onReport: () => void;
  /** Logged when the verifier accepts or refuses the wrong tokens. */
  readonly failure: ErrorCode;
  /** Log fields that identify the verifier. */
  readonly about?: LogFields;
  /** For a verifier that reads its tokens itself, and may run as several instances. */
  readonly repeat?: {
    readonly everyMs: number;
    /** Delay before the first probe of a new revision. */
    readonly afterMs: number;
    /** Requests for each token. */
    readonly times: number;
    /** Consecutive probes that must pass after one with mixed results. */
    readonly passes: number;
  };
}

const RELOAD_CHECK_MS = 20;

export type EvaluatedProbe = ProbeReport & { readonly passed: boolean };

export interface Probes {
  /** Call this whenever the assignments change. */
  hold(assignments: ReadonlyMap<string, Assignment>): void;
  /** Runs the probes that are due, if the verifier is available. */
  start(): void;
  /** The monotonic time of the first probe of a new revision. `Infinity` if every revision has a report. */
  firstDueAtMs(): number;
  reports(): readonly EvaluatedProbe[];
  /** The error if the last probe got no response. */
  problem(): ErrorCode | undefined;
  /** What the last probe sent and got, if it failed. */
  detail(): string | undefined;
  /** Probes every secret now, without changing the reports for the hub. */
  now(
    assignments: ReadonlyMap<string, Assignment>,
    onFailure?: (detail: string) => void,
  ): Promise<readonly EvaluatedProbe[]>;
}

interface Held {
  readonly assignment: Assignment;
  readonly plan: ProbePlan;
  dueAtMs: number;
  report?: EvaluatedProbe;
  detail?: string | undefined;
  /** Probes that still have to pass before a report of mixed answers is replaced. */
  passesMissing: number;
}

export function createProbes(
  { clock, random, log }: { readonly clock: Clock; readonly random: Random; readonly log: Log },
  { ask, early, isReady, onReport, failure, about, repeat }: ProbedVerifier,
): Probes {
  const at = { random, now: () => clock.now() };
  const held = new Map<string, Held>();
  let isRunning = false;
  let notBeforeMs = Number.NEGATIVE_INFINITY;
  let problem: { readonly code: ErrorCode; readonly detail: string } | undefined;

  const due = () => [...held.values()].filter(({ dueAtMs }) => clock.monotonic() >= dueAtMs);
  const probe = async (plan: ProbePlan, send: Probe, times = repeat?.times) => {
    const { report, ...found } = await performProbe(plan, send, at, times);
    return { judged: { ...report, passed: hasPassed(plan, report) }, ...found };
  };

  const runOne = async (one: Held, send: Probe): Promise<void> => {
    const { judged, isMixed, detail } = await probe(one.plan, send);
    problem = undefined;
    // The assignment may have changed during the probe.
    if (held.get(judged.secret) !== one) return;
    one.dueAtMs = Number.POSITIVE_INFINITY;
    if (repeat !== undefined) one.dueAtMs = clock.monotonic() + (judged.passed ? repeat.everyMs : limits.probeAgainMs);
    if (isMixed) one.passesMissing = repeat?.passes ?? 0;
    else if (one.passesMissing > 0) one.passesMissing -= 1;
    if (judged.passed && one.passesMissing > 0) {
      one.dueAtMs = clock.monotonic() + limits.probeAgainMs;
      return;
    }
    const before = one.report;
    one.report = judged;
    one.detail = detail;
    if (before !== undefined && isSameFinding(before, judged)) return;
    if (!judged.passed)
      log.error(...problemLine(failure, { ...about, of: judged.secret, revision: judged.revision, cause: detail }));
    onReport();
  };
  const run = async (): Promise<void> => {
    for (const one of due()) {
      const send = ask();
      if (send === undefined) return;
      await runOne(one, send);
    }
  };

  /** The regular probe still follows. Only that one reports a failure, because the program may be reloading. */
  const probeEarly = async (one: Held, isSwitch: boolean): Promise<void> => {
    const settleMs = early?.settleMs();
    // A switch does not change what the verifier must accept, so it needs no time to settle.
    const waitMs = isSwitch ? 0 : settleMs;
    if (waitMs === undefined) return;
    const isWanted = () => held.get(one.assignment.secret) === one && one.report === undefined;
    const untilMs = one.dueAtMs;
    let send: Probe | undefined;
    while (send === undefined) {
      await clock.sleep(RELOAD_CHECK_MS);
      if (!isWanted() || clock.monotonic() >= untilMs) return;
      send = early?.ask();
    }
    if (waitMs > 0) await clock.sleep(waitMs);
    if (!isWanted()) return;
    // Instances that reread the file by themselves have no reload that a switch could break in only some of them.
    const times = isSwitch && settleMs !== undefined ? 1 : repeat?.times;
    const { judged } = await probe(one.plan, send, times);
    if (!judged.passed || !isWanted()) return;
    one.report = judged;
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
        const isNews = problem?.code !== code;
        if (isNews)
          log.warn('the agent got no usable response to a probe and retries; see `rollcall agent status`', {
            ...about,
            cause: causeText(error),
          });
        problem = { code, detail: causeText(error) };
        if (isNews) onReport();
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
      for (const secret of held.keys()) if (!assignments.has(secret)) held.delete(secret);
      for (const [secret, assignment] of assignments) {
        const { assignment: before, report } = held.get(secret) ?? {};
        if (before === assignment) continue;
        const dueAtMs = repeat === undefined ? Number.NEGATIVE_INFINITY : clock.monotonic() + repeat.afterMs;
        const one: Held = { assignment, plan: planProbe(before, assignment), dueAtMs, passesMissing: 0 };
        held.set(secret, one);
        if (early === undefined || report?.passed !== true) continue;
        probeEarly(one, before?.send !== assignment.send && hasPassed(one.plan, report)).catch(() => undefined);
      }
    },
    start,
    firstDueAtMs: () => Math.min(...Array.from(held.values(), ({ report, dueAtMs }) => (report ? Infinity : dueAtMs))),
    reports: () => [...held.values()].flatMap(({ report }) => report ?? []).slice(0, limits.namedSecrets),
    problem: () => problem?.code,
    detail: () => problem?.detail ?? [...held.values()].find(({ detail }) => detail !== undefined)?.detail,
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
