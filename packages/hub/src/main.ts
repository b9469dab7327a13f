/**
 * The entry points of the hub, the Rollcall server, which the `rollcall` command calls to initialize, inspect and run
 * it. This file connects the hub's logic to the real clock, randomness, files, database and network.
 *
 * `startHub` reads the key-encryption key, opens and migrates the database, assembles the hub, starts the background
 * jobs, and opens the listeners. `runHub` also handles signals, and restarts the hub after a database failover.
 */

import { resolve } from 'node:path';
import { RollcallError } from '@rollcall/core/errors';
import { setLoginScope } from '@rollcall/platforms/internal/login-scope';
import {
  type DashboardConfig,
  type Examination,
  parseListenAddress,
  version,
  type WebhookConfig,
} from '@rollcall/protocol';
import { createSystemClock } from '@rollcall/protocol/adapters/clock';
import { freeBytes, readFileInfo } from '@rollcall/protocol/adapters/file-info';
import { createLog, logProxyFallbacks } from '@rollcall/protocol/adapters/log';
import { generateP256KeyPair, systemRandom } from '@rollcall/protocol/adapters/random';
import { assertSafeForRoot } from '@rollcall/protocol/adapters/safe-paths';
import { notifyReady } from '@rollcall/protocol/adapters/systemd';
import type { FastifyInstance } from 'fastify';
import { awaitFile } from './adapters/await-file.ts';
import { createChallengeThread } from './adapters/challenge-thread.ts';
import { yieldAfterPages } from './adapters/event-loop.ts';
import { createTrustStorage, exists, type TrustStorage } from './adapters/files.ts';
import { type HubPaths, hubPaths } from './adapters/hub-paths.ts';
import { type KeyFile, readKeyFile } from './adapters/key-source.ts';
import { openKmsKey } from './adapters/kms/open-kms-key.ts';
import { openOwnCluster } from './adapters/own-cluster.ts';
import {
  assertDataDirectoryOwner,
  hubUserId,
  readOpenFilesLimit,
  replicaNameOf,
  tuneHeap,
} from './adapters/process.ts';
import { assertUsable, openWebhook } from './adapters/send-webhook.ts';
import { guardTrustStorage } from './continuity/trust-record/guarded-storage.ts';
import { asDatabaseError } from './database/failures.ts';
import { assertKek, readMeta } from './database/meta.ts';
import { type DatabaseOptions, openDatabase } from './database/open-database.ts';
import { createVault } from './database/vault.ts';
import { setCertificate } from './http/server-options.ts';
import type { Hub } from './hub.ts';
import { type RootSource, type SignedAuthority, signOffline } from './keys/authority/sign-offline.ts';
import type { ServerCertificate } from './keys/certificates/server-certificate.ts';
import { keepHubRootFile } from './keys/hub-keys/hub-root-file.ts';
import { createKmsSigners } from './keys/kms/kms-signers.ts';
import { observeHub } from './monitoring/health/doctor.ts';
import { evaluateHub } from './monitoring/health/evaluate-hub.ts';
import { createHubStatus, type HubInfo } from './monitoring/health/hub-status.ts';
import { createSelfChecks } from './monitoring/health/self-checks.ts';
import { createMetrics, createMetricsListener } from './monitoring/metrics/create-metrics.ts';
import { backUpAndMigrate } from './operations/back-up/back-up.ts';
import { type Checkpoints, keepCheckpoint } from './operations/back-up/checkpoint.ts';
import { assertSqliteExists } from './operations/back-up/migrate-database.ts';
import type { ChartJob } from './operations/chart/follow-chart.ts';
import { createAskVerifier } from './secrets/probes/ask-verifiers.ts';
import { createHostClient } from './secrets/probes/host-client.ts';
import type { AskVerifier } from './secrets/probes/probes.ts';
import { assembleHub } from './server/assemble-hub.ts';
import { createDashboardListener } from './server/dashboard-listener.ts';
import { createFleetListener } from './server/fleet-listener.ts';
import { type InitOptions, type InitResult, initHub as initHubWith } from './server/init-hub.ts';
import { loadDashboard, reloadDashboardTls } from './server/load-dashboard.ts';
import { defaultMetricsAddress, open, openOperatorSocket } from './server/open-listener.ts';
import { createOperatorSocket, createOperatorTcp } from './server/operator-listener.ts';
import { createOptionalParts, isUnused, type OptionalParts } from './server/optional-parts.ts';
import { type OutboundJobs, runOutboundJobs } from './server/outbound-jobs.ts';
import { createReload, DEFAULT_LOG_LEVEL, type LiveOptions } from './server/reload.ts';
import { type Jobs, runJobs } from './server/run-jobs.ts';
import { acceptTunnels, createTunnelListener } from './server/tunnels.ts';

/** The settings with which a hub starts. */
export interface RunOptions extends DatabaseOptions, DashboardConfig, WebhookConfig, LiveOptions {
  readonly dir: string;
  readonly kekFile?: string | undefined;
  /** The path of the trust record. By default, it is in the data directory. */
  readonly trustRecord?: string | undefined;
  /** Replaces the address from `hub init`. A wildcard such as 0.0.0.0 only changes where the hub listens. */
  readonly listen?: string | undefined;
  /** The `HOST:PORT` of the metrics listener. By default, it listens on loopback. */
  readonly metrics?: string | undefined;
  /** `HOST:PORT` for operators with tokens. By default, operators can only use the socket. */
  readonly operators?: string | undefined;
  /** `HOST:PORT` for plain HTTP from a load balancer that terminates TLS. */
  readonly tunnelListen?: string | undefined;
  readonly trustedProxies?: readonly string[] | undefined;
  /** The path of the file in which the Helm chart describes the installation. Only the chart sets it. */
  readonly chartFile?: string | undefined;
  /** Rereads the configuration on SIGHUP. If omitted, SIGHUP reloads only the dashboard's certificate. */
  readonly reload?: (() => Promise<RunOptions>) | undefined;
}

/** The umask for all files that the process creates, such as the database and the operator socket. */
const OWNER_ONLY = 0o177;

/**
 * Creates the keys and the database of a new hub (`rollcall hub init`). First checks the owner of the data directory,
 * and sets the process's umask.
 */
export async function initHub(options: InitOptions): Promise<InitResult> {
  await assertSafeForRoot(options.dir);
  assertDataDirectoryOwner(options.dir, hubUserId(readFileInfo(options.dir)));
  process.umask(OWNER_ONLY);
  setLoginScope({ directory: options.dir });
  return initHubWith(options, {
    clock: createSystemClock(),
    random: systemRandom,
    generateKeyPair: generateP256KeyPair,
  }).catch((error: unknown) => {
    throw asDatabaseError(error, options.database ?? hubPaths(options.dir).database);
  });
}

/** Signs a hub's request for a new intermediate CA with the offline CA root. It needs no running hub. */
export function signAuthority(request: string, source: RootSource): SignedAuthority {
  const nowMs = createSystemClock().now();
  return signOffline(request, source, { nowMs, random: systemRandom, generateKeyPair: generateP256KeyPair });
}

/** Inspects a running or stopped hub for `rollcall doctor`, and returns the findings. Changes nothing. */
export async function examineHub(
  options: DatabaseOptions & {
    readonly dir: string;
    readonly kekFile?: string | undefined;
  },
): Promise<Examination> {
  const dir = resolve(options.dir);
  setLoginScope({ directory: dir });
  const facts = await observeHub(dir, hubPaths(dir, options.kekFile), options, createSystemClock().now());
  const decided = facts.stored.state === 'read' ? (facts.stored.contents?.decidedAuthMethods ?? []) : [];
  return {
    part: 'hub',
    place: dir,
    isRunning: facts.running !== null,
    findings: evaluateHub(facts),
    ...(facts.platforms?.length ? { platforms: facts.platforms } : {}),
    ...(decided.length === 0 ? {} : { decidedAuthMethods: decided }),
  };
}

/**
 * Runs the hub until SIGTERM or SIGINT, and resolves after a clean shutdown. SIGHUP reloads the configuration. After a
 * database failover, it starts a new hub in the same process. Rejects if a start fails.
 */
export async function runHub(options: RunOptions): Promise<void> {
  const signal = new Promise<'signal'>((resolve) => {
    process.once('SIGTERM', () => resolve('signal'));
    process.once('SIGINT', () => resolve('signal'));
  });
  const starting = startHub(options);
  // A SIGHUP during the start takes effect afterward.
  process.on('SIGHUP', () => void starting.then(() => running.reload()).catch(() => undefined));
  let running = await starting;
  notifyReady(createLog(options.logLevel ?? DEFAULT_LOG_LEVEL));
  while ((await Promise.race([signal, running.failedOver])) !== 'signal') {
    // The old hub answers from its cache until the new one is ready. Its final writes fail.
    const { stop, writers } = running;
    let stopped: Promise<void> | undefined;
    const stopOld = () => (stopped ??= stop().catch(() => undefined));
    try {
      running = await startHub(options, { writers, stop: stopOld });
    } finally {
      await stopOld();
    }
    if (options.reload !== undefined) await running.reload();
  }
  await running.stop();
}

export interface RunningHub {
  readonly fleetAddress: string;
  readonly metricsAddress: string;
  readonly operatorsAddress?: string;
  readonly dashboardUrl?: string;
  readonly operatorSocket: string;
  /** Resolves when another database server has taken over. The caller must then restart the hub. */
  readonly failedOver: Promise<void>;
  /**
   * The state to pass to the hub that starts after a failover. The file writers are reused because their writes may
   * have failed or may still hang, and the key file because its KMS may be unavailable.
   */
  readonly writers: {
    readonly trustStorage: TrustStorage;
    readonly checkpoints: Checkpoints;
    readonly keyFile?: KeyFile;
  };
  /** Reloads the configuration, as on SIGHUP. An invalid configuration is logged and ignored. */
  reload(): Promise<void>;
  /** Closes the listeners, stops the jobs and closes the database. */
  stop(): Promise<void>;
}

/**
 * Starts a hub, and resolves once it is listening. If the start fails after the database was opened, it stops the jobs
 * and closes the database before it rejects. After a database failover, `previous` is the old hub, which keeps serving
 * until the new one is assembled, and is then stopped.
 */
export async function startHub(
  options: RunOptions,
  previous?: Pick<RunningHub, 'writers' | 'stop'>,
): Promise<RunningHub> {
  process.umask(OWNER_ONLY);
  tuneHeap();
  const paths = hubPaths(options.dir, options.kekFile, options.trustRecord);
  const log = createLog(options.logLevel ?? DEFAULT_LOG_LEVEL);
  logProxyFallbacks(log);
  setLoginScope({ isCommand: false, directory: paths.dir, log });
  const clock = createSystemClock();
  await assertSafeForRoot(paths.dir);
  assertDataDirectoryOwner(paths.dir);
  if (options.database === undefined) assertSqliteExists(paths);
  else if (!exists(paths.dir)) throw new RollcallError('hub_missing', { dir: paths.dir });
  const webhook = openWebhook(options);
  const { chartFile } = options;
  // Ignore a failure here, because `startChart` reports it.
  const cluster = chartFile === undefined ? undefined : await openOwnCluster(chartFile).catch(() => undefined);
  // `hub prepare` may have created the Secret a moment ago.
  if (cluster?.chart.createsKek && previous === undefined) await awaitFile(paths.kek);
  // A database failover must also succeed during an outage of the KMS.
  const keyFile = previous?.writers.keyFile ?? (await readKeyFile(paths.kek));
  const vault = createVault(keyFile.kek, systemRandom);
  let onFailover = () => {};
  const failedOver = new Promise<void>((resolve) => {
    onFailover = resolve;
  });
  void failedOver.then(() =>
    log.warn('the hub is restarting because of a database failover; check `rollcall hub status` afterward'),
  );
  const guards = { onFailover, kekFingerprint: vault.fingerprint };
  const { db: opened, isCorrupt, close } = await openDatabase(paths.database, { ...options, ...guards, create: false });
  const db = opened.withPlugin(yieldAfterPages);
  let jobs: Jobs | undefined;
  let outbound: OutboundJobs | undefined;
  let checkpoints: Checkpoints | undefined;
  // Set once the hub listens, because it also probes its own listener.
  let ask: AskVerifier | undefined;
  const failWithDatabaseError = (error: unknown): never => {
    throw asDatabaseError(error, options.database ?? paths.database);
  };
  // The last write of liveness may fail, for example on a full disk. The database must be closed anyway.
  const stopJobsAndClose = async () => {
    try {
      await outbound?.stop();
      await jobs?.stop();
    } finally {
      // After a failover, the next hub must not wait for a checkpoint on a volume that hangs.
      await Promise.race([checkpoints?.stop(), failedOver]);
      await close();
    }
  };
  try {
    await assertKek(db, vault);
    const storage = { ...options, paths, vault, keyFile, clock, random: systemRandom };
    await backUpAndMigrate(storage, db, log);
    const named = { ...options, replicaName: replicaNameOf(options), isExclusive: options.database === undefined };
    const trustStorage =
      previous?.writers.trustStorage ?? guardTrustStorage(createTrustStorage(paths.trustRecord), clock);
    const { hub, certificate } = await assembleHub(db, named, {
      vault,
      clock,
      random: systemRandom,
      generateKeyPair: generateP256KeyPair,
      log,
      trustStorage,
      kms: createKmsSigners(openKmsKey, { clock, log }),
      ...createChallengeThread(systemRandom, log),
      nudgeRotation: () => jobs?.nudge(),
      openFiles: readOpenFilesLimit(),
      ask: {
        replica: async (token, as, host) => requireAskVerifier(ask).replica(token, as, host),
        host: async (target, token) => requireAskVerifier(ask).host(target, token),
        url: async (target, token) => requireAskVerifier(ask).url(target, token),
      },
    });
    hub.wrappedKek = keyFile.wrapped;
    // A hub without hosts or pools refuses to start if an optional component fails. A hub that is in use, or that
    // restarts after a failover, starts without that component.
    const isStrict = previous === undefined && (await isUnused(hub));
    if (isStrict) assertUsable(webhook);
    const optional = createOptionalParts(hub, isStrict);
    const chart = chartFile === undefined ? undefined : await startChart(hub, optional, chartFile, paths);
    await previous?.stop();
    jobs = runJobs(hub, clock, certificate, () => ask !== undefined);
    outbound = runOutboundJobs(hub, keyFile.wrapped, webhook, { startup: optional, ...(chart && { chart }) });
    await keepHubRootFile(hub, paths.hubRoot);
    checkpoints = keepCheckpoint(hub, storage, previous?.writers.checkpoints);
    const listeners = await listen(hub, jobs, certificate, {
      options,
      operatorSocket: paths.operatorSocket,
      checkpoints,
      isCorrupt,
      outbound,
      optional,
      chart,
    });
    ask = createAskVerifier(hub, createHostClient(hub, clock), listeners.addresses.fleetAddress);
    log.info('the hub is listening', { ...listeners.addresses });
    const reload = createReload(options, hub.settings, log);
    return {
      ...listeners.addresses,
      failedOver,
      writers: { trustStorage, checkpoints, keyFile },
      reload: () => reload().then(listeners.reload),
      stop: async () => {
        try {
          await listeners.close();
        } finally {
          await stopJobsAndClose().catch(failWithDatabaseError);
        }
        log.info('the hub has stopped');
      },
    };
  } catch (error) {
    // Otherwise, the jobs and the open database would keep the process running.
    await stopJobsAndClose();
    return failWithDatabaseError(error);
  }
}

/** Returns the job that applies the Helm chart's values. The job is idle until the hub can read the chart's file. */
async function startChart(hub: Hub, optional: OptionalParts, file: string, paths: HubPaths): Promise<ChartJob> {
  const { followChart } = await import('./operations/chart/follow-chart.ts');
  let job: ChartJob | undefined;
  await optional.start('chart_file', async () => {
    hub.cluster = await openOwnCluster(file);
    job = followChart(hub, hub.cluster, paths);
  });
  return {
    round: async () => job?.round() ?? hub.settings.heartbeatMs,
    checks: () => job?.checks() ?? [],
    reminders: () => job?.reminders() ?? [],
  };
}

/** Returns `ask`, or throws `hub_unreachable` if the hub is not listening yet. */
function requireAskVerifier(ask: AskVerifier | undefined): AskVerifier {
  if (ask === undefined) throw new RollcallError('hub_unreachable');
  return ask;
}

interface ListenParts {
  readonly options: RunOptions;
  readonly operatorSocket: string;
  readonly checkpoints: Checkpoints;
  readonly outbound: OutboundJobs;
  readonly optional: OptionalParts;
  readonly chart: ChartJob | undefined;
  readonly isCorrupt: (() => boolean) | undefined;
}

/** Creates and opens all configured listeners, and returns their addresses. Closes them all if it fails. */
async function listen(
  hub: Hub,
  jobs: Jobs,
  certificate: ServerCertificate,
  { options, operatorSocket, chart, optional, ...observed }: ListenParts,
) {
  const checks = createSelfChecks(hub, {
    areJobsAlive: jobs.areAlive,
    certificate,
    ...observed,
    disk: options.database === undefined ? { dir: options.dir, freeBytes: () => freeBytes(options.dir) } : undefined,
  });
  const fleetAt = parseListenAddress(options.listen ?? (await readMeta(hub.db, hub.vault, 'listen')));
  const metricsAt = parseListenAddress(options.metrics ?? defaultMetricsAddress(fleetAt));
  const { tls } = certificate;
  const fleet = createFleetListener(hub, tls, checks, version);
  const certificates = [
    {
      kind: 'hub' as const,
      // Read at each scrape, because the certificate is renewed.
      get endsAtMs() {
        return certificate.endsAtMs;
      },
    },
  ];
  const metrics = createMetricsListener(hub, createMetrics(hub, { version, checks, jobs, certificates }));
  const facts: HubInfo = { version, fleetAddress: '', metricsAddress: metricsAt.text };
  const status = createHubStatus(hub, checks, facts, chart);
  const operator = createOperatorSocket(hub, checks, status);
  const remote = options.operators === undefined ? undefined : createOperatorTcp(hub, tls, checks, status);
  let dashboard: FastifyInstance | undefined;
  for (const app of [fleet, remote]) if (app !== undefined) certificate.onRenewal((next) => setCertificate(app, next));
  const { tunnelListen, trustedProxies } = options;
  for (const app of [fleet, remote]) if (app !== undefined) acceptTunnels(app, trustedProxies);
  const tunnels = tunnelListen === undefined ? undefined : createTunnelListener(hub, fleet, trustedProxies);
  const close = async () => {
    await optional.stop();
    for (const app of [fleet, tunnels, metrics, operator, remote, dashboard]) await app?.close();
  };
  try {
    // The routes that return these addresses exist already, but the ports are known only now.
    facts.fleetAddress = await open(fleet, fleetAt);
    if (tunnels !== undefined)
      await optional.start('tunnel_listen', () => open(tunnels, parseListenAddress(tunnelListen ?? '')));
    await optional.start('metrics', async () => {
      facts.metricsAddress = await open(metrics, metricsAt);
    });
    if (options.dashboard !== undefined) {
      await optional.start('dashboard', async () => {
        // Without its certificate or client secret, no part of the dashboard is served.
        dashboard ??= createDashboardListener(hub, await loadDashboard(options, hub.log), checks, status);
        const address = await open(dashboard, parseListenAddress(options.dashboard ?? ''));
        facts.dashboardUrl = options.dashboardUrl ?? `http://${address}`;
        hub.dashboardUrl = facts.dashboardUrl;
      });
    }
    await openOperatorSocket(operator, operatorSocket);
    if (remote !== undefined) {
      await optional.start('operators', async () => {
        facts.operatorsAddress = await open(remote, parseListenAddress(options.operators ?? ''));
      });
    }
  } catch (error) {
    await close();
    throw error;
  }
  const { version: _version, ...addresses } = { ...facts, operatorSocket };
  return { addresses, close, reload: () => dashboard && reloadDashboardTls(dashboard, options, hub.log) };
}
