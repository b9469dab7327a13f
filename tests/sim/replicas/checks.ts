/** What must hold between replicas. The checks of a single hub apply to each replica, too. */
import { livenessOf, staleAfterMs } from '@rollcall/core/liveness';
import type { HeartbeatBody } from '@rollcall/protocol';
import { MAX_CACHE_AGE_MS } from '../cached-acceptance.ts';
import { Violation } from '../engine/scheduler.ts';
import { isValidThroughout } from '../invariants/containment.ts';
import { assertThat, type Check } from '../invariants/invariant.ts';
import { readJson } from '../machines/exchange.ts';
import type { StoreSnapshot } from '../machines/store-snapshot.ts';
import type { World } from '../world.ts';
import type { ReplicaFaults } from './faults.ts';

/** After a fault, a replica may need this long for its pending statement and the backoff of its jobs. */
export const SETTLED_MS = 25_000;
/** The time for one replica to write something and for another to read it, with late timers. */
const SPREAD_MS = 8_000;

export function replicaChecks(faults: ReplicaFaults): readonly Check[] {
  return [onlyTheLeaderAdvances(), cutOffReplicasKnowIt(faults), replicasAgree(faults), livenessIsShared(faults)];
}

/** The phase that a rotation has just entered, if any. */
export function findNewPhase(before: StoreSnapshot, after: StoreSnapshot): string | undefined {
  const all = ({ rotations, tokenRotations }: StoreSnapshot) => [...rotations, ...tokenRotations.values()];
  return all(after).find(({ id, phase }) => all(before).find((former) => former.id === id)?.phase !== phase)?.phase;
}

function onlyTheLeaderAdvances(): Check {
  let term = 1;
  return {
    onCommit: ({ hub, coverage }, before, after, by) => {
      const text = hub.sqlite.value("select value from meta where key = 'job_lease'") as string | undefined;
      const lease = JSON.parse(text ?? '{"term":0}') as { readonly holder?: string; readonly term: number };
      if (lease.term > term) coverage.note('the job lease moved');
      term = lease.term;
      if (by?.name === 'jobs' && findNewPhase(before, after) !== undefined && lease.holder !== hub.replicaId)
        throw new Violation('job lease', `${hub.name} advanced a rotation without the lease`);
    },
  };
}

/** Without its database, a replica refuses no host, and accepts hosts only for a limited time. */
function cutOffReplicasKnowIt(faults: ReplicaFaults): Check {
  return {
    onAnswered: ({ hub, coverage }, { request, nowMs }, { status }) => {
      const forMs = nowMs - (faults.cutOffSinceMs.get(hub) ?? nowMs);
      if (forMs <= 0 || request.path !== '/v1/heartbeat') return;
      coverage.note(`a replica without a database answered ${status}`);
      assertThat(
        status !== 401 && (status !== 200 || forMs <= MAX_CACHE_AGE_MS),
        'no cached refusals',
        () => `${hub.name} answered ${status} after ${forMs} ms without a database`,
      );
    },
  };
}

/** Without faults, replicas soon have the same time, epoch and keys, and each serves every host. */
function replicasAgree(faults: ReplicaFaults): Check {
  const agreedAtMs = new Map<string, number>();
  return {
    onStep: ({ replicas, scheduler: { nowMs } }, hub) => {
      const first = replicas[0]?.hub ?? hub;
      if (hub === first) return;
      const agreements = {
        time: Math.abs(hub.clock.now() - first.clock.now()) < SPREAD_MS,
        epoch: hub.epoch === first.epoch,
        'hub key': hub.hubKey.serial === first.hubKey.serial,
        'need for accept-restore': (hub.trust.problem === null) === (first.trust.problem === null),
      };
      for (const [subject, isSame] of Object.entries(agreements)) {
        if (isSame || faults.calmForMs < SETTLED_MS) agreedAtMs.set(subject, nowMs);
        if (nowMs - (agreedAtMs.get(subject) ?? 0) > SPREAD_MS)
          throw new Violation('same answer', `the replicas disagree on the ${subject}`);
      }
    },
    onAnswered: (world, handling, { status }) => {
      const { request, host, bearer } = handling;
      assertThat(status !== 500, 'containment', () => `${request.path} of ${request.from} got status 500`);
      if (status !== 503 || request.path !== '/v1/heartbeat' || host === undefined || bearer === undefined) return;
      assertThat(
        faults.calmForMs < SETTLED_MS || !isValidThroughout(world, handling, host, bearer),
        'containment',
        () => `${world.hub.name} is unavailable for ${host} without a fault`,
      );
    },
  };
}

/** A host that reaches one replica is stale on none. A host that reaches none becomes stale on all. */
function livenessIsShared(faults: ReplicaFaults): Check {
  const heard = new Map<string, { readonly sinceMs: number; readonly lastMs: number; readonly by: string }>();
  const instances = new Map<
    string,
    { readonly instance: string; readonly sinceMs: number; readonly isBack: boolean }
  >();
  const sequences = new Map<string, number>();
  const triedAtMs = new Map<string, number>();
  const findWrong = (world: World, host: string, liveness: string): boolean => {
    const { nowMs } = world.scheduler;
    const staleMs = staleAfterMs(world.knobs.heartbeatMs);
    const { sinceMs = nowMs, lastMs = 0 } = heard.get(host) ?? {};
    // If another instance has replaced the agent, the agent's heartbeats count only once that instance is stale.
    // A replica that was cut off reports the other instance only after the fault.
    const { sinceMs: aloneSinceMs = nowMs, isBack = false } = instances.get(host) ?? {};
    const aloneForMs = isBack ? Math.min(nowMs - aloneSinceMs, faults.calmForMs) : nowMs - aloneSinceMs;
    const isOnlyInstance = aloneForMs > 1.5 * staleMs + SPREAD_MS;
    if (nowMs - lastMs < staleMs / 2) return isOnlyInstance && nowMs - sinceMs > SPREAD_MS && liveness === 'stale';
    if (nowMs - (triedAtMs.get(host) ?? nowMs) < staleMs + 2 * SPREAD_MS) return false;
    world.coverage.note('a host was silent on all replicas');
    return liveness === 'fresh';
  };
  return {
    onHandling: (_world, { host, nowMs }) => void triedAtMs.set(host ?? '', nowMs),
    onAnswered: ({ hub, coverage, knobs, scheduler, snapshot }, { request, host, bearer, nowMs }, { status }) => {
      if (host === undefined || status === 401) return;
      triedAtMs.set(host, scheduler.nowMs);
      if (status !== 200 || request.path !== '/v1/heartbeat') return;
      const { instance, seq } = readJson(request.body) as HeartbeatBody;
      // The hub does not count a duplicate, an overtaken heartbeat, or an older version than the host has proven.
      const isBehind = bearer !== undefined && bearer.version < (snapshot.hosts.get(host)?.proven_version ?? 0);
      if (isBehind || seq <= (sequences.get(instance) ?? -1)) return;
      if (instances.get(host)?.instance !== instance)
        instances.set(host, { instance, sinceMs: scheduler.nowMs, isBack: sequences.has(instance) });
      sequences.set(instance, seq);
      const last = heard.get(host);
      if (last !== undefined && last.by !== hub.name) coverage.note(`a host changed its replica: ${knobs.routing}`);
      const isSteady = last !== undefined && nowMs - last.lastMs < staleAfterMs(knobs.heartbeatMs) / 2;
      heard.set(host, { sinceMs: isSteady ? last.sinceMs : nowMs, lastMs: nowMs, by: hub.name });
    },
    onCommit: (_world, before, after) => {
      for (const { id, incarnation } of after.hosts.values())
        if (before.hosts.get(id)?.incarnation !== incarnation) heard.delete(id);
    },
    onStep: (world, { registry, clock, replicas }) => {
      if (faults.calmForMs < SETTLED_MS) return;
      for (const entry of registry.entries()) {
        const liveness = livenessOf(entry, clock.startedMonotonic, clock.monotonic());
        if (entry.status === 'active' && findWrong(world, entry.id, liveness))
          throw new Violation('same answer', `${entry.id} is ${liveness} on ${replicas.name}`);
      }
    },
  };
}
