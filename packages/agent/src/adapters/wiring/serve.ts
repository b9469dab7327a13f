/**
 * Assembles and runs the agent once its state is loaded. The heartbeat loop exchanges reports and secrets with the hub,
 * and passes each new state to three parts:
 *
 * - `host-part.ts`: the host's HTTPS listener, its lease and its inventory.
 * - `token-part.ts`: token files, services, restarts, scans and issuers.
 * - `identity-part.ts`: the certificates and JWTs of service identities.
 *
 * This file also opens the agent's local sockets, reloads the configuration on SIGHUP, and sequences the shutdown.
 */

import { addAbortListener } from 'node:events';
import { defaultAudience } from '@rollcall/core/jwt';
import type { ListenAddress } from '@rollcall/protocol';
import { createSystemClock } from '@rollcall/protocol/adapters/clock';
import { systemRandom } from '@rollcall/protocol/adapters/random';
import { notifyReady } from '@rollcall/protocol/adapters/systemd';
import { describeAgent, withAttributedProblems } from '../../doctor/agent-status.ts';
import { withNamedHints } from '../../doctor/name-problem.ts';
import { isJoiningByJwt, withJwt } from '../../hub/join-by-jwt.ts';
import { leaseHolderOf } from '../../hub/lease.ts';
import { withOldFields } from '../../legacy/answers.ts';
import { createHubWakeups } from '../../loop/hub-wakeups.ts';
import type { AgentControl } from '../../loop/loop.ts';
import { joinReports, plainReport } from '../../reports/reports.ts';
import { watchShutdown } from '../../run/shutdown.ts';
import { markFronts, probeAll, withServices } from '../../services/services.ts';
import { Departure } from '../../startup/leave.ts';
import { listRunning } from '../../startup/still-running.ts';
import type { AgentState } from '../../state/agent-state.ts';
import type { Persist } from '../../state/persist.ts';
import { withTokenFiles } from '../../token-files/report-token-files.ts';
import { makeCertificateRequest } from '../hub/certificate-key.ts';
import { createTlsTransport, type TlsTransport } from '../hub/tls-transport.ts';
import { keepSockets } from '../sockets/keep-sockets.ts';
import { watchStateFiles } from '../state/watch-state-files.ts';
import { serveWhenWritable } from '../status/late-status-socket.ts';
import { type StatusAgent, serveDaemon, serveStatus } from '../status/status-socket.ts';
import { readBootId } from '../system/read-proc.ts';
import { onHangUp, stopOnSignals } from '../system/signals.ts';
import { findWhatStops } from '../system/what-stops.ts';
import { systemTokenFileStorage } from '../token-files/token-file-storage.ts';
import type { Context } from './context.ts';
import { type HostPart, startHostPart } from './host-part.ts';
import { type IdentityPart, startIdentityPart } from './identity-part.ts';
import { type Dependents, openDependents, startTokenPart, type TokenPart } from './token-part.ts';

interface Start extends Pick<Context, 'options' | 'place' | 'lock' | 'log'> {
  /** The agent's state at startup. */
  readonly initial: AgentState;
  /** Writes the state to disk. */
  readonly persist: Persist;
  /** The address of the HTTPS listener, if one is configured. */
  readonly listen: ListenAddress | undefined;
}

interface Parts {
  readonly host: HostPart;
  readonly tokens: TokenPart;
  readonly identities: IdentityPart;
}

/**
 * Runs the agent, and resolves once it has shut down. It stops when `control.signal` aborts or, without that, on a
 * termination signal. It first lets restarts in progress finish and, with `leaveOnStop`, tries to remove the host from
 * the hub. Rejects if a part cannot start or the loop fails.
 */
export async function serve({ initial, persist, listen, ...given }: Start, control: AgentControl): Promise<void> {
  const { options, place, lock, log } = given;
  const { directory } = place;
  const clock = createSystemClock();
  const ended = new AbortController();
  let state: AgentState = { ...initial, leaseHolder: leaseHolderOf(readBootId() ?? initial.instance, directory) };
  const context: Context = { ...given, clock, state: () => state, ending: ended.signal };
  const dependents = await openDependents(context);
  const { tokenFiles, services, adoptions, reload } = dependents;

  const stop = control.signal === undefined ? stopOnSignals() : { signal: control.signal, release: () => undefined };
  const releaseHangUp = onHangUp(() => void reload().catch(() => undefined));
  const wakeups = control.wakeups === false ? undefined : createHubWakeups(clock);
  const transport = withJwtIfJoining(createTlsTransport({ clock, log, onWakeup: wakeups?.notify }), context);
  const departure = new Departure(place, context.state, services, log);
  const leaveIfConfigured = async (): Promise<void> => {
    if (options.leaveOnStop !== true || control.isHandingOver?.() === true) return;
    const running = await listRunning(clock, await findWhatStops(), tokenFiles.states(), services);
    await departure.leaveAtStop(options.pool !== undefined, running);
  };

  const shutdown = await watchShutdown({
    clock,
    files: systemTokenFileStorage,
    directory,
    takeLock: lock.take,
    states: () => (dependents.configured().some((file) => file.run ?? file.reload?.restart) ? tokenFiles.states() : []),
    isMachineStopping: async () => (await findWhatStops()) === 'machine',
  });

  const host = await startHostPart(context, listen);
  const identities = startIdentityPart(context, dependents);
  // On a stop, heartbeats and token checks continue until any drain or restart has finished, which can take minutes.
  addAbortListener(
    stop.signal,
    () =>
      void Promise.all([tokenFiles.finishReloads(), shutdown.announce()])
        .then(leaveIfConfigured)
        .then(() => ended.abort()),
  );
  const tokens = await startTokenPart(context, dependents);
  const localHandlers = createLocalHandlers(context, dependents, { host, tokens, identities }, departure, () =>
    daemons.problems(),
  );
  const daemons = keepSockets(
    options.daemonApi ?? [],
    (config) => serveDaemon(config, localHandlers, context),
    'service_socket_failed',
    log,
  );
  try {
    const socket = await serveWhenWritable(
      () => lock.take().then(() => serveStatus(directory, localHandlers, context)),
      log,
    );
    state = { ...state, checksDisk: true, ...(socket.problem === undefined ? {} : { diskProblem: socket.problem }) };
    log.info('agent started', { host: state.durable.host, startup: state.startup, directory });
    notifyReady(log);
    const ports = {
      clock,
      random: systemRandom,
      transport,
      wakeups,
      log,
      persist,
      reports: joinReports(
        host.reports,
        tokens.reports,
        identities.reports,
        shutdown.reports,
        plainReport(control.report),
      ),
      prepareReports: shutdown.explainEnds,
      tokenFiles: () => adoptions?.withGaps(tokenFiles.states()) ?? tokenFiles.states(),
      scan: tokens.scan,
      hasLostState: watchStateFiles(directory),
      makeCertificateRequest,
    };
    const onState = (next: AgentState): void => {
      state = next;
      control.onState?.(next);
      socket.retry();
      for (const part of [host, tokens, identities, daemons]) part.update(next);
    };
    try {
      await departure.run(ports, state, { signal: ended.signal, onState });
    } finally {
      await socket.close();
    }
    await host.keepCounts();
    log.info('agent stopped', { host: state.durable.host });
  } finally {
    ended.abort();
    host.lease.close();
    for (const part of [tokens, identities, daemons, host]) await part.close();
    stop.release();
    releaseHangUp();
    transport.close();
  }
}

/** Returns the handlers for the local sockets, which the command line and the daemons on this host use. */
function createLocalHandlers(
  { clock, state }: Context,
  { tokenFiles, services, reload, live }: Dependents,
  { host: { listener, lease, inventory }, tokens, identities }: Parts,
  departure: Departure,
  socketProblems: IdentityPart['problems'],
): StatusAgent {
  return {
    describe: () => {
      const around = { tokenFiles: tokenFiles.states(), problems: [...identities.problems(), ...socketProblems()] };
      const now = new Date(clock.now()).toISOString();
      const status = { ...describeAgent(state(), listener.status(), around), lease: lease.read(), now, canPause: true };
      const fullStatus = withServices(
        withTokenFiles(status, around.tokenFiles, state()),
        markFronts(tokens.serviceStatus(), live().units),
      );
      return withOldFields.agentStatus(withNamedHints(withAttributedProblems(fullStatus)));
    },
    probe: async (service) => {
      // The operator has probably just repaired a program, and should not wait for the backoff.
      tokenFiles.retryReloads();
      if (service !== undefined) return { address: null, probes: [], services: [...(await services.probe(service))] };
      return probeAll(listener, services).then(withOldFields.probe);
    },
    reload,
    leave: departure.leave,
    handle: listener.handle,
    lease,
    setInventory: inventory.set,
    diagnose: tokens.diagnose,
    search: tokens.search,
    askTurn: tokens.askTurn,
  };
}

/**
 * If the agent is configured to join a pool (a named group of hosts), wraps the transport so that its requests carry
 * the platform's JWT while the host is joining. Otherwise returns the transport unchanged.
 */
function withJwtIfJoining(transport: TlsTransport, { options, state }: Context): TlsTransport {
  if (options.pool === undefined) return transport;
  const joining = withJwt(transport, options.pool, async (signal) => {
    const { jwtAudience = defaultAudience(state().durable.trustDomain) } = options;
    const { readJwt } = await import('../hub/read-jwt.ts');
    return readJwt(options, jwtAudience, signal);
  });
  return {
    ...transport,
    request: (...args) => (isJoiningByJwt(state().durable) ? joining : transport).request(...args),
  };
}
