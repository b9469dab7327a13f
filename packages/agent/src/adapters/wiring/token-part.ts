/**
 * Assembles the part of the agent that applies the host's secrets:
 *
 * - Token files, managed files and secret stores, to which the agent writes the secrets.
 * - Units and wrapped programs, which it restarts so that they load a new version.
 * - Services, whose token checks it answers and which it probes.
 * - Scans, which search the host for copies of secrets.
 * - Issuers, which create and disable database logins and API keys, and the tests of those logins.
 *
 * `serve.ts` calls `openDependents` to create the components, and then `startTokenPart` to run them.
 */

import type { TokenFileConfig } from '@rollcall/protocol';
import { createSystemClock } from '@rollcall/protocol/adapters/clock';
import { systemRandom } from '@rollcall/protocol/adapters/random';
import { assignmentsInUse } from '../../deliveries/assignments-in-use.ts';
import { createLoginTests } from '../../logins/login-tests.ts';
import { findPause, readMarkers } from '../../pauses/pause-markers.ts';
import { joinReports, plainReport } from '../../reports/reports.ts';
import { type TokenFilesWithRuns, withRuns } from '../../run/watch-runs.ts';
import { createScans } from '../../scan/run-scans.ts';
import { createReload, type LiveOptions, type Reload } from '../../startup/reload.ts';
import type { AgentState } from '../../state/agent-state.ts';
import type { TokenFileState } from '../../state/token-file-state.ts';
import { createStoreQuestions } from '../../stores/ask-hub.ts';
import { createDestinations } from '../../stores/run-destinations.ts';
import { openOnce } from '../../stores/store-ports.ts';
import { isStateConfirmed } from '../../token-files/is-current.ts';
import { createAskedTurns } from '../../units/asked-turns.ts';
import { runUnits, type Units } from '../../units/run-units.ts';
import { EditWatch } from '../../units/watch-edits.ts';
import { withUnhonored } from '../../units/wrapped-units.ts';
import type { SystemAdoptions } from '../adoption/system-adoptions.ts';
import { createLazyIssuers, type LazyIssuers } from '../issuers/lazy-issuers.ts';
import { locateServer } from '../logins/locate-server.ts';
import { tryLoginInProcess } from '../logins/login-process.ts';
import { withFile } from '../managed-files/with-file.ts';
import { createSystemRuns, readAllClaims } from '../run/system-runs.ts';
import { InnerTokens } from '../scan/inner-tokens.ts';
import { createRepeatedSearch } from '../scan/repeated-search.ts';
import { searchedPlaces } from '../scan/searched-places.ts';
import { thisSystem } from '../scan/system.ts';
import { createPodReports } from '../services/pod-reports.ts';
import { createSystemServices, type SystemServices } from '../services/system-services.ts';
import type { StatusAgent } from '../status/status-socket.ts';
import { enableCompilers } from '../system/save-memory.ts';
import { systemAccounts } from '../system/system-accounts.ts';
import { systemProcesses } from '../system/system-processes.ts';
import { openSystemStore } from '../token-files/system-stores.ts';
import { systemTokenFileStorage } from '../token-files/token-file-storage.ts';
import { createFileWatches } from '../token-files/watch-file.ts';
import { systemEdits } from '../units/edit-ports.ts';
import { systemFronts } from '../units/front-ports.ts';
import { listWrappedUnits } from '../units/list-unhonored.ts';
import { runAsUnit } from '../units/run-side-unit.ts';
import { systemd } from '../units/systemd.ts';
import { userUnits } from '../units/user-manager.ts';
import type { Context, Part } from './context.ts';
import { createSupervisors } from './supervisors.ts';

/** The components that depend on secrets. They follow the configuration through reloads. */
export interface Dependents {
  /** Returns the current token files: those in the configuration, and one for each adopted Kubernetes Secret. */
  readonly configured: () => readonly TokenFileConfig[];
  /** Returns the current values of the options that a reload can change. */
  readonly live: () => LiveOptions;
  readonly reload: Reload;
  readonly tokenFiles: TokenFilesWithRuns;
  readonly units: Units;
  readonly services: SystemServices;
  /** The Kubernetes Secrets that the hub takes over. `undefined` unless `adopt_namespaces` is set. */
  readonly adoptions: SystemAdoptions | undefined;
  /** The requests that secret stores send to the hub in heartbeats. */
  readonly storeQuestions: ReturnType<typeof createStoreQuestions>;
  readonly openStore: ReturnType<typeof openOnce>;
  readonly issuers: LazyIssuers;
}

/** Creates the components from the agent's configuration and state, without starting them. */
export async function openDependents({ options, place, lock, log, state, ending }: Context): Promise<Dependents> {
  const initial = state();
  const { host, hubRoot, assignments } = initial.durable;
  const storeQuestions = createStoreQuestions();
  let markers = await readMarkers(place.files, place.directory);
  const storePorts = {
    clock: createSystemClock(),
    random: systemRandom,
    log,
    files: systemTokenFileStorage,
    accounts: systemAccounts,
    enableCompilers,
    processes: { ...systemProcesses, runAsUnit, userUnits },
    directory: place.directory,
    host,
    hubRoot,
    takeLock: lock.take,
    openStore: openSystemStore,
    askHub: storeQuestions.ask,
    pausedAs: (path: string) => findPause(markers, place.directory, path),
  };
  let live: LiveOptions = options;
  const adoptionPorts = {
    ...storePorts,
    configured: () => live.tokenFiles ?? [],
    states: (): readonly TokenFileState[] => tokenFiles.states(),
    onChange: () => applyLive(live),
  };
  const adoptions: SystemAdoptions | undefined =
    options.adoptNamespaces &&
    (await (
      await import('../adoption/system-adoptions.ts')
    ).createSystemAdoptions(adoptionPorts, options.adoptNamespaces));
  const listTokenFiles = (): readonly TokenFileConfig[] => [
    ...(live.tokenFiles ?? []),
    ...(adoptions?.tokenFiles() ?? []),
  ];
  let configured = listTokenFiles();
  const openStore = openOnce((adoptions ?? storePorts).openStore);
  const claimsOf = (secret: string) => readAllClaims(configured.filter((file) => file.secret === secret));
  const needsOfUnits = (file: TokenFileConfig) => units.needsOf(file);
  const watchFile = createFileWatches(storePorts.clock, ending);
  const managedPorts = { withFile, watchFile, claimsOf, needsOfUnits };
  const destinations = createDestinations({ ...storePorts, ...managedPorts, openStore }, configured, assignments);
  const edits = new EditWatch({ ...storePorts, systemd, edits: systemEdits });
  const units: Units = runUnits(
    {
      ...storePorts,
      systemd,
      fronts: systemFronts,
      supervisorOf: createSupervisors(storePorts.clock),
      checksOf: (unit) => services.healthChecksOf(unit),
    },
    destinations,
    assignments,
    edits,
  );
  units.configure(live.units ?? []);
  const runPorts = { ...createSystemRuns(() => live.scanProcesses), watchFile, clock: createSystemClock() };
  const runs = withRuns(runPorts, units.files, configured, assignments);
  const explain = withUnhonored(listWrappedUnits);
  const tokenFiles: TokenFilesWithRuns = {
    ...runs,
    states: (name) => (name === undefined ? explain(runs.states()) : runs.states(name)),
  };
  const services: SystemServices = await createSystemServices(
    { log, place, lock, tokenFiles: tokenFiles.states, pausedAs: storePorts.pausedAs },
    configured,
    initial,
    live.checks,
  );
  const applyLive = (next: LiveOptions): void => {
    live = next;
    log.setLevel(next.logLevel ?? 'info');
    configured = listTokenFiles();
    // Configure the units first. Otherwise a new file could be changed before its unit is known and can delay the
    // write.
    units.configure(next.units ?? []);
    tokenFiles.configure(configured);
    services.configure(configured, next.checks);
  };
  const issuers = createLazyIssuers(() => live.issuers);
  const applyReloaded = async (next: LiveOptions): Promise<void> => {
    markers = await readMarkers(place.files, place.directory);
    applyLive(next);
    await issuers.configure();
    await tokenFiles.finishRemoved();
  };
  const reload = createReload(options, applyReloaded, log);
  return {
    configured: () => configured,
    live: () => live,
    reload,
    tokenFiles,
    units,
    services,
    adoptions,
    storeQuestions,
    openStore,
    issuers,
  };
}

/** The running components, with the handlers that the agent's control socket needs from them. */
export interface TokenPart extends Part, Required<Pick<StatusAgent, 'diagnose' | 'search' | 'askTurn'>> {
  /** Returns the scan result to report to the hub. */
  readonly scan: ReturnType<typeof createScans>['report'];
  readonly serviceStatus: SystemServices['status'];
}

/**
 * Starts the components, which run until `context.ending` aborts. Pass each new state of the agent to the result's
 * `update`. Its `close` only waits for the components to stop.
 */
export async function startTokenPart(context: Context, dependents: Dependents): Promise<TokenPart> {
  const { options, place, lock, clock, log, state, ending } = context;
  const { configured, tokenFiles, units, services, adoptions, storeQuestions, openStore, issuers } = dependents;
  const { directory } = place;
  const running = Promise.all([tokenFiles.run(ending), services.run(ending), adoptions?.run(ending)]);
  const innerTokens = new InnerTokens({ clock, log, directory, configured }, () => state().durable.assignments);
  const places = () => searchedPlaces(directory, { ...dependents.live(), tokenFiles: configured() });
  const search = innerTokens.inSearch(createRepeatedSearch(directory, ending));
  const scans = createScans({ clock, log, search, places }, ending);
  const hasSystemd = thisSystem.hasSystemd();
  const assignments = () =>
    (state().issued ?? state().durable.issued ?? [])
      .filter((secret) => configured().some((file) => file.secret === secret))
      .flatMap((secret) => state().durable.assignments.get(secret) ?? []);
  const locate = (secret: string, name: string) => locateServer(dependents.live().issuers, secret, name);
  const logins = createLoginTests(
    { clock, log, random: systemRandom, tryLogin: tryLoginInProcess, locate, assignments },
    ending,
  );
  const restartSlots = createAskedTurns({ clock, systemd, state }, ending);
  await issuers.start({ clock, log, place, takeLock: lock.take }, ending);
  return {
    scan: scans.report,
    search: () => scans.now(state().durable.assignments),
    askTurn: restartSlots.ask,
    serviceStatus: () => innerTokens.inStatus(services.status()),
    reports: joinReports(
      innerTokens.inReports(services.reports),
      tokenFiles.reports,
      restartSlots.reports,
      storeQuestions.reports,
      adoptions?.reports ?? plainReport(),
      issuers.reports,
      scans.reports,
      plainReport(() => (hasSystemd && dependents.live().scanProcesses !== 'none' ? { seesUnits: true } : {})),
      plainReport(() => {
        const connectedUnits = dependents.live().units?.length;
        return connectedUnits ? { connectedUnits } : {};
      }),
      logins.reports,
      createPodReports(clock, () => ({ ...options, tokenFiles: configured() }), state, ending),
    ),
    update(next: AgentState) {
      adoptions?.update(next);
      // Update services before token files, because a program may report a version as soon as it can read it.
      services.update(next);
      tokenFiles.hold(assignmentsInUse(next));
      tokenFiles.holdVariables(next.variables);
      tokenFiles.mayReencrypt(next.reencrypt);
      units.mayReencrypt(next.reencrypt);
      if (isStateConfirmed(next)) tokenFiles.confirm();
      storeQuestions.update(next);
      issuers.running()?.update(next);
      logins.update(next.lastAnswer?.testLogins);
      scans.hold(next.lastAnswer?.scan, next.durable.assignments, next.lastAnswer?.leaked);
      // Allow no restart while the hub's response is still being stored. A new version in that response must reach the
      // token file first, or the program would restart twice.
      if (next.doing.kind === 'persisting') return;
      units.followCutovers(next.lastAnswer);
      tokenFiles.mayRestart(next.restart ?? [], next.urgentRestart, next.turns);
    },
    async diagnose() {
      const { checkPlatforms } = await import('../../doctor/check-platforms.ts');
      return {
        platforms: await checkPlatforms(
          clock,
          { tokenFiles: configured(), openStore, issuers: issuers.running() },
          ending,
        ),
      };
    },
    async close() {
      await running;
      await issuers.running()?.stopped;
    },
  };
}
