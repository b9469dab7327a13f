/**
 * Monitors all services of this host, and reports them to the hub in heartbeats. A service is a program that checks a
 * shared token. The agent probes which versions it accepts, and counts the callers of each version.
 *
 * `run` makes about one pass per second. A pass applies configuration changes, steps each service, and stores the
 * counts if a write is due. Counts are stored together with the position in the access log, and reported only after
 * that. So after a crash, no line of the log is lost or counted twice.
 */

import { type ErrorCode, errorTable, isRollcallError } from '@rollcall/core/errors';
import * as decode from '@rollcall/core/internal/decode';
import type { JsonObject, JsonValue } from '@rollcall/core/json';
import { limits } from '@rollcall/core/limits';
import type { Assignment } from '@rollcall/core/seal';
import type {
  AgentProbeAnswer,
  AgentStatusAnswer,
  CoverageGap,
  ServiceStatus,
  TokenFileConfig,
  TokenReport,
} from '@rollcall/protocol';
import type { CheckConfig } from '@rollcall/protocol/internal/checks';
import type { UnitConfig } from '@rollcall/protocol/internal/units';
import type { CheckPorts, HealthCheck } from '../checks/check-ports.ts';
import { describeServer } from '../checks/checked-server.ts';
import { memoize } from '../reports/memoize.ts';
import type { ReportsPort } from '../reports/reports.ts';
import { createWakeup } from '../reports/reports.ts';
import { causeOf } from '../state/files-on-disk.ts';
import { CHECK_URL, createCheckService } from './check-service.ts';
import { createProxyService } from './proxy-service.ts';
import { createService, type ProbedService, type Service } from './service.ts';
import type { ServicePorts, ServiceTokenFile } from './service-ports.ts';

type ServiceSettings = Service['config'];

export const ACCESS_LOG_CHECK_MS = 1_000;

interface ServicesPorts extends ServicePorts {
  /** Makes the counts durable. */
  readonly store: (services: JsonObject) => Promise<void>;
}

export interface Services {
  /** Sets the host's assignments. Every accepted version must already be on disk. */
  readonly hold: (assignments: ReadonlyMap<string, Assignment>) => void;
  /** Sets the names of the token files and checks whose programs may still accept a version past its deadline. */
  readonly setUrgent?: (names: readonly string[]) => void;
  /**
   * Sets the services to monitor: token files that have a `service`, and check commands. The next pass applies this.
   */
  readonly configure: (tokenFiles: readonly TokenFileConfig[], checks?: readonly CheckConfig[]) => void;
  /** Supplies the `services` field of heartbeats. */
  readonly reports: ReportsPort;
  /** Returns the status of each configured service. */
  readonly status: () => readonly ServiceStatus[];
  /** Probes every service now, or only the named one. */
  readonly probe: (name?: string) => Promise<readonly ProbedService[]>;
  /** Returns the checks that belong to the health test of this unit. */
  readonly healthChecksOf: (unit: string) => readonly HealthCheck[];
  /** Makes the next report include every use so far. Otherwise it may be one heartbeat behind. */
  readonly flush?: () => Promise<void>;
  /** Runs until `signal` aborts, then stores the counts. */
  readonly run: (signal: AbortSignal) => Promise<void>;
}

/**
 * Creates the monitors for the token files in `configured` that have a `service`, and for `configuredChecks`. `kept` is
 * the state that the previous run stored. Throws `malformed_json` if its overall structure is invalid.
 */
export function createServices(
  ports: ServicesPorts,
  configured: readonly TokenFileConfig[],
  kept: JsonValue | undefined,
  configuredChecks: readonly CheckConfig[] = [],
): Services {
  const { clock, log } = ports;
  const wakeup = createWakeup();
  const before = readStored(kept);
  let assignments: ReadonlyMap<string, Assignment> = new Map();
  let wanted = servicesOf(configured, configuredChecks);
  /** The counts that are on disk. */
  let stored = new Map<Service, TokenReport>();
  /** The coverage gaps of the stored counts. A gap is reported until the counts that fill it are stored too. */
  let storedGaps = new Map<Service, readonly CoverageGap[]>();
  /**
   * Caller samples that the hub has received. A report that was built earlier still lists them, so they are removed.
   */
  const delivered = new WeakSet<TokenReport['samples'][number]>();
  /** The latest pass, while `run` is running. Passes never overlap. */
  let latestPass: Promise<void> | undefined;
  let storedText: string | undefined;
  /**
   * Whether the next pass may write changed counts. This limits writes to about one per heartbeat. Set by a delivered
   * heartbeat, by new assignments and by `flush`. Cleared by the next pass that writes the counts or finds them
   * unchanged, so a later change waits until the flag is set again. A failed write leaves it set.
   */
  let isWriteDue = true;
  let storeProblem: string | undefined;

  const start = (config: ServiceSettings, kept: JsonValue | undefined, isWhole: boolean): Service => {
    const options = { kept, isWhole, onReport: wakeup.notify };
    const service =
      'command' in config
        ? createCheckService({ ...ports, checks: ports.checks as CheckPorts }, config, options)
        : (config.run === 'proxy' ? createProxyService : createService)(ports, config, options);
    service.hold(assignments);
    return service;
  };
  // Create the services now, so that the first heartbeat includes them.
  let services: readonly Service[] = wanted.map((config) => {
    const kept = before.services.find((one) => isStateOf(one, config));
    return start(config, kept, before.isWhole);
  });

  /** Closes and creates services to match `wanted`. A service keeps its counts if its name and secret are unchanged. */
  const reconfigure = async (): Promise<void> => {
    if (services.length === wanted.length && wanted.every((config, at) => hasConfig(services[at], config))) return;
    const leaving = services.filter((service) => !wanted.some((config) => hasConfig(service, config)));
    await Promise.all(leaving.map((service) => service.close()));
    const kept = leaving.map((service) => service.encode());
    services = wanted.map(
      (config) =>
        services.find((service) => hasConfig(service, config)) ??
        start(
          config,
          kept.find((one) => isStateOf(one, config)),
          true,
        ),
    );
  };

  /**
   * Stores the counts if they have changed and a write is due, and then makes them available to heartbeats. `isWhole`
   * marks the final state at shutdown, which is written even if no write is due. After a failed write, heartbeats
   * contain no counts until storing works again.
   */
  const save = async (isWhole: boolean): Promise<void> => {
    const room = Math.max(1, Math.floor(limits.useSamplesPerHeartbeat / services.length));
    const encoded = { isWhole, services: services.map((service) => service.encode()) };
    const usage = new Map(
      services.flatMap((service) => {
        const report = service.usage(room);
        return report === undefined ? [] : [[service, report] as const];
      }),
    );
    const gaps = new Map(services.map((service) => [service, service.gaps()]));
    const text = JSON.stringify(encoded);
    if (text !== storedText) {
      if (!isWriteDue && !isWhole) return;
      try {
        await ports.store(encoded);
      } catch (error) {
        const cause = causeOf(error);
        if (cause !== storeProblem)
          log.error('the agent cannot store or report service usage; check the disk of the state directory', { cause });
        storeProblem = cause;
        return;
      }
    }
    storeProblem = undefined;
    storedText = text;
    isWriteDue = false;
    stored = usage;
    storedGaps = gaps;
    dropDelivered();
  };

  const dropDelivered = (): void => {
    for (const [service, usage] of stored) {
      const samples = usage.samples.filter((sample) => !delivered.has(sample));
      if (samples.length < usage.samples.length) stored.set(service, { ...usage, samples });
    }
  };

  const gapsOf = (service: Service): { gaps?: CoverageGap[] } => {
    const current = service.gaps();
    const hasEnded = (gap: CoverageGap) =>
      !current.some(({ code, version }) => code === gap.code && version === gap.version);
    const gaps = [...current, ...(storedGaps.get(service) ?? []).filter(hasEnded)];
    return gaps.length === 0 ? {} : { gaps: gaps.slice(0, limits.gapsPerSource) };
  };

  const pass = async (): Promise<void> => {
    await reconfigure();
    // Save before counting the first request, so that a crash cannot look like a clean shutdown.
    if (storedText === undefined && services.length > 0) await save(false);
    await Promise.all(services.map((service) => service.step()));
    if (services.length > 0) await save(false);
  };

  /** Queues a pass behind the current one. Never rejects. */
  const nextPass = (): Promise<void> => {
    // A bug here must not stop the heartbeats.
    latestPass = (latestPass?.then(pass) ?? pass()).catch((error: unknown) => {
      log.error('the agent could not check its services; report this as a bug if it repeats', {
        cause: causeOf(error),
      });
    });
    return latestPass;
  };

  return {
    hold(next) {
      if (next === assignments) return;
      assignments = next;
      for (const service of services) service.hold(next);
      isWriteDue = true;
    },
    setUrgent(names) {
      for (const service of services) service.setUrgent?.(names);
    },
    configure: (tokenFiles, checks = []) => {
      wanted = servicesOf(tokenFiles, checks);
    },
    reports: {
      take() {
        wakeup.wake();
        if (services.length === 0) return {};
        const usageOf = (service: Service) =>
          storeProblem === undefined && service.isReporting() ? (stored.get(service) ?? null) : null;
        return {
          services: services.map((service) => ({ ...service.report(), usage: usageOf(service), ...gapsOf(service) })),
        };
      },
      taken({ services: reports = [] }) {
        isWriteDue = true;
        for (const { name, usage } of reports) {
          if (usage === null) continue;
          services.find(({ config }) => config.name === name)?.reported(usage);
          for (const sample of usage.samples) delivered.add(sample);
        }
        dropDelivered();
      },
      news: wakeup.wait,
    },
    status: () =>
      wanted.map((config) => services.find((service) => hasConfig(service, config))?.status() ?? pendingStatus(config)),
    async probe(name) {
      // The configuration may have just changed.
      if (latestPass !== undefined) await nextPass();
      const chosen = services.filter(({ config }) => name === undefined || config.name === name);
      return Promise.all(chosen.map((service) => service.probe()));
    },
    healthChecksOf: (unit) => services.flatMap((service) => service.healthCheckOf?.(unit) ?? []),
    async flush() {
      if (latestPass === undefined) return;
      // Wait for the running pass first, because it would reset `isWriteDue` after storing older counts.
      latestPass = latestPass.then(() => {
        isWriteDue = true;
      });
      await nextPass();
    },
    async run(signal) {
      while (!signal.aborted) {
        const beganAtMs = clock.monotonic();
        await nextPass();
        // Wake up early for the first probe of a new revision, because a rotation phase waits for it. Repeated probes
        // get no extra pass, because each pass visits every service.
        const probesAtMs = services.flatMap((one) => one.probeAtMs?.() ?? []).filter((atMs) => atMs > beganAtMs);
        const untilProbeMs = Math.max(1, Math.ceil(Math.min(...probesAtMs) - clock.monotonic()));
        await clock.sleep(Math.min(ACCESS_LOG_CHECK_MS, untilProbeMs), signal);
      }
      const last = latestPass;
      latestPass = undefined;
      await last;
      await Promise.all(services.map((service) => service.close()));
      if (services.length > 0) await save(true);
    },
  };
}

const textOf = memoize((config: ServiceSettings) => JSON.stringify(config));

function hasConfig(service: Service | undefined, config: ServiceSettings): boolean {
  return service !== undefined && textOf(service.config) === textOf(config);
}

/** Returns the status of a service that was added or changed since the last pass, and so has no results yet. */
function pendingStatus(config: ServiceSettings): ServiceStatus {
  const { name, secret } = config;
  const url = 'command' in config ? CHECK_URL : config.service.probeUrl;
  return { name, secret, url, passed: null, reports: null, problem: null };
}

function servicesOf(
  tokenFiles: readonly TokenFileConfig[],
  checks: readonly CheckConfig[],
): readonly ServiceSettings[] {
  return [
    ...tokenFiles.filter((one): one is ServiceTokenFile => one.service !== undefined),
    ...checks.map((check) => describeServer(check, tokenFiles)),
  ];
}

type Stored = ReturnType<typeof storedServices>;
const storedServices = decode.object({ isWhole: decode.flag, services: decode.anyList(limits.tokenFilesPerHost) });

function readStored(kept: JsonValue | undefined): Stored {
  return kept === undefined ? { isWhole: false, services: [] } : storedServices(kept, 'services');
}

/** Whether the stored state `kept` belongs to the service with this name and secret. */
function isStateOf(kept: JsonValue, { name, secret }: ServiceSettings): boolean {
  const one = decode.anyObject(kept, 'service');
  return one['name'] === name && one['secret'] === secret;
}

/** Returns the agent's status with `services` added, and with their problems appended to its list of problems. */
export function withServices(status: AgentStatusAnswer, services: readonly ServiceStatus[]): AgentStatusAnswer {
  if (services.length === 0) return status;
  const known = new Set(status.problems.map(({ code }) => code));
  const codes = new Set(services.flatMap(({ problem }) => problem ?? []).filter((code) => !known.has(code)));
  const problems = [...codes].map((code) => ({ code, hint: errorTable[code as ErrorCode].hint }));
  return { ...status, problems: [...status.problems, ...problems], services: [...services] };
}

/**
 * Returns the statuses with `frontOf` set on each service that is the front of one of `units`. A front is Rollcall's
 * proxy on the port of a systemd unit.
 */
export function markFronts(services: readonly ServiceStatus[], units: readonly UnitConfig[] = []): ServiceStatus[] {
  return services.map((service) => {
    const unit = units.find(({ name, front }) => front !== undefined && name === service.name)?.unit;
    return unit === undefined || service.check !== undefined ? service : { ...service, frontOf: unit };
  });
}

/**
 * Probes all services and the agent's own HTTPS listener now, and returns the combined results. Throws
 * `listener_not_configured` if there is neither a service nor a listener, and passes on other errors of the listener.
 */
export async function probeAll(
  listener: { readonly probe: () => Promise<AgentProbeAnswer> },
  services: Pick<Services, 'probe'>,
): Promise<AgentProbeAnswer> {
  const found = await services.probe();
  const own = await listener.probe().catch((error: unknown) => {
    if (found.length === 0 || !isRollcallError(error, 'listener_not_configured')) throw error;
    return { address: null, probes: [] };
  });
  return found.length === 0 ? own : { ...own, services: [...found] };
}
