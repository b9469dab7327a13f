/**
 * One service: a program on this host that checks a shared token. The agent probes which tokens it accepts, and counts who uses them,
 * from the service's own reports, from checks that the agent does for it, or from the access log of the proxy in front of it.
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

export interface Service {
  readonly config: ServiceTokenFile | CheckedServer;
  hold(assignments: ReadonlyMap<string, Assignment>): void;
  /** Sets the names that the hub lists in `urgentRestart`. */
  setUrgent?(names: readonly string[]): void;
  /** Opens the sockets, reads the access log and starts a probe, each if it is due. */
  step(): Promise<void>;
  /** The monotonic time from which `step` starts the first probe of a new revision. */
  probeAtMs?(): number;
  report(): Omit<ServiceReport, 'usage'>;
  /** `undefined` while this host does not have the token. */
  usage(room: number): TokenReport | undefined;
  /** What the counts do not cover now. */
  gaps(): readonly CoverageGap[];
  reported(usage: TokenReport): void;
  isReporting(): boolean;
  status(): ServiceStatus;
  /** Probes the service now. */
  probe(): Promise<ProbedService>;
  /** Returns its check, if that was connected with this unit, and its command has worked the last time. */
  healthCheckOf?(unit: string): HealthCheck | undefined;
  /** Serializes the counts and the matching position in the access log. */
  encode(): JsonObject;
  close(): Promise<void>;
}

/** `kept` is an earlier result of `encode`. `isWhole` means that no use was counted after it. */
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
  const watched = {
    probeUrl: service.probeUrl,
    kept: before?.connected ?? [],
    onUncountedUse: () => counters.restart(),
  };
  const proxy = listConnections && createProxyWatch({ clock, listConnections }, watched);
  // A library sees its streams, and reports them itself.
  let hasProxy = service.accessLog !== undefined;
  const reload = createReloadWait(ports, name);
  // Probes of the previous run may still be in the access log, or in the next report of a library.
  const nonce = before?.nonce ?? encodeBase64url(random(NONCE_BYTES));
  let marks = createProbeMarks(nonce, undefined);
  const callerAddress = createCallerAddress(service.trustedProxies);
  const proof = createReportingProof(() => clock.monotonic());
  let held: ReadonlyMap<string, Assignment> = new Map();
  let tokens = createServiceTokens(undefined);
  /** A report can arrive after the host has lost a version that it names, most often for the agent's own last probe. */
  const everHeld = new Set<number>();
  let sockets: ServiceSockets | undefined;
  let openAgainAtMs = Number.NEGATIVE_INFINITY;
  let socketError: ErrorCode | undefined;
  let socketCause: string | undefined;
  let isClosed = false;
  /** The longest that any report has stated. Unlike a list of loaded versions, it also holds while a worker is idle. */
  let rereadMs = 0;

  const dates = new UseDates(clock);
  /** Positions in the order of checks and log lines begin again with each run. */
  const run = [clock.now(), clock.monotonic()].map((ms) => Math.floor(ms).toString(36)).join('-');
  let checks = 0;

  const note = (token: ServiceToken, caller: Omit<SeenCaller, 'atMs'>, time: CallSpan, count = 1): void => {
    const prober = marks.proberOf(token.version, caller.userAgent);
    if (prober === 'this agent' && token.isAccepted) proof.seen(count);
    if (prober === 'this agent') proxy?.probedFrom(caller.address);
    if (prober !== undefined) return;
    usage.note(token, { ...caller, userAgent: withoutMark(caller.userAgent) }, time, count);
  };

  const listed = ports.openPods?.(service, config);
  const pods =
    listed &&
    new WrappedPods(
      clock,
      listed,
      {
        interrupt: usage.interrupt,
        note({ version, source: address, userAgent, count }, time) {
          const token = tokens.byVersion.get(version);
          if (token !== undefined) note(token, { address, userAgent, route: '', declaredHost: null }, time, count);
        },
      },
      before?.pods,
    );

  const refuseUsage = () => usage.lose({ code: 'usage_refused' });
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
        if (!everHeld.has(version)) unknown = version;
        if (token !== undefined)
          note(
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
    note: (token, caller) => note(token, caller, seenAt(clock.monotonic(), { source: run, position: ++checks })),
    recordConnection: (connection, token) => proxy?.note(connection, token?.version, false),
    verifyHost: ports.verifyHost,
    verifyJwt: createJwtCheck(config, ports.verifyJwt),
  };

  const onRequest = (logged: LoggedRequest, time: CallSpan): void => {
    // The connection of a probe closes at once, and another local program may get its port.
    const isClosedProbe = marks.proberOf(0, logged.userAgent) !== undefined;
    if (logged.connection !== undefined && !isClosedProbe)
      proxy?.note(logged.connection, logged.version, logged.forwardedFor !== '');
    const token = logged.version === undefined ? undefined : tokens.byVersion.get(logged.version);
    if (token === undefined) return;
    const address = callerAddress.of(logged.address, logged.forwardedFor);
    note(token, { address, userAgent: logged.userAgent, route: '', declaredHost: null }, time);
  };
  const { accessLog: path } = service;
  const isShared = config.reload?.by === 'haproxy' || path?.endsWith('/haproxy.log') === true;
  const accessLog =
    path === undefined
      ? undefined
      : createAccessLog(ports, { service: name, run, path, isShared, before, usage, onRequest });
  const readLog = () => accessLog?.read((held.get(secret)?.accept.length ?? 0) > 1);

  const early: ProbedVerifier['early'] = {
    ask: () => {
      const file = ports.tokenFiles?.(name).find((one) => one.name === name);
      if (file?.state !== 'reloaded' || file.revision !== held.get(secret)?.revision) return undefined;
      return (token) => probeResultOf(ports.ask(service, marks.uncountedUserAgentFor(token), token));
    },
    // The reports must account for the whole last probe. A proxy, a reload or a store means that others read the token too.
    settleMs: () => {
      const hasOtherReaders = hasProxy || (config.reload ?? config.template ?? config.store ?? pods) !== undefined;
      return !hasOtherReaders && proof.hasSeenLastProbe() && rereadMs < SERVICE_RELOAD_MS ? rereadMs : undefined;
    },
  };
  // No load balancer is in the way if each request goes to every endpoint.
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
    // After a restart, the next host's turn depends on the probe, so that one always waits.
    early: ports.tokenFiles === undefined || config.reload?.restart !== undefined ? undefined : early,
    isReady: () => reload.isOver(held.get(secret)),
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
  // Whatever keeps the sockets closed also leaves the check port to other programs, which is the worse problem.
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
      (isReporting === false && reload.isOver(held.get(secret)) ? 'service_not_reporting' : null);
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
      if (assignment === held.get(secret)) return;
      held = new Map(assignment === undefined ? [] : [[secret, assignment]]);
      tokens = createServiceTokens(assignment);
      for (const version of tokens.byVersion.keys()) everHeld.add(version);
      marks = createProbeMarks(nonce, assignment);
      counters.hold([...tokens.byVersion.values()]);
      probes.hold(held);
      pods?.hold(assignment);
      proxy?.hold(assignment?.accept.map(({ version }) => version) ?? [], assignment?.send);
    },
    async step() {
      // A pod that hangs must not delay the other services.
      void pods?.collect();
      await open();
      if (sockets !== undefined) dates.recordListening();
      await readLog();
      // Nothing is probed after a withdrawal, so there the reload has to suffice.
      const isProven = tokens.byVersion.size === 0 ? reload.isOver(held.get(secret)) : lastProbe()?.passed === true;
      if (hasProxy) await proxy?.poll(isProven);
      if (tokens.byVersion.size > 0) probes.start();
    },
    probeAtMs: () => Math.max(probes.firstDueAtMs(), reload.untilMs()),
    report() {
      const probe = lastProbe();
      const problem = socketProblem() ?? pods?.problem() ?? probes.problem();
      if (probe === undefined || (probe.passed && (pods?.isOutdated() || pods?.awaitsKey())))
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
    // The callers of a wrapped canary count, although the other pods report none. A wait for the key needs no person.
    isReporting: () =>
      proof.isReporting() === true ||
      pods?.awaitsKey() === true ||
      pods?.gaps().some(({ code }) => code === 'usage_incomplete') === true,
    status,
    async probe() {
      const found = { name, url: service.probeUrl };
      try {
        const failures: { readonly detail: string }[] = [];
        const judged = await probes.now(held, (detail) => failures.push({ detail }));
        return { ...found, probes: [...judged], problem: null, ...failures[0] };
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

/** Delays the probes of a service until its program has loaded the token file. An earlier probe would fail for no fault. */
export interface ReloadWait {
  isOver(assignment: Assignment | undefined): boolean;
  untilMs(): number;
}

export function createReloadWait({ clock, tokenFiles }: ServicePorts, name: string): ReloadWait {
  let untilMs = Number.NEGATIVE_INFINITY;
  return {
    untilMs: () => untilMs,
    isOver(assignment) {
      const file = tokenFiles?.(name).find((one) => one.name === name);
      if (file === undefined) return true;
      // After a failure, no reload is in sight, and only a probe shows which tokens the program accepts.
      const hasFailed = file.problem !== undefined && file.problem !== 'token_file_restart_waiting';
      const isLoaded = file.revision === (assignment?.revision ?? null) && file.state === 'reloaded';
      // A reload can return before the program has read the file, as a signal does.
      if (!isLoaded && !hasFailed) untilMs = clock.monotonic() + SERVICE_RELOAD_MS;
      return clock.monotonic() >= untilMs;
    },
  };
}
