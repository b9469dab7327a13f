/**
 * Runs the host's listener: opens and closes it according to `decideListener`, counts requests, and probes it. This
 * file has only the sockets, the timer, and the state between decisions.
 */
import { hash } from 'node:crypto';
import type { RequestListener } from 'node:http';
import { encodeBase64url } from '@rollcall/core/bytes';
import { errorTable, RollcallError } from '@rollcall/core/errors';
import type { JsonObject, JsonValue } from '@rollcall/core/json';
import type { Clock, Log, Random } from '@rollcall/core/ports';
import { type AgentProbeAnswer, type ListenAddress, type ListenerStatus, ownAddress } from '@rollcall/protocol';
import { assignmentsInUse } from '../../deliveries/assignments-in-use.ts';
import { type Acceptance, createAcceptance } from '../../listener/acceptance.ts';
import { decideListener, type ListenerDecision } from '../../listener/decide-listener.ts';
import { probeResultOf } from '../../listener/probe-plan.ts';
import { createProbes, type ProbedVerifier } from '../../listener/probes.ts';
import { decideReadiness } from '../../listener/readiness.ts';
import { continueTokenCounters } from '../../listener/token-counters.ts';
import type { ReportsPort } from '../../reports/reports.ts';
import { createWakeup } from '../../reports/reports.ts';
import type { AgentState, HeartbeatReports } from '../../state/agent-state.ts';
import type { HeldCertificate } from '../../state/certificates.ts';
import { causeOf } from '../../state/files-on-disk.ts';
import { type AnsweredCall, createHostHandler, openTlsHostServer, type TlsHostServer } from './host-server.ts';
import { askOwnListener } from './probe-request.ts';

const LISTENER_CHECK_MS = 1_000;
/** The machine was suspended if boot time gains more than this on process time. */
const SUSPENSION_MS = 1_500;

/** Network access, which the simulator replaces. */
export interface HostSockets {
  readonly handler: typeof createHostHandler;
  readonly open: typeof openTlsHostServer;
  readonly ask: typeof askOwnListener;
}

const systemSockets: HostSockets = { handler: createHostHandler, open: openTlsHostServer, ask: askOwnListener };

export interface HostListenerPorts {
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  /** Total time the machine has spent suspended, measured from an arbitrary starting point. */
  readonly suspendedMs: () => number;
  readonly sockets?: HostSockets;
}

export interface HostListenerOptions {
  readonly listen?: ListenAddress;
  readonly version: string;
  /** Request counts from the previous run, if it shut down cleanly. */
  readonly keptCounters?: JsonValue;
}

export interface HostListener {
  /** Call this on every state change. */
  update(state: AgentState): void;
  /** Request handler for the Unix socket, which needs no certificate. */
  readonly handle: RequestListener;
  readonly reports: ReportsPort;
  status(): ListenerStatus;
  /** Resolves once the listener has opened or closed to match the latest state. */
  settled(): Promise<void>;
  /** Probes the listener now. Throws the reason if the listener is closed. */
  probe(): Promise<AgentProbeAnswer>;
  /** Resolves to the request counts, if the host has a shared token. */
  close(): Promise<JsonObject | undefined>;
}

export function createHostListener(
  ports: HostListenerPorts,
  initial: AgentState,
  { listen, version, keptCounters }: HostListenerOptions,
): HostListener {
  const { clock, random, log, suspendedMs, sockets = systemSockets } = ports;
  const counters = continueTokenCounters(ports, keptCounters);
  const nonce = encodeBase64url(random(NONCE_BYTES));
  let state = initial;
  let acceptance: Acceptance = createAcceptance(assignmentsInUse(state));
  let confirmedAtSuspendedMs = 0;
  let opened: (TlsHostServer & { readonly certificate: HeldCertificate }) | undefined;
  let problem: ListenerStatus['reason'] = null;
  let work: Promise<void> = Promise.resolve();
  let isClosing = false;

  const view = () => ({
    host: state.durable.host,
    version,
    acceptance,
    issued: state.issued ?? state.durable.issued,
    readiness: () => decideReadiness({ ...state, isEmpty: acceptance.isEmpty }, clock.monotonic()),
    isOwnProbe: (text: string) => hash('sha256', text) === hash('sha256', nonce),
  });
  const onAnswer = ({ socket, answer, address, userAgent }: AnsweredCall) => {
    if (answer.caller !== undefined) opened?.keep(socket);
    const { route } = answer;
    const caller = answer.caller ?? answer.refused;
    if (caller === undefined || caller.isProbe) return;
    const declaredHost = caller.host ?? caller.declaredHost;
    counters.note(caller.tokens, { atMs: clock.now(), address, userAgent, route, declaredHost });
  };
  const handleTcp = sockets.handler(() => {
    // Check on every request as well as on the timer, because a suspended machine can resume at any point.
    if (!isClosing && opened !== undefined && decide().open) return view();
    void check();
    return undefined;
  }, onAnswer);
  // Stop responding during shutdown, because later requests would be missing from the stored counts.
  const handleLocal = sockets.handler(() => (isClosing ? undefined : view()), onAnswer);

  const decide = (): ListenerDecision => {
    const { assignments, certificates } = state.durable;
    const inputs = {
      listen: listen?.text,
      assignments,
      isEmpty: acceptance.isEmpty,
      certificate: certificates.get('listener')?.current,
      confirmation: state.confirmation,
      hasResumed: suspendedMs() - confirmedAtSuspendedMs > SUSPENSION_MS,
      isOpen: opened !== undefined,
      isPersisting: state.doing.kind === 'persisting',
    };
    return decideListener(inputs, clock.monotonic());
  };
  const status = (): ListenerStatus => ({
    open: opened !== undefined,
    address: listen === undefined ? null : (opened?.address ?? listen).text,
    reason: opened === undefined ? problem : null,
  });

  /** Runs one check at a time, so that a listener is never closed while it is being opened. */
  const check = (): Promise<void> => {
    work = work.then(settle).catch((error: unknown) => {
      log.error('the agent could not open or close the listener; see `rollcall agent status`', {
        cause: causeOf(error),
      });
    });
    return work;
  };
  const settle = async (): Promise<void> => {
    const decision = decide();
    const certificate = state.durable.certificates.get('listener')?.current;
    if (isClosing || !decision.open || certificate === undefined || listen === undefined) {
      const closing = opened;
      opened = undefined;
      await closing?.close();
      if (!decision.open) logClosed(decision.reason, closing !== undefined);
      return;
    }
    if (opened === undefined) await open(listen, certificate);
    else if (opened.certificate !== certificate) {
      opened.certify(certificate);
      opened = { ...opened, certificate };
    }
    probes.start();
  };
  const open = async (address: ListenAddress, certificate: HeldCertificate): Promise<void> => {
    try {
      opened = { ...(await sockets.open(address, certificate, handleTcp, ports)), certificate };
      problem = null;
      log.info('the listener is open', { address: opened.address.text });
    } catch (error) {
      logClosed('listen_failed', false, (error as { readonly code?: string }).code);
    }
  };
  /** Logs each reason once. */
  const logClosed = (reason: NonNullable<ListenerDecisionReason>, wasOpen: boolean, cause?: string): void => {
    if (reason === problem && !wasOpen) return;
    problem = reason;
    if (reason === 'listener_not_configured') return;
    const fields = { code: reason, hint: errorTable[reason].hint, ...(cause === undefined ? {} : { cause }) };
    log.warn(wasOpen ? 'the agent closed the listener' : errorTable[reason].text, fields);
  };

  const news = createWakeup();
  const target: ProbedVerifier = {
    ask: () => {
      if (opened === undefined) return undefined;
      const leaf = opened.certificate.chain[0] ?? new Uint8Array();
      const at = { address: ownAddress(opened.address), leaf, nonce };
      return (token) => probeResultOf(sockets.ask(at, token));
    },
    onReport: news.notify,
    failure: 'probe_failed',
  };
  const probes = createProbes({ clock, random, log }, target);

  counters.hold(acceptance.tokens);
  counters.redactTokensOf(assignmentsInUse(state));
  if (listen !== undefined) probes.hold(assignmentsInUse(state));
  let stopTimer = () => {};
  const tick = (): void => {
    void check();
    stopTimer = clock.after(LISTENER_CHECK_MS, tick);
  };
  if (listen !== undefined) tick();
  else problem = 'listener_not_configured';

  const reports: ReportsPort = {
    take: (): HeartbeatReports => {
      news.wake();
      // Report a closed listener too, because the hub must count this host as a verifier before callers switch.
      const address = (opened?.address ?? listen)?.text;
      const tokens = counters.reports();
      const found = probes.reports();
      return {
        ...(address === undefined ? {} : { listener: { address, open: opened !== undefined } }),
        ...(tokens.length === 0 ? {} : { tokens: [...tokens] }),
        ...(found.length === 0 ? {} : { probes: found.map(({ passed: _passed, ...report }) => report) }),
      };
    },
    taken: ({ tokens = [] }) => counters.reported(tokens),
    news: news.wait,
  };

  return {
    update(next) {
      const before = state;
      state = next;
      if (next.confirmation !== before.confirmation) confirmedAtSuspendedMs = suspendedMs();
      if (assignmentsInUse(next) !== assignmentsInUse(before)) {
        acceptance = createAcceptance(assignmentsInUse(next));
        counters.hold(acceptance.tokens);
        counters.redactTokensOf(assignmentsInUse(next));
        if (listen !== undefined) probes.hold(assignmentsInUse(next));
      }
      const isSame =
        next.durable === before.durable &&
        next.confirmation === before.confirmation &&
        next.doing.kind === before.doing.kind;
      if (listen !== undefined && !isSame) void check();
    },
    handle: handleLocal,
    reports,
    status,
    settled: () => work,
    async probe() {
      await check();
      if (opened === undefined) throw new RollcallError(isReason(problem) ? problem : 'listener_not_configured');
      const address = ownAddress(opened.address).text;
      return { address, probes: [...(await probes.now(assignmentsInUse(state)))] };
    },
    async close() {
      isClosing = true;
      stopTimer();
      await check();
      return acceptance.tokens.length === 0 ? undefined : counters.encode();
    },
  };
}

type ListenerDecisionReason = Extract<ListenerDecision, { open: false }>['reason'] | 'listen_failed';

const NONCE_BYTES = 32;

function isReason(problem: string | null): problem is ListenerDecisionReason {
  return problem !== null && Object.hasOwn(errorTable, problem);
}
