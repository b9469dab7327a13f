/**
 * One service: a program on this host that checks a shared token. The agent probes which tokens it accepts, and counts who uses them,
 * from the service's own reports, from checks that the agent does for it, or from the access log of the proxy in front of it.
 */
import { encodeBase64url } from '@rollcall/core/bytes';
import { type ErrorCode, isRollcallError, RollcallError } from '@rollcall/core/errors';
import type { JsonObject, JsonValue } from '@rollcall/core/json';
import { limits } from '@rollcall/core/limits';
import type { Clock, Log, Random } from '@rollcall/core/ports';
import type { Assignment } from '@rollcall/core/seal';
import type {
  AgentProbeAnswer,
  ServiceConfig,
  ServiceReport,
  ServiceStatus,
  TokenFileConfig,
  TokenReport,
} from '@rollcall/protocol';
import type { ProbeOutcome } from '../listener/probe-plan.ts';
import { createProbes } from '../listener/probes.ts';
import { continueTokenCounters, type SeenCaller } from '../listener/token-counters.ts';
import { problemLine } from '../problem-line.ts';
import { causeText } from '../state/files-on-disk.ts';
import { createCallerAddress } from './caller-address.ts';
import { type CheckAnswer, checkCaller } from './check-caller.ts';
import { createLogFollower, type LogFiles, type LogFollower, type LogPosition } from './follow-log.ts';
import { readKeptService, SESSION_BYTES } from './kept-service.ts';
import { parseLogLine } from './log-line.ts';
import { createProbeMarks, NONCE_BYTES, withoutMark } from './probe-marks.ts';
import { createReportingProof } from './reporting-proof.ts';
import { createServiceTokens, type ServiceToken } from './service-tokens.ts';
import { parseUsage } from './usage-report.ts';
import type { VerifyHost } from './verify-host.ts';

export type ServiceTokenFile = TokenFileConfig & { readonly service: ServiceConfig };

/** The requests that a service sends to its agent. */
export interface ServiceRequests {
  check(rawHeaders: readonly string[], connection: string): CheckAnswer | Promise<CheckAnswer>;
  /** Records all uses in the body, or throws and records none. */
  reportUsage(body: Uint8Array): void;
}

export interface ServiceSockets {
  close(): Promise<void>;
}

export interface ServicePorts {
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly logFiles: LogFiles;
  /** Sends one request with a token to the service. Rejects if there is no response. */
  readonly ask: (service: ServiceConfig, userAgent: string, token: string) => Promise<ProbeOutcome>;
  /** Opens the socket and the check port, or neither. */
  readonly open: (tokenFile: ServiceTokenFile, requests: ServiceRequests) => Promise<ServiceSockets>;
  readonly verifyHost: VerifyHost;
}

export type ProbedService = NonNullable<AgentProbeAnswer['services']>[number];

export interface Service {
  readonly config: ServiceTokenFile;
  hold(assignments: ReadonlyMap<string, Assignment>): void;
  /** Opens the sockets, reads the access log and starts a probe, each if it is due. */
  step(): Promise<void>;
  report(): Omit<ServiceReport, 'usage'>;
  /** `undefined` while this host does not have the token. */
  usage(room: number): TokenReport | undefined;
  reported(usage: TokenReport): void;
  isReporting(): boolean;
  status(): ServiceStatus;
  /** Probes the service now. */
  probe(): Promise<ProbedService>;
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
  const { clock, random, log } = ports;
  const { name, secret, service } = config;
  const before = readKeptService(kept, log, name);
  // After a crash, an access log can be reread from the stored position. Counts from other sources are lost.
  const isComplete = isWhole || service.accessLog !== undefined;
  const counters = continueTokenCounters(ports, isComplete ? before?.counters : undefined, {
    // The hub compares who sends which version, so it needs the callers of every version.
    isNamed: () => true,
    about: { service: name },
  });
  const newSession = () => encodeBase64url(random(SESSION_BYTES));
  // Only an access log reliably records the uses that occur while the agent is down.
  let session = (service.accessLog === undefined ? undefined : before?.session) ?? newSession();
  // Probes of the previous run may still be in the access log, or in the next report of a library.
  const nonce = before?.nonce ?? encodeBase64url(random(NONCE_BYTES));
  let marks = createProbeMarks(nonce, undefined);
  const callerAddress = createCallerAddress(service.trustedProxies);
  const proof = createReportingProof(() => clock.monotonic());
  let held: ReadonlyMap<string, Assignment> = new Map();
  let tokens = createServiceTokens(undefined);
  let sockets: ServiceSockets | undefined;
  let openAgainAtMs = Number.NEGATIVE_INFINITY;
  let hasMalformedLines = false;
  const problems = new Map<'socket' | 'log' | 'lines', ErrorCode>();

  const note = (token: ServiceToken, caller: Omit<SeenCaller, 'atMs'>, count = 1): void => {
    const prober = marks.proberOf(token.version, caller.userAgent);
    if (prober === 'this agent' && token.isAccepted) proof.seen(count);
    if (prober !== undefined) return;
    counters.note([token], { ...caller, userAgent: withoutMark(caller.userAgent), atMs: clock.now() }, count);
  };

  /** Logs a problem when it appears or changes. */
  const logProblem = (of: 'socket' | 'log', code: ErrorCode, cause: string): void => {
    if (problems.get(of) !== code) log.warn(...problemLine(code, { service: name, cause }));
    problems.set(of, code);
  };

  const requests: ServiceRequests = {
    check: (rawHeaders, connection) => checkCaller(view, rawHeaders, connection),
    reportUsage(body) {
      let unknown: number | undefined;
      for (const { version, source, userAgent, count } of parseUsage(body)) {
        const token = tokens.byVersion.get(version);
        if (token === undefined) unknown = version;
        else note(token, { address: source, userAgent, route: '', declaredHost: null }, count);
      }
      if (unknown !== undefined) throw new RollcallError('usage_version_unknown', { version: unknown });
    },
  };
  const view = {
    header: service.header.toLowerCase(),
    get tokens() {
      return tokens;
    },
    callerAddress,
    allowedHosts: new Set(service.allowedHosts),
    note,
    verifyHost: ports.verifyHost,
  };

  const onLine = (line: string): void => {
    const logged = parseLogLine(line);
    if (logged === undefined) {
      if (!hasMalformedLines) log.warn(...problemLine('service_log_malformed', { service: name }));
      hasMalformedLines = true;
      problems.set('lines', 'service_log_malformed');
      return;
    }
    problems.delete('lines');
    const token = logged.version === undefined ? undefined : tokens.byVersion.get(logged.version);
    if (token === undefined) return;
    const address = callerAddress.of(logged.address, logged.forwardedFor);
    note(token, { address, userAgent: logged.userAgent, route: '', declaredHost: null });
  };
  const follower: LogFollower | undefined =
    service.accessLog === undefined
      ? undefined
      : createLogFollower(ports.logFiles, {
          path: service.accessLog,
          from: before?.log,
          now: () => clock.now(),
          onLine,
          onGap: () => {
            session = newSession();
            log.warn(
              'the agent lost its place in an access log, so usage may be missing; keep the last rotated file uncompressed in the same directory (logrotate: delaycompress, noolddir)',
              {
                service: name,
              },
            );
          },
        });

  const probes = createProbes(ports, {
    ask: () => {
      const accepted = [...tokens.byVersion.values()].filter(({ isAccepted }) => isAccepted);
      let hasBegun = false;
      return async (token) => {
        if (!hasBegun) proof.begin(accepted.length * limits.serviceProbeRequests);
        hasBegun = true;
        const asked = await ports.ask(service, marks.userAgentFor(token), token);
        if (asked === 'accepted' && tokens.find(token)?.isAccepted === true) proof.accepted();
        return asked;
      };
    },
    onReport,
    failure: 'service_probe_failed',
    about: { service: name },
    repeat: {
      everyMs: limits.serviceProbeMs,
      afterMs: limits.serviceReloadMs,
      times: limits.serviceProbeRequests,
      passes: limits.serviceProbePasses,
    },
  });

  const open = async (): Promise<void> => {
    if (sockets !== undefined || clock.monotonic() < openAgainAtMs) return;
    try {
      sockets = await ports.open(config, requests);
      problems.delete('socket');
    } catch (error) {
      openAgainAtMs = clock.monotonic() + limits.probeAgainMs;
      logProblem('socket', isRollcallError(error) ? error.code : 'service_socket_failed', causeText(error));
    }
  };
  const readLog = async (): Promise<void> => {
    try {
      await follower?.read();
      problems.delete('log');
    } catch (error) {
      logProblem('log', 'service_log_unreadable', causeText(error));
    }
  };

  const lastProbe = () => probes.reports()[0];
  // Whatever keeps the sockets closed also leaves the check port to other programs, which is the worse problem.
  const socketProblem = () => {
    const problem = problems.get('socket');
    if (problem !== undefined && service.listen !== undefined) return 'check_port_not_held';
    return problem === 'socket_directory_unsafe' ? problem : undefined;
  };
  const status = (): ServiceStatus => {
    const probe = lastProbe();
    const isReporting = proof.isReporting() ?? null;
    const problem =
      socketProblem() ??
      probes.problem() ??
      (probe?.passed === false ? 'service_probe_failed' : undefined) ??
      [...problems.values()][0] ??
      (isReporting === false ? 'service_not_reporting' : null);
    const where = { url: service.probeUrl, ...(service.listen === undefined ? {} : { listen: service.listen }) };
    return { name, secret, ...where, passed: probe?.passed ?? null, reports: isReporting, problem };
  };

  return {
    config,
    hold(assignments) {
      counters.redactTokensOf(assignments);
      const assignment = assignments.get(secret);
      if (assignment === held.get(secret)) return;
      held = new Map(assignment === undefined ? [] : [[secret, assignment]]);
      tokens = createServiceTokens(assignment);
      marks = createProbeMarks(nonce, assignment);
      counters.hold([...tokens.byVersion.values()]);
      probes.hold(held);
    },
    async step() {
      await open();
      await readLog();
      if (tokens.byVersion.size > 0) probes.start();
    },
    report() {
      const probe = lastProbe();
      const problem = socketProblem() ?? probes.problem();
      if (probe === undefined) return { name, secret, probe: null, ...(problem === undefined ? {} : { problem }) };
      const { passed: _passed, ...found } = probe;
      return { name, secret, probe: found, ...(problem === undefined ? {} : { problem }) };
    },
    usage(room) {
      const [usage] = counters.reports(room);
      return usage === undefined ? undefined : { ...usage, session };
    },
    reported: (usage) => counters.reported([usage]),
    isReporting: () => proof.isReporting() === true,
    status,
    async probe() {
      const found = { name, url: service.probeUrl };
      try {
        return { ...found, probes: [...(await probes.now(held))], problem: null };
      } catch (error) {
        return { ...found, probes: [], problem: isRollcallError(error) ? error.code : 'internal' };
      }
    },
    encode: () => ({
      name,
      secret,
      session,
      nonce,
      counters: counters.encode(),
      ...(follower?.position() === undefined ? {} : { log: { ...(follower.position() as LogPosition) } }),
    }),
    async close() {
      await sockets?.close();
      // Read the remaining lines, so that the stored counts include them.
      await readLog();
      await follower?.close();
    },
  };
}
