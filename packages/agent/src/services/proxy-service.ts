/**
 * Reports to the hub on a service behind `rollcall run --listen`. That command, the wrapper, acts as a front: a proxy
 * that checks the token of each request for the server.
 *
 * Each wrapper reports its callers and the versions that it accepts over the service's socket, so the agent sends no
 * probe requests. Each wrapper also leaves a claim, a record that it is running, from which the agent learns which
 * wrappers must report. `services.ts` creates this service and calls `step` periodically.
 */

import { encodeBase64url } from '@rollcall/core/bytes';
import { type ErrorCode, isRollcallError } from '@rollcall/core/errors';
import * as decode from '@rollcall/core/internal/decode';
import { toWrapperNotes, type WrapperNotes } from '@rollcall/core/internal/run';
import { type JsonValue, parseJson } from '@rollcall/core/json';
import { limits } from '@rollcall/core/limits';
import type { Assignment } from '@rollcall/core/seal';
import type { ProbeReport } from '@rollcall/protocol';
import { createProbeMarks, NONCE_BYTES, withoutMark } from '../listener/probe-marks.ts';
import { hasPassed, type ProbePlan, planProbe } from '../listener/probe-plan.ts';
import { problemLine } from '../reports/problem-line.ts';
import { causeText } from '../state/files-on-disk.ts';
import { createServiceTokens } from './check-caller.ts';
import { UseDates } from './date-uses.ts';
import type { Service } from './service.ts';
import type { ServicePorts, ServiceSockets, ServiceTokenFile } from './service-ports.ts';
import { createServiceUsage, parseUsageReport, readKeptService } from './service-usage.ts';

interface Wrapper {
  /** The monotonic time of its last report, or of its discovery if it has not reported yet. */
  readonly atMs: number;
  /** The versions that the wrapper accepts. Absent until its first report. */
  readonly accepts?: readonly number[];
  readonly isStopped?: boolean;
}

/**
 * How long a wrapper may be silent, or take to load a new token file, before that is a problem. It reports every
 * second.
 */
const SILENCE_MS = 10_000;

/**
 * Creates the service for the token file in `config`. `kept` is the result of `encode` from an earlier run, and
 * `isWhole` means that no use was counted after it. `onReport` is called when the revision, the result or the problem
 * changes.
 */
export function createProxyService(
  ports: ServicePorts,
  config: ServiceTokenFile,
  {
    kept,
    isWhole,
    onReport,
  }: { readonly kept: JsonValue | undefined; readonly isWhole: boolean; readonly onReport: () => void },
): Service {
  const { clock, log } = ports;
  const {
    name,
    secret,
    service: { probeUrl: url },
  } = config;
  const usage = createServiceUsage(ports, {
    service: name,
    before: readKeptService(kept, log, name),
    isWhole,
    hasLog: false,
  });
  const { counters } = usage;
  const dates = new UseDates(clock);
  const nonce = encodeBase64url(ports.random(NONCE_BYTES));
  const { isStopped: wasStopped, wrappers: keptIds } = decode.anyObject(kept ?? {}, 'service');
  const wrappers = new Map<number, Wrapper>(
    [keptIds ?? []].flat().map((id) => [Number(id), { atMs: clock.monotonic() }]),
  );
  /**
   * Whether the last wrapper has shut down cleanly. Nothing accepts a token then, and the next wrapper reads the
   * current versions.
   */
  let isStopped = wasStopped === true;
  let hasPolled = false;
  let assignment: Assignment | undefined;
  let plan: ProbePlan | undefined;
  let plannedAtMs = 0;
  let tokens = createServiceTokens(undefined);
  let marks = createProbeMarks(nonce, undefined);
  let sockets: ServiceSockets | undefined;
  let socketError: ErrorCode | undefined;
  let isClosed = false;
  let notes: WrapperNotes = {};
  let lastNotified = '';
  let reportCount = 0;
  /** Whether the last report was partial, so that the next one contains calls from the same period. */
  let wasPart = false;

  /** Updates `wrappers` from the claims. Restarts the counts if a wrapper disappeared without a final report. */
  function pollClaims(): void {
    let present: ReadonlySet<number>;
    try {
      const claims = ports.readClaims?.(config.path) ?? [];
      present = new Set(claims.filter(({ kind }) => kind === 'proxies').map(({ id }) => id));
      notes = toWrapperNotes(claims.map(({ kind }) => kind));
      hasPolled = true;
    } catch {
      // The token file reports the cause.
      hasPolled = false;
      return;
    }
    for (const [id, wrapper] of wrappers) {
      if (present.has(id)) continue;
      wrappers.delete(id);
      isStopped = wrapper.isStopped === true;
      // The wrapper's last callers are lost, so the quiet window (the time for which the old version must be unused)
      // must start again.
      if (!isStopped) counters.restart();
    }
    for (const id of present) if (!wrappers.has(id)) wrappers.set(id, { atMs: clock.monotonic() });
    if (wrappers.size > 0) isStopped = false;
  }

  function problem(): ErrorCode | undefined {
    if (socketError !== undefined || !hasPolled) return socketError;
    if (wrappers.size === 0 && !isStopped) return 'run_not_running';
    return [...wrappers.values()].some(({ atMs }) => clock.monotonic() - atMs > SILENCE_MS)
      ? 'service_timeout'
      : undefined;
  }

  /**
   * Returns whether the wrapper has stopped, or the server behind it is down. A front keeps reporting while its server
   * is down, so that rotations continue.
   */
  const isDown = (): boolean =>
    isStopped ||
    (problem() === undefined &&
      ports.tokenFiles?.(name).some((file) => file.name === name && file.isServerBehindFrontDown) === true);

  const isReporting = (): boolean =>
    hasPolled && problem() === undefined && [...wrappers.values()].every(({ accepts }) => accepts !== undefined);

  /**
   * Combines the wrappers' reports into one probe result. A version that should work counts as accepted only if all
   * wrappers accept it, and a version that should be rejected counts as accepted if any wrapper does. Returns
   * `undefined` without an assignment, while a report is missing, or for a failure within `SILENCE_MS` of a new
   * assignment.
   */
  function evaluateReports(): { readonly probe: ProbeReport; readonly passed: boolean } | undefined {
    if (plan === undefined || !isReporting()) return undefined;
    const lists = [...wrappers.values()].map(({ accepts = [] }) => accepts);
    const accepts = [
      ...plan.expectAccepted.filter(({ version }) => lists.every((list) => list.includes(version))),
      ...plan.expectRefused.filter(({ version }) => lists.some((list) => list.includes(version))),
    ].map(({ version }) => version);
    const refuses = [...plan.expectAccepted, ...plan.expectRefused]
      .map(({ version }) => version)
      .filter((version) => !accepts.includes(version));
    const probe = {
      secret,
      revision: plan.revision,
      accepts,
      refuses,
      randomRefused: true,
      at: new Date(clock.now()).toISOString(),
    };
    const passed = hasPassed(plan, probe);
    // A wrapper needs a moment to read a new token file.
    return passed || clock.monotonic() - plannedAtMs > SILENCE_MS ? { probe, passed } : undefined;
  }

  function notifyIfChanged(): void {
    const finding = `${plan?.revision} ${evaluateReports()?.passed} ${problem()}`;
    if (finding !== lastNotified) onReport();
    lastNotified = finding;
  }

  const refuseUsage = (): void => usage.lose({ code: 'usage_refused' });

  /**
   * Counts the uses in a wrapper's report, and records which versions the wrapper accepts. For an invalid report,
   * records a coverage gap and rethrows the error.
   */
  function reportUsage(body: Uint8Array): void {
    try {
      const report = parseUsageReport(body);
      const wrapper = parseWrapper(body);
      // Wrappers up to 0.5.0 send no times. Their calls can still be ordered, because each complete report contains
      // only calls since the previous one.
      const isWhole = wrapper !== undefined && !wasPart;
      const inOrder = isWhole && { order: { source: `${nonce}.${wrapper.id}`, position: ++reportCount } };
      wasPart = wrapper === undefined;
      for (const { version, source: address, userAgent, count, ...times } of report.uses) {
        const token = tokens.byVersion.get(version);
        // Probes do not count as uses. Behind a load balancer, the probes of other agents arrive here too.
        if (token === undefined || marks.proberOf(version, userAgent) !== undefined) continue;
        const caller = { address, userAgent: withoutMark(userAgent), route: '', declaredHost: null };
        usage.note(token, caller, { ...inOrder, ...dates.date(times, report.clock) }, count);
      }
      if (wrapper === undefined) return;
      if (!wrappers.has(wrapper.id)) pollClaims();
      if (wrappers.has(wrapper.id)) wrappers.set(wrapper.id, { ...wrapper, atMs: clock.monotonic() });
      notifyIfChanged();
    } catch (error) {
      refuseUsage();
      throw error;
    }
  }

  async function open(): Promise<void> {
    try {
      sockets ??= await ports.open(config, {
        reportUsage,
        refuseUsage,
        check: () => ({ status: 404, headers: [], body: '' }),
      });
      socketError = undefined;
    } catch (error) {
      const code = isRollcallError(error) ? error.code : 'service_socket_failed';
      if (socketError !== code) log.warn(...problemLine(code, { service: name, cause: causeText(error) }));
      socketError = code;
    }
  }

  return {
    config,
    hold(assignments) {
      counters.redactTokensOf(assignments);
      const next = assignments.get(secret);
      if (next === assignment) return;
      plan = next?.accept.length ? planProbe(assignment, next) : undefined;
      [assignment, plannedAtMs] = [next, clock.monotonic()];
      tokens = createServiceTokens(next);
      marks = createProbeMarks(nonce, next);
      counters.hold([...tokens.byVersion.values()]);
    },
    async step() {
      await open();
      if (sockets !== undefined) dates.recordListening();
      pollClaims();
      notifyIfChanged();
    },
    report() {
      pollClaims();
      const code = problem();
      return { name, secret, probe: evaluateReports()?.probe ?? null, wrapper: notes, ...(code && { problem: code }) };
    },
    usage: (room) => usage.report(room),
    gaps: () => usage.gaps(),
    reported: (report) => counters.reported([report]),
    isReporting,
    status() {
      if (isDown()) return { name, secret, url, passed: null, reports: null, problem: 'run_stopped' };
      const passed = evaluateReports()?.passed ?? null;
      return {
        name,
        secret,
        url,
        passed,
        reports: isReporting() || null,
        wrapper: notes,
        problem: problem() ?? (passed === false ? 'service_probe_failed' : null),
      };
    },
    async probe() {
      pollClaims();
      const evaluation = isDown() ? undefined : evaluateReports();
      if (evaluation !== undefined)
        return { name, url, probes: [{ ...evaluation.probe, passed: evaluation.passed }], problem: null };
      return { name, url, probes: [], problem: isDown() ? 'run_stopped' : (problem() ?? 'run_not_running') };
    },
    encode() {
      const running = [...wrappers].filter(([, wrapper]) => wrapper.isStopped !== true).map(([id]) => id);
      return {
        name,
        secret,
        ...usage.encode(isClosed),
        wrappers: running,
        isStopped: wrappers.size > 0 ? running.length === 0 : isStopped,
      };
    },
    async close() {
      await sockets?.close();
      isClosed = true;
    },
  };
}

const wrapperState = decode.object({
  accepts: decode.list(decode.integer(), limits.countedVersions),
  id: decode.integer(0),
  isStopped: decode.flag,
});

/**
 * Returns the wrapper's own state from a report, or `undefined` for a partial report. A wrapper includes its state only
 * when it has no more callers to report.
 */
function parseWrapper(body: Uint8Array): ReturnType<typeof wrapperState> | undefined {
  return decode.field('wrapper', decode.optional(wrapperState))(parseJson(body), 'usage');
}
