/**
 * Runs the listener, the agent's optional HTTPS port, on which callers authenticate with the tokens that this host
 * accepts. It opens and closes the port as `decideListener` says, checking every second and on state changes. It also
 * counts the requests for each token version, and probes the port: it sends test requests that show which versions are
 * accepted. Heartbeats report both to the hub, as evidence for rotations.
 *
 * This file contains only the sockets, the timer, and the state between decisions.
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
/** The machine counts as having been suspended if `suspendedMs` has grown by more than this. */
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
  /** The agent's version. */
  readonly version: string;
  /** Request counts from the previous run, if it shut down cleanly. */
  readonly keptCounters?: JsonValue;
}

export interface HostListener {
  /** Applies the agent's new state. Call this on every state change. */
  update(state: AgentState): void;
  /** Request handler for the Unix socket, which needs no certificate. */
  readonly handle: RequestListener;
  /** Adds the listener's state, request counts and probe results to each heartbeat. */
  readonly reports: ReportsPort;
  /** Returns whether the listener is open, its address, and the reason if it is closed. */
  status(): ListenerStatus;
  /** Resolves once the listener has opened or closed to match the latest state. */
  settled(): Promise<void>;
  /** Probes the listener now. If the listener is closed, throws a `RollcallError` whose code is the reason. */
  probe(): Promise<AgentProbeAnswer>;
  /**
   * Closes the listener permanently. Resolves to the request counts to store for the next run, or to `undefined` if the
   * host has no shared token.
   */
  close(): Promise<JsonObject | undefined>;
}

/**
 * Creates the listener and, if `listen` is set, starts the periodic check that opens it. A failure to open the port is
 * logged and retried, and not thrown.
 */
export function createHostListener(
  ports: HostListenerPorts,
  initial: AgentState,
  { listen, version, keptCounters }: HostListenerOptions,
): HostListener {
  const { clock, random, log, suspendedMs, sockets = systemSockets } = ports;
  const counters = continueTokenCounters(ports, keptCounters);
  // The listener's own probes send this value, so that they are not counted as callers.
  const nonce = encodeBase64url(random(NONCE_BYTES));
  let state = initial;
  let acceptance: Acceptance = createAcceptance(assignmentsInUse(state));
  // The value of `suspendedMs` when the hub last confirmed this host's credentials.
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

  /** Queues a run of `applyDecision`. They run one at a time, so that the listener is never closed while it opens. */
  const check = (): Promise<void> => {
    work = work.then(applyDecision).catch((error: unknown) => {
      log.error('the agent could not open or close the listener; see `rollcall agent status`', {
        cause: causeOf(error),
      });
    });
    return work;
  };
  /** Opens or closes the listener, or replaces its certificate, to match the current state. */
  const applyDecision = async (): Promise<void> => {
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
  /** Records why the listener is closed, and logs it unless the listener was already closed for the same reason. */
  const logClosed = (reason: NonNullable<ListenerDecisionReason>, wasOpen: boolean, cause?: string): void => {
    if (reason === problem && !wasOpen) return;
    problem = reason;
    if (reason === 'listener_not_configured') return;
    const fields = { code: reason, hint: errorTable[reason].hint, ...(cause === undefined ? {} : { cause }) };
    log.warn(wasOpen ? 'the agent closed the listener' : errorTable[reason].text, fields);
  };

  const wakeup = createWakeup();
  const target: ProbedVerifier = {
    ask: () => {
      if (opened === undefined) return undefined;
      const leaf = opened.certificate.chain[0] ?? new Uint8Array();
      const at = { address: ownAddress(opened.address), leaf, nonce };
      return (token) => probeResultOf(sockets.ask(at, token));
    },
    onReport: wakeup.notify,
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
      wakeup.wake();
      // Report a closed listener too, because the hub must count this host as a verifier before callers switch.
      const address = (opened?.address ?? listen)?.text;
      const tokens = counters.reports();
      const probeReports = probes.reports();
      return {
        ...(address === undefined ? {} : { listener: { address, open: opened !== undefined } }),
        ...(tokens.length === 0 ? {} : { tokens: [...tokens] }),
        ...(probeReports.length === 0 ? {} : { probes: probeReports.map(({ passed: _passed, ...report }) => report) }),
      };
    },
    taken: ({ tokens = [] }) => counters.reported(tokens),
    news: wakeup.wait,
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
