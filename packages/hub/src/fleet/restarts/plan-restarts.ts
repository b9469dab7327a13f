/**
 * Predicts, for the plan of a rotation, which services it would restart, how long that would take, and which instances
 * would block it. A service's *restart budget* limits how many of its instances may be unavailable at once. A program's
 * `handover` says what happens to its port during a restart: it `closes`, a front (Rollcall's proxy) `holds` requests,
 * or the new process `overlaps` with the old one.
 */
import { USUAL_RESTART_MS } from '@rollcall/core/internal/restarts';
import { DEFAULT_BUDGET, handovers, MAX_TIED_UNITS, type Program, sizeOfBudget } from '@rollcall/core/internal/run';
import type { Blocker } from '@rollcall/core/rotation';
import type { PlanAnswer } from '@rollcall/protocol';
import { filterBySecret } from '../../database/by-secret.ts';
import type { Using } from '../../hub.ts';
import { hasToken } from '../../secrets/assignments/assignment-entries.ts';
import type { TokenFileReport } from '../../secrets/evidence/token-file-report.ts';

type PlannedRestart = NonNullable<PlanAnswer['restarts']>[number];
type Restarted = Pick<
  Program,
  'service' | 'handover' | 'holdsOnDemand' | 'budget' | 'restartMs' | 'stopMs' | 'unhonored' | 'tiedUnits'
> & {
  /** The program's id. Absent if the agent does not report individual programs. */
  readonly id?: string;
  /** How many times the program restarts during one rotation. */
  readonly times: number;
  readonly front?: (typeof fronts)[number] | undefined;
};

/** The kinds of fronts. The kind whose effect callers notice most comes first. */
const fronts = ['hold', 'listen'] as const;

/** A verifier restarts three times: to accept the new version, to send it, and to refuse the old one. */
const VERIFIER_RESTARTS = 3;

/**
 * Returns the services on active hosts that a rotation of `secret` would restart, sorted by name. Where the instances
 * of a service differ, the result describes the worst case. `batch` is the rotation's batch size.
 */
export function planRestarts({ registry, reports }: Using<'evidence'>, secret: string, batch = 1): PlannedRestart[] {
  const all: Restarted[] = [];
  for (const entry of registry.entries()) {
    if (entry.status !== 'active' || !hasToken(entry, secret)) continue;
    const { tokenFiles } = reports.of(entry.id, entry.incarnation);
    const own = filterBySecret(tokenFiles, secret).flatMap((file) => listRestarted(file, tokenFiles));
    // Count each program once, with its highest number of restarts. A program is listed under each of its files, for
    // example if one file contains the user name of a login and another its password.
    const mostOftenLast = own.toSorted((a, b) => a.times - b.times);
    all.push(...new Map(mostOftenLast.map((one) => [one.id ?? one, one])).values());
  }
  const services = [...Map.groupBy(all, ({ service }) => service)].map(([service, instances]): PlannedRestart => {
    const times = instances.some((one) => one.times > 1) ? VERIFIER_RESTARTS : 1;
    const budgets = [...new Set(instances.map(({ budget }) => sizeOfBudget(budget, instances.length)))];
    const restartMs = instances.reduce((longest, one) => Math.max(longest, one.restartMs ?? 0), 0);
    const stopMs = instances.reduce((longest, one) => Math.max(longest, one.stopMs ?? 0), 0);
    const unhonored = instances.find((one) => one.unhonored)?.unhonored;
    const tiedUnits = [...new Set(instances.flatMap((one) => one.tiedUnits?.map(({ unit }) => unit) ?? []))].sort();
    const closing = instances.filter(({ handover }) => handover === 'closes');
    const holdsOnDemand = closing.length > 0 && closing.every((one) => one.holdsOnDemand);
    const front = holdsOnDemand ? 'hold' : fronts.find((worst) => instances.some((one) => one.front === worst));
    return {
      service,
      instances: instances.length,
      atOnce: Math.max(Math.min(...budgets), times === 1 ? batch : 1),
      times,
      handover: handovers.find((worst) => instances.some(({ handover }) => handover === worst)) ?? 'closes',
      ...(holdsOnDemand && { holdsOnDemand }),
      ...(front && { front }),
      ...(restartMs > 0 && { restartMs }),
      ...(stopMs > 0 && { stopMs }),
      ...(unhonored && { unhonored }),
      ...(tiedUnits.length > 0 && { tiedUnits: tiedUnits.slice(0, MAX_TIED_UNITS) }),
    };
  });
  return services.sort((a, b) => a.service.localeCompare(b.service));
}

/**
 * Returns an `instance_down` blocker for each instance that would block the planned restarts: crashed instances that
 * use up their service's restart budget, and stopped instances of a service that has only one other instance, if that
 * instance closes its port while it restarts.
 */
export function predictDownInstances(
  { registry, reports, clock }: Using<'evidence'>,
  secret: string,
  planned: readonly PlannedRestart[],
): Blocker[] {
  const listDown = (wanted: Program['state']): Blocker[] =>
    [...registry.entries()].flatMap((entry) => {
      if (entry.status !== 'active' || !hasToken(entry, secret)) return [];
      const files = filterBySecret(reports.of(entry.id, entry.incarnation).tokenFiles, secret);
      const ended = files.flatMap(({ programs = [] }) => programs.filter(({ state }) => state === wanted));
      return ended.map(
        ({ service }): Blocker => ({
          who: entry.id,
          code: 'instance_down',
          waitsFor: entry.id,
          place: service,
          sinceMs: clock.now(),
        }),
      );
    });
  const down = listDown('crashed');
  const shutDown = listDown('stopped');
  return planned.flatMap(({ service, atOnce, instances, handover }) => {
    const own = down.filter(({ place }) => place === service);
    if (own.length >= atOnce) return own;
    return instances === 1 && handover === 'closes' ? shutDown.filter(({ place }) => place === service) : [];
  });
}

/**
 * Returns the kind of the program's front, or `undefined` if its port closes during a restart. The kind is `listen` if
 * a token file of the program or its front checks tokens, even those of another secret.
 */
function frontOf({ id, service, handover }: Program, onHost: readonly TokenFileReport[]): Restarted['front'] {
  if (handover === 'closes') return undefined;
  const isOwn = ({ name, programs }: TokenFileReport) => name === service || programs?.some((one) => one.id === id);
  return onHost.some((file) => file.checksTokens && isOwn(file)) ? 'listen' : 'hold';
}

/** Returns the running programs that a change of this token file restarts. */
function listRestarted(file: TokenFileReport, onHost: readonly TokenFileReport[]): Restarted[] {
  const { name, programs = [], restartsAtSwitch = false, checksTokens, store } = file;
  const times = restartsAtSwitch ? 1 : VERIFIER_RESTARTS;
  const running = programs
    .filter(({ endedAtMs }) => endedAtMs === undefined)
    .map((one) => ({ ...one, times, front: frontOf(one, onHost) }));
  // Older agents and wrappers report only that something restarts, so count one program named after the token file.
  const isUnnamed =
    file.skipsTurns === true || (restartsAtSwitch && file.programs === undefined && store === undefined);
  const handover = checksTokens === true ? 'holds' : 'closes';
  return isUnnamed ? [...running, { service: name, handover, budget: DEFAULT_BUDGET, times }] : running;
}

/** How long an instance must stay up by default before the next one may restart: if its port closes, and otherwise. */
const STAY_UP_MS = { closes: 30_000, other: 5_000 } as const;

/**
 * Returns the estimated duration of the planned restarts. Services restart in parallel, so this is the slowest one's.
 */
export function estimateRestartsMs(restarts: readonly PlannedRestart[]): number {
  const durations = restarts.map(
    ({ instances, atOnce, times, handover, holdsOnDemand, restartMs = USUAL_RESTART_MS }) => {
      const slotMs = restartMs + STAY_UP_MS[handover === 'closes' && !holdsOnDemand ? 'closes' : 'other'];
      return times * Math.ceil(instances / atOnce) * slotMs;
    },
  );
  return Math.max(0, ...durations);
}
