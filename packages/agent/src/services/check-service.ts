/**
 * Runs the check command of one server, and reports the results to the hub as those of a service. A check command is
 * the operator's command (`--check`) that tries one value of a secret against the server. An assignment lists the
 * versions that the hub tells this host to accept and send. A set command is an optional command that changes the
 * server's value.
 *
 * `services.ts` calls `hold` with each new assignment, and `step` periodically. For each assignment, this service:
 * 1. runs the set command if there is one, and waits until the server has loaded its token files;
 * 2. tests which versions the server accepts, and retries as `checks/plan-check.ts` decides (`checks/test-values.ts`
 *    interprets the results);
 * 3. once a test has passed, counts the uses of the second accepted version, if a usage metric is configured.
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

/** The progress of the check for one assignment. */
interface AssignmentState {
  readonly assignment: Assignment;
  readonly versions: Versions;
  /** The value of each version that the check can test, by version number. */
  readonly values: ReadonlyMap<number, string>;
  /** Runs the check command with one value. Resolves to `aborted`, without running it, while the check is paused. */
  readonly run: RunCheck;
  readonly metric: MetricWatch | undefined;
  findings: Findings;
  /** Why the last test was inconclusive. */
  cause: string | undefined;
  /**
   * The monotonic time from which the delay before the next test counts: when the last test finished, or when the
   * server was last seen not to have loaded this assignment.
   */
  idleSinceMs: number;
  /** Identifies the run of the server's systemd unit that the agent last observed. A new value means a restart. */
  unitRun: string | undefined;
  /** When the unit restarted after a failed test. */
  restartedAtMs?: number | undefined;
}

/** The minimum delay before a test, because a reload signal returns before the program has read its files. */
const RELOAD_MS = 1_000;
/** Shown in the agent's status in place of the command, because the command may contain another secret. */
export const CHECK_URL = 'check';

/**
 * Creates the service that checks the server in `config`. `kept` is the result of `encode` from an earlier run. Its
 * findings are reused only if `config` is unchanged. `onReport` is called when there is a new result for the hub, such
 * as after each test.
 */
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
  /** Identifies the current run of the server's systemd unit. Resolves to an empty string if no unit is configured. */
  const currentRun = async (): Promise<string> => (unit === undefined ? '' : checks.currentRunOf(unit));
  const deadlineRestart = config.reloadedUnit ? new DeadlineRestart(ports, config.reloadedUnit) : undefined;
  /** Whether the hub lists this check or one of its files in `urgentRestart`, because a deadline has passed. */
  let isUrgent = false;
  let hasStarted = false;
  let current: AssignmentState | undefined;
  /** The last task that `exclusively` queued, or `undefined` if all tasks have finished. */
  let runningTask: Promise<void> | undefined;
  /**
   * Whether the last test was inconclusive. The command is then not used as a health check after a restart, because
   * another failure would say nothing about the restart.
   */
  let wasInconclusive = stored?.cause !== undefined;
  const setCommand =
    config.setCommand === undefined || setCommands === undefined
      ? undefined
      : new SetCommandFollower(
          { clock, random, log, setCommands, isPaused: () => pausedAs() !== undefined, onReport, onChange },
          config,
          settings,
        );

  /** Called when the set command changes the server's value, which makes the earlier results meaningless. */
  function onChange(): void {
    if (current !== undefined) requireNewTest(current);
  }

  /**
   * Returns whether the set command has yet to make the server accept the version to send. Until then, a regular test
   * could only fail.
   */
  function awaitsSetCommand(): boolean {
    return setCommand !== undefined && setCommand.result().state !== 'live';
  }

  /**
   * Queues the work of the set command if it is due. It does not wait for token files, because the server must change
   * before its clients do.
   */
  function followSetCommand(): void {
    if (setCommand?.isDue()) void exclusively(() => setCommand.work());
  }

  /** Builds the state for a new assignment, carrying over the earlier findings that still apply. */
  function beginAssignment(assignment: Assignment): AssignmentState {
    const { epoch, revision, send, accept } = assignment;
    const { expectAccepted, expectRefused } = planProbe(current?.assignment, assignment);
    const tokens = readTokens(assignment, [...expectAccepted, ...expectRefused]);
    // After a leak, the hub no longer lists the old version. Keep its value in memory until a test shows that the
    // server rejects it.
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
    const state: AssignmentState = {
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
   * Sends one request with an accepted version, and resolves to whether it succeeded. A failure schedules a regular
   * test, because only that test distinguishes a rejection from an outage and limits the failed logins.
   */
  async function useVersion(state: AssignmentState, version: number): Promise<boolean> {
    const value = state.values.get(version);
    if (value !== undefined && isSuccess(await state.run(value))) return true;
    requireNewTest(state);
    return false;
  }

  function requireNewTest(state: AssignmentState): void {
    state.findings = { ...state.findings, accepts: [], attempts: 0, result: 'pending' };
  }

  function listFiles(): TokenFileState[] {
    return config.fileNames.flatMap((file) => ports.tokenFiles?.(file).filter((one) => one.name === file) ?? []);
  }

  /**
   * Returns the name under which an operator has paused this check or one of its files, or `undefined` if none is
   * paused.
   */
  function pausedAs(): string | undefined {
    const ofCheck = pauseKeysOf(config).map((key) => ports.pausedAs?.(key));
    return [...listFiles().map((file) => file.pausedAs), ...ofCheck].find((program) => program !== undefined);
  }

  /**
   * Returns the problem to report, including a pause, or `undefined` if there is none. Like a token file, a check
   * reports its pause only after its running command has exited.
   */
  function currentProblem(): { code: ErrorCode; detail: string } | undefined {
    const program = pausedAs();
    if (program !== undefined && runningTask === undefined) return { code: 'service_paused', detail: program };
    return current && problemOf(current);
  }

  function watchMetric(useSecondary: () => Promise<boolean>, count?: Count): MetricWatch | undefined {
    if (metricsUrl === undefined || usageMetric === undefined) return undefined;
    const read = () => checks.readMetric(metricsUrl, usageMetric);
    return new MetricWatch({ clock, random, currentRun, read, useSecondary }, count);
  }

  /** Returns whether the server has loaded the assignment. Until then, a test would reflect the previous assignment. */
  function isLoaded({ assignment }: AssignmentState): boolean {
    return listFiles().every(({ state, revision }) => state === 'reloaded' && revision === assignment.revision);
  }

  /**
   * Runs one test, records its result in `state`, logs a new problem and calls `onReport`. `isAsked` means that an
   * operator requested the test.
   */
  async function test(state: AssignmentState, isAsked = false): Promise<void> {
    const { versions, values } = state;
    const planned = planTest(state.findings, versions, traits, isAsked);
    const valuesOf = (some: readonly number[]): string[] => some.flatMap((version) => values.get(version) ?? []);
    const versionsOf = (some: readonly string[]): number[] =>
      [...values].flatMap(([version, value]) => (some.includes(value) ? version : []));
    const wrong = planned.needsWrongValue ? createWrongValue(values.get(versions.send) ?? '', random) : undefined;
    state.unitRun = await currentRun();
    state.restartedAtMs = undefined;
    // The agent keeps a leaked version only in memory, so it cannot test that version after its own restart.
    const untestableVersion = state.findings.accepts.find((version) => !values.has(version));
    const result: TestResult =
      untestableVersion === undefined
        ? await testValues(state.run, {
            references: valuesOf(planned.references),
            values: valuesOf(planned.versions),
            wrong,
          })
        : {
            kind: 'inconclusive',
            cause: `the server still accepted version ${untestableVersion}, which the agent can no longer test`,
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

  /** Runs the next test if it is due. Once a test has passed, advances the usage metric instead. */
  async function advanceCheck(state: AssignmentState): Promise<void> {
    if (state.findings.result === 'passed') return state.metric?.step();
    // An operator who restarts the program has probably repaired it.
    const run = await currentRun();
    // The findings survive a restart of the agent, but `unitRun` does not. So the first observation of the unit never
    // counts as a restart.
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
  function findOverdueValues({ assignment, findings, versions, values }: AssignmentState): ReadonlyMap<number, string> {
    const isWritten = ({ state, revision }: TokenFileState): boolean =>
      (state === 'reloaded' || state === 'unreloaded') && revision === assignment.revision;
    const isOverdue = isUrgent && pausedAs() === undefined && listFiles().every(isWritten);
    const due = deadlineRestart?.listDue(isOverdue, listUnconfirmed(findings, versions)) ?? [];
    return new Map([...values].filter(([version]) => due.includes(version)));
  }

  /** Restarts the unit if the server still accepts one of the retired `values`, and then schedules a new test. */
  async function restartAfterDeadline(state: AssignmentState, values: ReadonlyMap<number, string>): Promise<void> {
    const sent = state.values.get(state.versions.send) ?? '';
    if (await deadlineRestart?.run(values, sent, state.run)) requireNewTest(state);
  }

  /** Runs one task at a time, so that the server never sees two tests at once. */
  function exclusively(task: () => Promise<void>): Promise<void> {
    const started = (runningTask?.then(task) ?? task())
      .catch((error: unknown) => {
        log.error('the agent failed unexpectedly to run a check; report this bug', { cause: causeOf(error) });
      })
      .finally(() => {
        if (runningTask === started) runningTask = undefined;
      });
    runningTask = started;
    return started;
  }

  /**
   * Tests whether the server works, which a success with any accepted version shows. Tries `version` first. Resolves to
   * the cause of the failure, or to `undefined` if the server works or there is no assignment. The regular test decides
   * later which versions the server accepts.
   */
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

  /** Returns whether the findings are settled enough to report, and the set command is not outstanding. */
  function hasResult({ findings, versions }: AssignmentState): boolean {
    return !awaitsSetCommand() && isSettled(findings, versions, traits);
  }

  /** Converts the findings to a probe report for the hub. Returns `null` while there is no conclusive result. */
  function probeOf(state: AssignmentState): ProbeReport | null {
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

  /**
   * Returns the problem of the set command, the usage metric or the test, in that order, or `undefined` if there is
   * none.
   */
  function problemOf(state: AssignmentState): { code: ErrorCode; detail: string } | undefined {
    const { findings, cause, metric } = state;
    const set = setCommand?.result();
    if (set?.state === 'failed') return { code: 'set_command_failed', detail: set.cause };
    if (metric?.problem !== undefined) return { code: 'usage_metric_unusable', detail: metric.problem };
    if (!hasResult(state) || findings.result === 'passed') return undefined;
    if (findings.result === 'inconclusive') return { code: 'check_inconclusive', detail: cause ?? 'no result' };
    return { code: 'check_failed', detail: describeAnswers(findings) };
  }

  /**
   * Returns what the check can show: only that the server is healthy (`health`), that a server behind a front works
   * (`front`), or which versions a server accepts that takes `one_version` or `two_versions` at a time.
   */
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
      current = assignment === undefined || isDrop(assignment) ? undefined : beginAssignment(assignment);
      setCommand?.hold(current);
      if (hasStarted) followSetCommand();
    },
    setUrgent(names) {
      isUrgent = [name, ...config.fileNames].some((one) => names.includes(one));
    },
    async step() {
      const state = current;
      hasStarted = true;
      if (runningTask === undefined) followSetCommand();
      if (state === undefined || runningTask !== undefined) return;
      // An operator may change a paused server, so earlier results say nothing about it.
      if (pausedAs() !== undefined) requireNewTest(state);
      const overdue = findOverdueValues(state);
      if (awaitsSetCommand()) state.idleSinceMs = clock.monotonic();
      else if (overdue.size > 0) void exclusively(() => restartAfterDeadline(state, overdue));
      else if (state.findings.result !== 'passed' && !isLoaded(state)) state.idleSinceMs = clock.monotonic();
      // A slow command must not delay the other services.
      else void exclusively(() => advanceCheck(state));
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
        // `check_failed` is omitted because `probe` already lists the versions that the server accepts, and the hub
        // acts on that list.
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
      // Wait for the running task, because the check that replaces this one uses the same journal of the set command.
      if (setCommand !== undefined) await runningTask;
    },
  };
}

/** Describes the findings, such as `the server accepts version 1, and rejects version 2`. */
function describeAnswers({ accepts, refuses, acceptsAnything }: Findings): string {
  if (acceptsAnything) return 'the command also succeeds with a random value';
  const list = (versions: readonly number[]): string => `version ${versions.join(' and ')}`;
  return `the server accepts ${list(accepts)}${refuses.length > 0 ? `, and rejects ${list(refuses)}` : ''}`;
}
