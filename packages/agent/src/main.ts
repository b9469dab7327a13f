/** The composition root of the agent: builds the ports, locks the state directory, and runs until it is stopped. */

import { addAbortListener } from 'node:events';
import { hostname } from 'node:os';
import { errorTable, isRollcallError } from '@rollcall/core/errors';
import { defaultAudience } from '@rollcall/core/jwt';
import type { Log } from '@rollcall/core/ports';
import { setLoginScope } from '@rollcall/platforms/internal/login-scope';
import {
  CALLER_IDENTITY,
  type IssuerConfig,
  LISTENER_IDENTITY,
  type ListenAddress,
  parseListenAddress,
  type SocketConfig,
  type TokenFileConfig,
  version,
  type WorkloadSocketConfig,
} from '@rollcall/protocol';
import { createSystemClock } from '@rollcall/protocol/adapters/clock';
import { createLog, type LogLevel, logProxyFallbacks } from '@rollcall/protocol/adapters/log';
import { systemRandom } from '@rollcall/protocol/adapters/random';
import { assertSafeForRoot } from '@rollcall/protocol/adapters/safe-paths';
import { notifyReady } from '@rollcall/protocol/adapters/systemd';
import type { SystemAdoptions } from './adapters/adoption/system-adoptions.ts';
import { makeCertificateRequest } from './adapters/hub/certificate-key.ts';
import { createTlsTransport, type TlsTransport } from './adapters/hub/tls-transport.ts';
import { readServedCertificate } from './adapters/identities/read-served-certificate.ts';
import { createSystemJwts } from './adapters/identities/system-jwts.ts';
import { createWorkloadSockets } from './adapters/identities/workload-sockets.ts';
import { createHostListener } from './adapters/listener/host-listener.ts';
import { tryLoginInProcess } from './adapters/logins/login-process.ts';
import { createSystemRuns } from './adapters/run/system-runs.ts';
import { InnerTokens } from './adapters/scan/inner-tokens.ts';
import { searchInProcess } from './adapters/scan/search-process.ts';
import { searchedPlaces } from './adapters/scan/searched-places.ts';
import { createPodReports } from './adapters/services/pod-reports.ts';
import { createSystemServices, type SystemServices } from './adapters/services/system-services.ts';
import { keepSockets } from './adapters/sockets/keep-sockets.ts';
import { type LateLock, lockWhenWritable } from './adapters/state/late-lock.ts';
import { watchStateFiles } from './adapters/state/watch-state-files.ts';
import { serveWhenWritable } from './adapters/status/late-status-socket.ts';
import { type StatusAgent, serveDaemon, serveStatus } from './adapters/status/status-socket.ts';
import { readInputFile } from './adapters/system/read-input-file.ts';
import { readMachine } from './adapters/system/read-machine.ts';
import { readBootId } from './adapters/system/read-proc.ts';
import { onHangUp, stopOnSignals } from './adapters/system/signals.ts';
import { systemAccounts } from './adapters/system/system-accounts.ts';
import { resolveDirectory, systemFiles } from './adapters/system/system-files.ts';
import { systemProcesses } from './adapters/system/system-processes.ts';
import { findWhatStops } from './adapters/system/what-stops.ts';
import { openSystemStore } from './adapters/token-files/system-stores.ts';
import { systemTokenFileStorage } from './adapters/token-files/token-file-storage.ts';
import { assignmentsInUse } from './deliveries/assignments-in-use.ts';
import { describeAgent, withAttributedProblems } from './doctor/agent-status.ts';
import { createInventory } from './hub/inventory.ts';
import { isJoiningByJwt, withJwt } from './hub/join-by-jwt.ts';
import { leaseHolderOf, watchLease } from './hub/lease.ts';
import { watchServedCertificates } from './identities/served-certificates.ts';
import { withOldFields } from './legacy/answers.ts';
import { createLoginTests } from './logins/login-tests.ts';
import type { AgentState } from './loop/agent-state.ts';
import { createHubWakeups } from './loop/hub-wakeups.ts';
import type { AgentControl } from './loop/loop.ts';
import { createClockSync } from './loop/sync-clock.ts';
import { joinReports, plainReport } from './reports/reports.ts';
import { type TokenFilesWithRuns, withRuns } from './run/watch-runs.ts';
import { createScans } from './scan/run-scans.ts';
import type { SearchedPlaces } from './scan/search.ts';
import { probeAll, withServices } from './services/services.ts';
import { assertSameMachine, reportCopy, unlessReplaced } from './startup/copied-state.ts';
import { Departure } from './startup/leave.ts';
import { reportOwnPod } from './startup/own-pod.ts';
import { type AgentFlags, readGiven, tolerateAbsent } from './startup/read-given.ts';
import { createReload, type LiveOptions, type Reload } from './startup/reload.ts';
import { decideStart } from './startup/start.ts';
import { listRunning } from './startup/still-running.ts';
import { keepCounters, takeKeptCounters } from './state/kept-counters.ts';
import { loadState, prepareDirectory, type StateDirectory } from './state/load.ts';
import { createPersist, type Persist } from './state/persist.ts';
import { createStoreQuestions, type StoreQuestions } from './stores/ask-hub.ts';
import { openOnce } from './stores/open-once.ts';
import { createDestinations } from './stores/run-destinations.ts';
import type { StorePorts } from './stores/store-ports.ts';
import { isStateConfirmed } from './token-files/is-current.ts';
import { withTokenFiles } from './token-files/report-token-files.ts';

const REPORT_COPY_MS = 15_000;

export interface AgentOptions extends AgentFlags {
  readonly stateDir: string;
  readonly logLevel?: LogLevel;
  readonly leaveOnStop?: boolean;
  readonly clockSyncCommand?: readonly string[];
  /** `HOST:PORT` of a listener for the hub and for callers with a shared token. By default there is no listener. */
  readonly listen?: string;
  /** Files with a shared token for other programs on this host. */
  readonly tokenFiles?: readonly TokenFileConfig[];
  readonly workloadApi?: readonly WorkloadSocketConfig[];
  readonly issuers?: readonly IssuerConfig[];
  readonly daemonApi?: readonly SocketConfig[];
  /** Where the agent searches for copies of shared tokens, instead of the default directories. */
  readonly scanPaths?: readonly string[];
  readonly scanProcesses?: SearchedPlaces['processes'];
  readonly scanNamespaces?: readonly string[];
  readonly adoptNamespaces?: readonly string[];
  /** Rereads the configuration on SIGHUP or on a reload request. Without it, SIGHUP only logs a warning. */
  readonly reload?: () => Promise<AgentOptions>;
}

/**
 * Runs an agent. Resolves after `signal` is aborted, or, without one, after SIGTERM or SIGINT. Rejects with a
 * `RollcallError` when it cannot start.
 */
export async function runAgent(options: AgentOptions, control: AgentControl = {}): Promise<void> {
  const log = createLog(options.logLevel ?? 'info');
  logProxyFallbacks(log);
  const listen = options.listen === undefined ? undefined : parseListenAddress(options.listen);
  const read = await readGiven(options, readInputFile);
  await assertSafeForRoot(options.stateDir);
  const directory = await resolveDirectory(options.stateDir);
  const place = { files: systemFiles, directory, uid: process.getuid?.() ?? 0 };
  await prepareDirectory(place);
  setLoginScope({ isCommand: false, directory, log });
  const lock = await lockWhenWritable(directory, systemRandom);
  try {
    const loaded = await loadState(place);
    lock.runsOn(loaded?.inForce, async () => (await loadState(place))?.inForce);
    if (loaded?.damaged !== undefined) {
      log.warn('a state file is damaged, so the agent uses the other one; check the disk', { file: loaded.damaged });
    }
    tolerateAbsent(read, loaded?.state.assignments.has('master') ?? false, log);
    const { workloadApi = [] } = options;
    const isServer = listen !== undefined || workloadApi.some(({ identity }) => identity === LISTENER_IDENTITY);
    const listening = isServer ? { makeListenerRequest: makeCertificateRequest } : {};
    const hasCallerSocket = workloadApi.some(({ identity }) => identity === CALLER_IDENTITY);
    const given = { machineName: hostname(), ...read.given, ...listening, hasCallerSocket };
    const stored = await unlessReplaced(place, loaded?.state, given, readMachine);
    await assertSameMachine(place, stored?.host, given, readMachine).catch(async (error: unknown) => {
      if (isRollcallError(error, 'state_copied') && stored?.membership !== undefined) {
        const transport = createTlsTransport({ clock: createSystemClock(), log });
        const copy = decideStart(stored, given.hubs === undefined ? {} : { hubs: given.hubs }, systemRandom);
        await reportCopy(transport, copy, AbortSignal.timeout(REPORT_COPY_MS));
        transport.close();
      }
      throw error;
    });
    const initial = decideStart(stored, given, systemRandom);
    for (const code of initial.warnings) log.warn(errorTable[code].text, { code, hint: errorTable[code].hint });
    const write = createPersist(systemFiles, directory, loaded?.inForce);
    const persist: Persist = async (state) => {
      await lock.take();
      await write(state);
    };
    const storeQuestions = createStoreQuestions();
    const storePorts = {
      clock: createSystemClock(),
      random: systemRandom,
      log,
      files: systemTokenFileStorage,
      accounts: systemAccounts,
      processes: systemProcesses,
      directory,
      host: initial.durable.host,
      hubRoot: initial.durable.hubRoot,
      takeLock: lock.take,
      openStore: openSystemStore,
      askHub: storeQuestions.ask,
    };
    let live: LiveOptions = options;
    const adoptions: SystemAdoptions | undefined =
      options.adoptNamespaces &&
      (await (
        await import('./adapters/adoption/system-adoptions.ts')
      ).createSystemAdoptions(
        {
          ...storePorts,
          configured: () => live.tokenFiles ?? [],
          states: () => tokenFiles.states(),
          onChange: () => applyLive(live),
        },
        options.adoptNamespaces,
      ));
    const listTokenFiles = (): readonly TokenFileConfig[] => [
      ...(live.tokenFiles ?? []),
      ...(adoptions?.tokenFiles() ?? []),
    ];
    let configured = listTokenFiles();
    const openStore = openOnce((adoptions ?? storePorts).openStore);
    const destinations = createDestinations({ ...storePorts, openStore }, configured, initial.durable.assignments);
    const runPorts = { ...createSystemRuns(() => live.scanProcesses), clock: createSystemClock() };
    const tokenFiles = withRuns(runPorts, destinations, configured, initial.durable.assignments);
    const servicePorts = { log, place, lock, tokenFiles: tokenFiles.states };
    const services = await createSystemServices(servicePorts, configured, initial);
    const applyLive = (next: LiveOptions) => {
      live = next;
      log.setLevel(next.logLevel ?? 'info');
      configured = listTokenFiles();
      tokenFiles.configure(configured);
      services.configure(configured);
    };
    const reload = createReload(options, applyLive, log);
    await serve({
      place,
      lock,
      initial,
      persist,
      log,
      tokenFiles,
      storeQuestions,
      openStore,
      adoptions,
      workloadApi,
      configured: () => configured,
      searchedPlaces: () => searchedPlaces(directory, { ...live, tokenFiles: configured }),
      services,
      reload,
      ...(listen === undefined ? {} : { listen }),
      options,
      control,
    });
  } finally {
    await lock.release();
  }
}

async function serve(at: {
  readonly place: StateDirectory;
  readonly lock: LateLock;
  readonly initial: AgentState;
  readonly persist: Persist;
  readonly log: Log;
  readonly tokenFiles: TokenFilesWithRuns;
  readonly storeQuestions: StoreQuestions;
  readonly openStore: StorePorts['openStore'];
  readonly adoptions: SystemAdoptions | undefined;
  readonly configured: () => readonly TokenFileConfig[];
  readonly searchedPlaces: () => Promise<SearchedPlaces>;
  readonly workloadApi: readonly WorkloadSocketConfig[];
  readonly services: SystemServices;
  readonly reload: Reload;
  readonly listen?: ListenAddress;
  readonly options: AgentOptions;
  readonly control: AgentControl;
}): Promise<void> {
  const { place, lock, persist, log, tokenFiles, services, reload, listen } = at;
  const { directory } = place;
  const stop =
    at.control.signal === undefined ? stopOnSignals() : { signal: at.control.signal, release: () => undefined };
  const clock = createSystemClock();
  const wakeups = at.control.wakeups === false ? undefined : createHubWakeups(clock);
  const transport = withJwtIfJoining(
    createTlsTransport({ clock, log, onWakeup: wakeups?.notify }),
    () => state,
    at.options,
  );
  const releaseHangUp = onHangUp(() => void reload().catch(() => undefined));
  let state: AgentState = { ...at.initial, leaseHolder: leaseHolderOf(readBootId() ?? at.initial.instance, directory) };
  // The new counter id tells the hub that some requests may not have been counted.
  const loseCounts = (error: unknown): undefined => {
    const code = isRollcallError(error) ? error.code : 'internal';
    log.warn('the agent cannot keep the request counts across a restart; check the disk', { code });
  };
  const keptCounters = await takeKeptCounters(place).catch(loseCounts);
  const listener = createHostListener(
    { clock, random: systemRandom, log, suspendedMs: () => clock.monotonic() - performance.now() },
    state,
    {
      version,
      ...(listen === undefined ? {} : { listen }),
      ...(keptCounters === undefined ? {} : { keptCounters }),
    },
  );
  const lease = watchLease(clock, log);
  const departure = new Departure(place, () => state, services, log);
  const leaveIfSet = async () =>
    at.options.leaveOnStop === true && at.control.isHandingOver?.() !== true
      ? departure.leaveAtStop(
          at.options.pool !== undefined,
          await listRunning(clock, await findWhatStops(), tokenFiles.states(), services),
        )
      : undefined;
  const ended = new AbortController();
  const ending = ended.signal;
  const holdIdentities = (): void => tokenFiles.holdIdentities(jwts.findIdentity);
  const jwts = createSystemJwts(
    { clock, log, state: () => state, tokenFiles: at.configured, onIssued: holdIdentities },
    ending,
  );
  const workloads = createWorkloadSockets(at.workloadApi, () => state, log, jwts.fetch);
  const checksJwts = () => at.workloadApi.length > 0 || at.configured().some((file) => file.allowedIdentities);
  // Heartbeats and check calls go on while a drain or restart ends, which can take minutes.
  addAbortListener(
    stop.signal,
    () =>
      void tokenFiles
        .finishReloads()
        .then(leaveIfSet)
        .then(() => ended.abort()),
  );
  const keeping = Promise.all([tokenFiles.run(ending), services.run(ending), at.adoptions?.run(ending)]);
  const syncClock = createClockSync({ clock, log, processes: systemProcesses }, at.options.clockSyncCommand, ending);
  const inventory = createInventory(clock, () => state, ending);
  reportOwnPod(inventory, process.env);
  const inner = new InnerTokens({ clock, log, directory, configured: at.configured }, () => state.durable.assignments);
  const scans = createScans({ clock, log, search: inner.inSearch(searchInProcess), places: at.searchedPlaces }, ending);
  const issuedAssignments = () =>
    (state.issued ?? state.durable.issued ?? [])
      .filter((secret) => at.configured().some((file) => file.secret === secret))
      .flatMap((secret) => state.durable.assignments.get(secret) ?? []);
  const logins = createLoginTests(
    { clock, log, random: systemRandom, tryLogin: tryLoginInProcess, assignments: issuedAssignments },
    ending,
  );
  const issuers =
    at.options.issuers &&
    (await import('./adapters/issuers/system-issuers.ts')).startIssuers(
      { clock, log, place, takeLock: lock.take },
      at.options.issuers,
      ending,
    );
  const local: StatusAgent = {
    describe: () => {
      const around = {
        tokenFiles: tokenFiles.states(),
        problems: [...workloads.problems(), ...jwts.problems(), ...daemons.problems()],
      };
      const now = new Date(clock.now()).toISOString();
      const status = { ...describeAgent(state, listener.status(), around), lease: lease.read(), now };
      const whole = withServices(withTokenFiles(status, around.tokenFiles, state), inner.inStatus(services.status()));
      return withOldFields.agentStatus(withAttributedProblems(whole));
    },
    reload,
    leave: departure.leave,
    handle: listener.handle,
    lease,
    probe: async (service) => {
      // The operator has probably just repaired a program, and should not wait for the backoff.
      tokenFiles.retryReloads();
      if (service !== undefined) return { address: null, probes: [], services: [...(await services.probe(service))] };
      return probeAll(listener, services).then(withOldFields.probe);
    },
    setInventory: inventory.set,
    diagnose: async () => {
      const { checkPlatforms } = await import('./doctor/check-platforms.ts');
      const configured = { tokenFiles: at.configured(), openStore: at.openStore, issuers };
      return { platforms: await checkPlatforms(clock, configured, ending) };
    },
  };
  const { daemonApi = [] } = at.options;
  const daemons = keepSockets(
    daemonApi,
    (config) => serveDaemon(config, local, { clock, log }),
    'service_socket_failed',
    log,
  );
  try {
    const socket = await serveWhenWritable(async () => {
      await lock.take();
      return serveStatus(directory, local, { clock, log });
    }, log);
    state = { ...state, checksDisk: true, ...(socket.problem === undefined ? {} : { diskProblem: socket.problem }) };
    log.info('agent started', { host: state.durable.host, startup: state.startup, directory });
    notifyReady(log);
    try {
      const ports = {
        clock,
        random: systemRandom,
        transport,
        wakeups,
        log,
        persist,
        reports: joinReports(
          listener.reports,
          inner.inReports(services.reports),
          tokenFiles.reports,
          at.storeQuestions.reports,
          at.adoptions?.reports ?? plainReport(),
          inventory.reports,
          plainReport(() => (checksJwts() ? { revocations: 0 } : {})),
          issuers?.reports ?? plainReport(),
          scans.reports,
          logins.reports,
          watchServedCertificates({
            clock,
            state: () => state,
            tokenFiles: at.configured,
            sockets: at.workloadApi,
            read: (probe) => readServedCertificate(probe, ending),
          }),
          createPodReports(
            clock,
            () => ({ ...at.options, tokenFiles: at.configured() }),
            () => state,
            ending,
          ),
          plainReport(at.control.report),
        ),
        tokenFiles: () => at.adoptions?.withGaps(tokenFiles.states()) ?? tokenFiles.states(),
        scan: scans.report,
        hasLostState: watchStateFiles(directory),
        makeCertificateRequest,
      };
      await departure.run(ports, state, {
        signal: ending,
        onState: (next) => {
          state = next;
          at.control.onState?.(next);
          socket.retry();
          lease.update(next);
          void syncClock(next.clock);
          listener.update(next);
          at.adoptions?.update(next);
          // Update services before token files, because a program may report a version as soon as it can read it.
          services.update(next);
          tokenFiles.hold(assignmentsInUse(next));
          tokenFiles.holdVariables(next.variables);
          if (isStateConfirmed(next)) tokenFiles.confirm();
          at.storeQuestions.update(next);
          jwts.update();
          holdIdentities();
          workloads.update();
          daemons.update();
          issuers?.update(next);
          logins.update(next.lastAnswer?.testLogins);
          scans.hold(next.lastAnswer?.scan, next.durable.assignments);
          // A delivery in the same response must reach the token file first, or the program would restart twice.
          if (next.doing.kind !== 'persisting')
            tokenFiles.mayRestart(next.restart ?? [], next.urgentRestart, next.turns);
        },
      });
    } finally {
      await socket.close();
    }
    const counters = await listener.close();
    if (counters !== undefined) {
      const save = async () => {
        await lock.take();
        await keepCounters(place, counters);
      };
      await save().catch(loseCounts);
    }
    log.info('agent stopped', { host: state.durable.host });
  } finally {
    ended.abort();
    lease.close();
    await keeping;
    await issuers?.stopped;
    await workloads.close();
    await daemons.close();
    await listener.close();
    stop.release();
    releaseHangUp();
    transport.close();
  }
}

function withJwtIfJoining(transport: TlsTransport, state: () => AgentState, options: AgentOptions): TlsTransport {
  if (options.pool === undefined) return transport;
  const joining = withJwt(transport, options.pool, async (signal) => {
    const { jwtAudience = defaultAudience(state().durable.trustDomain) } = options;
    const { readJwt } = await import('./adapters/hub/read-jwt.ts');
    return readJwt(options, jwtAudience, signal);
  });
  return {
    ...transport,
    request: (...args) => (isJoiningByJwt(state().durable) ? joining : transport).request(...args),
  };
}
