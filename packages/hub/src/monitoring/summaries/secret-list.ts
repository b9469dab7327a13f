/**
 * Serves the list of secret summaries, and adds each idle secret's *readiness*. Readiness comes from a *plan*, which is
 * a prediction of what would happen if a rotation started now. Plans are expensive, so they are cached, and one request
 * computes only as many as fit into its time limit. Each cached plan has a *stamp* of the state that it was based on,
 * which shows when it is outdated.
 */
import { isRollcallError } from '@rollcall/core/errors';
import {
  evaluateKeptPlan,
  evaluatePlan,
  findObstacle,
  type KeptPlan,
  PLAN_RENEWED_MS,
} from '@rollcall/core/internal/summary';
import { limits } from '@rollcall/core/limits';
import { routes } from '@rollcall/protocol';
import type { SecretSummary, SummariesQuery } from '@rollcall/protocol/internal/summaries';
import type { OperatorRegister } from '../../access/operators/register-operator.ts';
import { lastAuditSeq } from '../../audit/audit.ts';
import { readAhead } from '../../database/read-ahead.ts';
import { toTime } from '../../http/to-time.ts';
import type { Using } from '../../hub.ts';
import { predictRotation } from '../../operations/rotate/plan.ts';
import { surveyFleet } from '../../operations/show-fleet/survey-fleet.ts';
import { readSummaries } from './read-summaries.ts';

type Deps = Using<'evidence' | 'liveness' | 'replicas' | 'wakeups'>;
type Outcome = Pick<SecretSummary, 'readiness' | 'obstacle'>;

/** A list of up to this many secrets gets new plans with every request, unless the fleet is large. */
const FEW_SECRETS = 10;
/** Any other request starts no further plan after it has been planning for this long. */
const PLANNING_MS = 250;
/**
 * How long to plan before yielding to other requests. Yielding after each plan would be too slow, because it takes a
 * millisecond, which is longer than most plans.
 */
const PLANNING_SLICE_MS = 5;

/**
 * Registers the operator API route that lists the summaries. An operator whose token is limited to some secrets sees
 * only those.
 */
export function registerSummaryRoutes(on: OperatorRegister, hub: Deps): void {
  const list = new SecretList(hub);
  on(routes.listSummaries, async ({ query, actor }) => ({ summaries: await list.read(query, actor.scope?.secrets) }));
}

/** The list of summaries, with its cache of plans. */
export class SecretList {
  readonly #hub: Deps;
  readonly #plans = new Map<string, KeptPlan & Outcome & { readonly plannedAt: string }>();
  #testedWriteAtMs = Number.NEGATIVE_INFINITY;

  constructor(hub: Deps) {
    this.#hub = hub;
  }

  /**
   * Returns the summaries that match `query`, limited to the secrets in `visible` if that is given. A secret keeps the
   * readiness `unplanned` if there was no time to plan it, and has `isOutdated` if its plan is based on older state.
   */
  async read(query: SummariesQuery, visible?: readonly string[]): Promise<SecretSummary[]> {
    const hub = this.#hub;
    await hub.updates.catchUp();
    const all = await hub.reads.read(readSummaries, () => readSummaries(hub));
    const names = new Set(all.map(({ name }) => name));
    for (const name of this.#plans.keys()) if (!names.has(name)) this.#plans.delete(name);
    const rows = all.filter((row) => (visible?.includes(row.name) ?? true) && matches(row, query));

    const state = await this.#readState();
    const idle = rows.filter(({ readiness }) => readiness === 'unplanned');
    const stamps = new Map(idle.map(({ name, needs }) => [name, JSON.stringify([state, needs])]));
    const plans = await this.#renewPlans(stamps);
    return rows.map((row) => ({ ...row, ...plans.get(row.name) }));
  }

  /**
   * Returns values that change when the state that all plans depend on changes. The last audit record covers all
   * changes by operators.
   */
  async #readState(): Promise<readonly unknown[]> {
    const hub = this.#hub;
    // `rotation plan` tests the trust record's disk each time. Limit it here, so that an open dashboard does not keep
    // the disk busy.
    if (hub.clock.monotonic() - this.#testedWriteAtMs >= PLAN_RENEWED_MS) {
      this.#testedWriteAtMs = hub.clock.monotonic();
      await hub.trust.testWrite();
    }
    const { checksum } = await hub.reads.read(surveyFleet, () => surveyFleet(hub));
    return [await lastAuditSeq(hub.db), checksum, hub.trust.writeFailure];
  }

  /**
   * Computes plans until the time limit, and returns the plans that may be shown, by secret. Secrets without a usable
   * plan come first, in list order, followed by those with the oldest plans.
   */
  async #renewPlans(
    stamps: ReadonlyMap<string, string>,
  ): Promise<Map<string, Outcome & Pick<SecretSummary, 'plannedAt' | 'isOutdated'>>> {
    const { clock, registry } = this.#hub;
    const monotonicMs = clock.monotonic();
    const isCheap = stamps.size <= FEW_SECRETS && stamps.size * registry.size < limits.sharedReadHosts;
    const {
      void: missing = [],
      outdated = [],
      renew = [],
    } = Object.groupBy(stamps, ([name, stamp]) =>
      isCheap ? 'void' : evaluateKeptPlan(this.#plans.get(name), stamp, monotonicMs),
    );
    const unplanned = new Set(missing.map(([name]) => name));
    const plannedMs = (name: string): number => this.#plans.get(name)?.monotonicMs ?? 0;
    const kept = [...outdated, ...renew].sort(([a], [b]) => plannedMs(a) - plannedMs(b));
    let pausedAtMs = monotonicMs;
    const due = [...missing, ...kept].map(([name]) => name);
    for (const [name, db] of readAhead(this.#hub.db, due, registry.size)) {
      const stamp = stamps.get(name) as string;
      const plannedAt = toTime(clock.now());
      this.#plans.set(name, { ...(await findReadiness({ ...this.#hub, db }, name)), stamp, monotonicMs, plannedAt });
      unplanned.delete(name);
      if (isCheap) continue;
      if (clock.monotonic() - monotonicMs >= PLANNING_MS) break;
      // SQLite answers without yielding, and heartbeats must not wait for all plans.
      if (clock.monotonic() - pausedAtMs < PLANNING_SLICE_MS) continue;
      await clock.sleep(0);
      pausedAtMs = clock.monotonic();
    }
    const shown = [...this.#plans].filter(([name]) => stamps.has(name) && !unplanned.has(name));
    return new Map(
      shown.map(([name, { readiness, obstacle, plannedAt, stamp }]) => [
        name,
        {
          readiness,
          ...(obstacle !== undefined && { obstacle }),
          plannedAt,
          ...(stamp !== stamps.get(name) && { isOutdated: true }),
        },
      ]),
    );
  }
}

function matches(row: SecretSummary, { name = row.name, search = '' }: SummariesQuery): boolean {
  const part = search.trim().toLowerCase();
  return row.name === name && [row.name, row.owner ?? ''].some((text) => text.toLowerCase().includes(part));
}

async function findReadiness(hub: Deps, secret: string): Promise<Outcome> {
  try {
    const plan = await predictRotation(hub, secret);
    const obstacle = findObstacle(plan);
    return { readiness: evaluatePlan(plan), ...(obstacle !== undefined && { obstacle }) };
  } catch (error) {
    // A secret that is damaged, or was just deleted, must not hide the others.
    if (isRollcallError(error)) return { readiness: 'unknown' };
    throw error;
  }
}
