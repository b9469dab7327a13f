/** Which services a rotation would restart, and how long that would take. */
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
  /** Absent if the agent does not name its programs. */
  readonly id?: string;
  readonly times: number;
  readonly front?: (typeof fronts)[number] | undefined;
};

/** The one that callers notice most comes first. */
const fronts = ['hold', 'listen'] as const;

/** A verifier restarts to accept the new version, to send it, and to refuse the old one. */
const VERIFIER_RESTARTS = 3;

export function planRestarts({ registry, reports }: Using<'evidence'>, secret: string, batch = 1): PlannedRestart[] {
  const all: Restarted[] = [];
  for (const entry of registry.entries()) {
    if (entry.status !== 'active' || !hasToken(entry, secret)) continue;
    const { tokenFiles } = reports.of(entry.id, entry.incarnation);
    const own = filterBySecret(tokenFiles, secret).flatMap((file) => listRestarted(file, tokenFiles));
    // A program appears under each of its files, as with the user of a login in one and its password in another.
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

/** The ended instances that leave no room in the budget for the planned restarts, or only one healthy instance. */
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

/** With `--listen`, a token file of the program or its front checks tokens, though perhaps those of another secret. */
function frontOf({ id, service, handover }: Program, onHost: readonly TokenFileReport[]): Restarted['front'] {
  if (handover === 'closes') return undefined;
  const isOwn = ({ name, programs }: TokenFileReport) => name === service || programs?.some((one) => one.id === id);
  return onHost.some((file) => file.checksTokens && isOwn(file)) ? 'listen' : 'hold';
}

function listRestarted(file: TokenFileReport, onHost: readonly TokenFileReport[]): Restarted[] {
  const { name, programs = [], restartsAtSwitch = false, checksTokens, store } = file;
  const times = restartsAtSwitch ? 1 : VERIFIER_RESTARTS;
  const running = programs
    .filter(({ endedAtMs }) => endedAtMs === undefined)
    .map((one) => ({ ...one, times, front: frontOf(one, onHost) }));
  // Earlier agents and wrappers say only that something restarts.
  const isUnnamed =
    file.skipsTurns === true || (restartsAtSwitch && file.programs === undefined && store === undefined);
  const handover = checksTokens === true ? 'holds' : 'closes';
  return isUnnamed ? [...running, { service: name, handover, budget: DEFAULT_BUDGET, times }] : running;
}

/** By default, how long an instance must stay up before the next turn: without a port, and with one. */
const STAY_UP_MS = { closes: 30_000, other: 5_000 } as const;

/** Services restart side by side, so the slowest one counts. */
export function estimateRestartsMs(restarts: readonly PlannedRestart[]): number {
  const durations = restarts.map(
    ({ instances, atOnce, times, handover, holdsOnDemand, restartMs = USUAL_RESTART_MS }) => {
      const turnMs = restartMs + STAY_UP_MS[handover === 'closes' && !holdsOnDemand ? 'closes' : 'other'];
      return times * Math.ceil(instances / atOnce) * turnMs;
    },
  );
  return Math.max(0, ...durations);
}
