/**
 * Converts the programs that hosts report into *instances* of services, which `restart-turns.ts` uses to decide who may
 * restart. A service's *restart budget* limits how many of its instances may be unavailable at the same time. A
 * *restart slot* (`turn` in identifiers) is the hub's permission for one instance to restart. A program is *behind* if
 * it must restart to load its current secrets.
 */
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

/** One program on one host, combined from all token files that list it. */
export interface HostInstance extends Instance {
  /**
   * The service keys, `SECRET SERVICE`, one for each of its secrets. Instances with a common key share a restart
   * budget.
   */
  readonly keys: readonly string[];
  readonly tokenFiles: readonly string[];
  readonly secrets: readonly ProgramSecret[];
  /**
   * The batch size of a rotation that is switching this instance, or 1. It raises the restart budget if it is larger.
   */
  readonly batch: number;
  /** Whether the program's report refers to the assignments that its host should have now. */
  readonly isReportCurrent: boolean;
  /** Whether the program is up with those assignments, and has passed its probe if it has one. */
  readonly isBack: boolean;
  /** Whether the hub inferred this program, because its agent is older than 0.5 and does not report programs. */
  readonly isInferred: boolean;
  /**
   * Set while a cutover of one of its secrets overrides the restart budget. With `together`, all instances restart at
   * once. With `withheld`, they wait until the cutover's set commands have run.
   */
  readonly cutover?: ReturnType<typeof findSlotRule>;
}

export interface InstanceSources {
  readonly clock: { monotonic(): number; now(): number };
  readonly reports: Pick<HostReports, 'of'>;
  readonly secrets: Pick<LiveSecrets, 'rotation' | 'cutovers'>;
  readonly hasTurn: (host: string, program: string) => boolean;
  /** Whether the hub started so recently that a restart which it does not know about may still be running. */
  readonly isHubNew: () => boolean;
}

type Part = { readonly file: TokenFileReport; readonly program: ProgramRecord };

/**
 * Returns the instances on a host that count toward restart budgets: all instances of an active host, and those of a
 * suspended host that hold a restart slot.
 */
export function listInstances(sources: InstanceSources, entry: HostEntry): HostInstance[] {
  if (entry.status === 'active') return listReported(sources, entry);
  if (entry.status !== 'suspended') return [];
  // Suspending a host does not stop a running restart, so its slot still counts. For agents older than 0.5, a
  // suspension releases the slot, as it did in those releases.
  return listReported(sources, entry).filter(({ hasTurn, isInferred }) => hasTurn && !isInferred);
}

/** Returns an instance for each unit that an operator's command on this host has asked to restart. */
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

/** Returns one instance for each reported program. Ignores token files whose secret is not assigned to the host. */
function listReported(sources: InstanceSources, entry: HostEntry): HostInstance[] {
  const { tokenFiles, services } = sources.reports.of(entry.id, entry.incarnation);
  const parts = tokenFiles.flatMap((file) =>
    file.programs && hasToken(entry, file.secret) ? file.programs.map((program): Part => ({ file, program })) : [],
  );
  return [...Map.groupBy(parts, ({ program }) => program.id).values()].map((own) =>
    toInstance(sources, entry, own as [Part, ...Part[]], services),
  );
}

/** Combines what each of a program's token files (`own`) reports about it into one instance. */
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
    // In a cutover, the restart slot is sent together with the new secret, so the program may not have reported yet
    // that it is behind.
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
  // The agent checks its token files one after another, so their reports can disagree for a moment.
  const { program } = own.find((part) => part.program.state !== 'up') ?? own[0];
  const silentMs = clock.now() - Math.min(...own.map((part) => part.program.silentSinceMs ?? Infinity));
  const isSilent = silentMs > -Infinity;
  const hasMissedProbeDeadline = hasTurn(entry.id, program.id) && silentMs >= ANSWER_WITHIN_MS;
  const isBehind = parts.some((part) => part.program.isBehind);
  const isReportCurrent = parts.every((part) => part.program.revision === part.wanted?.revision);
  // Any heartbeat after the assignment counts as an answer, so that a host that cannot apply its assignment does not
  // block the others.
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
    state:
      program.state === 'up' && isSilent && !isBehind ? (hasMissedProbeDeadline ? 'failed' : 'crashed') : program.state,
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

/**
 * Returns whether a probe of the current revision showed that the service accepts and refuses the assigned versions,
 * and refuses a random token.
 */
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

/** An index of the hosts that have instances of each service key, so that a heartbeat need not scan the whole fleet. */
export class ServiceIndex {
  readonly #services = new Map<string, { readonly hosts: Set<string>; instances: number }>();
  readonly #keys = new Map<string, readonly string[]>();

  /**
   * Replaces the host's entries with those in `report`, or removes them if it is `undefined`. Call it for each new
   * report.
   */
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

  /** Returns whether the host has reported any instance. */
  has(host: string): boolean {
    return this.#keys.has(host);
  }

  /** Returns the hosts that have an instance with this service key. */
  hostsOf(key: string): Iterable<string> {
    return this.#services.get(key)?.hosts ?? [];
  }

  /** Returns the number of instances with this service key, including those on hosts that are not active. */
  sizeOf(key: string): number {
    return this.#services.get(key)?.instances ?? 0;
  }
}
