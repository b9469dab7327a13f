/**
 * Runs the check of one server, and reports it to the hub as a service. `checks/plan-check.ts` decides what to send, and
 * `checks/test-values.ts` what the results mean.
 */
import { hash } from 'node:crypto';
import { encodeBase64url } from '@rollcall/core/bytes';
import type { ErrorCode } from '@rollcall/core/errors';
import type { JsonObject, JsonValue } from '@rollcall/core/json';
import { limits } from '@rollcall/core/limits';
import { type Assignment, isDrop } from '@rollcall/core/seal';
import type { ProbeReport, ServiceReport } from '@rollcall/protocol';
import { pauseKeysOf } from '@rollcall/protocol/internal/checks';
import type { CheckPorts } from '../checks/check-ports.ts';
import { createWrongValue } from '../checks/check-values.ts';
import type { CheckedServer } from '../checks/checked-server.ts';
import { DeadlineRestart } from '../checks/deadline-restart.ts';
import {
  AFTER_RESTART_MS,
  beginAskedTest,
  beginFindings,
  type Findings,
  isSettled,
  listUnconfirmed,
  planTest,
  recordTest,
  retryDelayMs,
  type ServerTraits,
  type Versions,
} from '../checks/plan-check.ts';
import { SetCommandFollower } from '../checks/set-command/follow-set-command.ts';
import { readStoredCheck } from '../checks/stored-check.ts';
import { isSuccess, type RunCheck, type TestResult, testValues } from '../checks/test-values.ts';
import type { Count } from '../checks/usage-metric.ts';
import { MetricWatch } from '../checks/watch-metric.ts';
import { readTokens } from '../listener/acceptance.ts';
import { createProbeMarks, NONCE_BYTES } from '../listener/probe-marks.ts';
import { planProbe } from '../listener/probe-plan.ts';
import { problemLine } from '../reports/problem-line.ts';
import { causeOf } from '../state/files-on-disk.ts';
import type { TokenFileState } from '../state/token-file-state.ts';
import type { Service } from './service.ts';
import type { ServicePorts } from './service-ports.ts';

type Ports = Pick<ServicePorts, 'clock' | 'random' | 'log' | 'tokenFiles' | 'setCommands' | 'pausedAs'> & {
  readonly checks: CheckPorts;
};

/** The state for one assignment. */
interface Current {
  readonly assignment: Assignment;
  readonly versions: Versions;
  readonly values: ReadonlyMap<number, string>;
  readonly run: RunCheck;
  readonly metric: MetricWatch | undefined;
  findings: Findings;
  /** Why the last test was inconclusive. */
  cause: string | undefined;
  /** When the last test ended, or when the program was last seen without this assignment. */
  idleSinceMs: number;
  /** The run of the unit when the agent last looked. */
  unitRun: string | undefined;
  /** When the unit restarted after a failed test. */
  restartedAtMs?: number | undefined;
}

/** A reload signal returns before the program has read its files. */
const RELOAD_MS = 1_000;
/** Stands for the command in the agent's status. The command itself may contain another secret. */
export const CHECK_URL = 'check';

/** `kept` is an earlier result of `encode`. `onReport` is called after each test. */
export function createCheckService(
  ports: Ports,
  config: CheckedServer,
  { kept, onReport }: { readonly kept: JsonValue | undefined; readonly onReport: () => void },
): Service {
  const { clock, random, log, checks, setCommands } = ports;
  const { name, secret, unit, metricsUrl, usageMetric } = config;
  const traits: ServerTraits = { hasSecondary: config.hasSecondary, isHealthOnly: config.healthOnly === true };
  const settings = hash('sha256', JSON.stringify(config));
  const stored = [readStoredCheck(kept)].find((one) => one?.settings === settings);
  const nonce = encodeBase64url(random(NONCE_BYTES));
  const currentRun = async (): Promise<string> => (unit === undefined ? '' : checks.currentRunOf(unit));
  const deadlineRestart = config.reloadedUnit ? new DeadlineRestart(ports, config.reloadedUnit) : undefined;
  let isUrgent = false;
  let hasStarted = false;
  let current: Current | undefined;
  let working: Promise<void> | undefined;
  /** The command failed with every value in the last test, so its failure after a restart would say nothing new. */
  let wasInconclusive = stored?.cause !== undefined;
  const setCommand =
    config.setCommand === undefined || setCommands === undefined
      ? undefined
      : new SetCommandFollower(
          { clock, random, log, setCommands, isPaused: () => pausedAs() !== undefined, onReport, onChange },
          config,
          settings,
        );

  /** Earlier results say nothing about a server whose value has changed. */
  function onChange(): void {
    if (current !== undefined) requireNewTest(current);
  }

  /** Until the set command has made the server accept the version to send, a regular test could only fail. */
  function awaitsSetCommand(): boolean {
    return setCommand !== undefined && setCommand.result().state !== 'live';
  }

  /** Queues the work of the set command if it is due. It waits for no token file, because the clients follow the server. */
  function followSetCommand(): void {
    if (setCommand?.isDue()) void exclusively(() => setCommand.work());
  }

  function begin(assignment: Assignment): Current {
    const { epoch, revision, send, accept } = assignment;
    const { expectAccepted, expectRefused } = planProbe(current?.assignment, assignment);
    const tokens = readTokens(assignment, [...expectAccepted, ...expectRefused]);
    // After a leak, the hub does not list the old version. It stays known here until the server has rejected it.
    const unconfirmed = current === undefined ? [] : listUnconfirmed(current.findings, current.versions);
    const values = new Map([
      ...[...(current?.values ?? [])].filter(([version]) => unconfirmed.includes(version)),
      ...tokens.map(([text, { version }]) => [version, text] as const),
    ]);
    const other = accept.find(({ version }) => version !== send)?.version;
    const retired = [...values.keys()].filter((version) => version !== send && version !== other);
    const versions = { position: `${epoch}.${revision}`, send, other, retired };
    const marks = createProbeMarks(nonce, assignment);
    const run: RunCheck = async (value) =>
      pausedAs() === undefined ? checks.run(config, value, marks.userAgentFor(value)) : { kind: 'aborted' };
    const earlier = current ?? stored;
    const isResumed = earlier?.findings.position === versions.position;
    const count = isResumed ? (current?.metric?.count ?? stored?.count) : undefined;
    const state: Current = {
      ...{ assignment, versions, values, run },
      metric: other === undefined ? undefined : watchMetric(() => useVersion(state, other), count),
      findings: beginFindings(earlier?.findings, versions),
      cause: isResumed ? earlier.cause : undefined,
      idleSinceMs: clock.monotonic(),
      unitRun: undefined,
    };
    return state;
  }

  /**
   * Sends one request with an accepted version, and resolves to whether it succeeded. After a failure, the regular test
   * takes over, because only that tells a rejection from an outage, and limits the failed logins.
   */
  async function useVersion(state: Current, version: number): Promise<boolean> {
    const value = state.values.get(version);
    if (value !== undefined && isSuccess(await state.run(value))) return true;
    requireNewTest(state);
    return false;
  }

  function requireNewTest(state: Current): void {
    state.findings = { ...state.findings, accepts: [], attempts: 0, result: 'pending' };
  }

  function listFiles(): TokenFileState[] {
    return config.fileNames.flatMap((file) => ports.tokenFiles?.(file).filter((one) => one.name === file) ?? []);
  }

  function pausedAs(): string | undefined {
    const ofCheck = pauseKeysOf(config).map((key) => ports.pausedAs?.(key));
    return [...listFiles().map((file) => file.pausedAs), ...ofCheck].find((program) => program !== undefined);
  }

  /** Like a token file, a check reports its pause only once its command has exited. */
  function currentProblem(): { code: ErrorCode; detail: string } | undefined {
    const program = pausedAs();
    if (program !== undefined && working === undefined) return { code: 'service_paused', detail: program };
    return current && problemOf(current);
  }

  function watchMetric(useSecondary: () => Promise<boolean>, count?: Count): MetricWatch | undefined {
    if (metricsUrl === undefined || usageMetric === undefined) return undefined;
    const read = () => checks.readMetric(metricsUrl, usageMetric);
    return new MetricWatch({ clock, random, currentRun, read, useSecondary }, count);
  }

  /** Returns whether the program has loaded the assignment. Before that, its answers would be about the last one. */
  function isLoaded({ assignment }: Current): boolean {
    return listFiles().every(({ state, revision }) => state === 'reloaded' && revision === assignment.revision);
  }

  async function test(state: Current, isAsked = false): Promise<void> {
    const { versions, values } = state;
    const planned = planTest(state.findings, versions, traits, isAsked);
    const valuesOf = (some: readonly number[]): string[] => some.flatMap((version) => values.get(version) ?? []);
    const versionsOf = (some: readonly string[]): number[] =>
      [...values].flatMap(([version, value]) => (some.includes(value) ? version : []));
    const wrong = planned.needsWrongValue ? createWrongValue(values.get(versions.send) ?? '', random) : undefined;
    state.unitRun = await currentRun();
    state.restartedAtMs = undefined;
    // The agent keeps a leaked version only in memory.
    const lost = state.findings.accepts.find((version) => !values.has(version));
    const result: TestResult =
      lost === undefined
        ? await testValues(state.run, {
            references: valuesOf(planned.references),
            values: valuesOf(planned.versions),
            wrong,
          })
        : {
            kind: 'inconclusive',
            cause: `the server still accepted version ${lost}, which the agent can no longer test`,
          };
    const tested = result.kind === 'answered' && {
      accepts: versionsOf(result.accepted),
      refuses: versionsOf(result.rejected),
      acceptsWrongValue: [true, false].find((is) => (is ? result.accepted : result.rejected).includes(wrong ?? '')),
    };
    const before = problemOf(state);
    state.findings = recordTest(state.findings, versions, traits, tested || undefined);
    state.cause = result.kind === 'inconclusive' ? result.cause : undefined;
    wasInconclusive = result.kind === 'inconclusive';
    state.idleSinceMs = clock.monotonic();
    const problem = problemOf(state);
    if (problem !== undefined && problem.code !== before?.code)
      log.warn(...problemLine(problem.code, { service: name, cause: problem.detail }));
    onReport();
  }

  async function work(state: Current): Promise<void> {
    if (state.findings.result === 'passed') return state.metric?.step();
    // An operator who restarts the program has probably repaired it.
    const run = await currentRun();
    // A restart of the agent keeps the findings, but not the run that they are about.
    const hasRestarted = run !== '' && run !== (state.unitRun ?? run);
    state.unitRun = run;
    if (hasRestarted && hasResult(state)) state.restartedAtMs = clock.monotonic();
    const delayMs = retryDelayMs(state.findings, state.versions, traits) ?? Number.POSITIVE_INFINITY;
    const dueAtMs =
      state.restartedAtMs === undefined
        ? state.idleSinceMs + Math.max(delayMs, RELOAD_MS)
        : state.restartedAtMs + AFTER_RESTART_MS;
    if (clock.monotonic() >= dueAtMs && !awaitsSetCommand()) await test(state);
  }

  /** Returns the retired values for which the unit must restart if the server still accepts them. */
  function findOverdueValues({ assignment, findings, versions, values }: Current): ReadonlyMap<number, string> {
    const isWritten = ({ state, revision }: TokenFileState): boolean =>
      (state === 'reloaded' || state === 'unreloaded') && revision === assignment.revision;
    const isOverdue = isUrgent && pausedAs() === undefined && listFiles().every(isWritten);
    const due = deadlineRestart?.listDue(isOverdue, listUnconfirmed(findings, versions)) ?? [];
    return new Map([...values].filter(([version]) => due.includes(version)));
  }

  async function restartAfterDeadline(state: Current, values: ReadonlyMap<number, string>): Promise<void> {
    const sent = state.values.get(state.versions.send) ?? '';
    if (await deadlineRestart?.run(values, sent, state.run)) requireNewTest(state);
  }

  /** Runs one task at a time, so that the server never sees two tests at once. */
  function exclusively(task: () => Promise<void>): Promise<void> {
    const started = (working?.then(task) ?? task())
      .catch((error: unknown) => {
        log.error('the agent failed unexpectedly to run a check; report this bug', { cause: causeOf(error) });
      })
      .finally(() => {
        if (working === started) working = undefined;
      });
    working = started;
    return started;
  }

  /** Any accepted version shows that the server works. The regular test then decides which versions it accepts. */
  async function testHealth(version: number | undefined): Promise<string | undefined> {
    let cause: string | undefined;
    await exclusively(async () => {
      if (current === undefined) return;
      const { values, versions, run } = current;
      const accepted = [versions.send, versions.other].toSorted(
        (a, b) => Number(b === version) - Number(a === version),
      );
      const references = accepted.flatMap((one) => (one === undefined ? [] : (values.get(one) ?? [])));
      const result = await testValues(run, { references, values: [] });
      cause = result.kind === 'inconclusive' ? result.cause : undefined;
    });
    return cause;
  }

  function hasResult({ findings, versions }: Current): boolean {
    return !awaitsSetCommand() && isSettled(findings, versions, traits);
  }

  function probeOf(state: Current): ProbeReport | null {
    const { assignment, findings } = state;
    if (!hasResult(state) || findings.result === 'inconclusive') return null;
    return {
      secret,
      revision: assignment.revision,
      accepts: [...findings.accepts].slice(0, limits.countedVersions),
      refuses: [...new Set([...findings.confirmedRetired, ...findings.refuses])].slice(-limits.countedVersions),
      randomRefused: !traits.isHealthOnly && !findings.acceptsAnything,
      at: new Date(clock.now()).toISOString(),
    };
  }

  function problemOf(state: Current): { code: ErrorCode; detail: string } | undefined {
    const { findings, cause, metric } = state;
    const set = setCommand?.result();
    if (set?.state === 'failed') return { code: 'set_command_failed', detail: set.cause };
    if (metric?.problem !== undefined) return { code: 'usage_metric_unusable', detail: metric.problem };
    if (!hasResult(state) || findings.result === 'passed') return undefined;
    if (findings.result === 'inconclusive') return { code: 'check_inconclusive', detail: cause ?? 'no result' };
    return { code: 'check_failed', detail: describeAnswers(findings) };
  }

  function coverageOf({ acceptsBoth }: Pick<Findings, 'acceptsBoth'>): NonNullable<ServiceReport['check']> {
    if (traits.isHealthOnly) return 'health';
    if (config.isBehindFront) return 'front';
    return traits.hasSecondary || acceptsBoth ? 'two_versions' : 'one_version';
  }

  return {
    config,
    hold(assignments) {
      const assignment = assignments.get(secret);
      if (assignment === current?.assignment) return;
      current = assignment === undefined || isDrop(assignment) ? undefined : begin(assignment);
      setCommand?.hold(current);
      if (hasStarted) followSetCommand();
    },
    setUrgent(names) {
      isUrgent = [name, ...config.fileNames].some((one) => names.includes(one));
    },
    async step() {
      const state = current;
      hasStarted = true;
      if (working === undefined) followSetCommand();
      if (state === undefined || working !== undefined) return;
      // An operator may change a paused server, so earlier results say nothing about it.
      if (pausedAs() !== undefined) requireNewTest(state);
      const overdue = findOverdueValues(state);
      if (awaitsSetCommand()) state.idleSinceMs = clock.monotonic();
      else if (overdue.size > 0) void exclusively(() => restartAfterDeadline(state, overdue));
      else if (state.findings.result !== 'passed' && !isLoaded(state)) state.idleSinceMs = clock.monotonic();
      // A slow command must not delay the other services.
      else void exclusively(() => work(state));
    },
    report() {
      // Without a token file, nothing else tells the hub about a pause.
      const { code } = (config.tokenFiles.length === 0 ? currentProblem() : current && problemOf(current)) ?? {};
      const set = setCommand?.report();
      return {
        name,
        secret,
        probe: current === undefined ? null : probeOf(current),
        check: coverageOf(current?.findings ?? { acceptsBoth: false }),
        ...(set && { setCommand: set }),
        // The probe shows a wrong answer in detail, and the hub acts on it.
        ...(code !== undefined && code !== 'check_failed' && { problem: code }),
      };
    },
    usage() {
      if (current === undefined) return undefined;
      const { other } = current.versions;
      const counted = current.findings.result === 'passed' ? current.metric?.uses : undefined;
      const uses = counted && other !== undefined ? [{ version: other, count: counted.count }] : [];
      return { secret, counter: counted?.id ?? nonce, uses, samples: [] };
    },
    gaps: () => [],
    reported: () => current?.metric?.requestReading(),
    isReporting: () => usageMetric !== undefined,
    status() {
      const problem = currentProblem();
      const withoutResult = problem?.code === 'set_command_failed' ? false : null;
      return {
        name,
        secret,
        url: CHECK_URL,
        check: { ...(unit && { unit }), coverage: coverageOf(current?.findings ?? { acceptsBoth: false }) },
        passed: current && hasResult(current) ? current.findings.result === 'passed' : withoutResult,
        reports: usageMetric !== undefined && problem?.code !== 'usage_metric_unusable',
        problem: problem?.code ?? null,
        ...(problem && { detail: problem.detail }),
      };
    },
    async probe() {
      const state = current;
      const program = pausedAs();
      if (program !== undefined)
        return { name, url: CHECK_URL, probes: [], problem: 'service_paused', detail: program };
      if (setCommand !== undefined) await exclusively(() => setCommand.retryNow());
      const set = setCommand?.result();
      if (set?.state === 'failed')
        return { name, url: CHECK_URL, probes: [], problem: 'set_command_failed', detail: set.cause };
      if (state === undefined || state !== current || awaitsSetCommand() || !isLoaded(state))
        return { name, url: CHECK_URL, probes: [], problem: 'token_file_missing' };
      await exclusively(async () => {
        state.findings = beginAskedTest(state.findings, state.versions, state.metric !== undefined);
        await test(state, true);
        state.metric?.retryNow();
        if (state.findings.result === 'passed') await state.metric?.step();
      });
      const probe = probeOf(state);
      const { code = null, detail } = problemOf(state) ?? {};
      const probes = probe === null ? [] : [{ ...probe, passed: state.findings.result === 'passed' }];
      return { name, url: CHECK_URL, probes, problem: code, ...(detail && { detail }) };
    },
    healthCheckOf: (restarted) => (restarted === unit && !wasInconclusive ? { secret, run: testHealth } : undefined),
    encode() {
      const check = current && {
        settings,
        findings: current.findings,
        cause: current.cause,
        count: current.metric?.count,
      };
      return JSON.parse(JSON.stringify({ name, secret, check: check ?? stored })) as JsonObject;
    },
    async close() {
      setCommand?.close();
      // The check that replaces this one uses the same journal.
      if (setCommand !== undefined) await working;
    },
  };
}

/** Lists the answers of the server, such as `it accepts version 1, and rejects version 2`. */
function describeAnswers({ accepts, refuses, acceptsAnything }: Findings): string {
  if (acceptsAnything) return 'the command also succeeds with a random value';
  const list = (versions: readonly number[]): string => `version ${versions.join(' and ')}`;
  return `the server accepts ${list(accepts)}${refuses.length > 0 ? `, and rejects ${list(refuses)}` : ''}`;
}
