/**
 * Monitors one service: a program on this host that checks a shared token in incoming requests. `services.ts` creates a
 * `Service` for each configured one, and calls `step` about once a second.
 *
 * During a rotation, the hub needs two kinds of evidence from here:
 * - Which versions the service accepts. The agent finds out with probes, which are test requests with each token.
 * - Which callers use each version. The counts come from the service's own reports, from check calls (in which the
 *   service asks the agent to validate a token), from the access log of its proxy, or from its wrapped pods.
 * An assignment lists the versions of a secret that the host should accept and send. Each change has a new revision.
 */

import { encodeBase64url } from '@rollcall/core/bytes';
import { type ErrorCode, isRollcallError, RollcallError } from '@rollcall/core/errors';
import { type CallSpan, seenAt } from '@rollcall/core/internal/call-time';
import type { JsonObject, JsonValue } from '@rollcall/core/json';
import { limits } from '@rollcall/core/limits';
import type { Assignment } from '@rollcall/core/seal';
import type { AgentProbeAnswer, CoverageGap, ServiceReport, ServiceStatus, TokenReport } from '@rollcall/protocol';
import { createCallerAddress } from '@rollcall/protocol/internal/network';
import type { HealthCheck } from '../checks/check-ports.ts';
import type { CheckedServer } from '../checks/checked-server.ts';
import { createProbeMarks, NONCE_BYTES, withoutMark } from '../listener/probe-marks.ts';
import { probeResultOf } from '../listener/probe-plan.ts';
import { createProbes, type ProbedVerifier } from '../listener/probes.ts';
import type { SeenCaller } from '../listener/token-counters.ts';
import { problemLine } from '../reports/problem-line.ts';
import { causeText } from '../state/files-on-disk.ts';
import { createAccessLog, type LoggedRequest } from './access-log.ts';
import { type CheckView, checkCaller, createJwtCheck, createServiceTokens, type ServiceToken } from './check-caller.ts';
import { UseDates } from './date-uses.ts';
import { createReportingProof } from './reporting-proof.ts';
import type { ServicePorts, ServiceRequests, ServiceSockets, ServiceTokenFile } from './service-ports.ts';
import { createServiceUsage, parseUsageReport, readKeptService, type UsageReport } from './service-usage.ts';
import { createProxyWatch } from './watch-proxy.ts';
import { WrappedPods } from './wrapped-pods.ts';

/** After a new revision, how long a service gets to reload its token before the agent's regular probe. */
export const SERVICE_RELOAD_MS = 2_000;
export const SERVICE_PROBE_MS = 60_000;
/** Probe requests per token. A load balancer may send each one to a different instance. */
const SERVICE_PROBE_REQUESTS = 8;
/** How many probes in a row have to pass after instances of a service gave different answers. */
const SERVICE_PROBE_PASSES = 3;

export type ProbedService = NonNullable<AgentProbeAnswer['services']>[number];

/** A monitored server. `createService`, `createProxyService` and `createCheckService` each implement one kind. */
export interface Service {
  readonly config: ServiceTokenFile | CheckedServer;
  /** Sets the host's current assignments, by secret. */
  hold(assignments: ReadonlyMap<string, Assignment>): void;
  /** Sets the names that the hub lists in `urgentRestart`: programs whose restart a failed drain must not prevent. */
  setUrgent?(names: readonly string[]): void;
  /** Opens the sockets, reads the access log and starts a probe, each if it is due. */
  step(): Promise<void>;
  /** Returns the monotonic time from which `step` starts the first probe of a new revision. */
  probeAtMs?(): number;
  /** Returns the service's entry for a heartbeat, without the counts. `probe` is `null` if no result is usable. */
  report(): Omit<ServiceReport, 'usage'>;
  /** Returns the counts, with at most `room` caller samples, or `undefined` while this host does not have the token. */
  usage(room: number): TokenReport | undefined;
  /** Returns the coverage gaps: the reasons why the counts may currently be missing uses. */
  gaps(): readonly CoverageGap[];
  /** Records that the hub has received `usage`, so that its callers are not reported again. */
  reported(usage: TokenReport): void;
  /** Whether the service is known to report its uses. If not, heartbeats omit its counts. */
  isReporting(): boolean;
  /** Returns the service's entry in the agent's status, with its most serious problem. */
  status(): ServiceStatus;
  /** Probes the service now. If the probe cannot run, the result contains the error code in `problem`. */
  probe(): Promise<ProbedService>;
  /**
   * Returns the service's check command as a health check for the systemd unit `unit`. Returns `undefined` unless the
   * check was connected with that unit and its command worked the last time.
   */
  healthCheckOf?(unit: string): HealthCheck | undefined;
  /** Serializes the counts and the matching position in the access log. */
  encode(): JsonObject;
  /** Closes the sockets and reads the rest of the access log. Call `encode` afterwards for the final state. */
  close(): Promise<void>;
}

/**
 * Creates the monitor for the service of one token file. It opens no socket until the first `step`.
 *
 * `kept` is an earlier result of `encode`, and `isWhole` means that no use was counted after that result. `onReport` is
 * called when a probe result changes.
 */
export function createService(
  ports: ServicePorts,
  config: ServiceTokenFile,
  {
    kept,
    isWhole,
    onReport,
  }: { readonly kept: JsonValue | undefined; readonly isWhole: boolean; readonly onReport: () => void },
): Service {
  const { clock, random, log, listConnections } = ports;
  const { name, secret, service } = config;
  const before = readKeptService(kept, log, name);
  const usage = createServiceUsage(ports, { service: name, before, isWhole, hasLog: service.accessLog !== undefined });
  const { counters } = usage;
  const watchOptions = {
    probeUrl: service.probeUrl,
    kept: before?.connected ?? [],
    onUncountedUse: () => counters.restart(),
  };
  const proxy = listConnections && createProxyWatch({ clock, listConnections }, watchOptions);
  // Only a proxy's connections need tracking. A Rollcall library in the service reports its open streams itself.
  let hasProxy = service.accessLog !== undefined;
  const reload = createReloadWait(ports, name);
  // Probes of the previous run may still be in the access log, or in the next report of a library.
  const nonce = before?.nonce ?? encodeBase64url(random(NONCE_BYTES));
  let marks = createProbeMarks(nonce, undefined);
  const callerAddress = createCallerAddress(service.trustedProxies);
  /** Checks that the service reports all its uses, by looking for the agent's own probes in its reports. */
  const proof = createReportingProof(() => clock.monotonic());
  let currentAssignments: ReadonlyMap<string, Assignment> = new Map();
  let tokens = createServiceTokens(undefined);
  /**
   * Every version that this run has known. A report can list a version that the host has since dropped, most often
   * because of the agent's own last probe, and that is not an error.
   */
  const knownVersions = new Set<number>();
  let sockets: ServiceSockets | undefined;
  let openAgainAtMs = Number.NEGATIVE_INFINITY;
  let socketError: ErrorCode | undefined;
  let socketCause: string | undefined;
  let isClosed = false;
  /**
   * The longest time that any report has stated for the service to load a new token. Unlike a list of loaded versions,
   * this limit is also valid for a worker that is idle.
   */
  let rereadMs = 0;

  const dates = new UseDates(clock);
  /** Identifies this run, because the sequence numbers of check calls and log lines restart with each run. */
  const run = [clock.now(), clock.monotonic()].map((ms) => Math.floor(ms).toString(36)).join('-');
  let checks = 0;

  /** Counts requests with `token`. Probes are not counted as uses, but this agent's own show that reporting works. */
  const recordUse = (token: ServiceToken, caller: Omit<SeenCaller, 'atMs'>, time: CallSpan, count = 1): void => {
    const prober = marks.proberOf(token.version, caller.userAgent);
    if (prober === 'this agent' && token.isAccepted) proof.seen(count);
    if (prober === 'this agent') proxy?.probedFrom(caller.address);
    if (prober !== undefined) return;
    usage.note(token, { ...caller, userAgent: withoutMark(caller.userAgent) }, time, count);
  };

  const podSource = ports.openPods?.(service, config);
  const pods =
    podSource &&
    new WrappedPods(
      clock,
      podSource,
      {
        interrupt: usage.interrupt,
        note({ version, source: address, userAgent, count }, time) {
          const token = tokens.byVersion.get(version);
          if (token !== undefined) recordUse(token, { address, userAgent, route: '', declaredHost: null }, time, count);
        },
      },
      before?.pods,
    );

  const refuseUsage = () => usage.lose({ code: 'usage_refused' });
  /** Handlers for the requests that the service or its proxy sends to the agent's sockets. */
  const requests: ServiceRequests = {
    check(rawHeaders, connection, url) {
      hasProxy = true;
      return checkCaller(view, rawHeaders, connection, url);
    },
    refuseUsage,
    reportUsage(body) {
      let report: UsageReport;
      try {
        report = parseUsageReport(body);
      } catch (error) {
        refuseUsage();
        throw error;
      }
      rereadMs = Math.max(rereadMs, report.rereadMs);
      let unknown: number | undefined;
      for (const { version, source, userAgent, count, ...times } of report.uses) {
        const token = tokens.byVersion.get(version);
        if (!knownVersions.has(version)) unknown = version;
        if (token !== undefined)
          recordUse(
            token,
            { address: source, userAgent, route: '', declaredHost: null },
            dates.date(times, report.clock),
            count,
          );
      }
      if (unknown !== undefined) throw new RollcallError('usage_version_unknown', { version: unknown });
    },
  };
  const view: CheckView = {
    header: service.header.toLowerCase(),
    basicUser: service.basicUser,
    queryParameter: service.queryParameter,
    get tokens() {
      return tokens;
    },
    callerAddress,
    allowedHosts: new Set(service.allowedHosts),
    note: (token, caller) => recordUse(token, caller, seenAt(clock.monotonic(), { source: run, position: ++checks })),
    recordConnection: (connection, token) => proxy?.note(connection, token?.version, false),
    verifyHost: ports.verifyHost,
    verifyJwt: createJwtCheck(config, ports.verifyJwt),
  };

  /** Handles one request from the access log. */
  const onRequest = (logged: LoggedRequest, time: CallSpan): void => {
    // The connection of a probe closes at once, and another local program may get its port.
    const isClosedProbe = marks.proberOf(0, logged.userAgent) !== undefined;
    if (logged.connection !== undefined && !isClosedProbe)
      proxy?.note(logged.connection, logged.version, logged.forwardedFor !== '');
    const token = logged.version === undefined ? undefined : tokens.byVersion.get(logged.version);
    if (token === undefined) return;
    const address = callerAddress.of(logged.address, logged.forwardedFor);
    recordUse(token, { address, userAgent: logged.userAgent, route: '', declaredHost: null }, time);
  };
  const { accessLog: path } = service;
  const isShared = config.reload?.by === 'haproxy' || path?.endsWith('/haproxy.log') === true;
  const accessLog =
    path === undefined
      ? undefined
      : createAccessLog(ports, { service: name, run, path, isShared, before, usage, onRequest });
  const readLog = () => accessLog?.read((currentAssignments.get(secret)?.accept.length ?? 0) > 1);

  /** Lets the first probe of a new revision run before `SERVICE_RELOAD_MS` has passed. */
  const early: ProbedVerifier['early'] = {
    ask: () => {
      const file = ports.tokenFiles?.(name).find((one) => one.name === name);
      if (file?.state !== 'reloaded' || file.revision !== currentAssignments.get(secret)?.revision) return undefined;
      return (token) => probeResultOf(ports.ask(service, marks.uncountedUserAgentFor(token), token));
    },
    // The service's own reload time is trusted only if its reports included the whole last probe, and no other program
    // reads the token. A proxy, a reload, a template, a store or pods imply other readers.
    settleMs: () => {
      const hasOtherReaders = hasProxy || (config.reload ?? config.template ?? config.store ?? pods) !== undefined;
      return !hasOtherReaders && proof.hasSeenLastProbe() && rereadMs < SERVICE_RELOAD_MS ? rereadMs : undefined;
    },
  };
  // One request is enough if it is sent directly to every endpoint, without a load balancer.
  const times = service.probeEndpoints === undefined ? SERVICE_PROBE_REQUESTS : 1;
  const probes = createProbes(ports, {
    ask: () => {
      const accepted = [...tokens.byVersion.values()].filter(({ isAccepted }) => isAccepted);
      let hasBegun = false;
      return async (token) => {
        if (!hasBegun && proof.isIncomplete()) usage.interrupt();
        if (!hasBegun) proof.begin(accepted.length * times);
        hasBegun = true;
        const asked = await probeResultOf(ports.ask(service, marks.userAgentFor(token), token));
        for (const { outcome } of asked.instances ?? [asked])
          if (outcome === 'accepted' && tokens.find(token)?.isAccepted === true) proof.accepted();
        return asked;
      };
    },
    // A service that is restarted gets no early probe, because the next host's restart slot depends on the result.
    early: ports.tokenFiles === undefined || config.reload?.restart !== undefined ? undefined : early,
    isReady: () => reload.isOver(currentAssignments.get(secret)),
    onReport,
    failure: 'service_probe_failed',
    about: { service: name },
    repeat: {
      everyMs: SERVICE_PROBE_MS,
      afterMs: SERVICE_RELOAD_MS,
      times,
      passes: SERVICE_PROBE_PASSES,
    },
  });

  /** Opens the service's sockets unless they are open. After a failure, waits `limits.probeAgainMs` before a retry. */
  const open = async (): Promise<void> => {
    if (sockets !== undefined || clock.monotonic() < openAgainAtMs) return;
    try {
      sockets = await ports.open(config, requests);
      socketError = undefined;
    } catch (error) {
      openAgainAtMs = clock.monotonic() + limits.probeAgainMs;
      const code = isRollcallError(error) ? error.code : 'service_socket_failed';
      if (socketError !== code) log.warn(...problemLine(code, { service: name, cause: causeText(error) }));
      socketError = code;
      socketCause = causeText(error);
    }
  };

  const lastProbe = () => probes.reports()[0];
  // While the sockets are closed, another program can bind the port for check calls. That risk is reported in
  // preference to the error that keeps the sockets closed.
  const socketProblem = () => {
    if (socketError !== undefined && service.listen !== undefined) return 'check_port_not_held';
    return socketError === 'socket_directory_unsafe' ? socketError : undefined;
  };
  const status = (): ServiceStatus => {
    const probe = lastProbe();
    const isReporting = proof.isReporting() ?? null;
    const problem =
      socketProblem() ??
      pods?.problem() ??
      probes.problem() ??
      (probe?.passed === false ? 'service_probe_failed' : undefined) ??
      socketError ??
      accessLog?.problem() ??
      (proxy?.hasRetired() === true ? 'service_connections_open' : undefined) ??
      (isReporting === false && reload.isOver(currentAssignments.get(secret)) ? 'service_not_reporting' : null);
    const where = { url: service.probeUrl, ...(service.listen === undefined ? {} : { listen: service.listen }) };
    const detail = problem === 'socket_directory_unsafe' ? socketCause : probes.detail();
    return {
      name,
      secret,
      ...where,
      passed: probe?.passed ?? null,
      reports: isReporting,
      reportedLastProbe: proof.hasSeenLastProbe(),
      problem,
      ...(detail && { detail }),
      ...pods?.notes(),
    };
  };

  return {
    config,
    hold(assignments) {
      counters.redactTokensOf(assignments);
      const assignment = assignments.get(secret);
      if (assignment === currentAssignments.get(secret)) return;
      currentAssignments = new Map(assignment === undefined ? [] : [[secret, assignment]]);
      tokens = createServiceTokens(assignment);
      for (const version of tokens.byVersion.keys()) knownVersions.add(version);
      marks = createProbeMarks(nonce, assignment);
      counters.hold([...tokens.byVersion.values()]);
      probes.hold(currentAssignments);
      pods?.hold(assignment);
      proxy?.hold(assignment?.accept.map(({ version }) => version) ?? [], assignment?.send);
    },
    async step() {
      // A pod that hangs must not delay the other services.
      void pods?.collect();
      await open();
      if (sockets !== undefined) dates.recordListening();
      await readLog();
      // After the secret is withdrawn from this host, there is no token to probe with, so the reload must suffice.
      const isProven =
        tokens.byVersion.size === 0 ? reload.isOver(currentAssignments.get(secret)) : lastProbe()?.passed === true;
      if (hasProxy) await proxy?.poll(isProven);
      if (tokens.byVersion.size > 0) probes.start();
    },
    probeAtMs: () => Math.max(probes.firstDueAtMs(), reload.untilMs()),
    report() {
      const probe = lastProbe();
      const problem = socketProblem() ?? pods?.problem() ?? probes.problem();
      // A passed probe proves nothing while a pod accepts other versions than assigned, or refuses the agent's queries.
      const isInconclusive = probe?.passed && (pods?.isOutdated() || pods?.awaitsKey());
      if (probe === undefined || isInconclusive)
        return { name, secret, probe: null, ...pods?.notes(), ...(problem === undefined ? {} : { problem }) };
      const { passed: _passed, ...found } = probe;
      return { name, secret, probe: found, ...pods?.notes(), ...(problem === undefined ? {} : { problem }) };
    },
    usage: (room) => usage.report(room),
    gaps: () => [
      ...(accessLog?.gaps() ?? []),
      ...usage.gaps(),
      ...(pods?.gaps() ?? []),
      ...(proof.isIncomplete() && !pods?.awaitsKey() ? [{ code: 'usage_incomplete' }] : []),
      ...((hasProxy ? proxy?.gaps() : undefined) ?? []),
    ],
    reported: (report) => counters.reported([report]),
    // If only some pods run the wrapper, as in a canary deployment, their callers still count. A pod that waits for the
    // agent's key also counts as reporting, because the wait needs no action from an operator.
    isReporting: () =>
      proof.isReporting() === true ||
      pods?.awaitsKey() === true ||
      pods?.gaps().some(({ code }) => code === 'usage_incomplete') === true,
    status,
    async probe() {
      const found = { name, url: service.probeUrl };
      try {
        const failures: { readonly detail: string }[] = [];
        const results = await probes.now(currentAssignments, (detail) => failures.push({ detail }));
        return { ...found, probes: [...results], problem: null, ...failures[0] };
      } catch (error) {
        const problem = isRollcallError(error) ? error.code : 'internal';
        return { ...found, probes: [], problem, detail: causeText(error) };
      }
    },
    encode: () => ({
      name,
      secret,
      nonce,
      ...usage.encode(isClosed),
      ...accessLog?.encode(),
      ...(isClosed && pods && { pods: pods.encode() }),
      connected: [...((hasProxy ? proxy?.encode() : before?.connected) ?? [])],
    }),
    async close() {
      await sockets?.close();
      await pods?.close();
      // Read the remaining lines, so that the stored counts include them.
      await readLog();
      await accessLog?.close();
      isClosed = true;
    },
  };
}

/**
 * Delays the probes of a service until its program has loaded the token file. An earlier probe would fail although
 * nothing is wrong.
 */
export interface ReloadWait {
  /**
   * Returns whether probes may run. Each call that finds the reload for `assignment` still pending extends the wait to
   * `SERVICE_RELOAD_MS` from now. A failed reload does not extend it.
   */
  isOver(assignment: Assignment | undefined): boolean;
  /** Returns the monotonic time at which the wait ends, as of the last call of `isOver`. */
  untilMs(): number;
}

/** Creates the wait for the token file `name`. If that file has no state, the wait is always over. */
export function createReloadWait({ clock, tokenFiles }: ServicePorts, name: string): ReloadWait {
  let untilMs = Number.NEGATIVE_INFINITY;
  return {
    untilMs: () => untilMs,
    isOver(assignment) {
      const file = tokenFiles?.(name).find((one) => one.name === name);
      if (file === undefined) return true;
      // After a failure, no reload is expected, and only a probe shows which tokens the program accepts.
      const hasFailed = file.problem !== undefined && file.problem !== 'token_file_restart_waiting';
      const isLoaded = file.revision === (assignment?.revision ?? null) && file.state === 'reloaded';
      // A reload can return before the program has read the file, as a signal does.
      if (!isLoaded && !hasFailed) untilMs = clock.monotonic() + SERVICE_RELOAD_MS;
      return clock.monotonic() >= untilMs;
    },
  };
}
