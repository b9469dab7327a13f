/** The programs in the hosts' reports, as instances of their services. */
import { findSlotRule } from '@rollcall/core/internal/cutover';
import type { Instance, ProgramSecret } from '@rollcall/core/internal/restarts';
import { isHostFresh } from '@rollcall/core/liveness';
import { GROWING_BATCH, isExcluded, isRunning, serviceId } from '@rollcall/core/rotation';
import type { AskedTurn } from '@rollcall/protocol/internal/units';
import { assignmentOf, hasToken } from '../../secrets/assignments/assignment-entries.ts';
import type { HostReport, HostReports, ReportedService } from '../../secrets/evidence/host-reports.ts';
import type { ProgramRecord, TokenFileReport } from '../../secrets/evidence/token-file-report.ts';
import type { LiveSecrets } from '../../secrets/versions/live-secrets.ts';
import { type HostEntry, lastSeenAt } from '../registry/host-entry.ts';

export interface HostInstance extends Instance {
  /** `SECRET SERVICE` for each of its secrets. Instances that share one of these share a budget. */
  readonly keys: readonly string[];
  readonly tokenFiles: readonly string[];
  readonly secrets: readonly ProgramSecret[];
  readonly batch: number;
  /** Its report is about the assignments that its host should have now. */
  readonly isReportCurrent: boolean;
  /** It is up with those assignments, and has passed its probe if it has one. */
  readonly isBack: boolean;
  readonly isInferred: boolean;
  /** Set while the cutover of one of its secrets replaces the restart budget. */
  readonly cutover?: ReturnType<typeof findSlotRule>;
}

export interface InstanceSources {
  readonly clock: { monotonic(): number; now(): number };
  readonly reports: Pick<HostReports, 'of'>;
  readonly secrets: Pick<LiveSecrets, 'rotation' | 'cutovers'>;
  readonly hasTurn: (host: string, program: string) => boolean;
  /** The hub started so recently that a restart from before may still be running. */
  readonly isHubNew: () => boolean;
}

type Part = { readonly file: TokenFileReport; readonly program: ProgramRecord };

/** The instances on a host that matter to the restart budget. */
export function listInstances(sources: InstanceSources, entry: HostEntry): HostInstance[] {
  if (entry.status === 'active') return listReported(sources, entry);
  if (entry.status !== 'suspended') return [];
  // A suspension does not stop a restart. For agents from before 0.5, it still ends the turn, as released.
  return listReported(sources, entry).filter(({ hasTurn, isInferred }) => hasTurn && !isInferred);
}

/** The units that a command on this host wants to restart. */
export function listAsked(
  { hasTurn }: Pick<InstanceSources, 'hasTurn'>,
  entry: HostEntry,
  asked: readonly AskedTurn[],
): HostInstance[] {
  return asked.map(({ id, service, budget, secrets }) => ({
    ...{ id, service, budget, host: entry.id, hasTurn: hasTurn(entry.id, id), isAsked: true },
    ...({ state: 'up', handover: 'closes', presence: 'online' } as const),
    ...{ isBehind: true, isExcluded: false, isReportCurrent: true, isBack: false, isInferred: false },
    ...{ tokenFiles: [], secrets: [], batch: 1 },
    keys: [...new Set(secrets)].filter((secret) => hasToken(entry, secret)).map((secret) => `${secret} ${service}`),
  }));
}

/** Returns the instances of other services among `local` that systemd restarts together with `own`. */
export function listTied(own: HostInstance, local: readonly HostInstance[]): HostInstance[] {
  const isTied = ({ id }: HostInstance): boolean => own.tiedUnits?.some(({ program }) => program === id) === true;
  return local.filter((other) => isTied(other) && !other.keys.some((key) => own.keys.includes(key)));
}

/** Leaves out the token files whose secret is not assigned to the host. */
function listReported(sources: InstanceSources, entry: HostEntry): HostInstance[] {
  const { tokenFiles, services } = sources.reports.of(entry.id, entry.incarnation);
  const parts = tokenFiles.flatMap((file) =>
    file.programs && hasToken(entry, file.secret) ? file.programs.map((program): Part => ({ file, program })) : [],
  );
  return [...Map.groupBy(parts, ({ program }) => program.id).values()].map((own) =>
    toInstance(sources, entry, own as [Part, ...Part[]], services),
  );
}

function toInstance(
  { clock, secrets, hasTurn, isHubNew }: InstanceSources,
  entry: HostEntry,
  own: readonly [Part, ...Part[]],
  services: readonly ReportedService[],
): HostInstance {
  const parts = own.map(({ file, program }) => {
    const rotation = secrets.rotation(file.secret);
    const service = services.find(({ name, isGone }) => name === file.name && !isGone);
    const wanted = assignmentOf(entry, file.secret)?.wanted;
    const isDue = program.isBehind && file.restartsAtSwitch === true;
    const cutover = secrets.cutovers().get(file.secret);
    // The slot goes out with the delivery, so the program need not have reported that it is behind.
    const mayBeBehind = wanted !== undefined && (program.isBehind || program.revision !== wanted.revision);
    const isInCutover = mayBeBehind && rotation !== undefined && cutover?.rotation === rotation.id;
    return {
      file,
      program,
      slotRule: isInCutover ? findSlotRule(rotation, cutover, wanted.send) : undefined,
      rotation,
      running: rotation && isRunning(rotation) ? rotation : undefined,
      service,
      wanted,
      isDue,
    };
  });
  // The agent looks at one token file after another, so they can disagree for a moment.
  const { program } = own.find((part) => part.program.state !== 'up') ?? own[0];
  const silentMs = clock.now() - Math.min(...own.map((part) => part.program.silentSinceMs ?? Infinity));
  const isSilent = silentMs > -Infinity;
  const isDead = hasTurn(entry.id, program.id) && silentMs >= ANSWER_WITHIN_MS;
  const isBehind = parts.some((part) => part.program.isBehind);
  const isReportCurrent = parts.every((part) => part.program.revision === part.wanted?.revision);
  // Any later heartbeat will do, so that a host that cannot apply its assignment does not hold up the others.
  const isUnheard = parts.some(
    ({ program: { revision }, wanted }) =>
      wanted !== undefined &&
      revision !== wanted.revision &&
      (lastSeenAt({ clock }, entry, clock.monotonic()) ?? 0) < wanted.issuedAt &&
      wanted.issuedAt <= clock.now(),
  );
  const batches = parts.map(({ running, isDue }) => (isDue && running?.phase === 'switch' ? running.terms.batch : 1));
  return {
    ...program,
    state: program.state === 'up' && isSilent && !isBehind ? (isDead ? 'failed' : 'crashed') : program.state,
    isSilent: isSilent && isBehind,
    isUnheard,
    isBehind,
    host: entry.id,
    hasTurn: hasTurn(entry.id, program.id),
    presence: isHostFresh(entry, clock.monotonic()) ? 'online' : isHubNew() ? 'unknown' : 'offline',
    isExcluded: parts.some(({ file, running }) =>
      isExcluded(serviceId(entry.id, file.name), new Set(running?.excluded)),
    ),
    keys: [...new Set(own.map((part) => keyOf(part.file, part.program)))],
    tokenFiles: own.map(({ file }) => file.name),
    secrets: parts.map(({ rotation, wanted, isDue }) => ({
      rotation,
      send: wanted?.send ?? null,
      assignedAtMs: wanted?.issuedAt ?? 0,
      isDue,
    })),
    batch: Math.max(1, ...batches.filter((batch) => batch !== GROWING_BATCH)),
    isReportCurrent,
    isBack:
      program.state === 'up' &&
      !isBehind &&
      isReportCurrent &&
      parts.every(
        ({ service, wanted }) => service === undefined || (wanted !== undefined && hasPassed(service, wanted)),
      ),
    isInferred: program.isInferred === true,
    cutover: (['together', 'withheld'] as const).find((rule) => parts.some(({ slotRule }) => slotRule === rule)),
  };
}

/** How long a restarted program may take to answer its probe. */
export const ANSWER_WITHIN_MS = 45_000;

function hasPassed(
  { probe }: ReportedService,
  wanted: { readonly revision: number; readonly accept: readonly number[]; readonly refuse: readonly number[] },
): boolean {
  return (
    probe?.revision === wanted.revision &&
    probe.randomRefused &&
    wanted.accept.every((version) => probe.accepts.includes(version)) &&
    wanted.refuse.every((version) => probe.refuses.includes(version))
  );
}

function keyOf({ secret }: TokenFileReport, { service }: ProgramRecord): string {
  return `${secret} ${service}`;
}

/** Which hosts have instances of each service, so that a heartbeat need not visit the whole fleet. */
export class ServiceIndex {
  readonly #services = new Map<string, { readonly hosts: Set<string>; instances: number }>();
  readonly #keys = new Map<string, readonly string[]>();

  /** Call with each new report of a host. */
  note(host: string, report: HostReport | undefined): void {
    for (const key of this.#keys.get(host) ?? []) {
      const service = this.#services.get(key);
      if (service === undefined) continue;
      service.hosts.delete(host);
      service.instances -= 1;
      if (service.instances === 0) this.#services.delete(key);
    }
    const keys = report?.tokenFiles.flatMap((file) => file.programs?.map((one) => keyOf(file, one)) ?? []) ?? [];
    for (const key of keys) {
      const service = this.#services.get(key) ?? { hosts: new Set<string>(), instances: 0 };
      service.hosts.add(host);
      service.instances += 1;
      this.#services.set(key, service);
    }
    if (keys.length === 0) this.#keys.delete(host);
    else this.#keys.set(host, keys);
  }

  has(host: string): boolean {
    return this.#keys.has(host);
  }

  hostsOf(key: string): Iterable<string> {
    return this.#services.get(key)?.hosts ?? [];
  }

  /** Includes instances on hosts that are not active. */
  sizeOf(key: string): number {
    return this.#services.get(key)?.instances ?? 0;
  }
}
