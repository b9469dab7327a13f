/**
 * Serves filtered pages ("windows") of the host list, and tells the dashboard which topics to fetch again. Both use the
 * same survey, a snapshot that reduces each host's state to a bit mask (see `survey-fleet.ts`).
 */
import { limits } from '@rollcall/core/limits';
import type { HubTime } from '@rollcall/core/rotation';
import { type ChangeEvent, changeTopics, type FleetAnswer, type FleetQuery, type FleetRow } from '@rollcall/protocol';
import { lastAuditSeq } from '../../audit/audit.ts';
import { lastSeenAt } from '../../fleet/registry/host-entry.ts';
import { type HostEntry, statusOf } from '../../fleet/registry/registry.ts';
import { toTime, toTimeOrNull } from '../../http/to-time.ts';
import type { Using } from '../../hub.ts';
import { isAnyRunning } from '../../secrets/rotation/rotations.ts';
import { inSlices } from '../../transactions/in-slices.ts';
import { livenessAt } from './show-host.ts';
import { attentionOf, maskOf, type Survey, surveyFleet } from './survey-fleet.ts';

const FLEET_WINDOW_HOSTS = 100;

/** Answers host list queries and produces change events. Keeps the latest survey for reuse in a large fleet. */
export class FleetView {
  readonly #hub: Using<'liveness' | 'evidence' | 'replicas'>;
  #last: { readonly survey: Survey; readonly atMs: number } | undefined;

  constructor(hub: Using<'liveness' | 'evidence' | 'replicas'>) {
    this.#hub = hub;
  }

  /**
   * Returns one page of the hosts that match `query`, with the totals. `visiblePools` restricts both to those pools.
   * The rows are current, but in a large fleet, the totals and the selection may be `limits.fleetSurveyKeptMs` old.
   */
  async window(query: FleetQuery, visiblePools?: readonly string[]): Promise<FleetAnswer> {
    const hub = this.#hub;
    const { entries, states, totals } =
      visiblePools === undefined
        ? (this.#recentSurvey() ?? (await this.#survey()))
        : await hub.reads.read(`survey ${visiblePools.join()}`, () => surveyFleet(hub, visiblePools));
    const offset = Number(query.offset ?? 0);
    const end = offset + Math.min(Number(query.limit ?? FLEET_WINDOW_HOSTS), limits.hostsPerPage);
    const search = query.search?.toLowerCase() ?? '';
    const mask = maskOf(query);
    const shown: HostEntry[] = [];
    let at = 0;
    let matching = 0;
    await inSlices(hub.clock, entries, (entry) => {
      if (((states[at++] ?? 0) & mask) !== mask) return;
      if (query.pool !== undefined && entry.pool !== query.pool) return;
      if (search !== '' && !entry.id.toLowerCase().includes(search)) return;
      if (matching >= offset && matching < end) shown.push(entry);
      matching += 1;
    });
    const time = hub.clock.read();
    const pools = [...(visiblePools ?? hub.registry.pools.keys())];
    return {
      time: toTime(time.nowMs),
      hosts: shown.map((entry) => toFleetRow(hub, entry, time)),
      matching,
      totals,
      ...(pools.length > 0 && { pools }),
    };
  }

  /**
   * Returns a polling function for one change stream. Each call yields the topics that have changed since the previous
   * call. It yields all topics after any new audit record, and at least every `limits.changeRepeatMs`.
   */
  watch(): () => AsyncGenerator<readonly ChangeEvent[]> {
    const hub = this.#hub;
    const survey = () => this.#survey();
    let sent = { seq: -1, hosts: 0, refused: 0 };
    let allSentAtMs = 0;
    return async function* () {
      const now = { seq: await lastAuditSeq(hub.db), hosts: (await survey()).checksum, refused: refusedCallers(hub) };
      // Every change of trust has an audit record, on whichever replica it was made.
      const isAll = now.seq !== sent.seq || hub.clock.monotonic() - allSentAtMs >= limits.changeRepeatMs;
      const rotations = now.refused !== sent.refused || (await isAnyRunning(hub.db));
      const hasChanged = { hosts: now.hosts !== sent.hosts, rotations, audit: false };
      const changed = changeTopics.filter((topic) => isAll || hasChanged[topic]);
      sent = now;
      if (isAll) allSentAtMs = hub.clock.monotonic();
      if (changed.length > 0) yield [{ changed }];
    };
  }

  /**
   * Returns the last survey if the fleet is large and the survey is recent, and otherwise `undefined`. An open change
   * stream keeps the survey recent, so that scrolling in the dashboard never waits for a new one.
   */
  #recentSurvey(): Survey | undefined {
    const { clock, registry } = this.#hub;
    if (this.#last === undefined || registry.size < limits.sharedReadHosts) return undefined;
    return clock.monotonic() - this.#last.atMs < limits.fleetSurveyKeptMs ? this.#last.survey : undefined;
  }

  async #survey(): Promise<Survey> {
    const hub = this.#hub;
    const survey = await hub.reads.read(surveyFleet, () => surveyFleet(hub));
    this.#last = { survey, atMs: hub.clock.monotonic() };
    return survey;
  }
}

function refusedCallers({ secrets, refused }: Using<'evidence'>): number {
  return secrets.tokens().reduce((sum, secret) => sum + refused.countSince(secret, 0), 0);
}

function toFleetRow(hub: Using<'liveness' | 'evidence' | 'replicas'>, entry: HostEntry, time: HubTime): FleetRow {
  return {
    id: entry.id,
    status: statusOf(entry),
    liveness: livenessAt(hub, entry, time.monotonicMs),
    authMethod: entry.authMethod,
    lastSeenAt: toTimeOrNull(lastSeenAt(hub, entry, time.monotonicMs)),
    certificateExpiresAt: toTimeOrNull(entry.certificateExpiresAt),
    agentVersion: entry.agentVersion,
    attention: attentionOf(hub, entry, time),
  };
}
