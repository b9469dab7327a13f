/**
 * Implements `pin accept-first-use`. Trust on first use pins the key that a host has published in its heartbeats,
 * without a join token to vouch for it. It is off by default, and an operator turns it on for a limited time. It then
 * applies only to the keys that eligible hosts have already published. A host is "exposed" if it has no pinned key and
 * is not eligible, for example because it has published two different keys.
 */

import { limits } from '@rollcall/core/limits';
import { decideFirstUse, type Exposure, type FirstUseHost, judgeFirstUse, measureExposure } from '@rollcall/core/pins';
import { assertTimeTrusted } from '@rollcall/core/rotation';
import type { AcceptFirstUseAnswer, AcceptFirstUseBody, ExposureAnswer } from '@rollcall/protocol';
import { type Actor, auditChange } from '../../audit/audit.ts';
import type { Tx } from '../../database/schema.ts';
import {
  findFirstUse,
  keysInState,
  listHostKeys,
  type ObservedKey,
  writeHostKeys,
} from '../../fleet/pins/host-keys.ts';
import { toTimeOrNull } from '../../http/to-time.ts';
import type { Basics, Caches } from '../../hub.ts';
import { observeFirstUse } from '../../secrets/master-key/observe-registry.ts';
import { commitChange } from '../../transactions/refresh.ts';

/**
 * Returns the exposure report: counts for the whole registry, and one page of the exposed and eligible hosts whose ids
 * sort after `after`. If more pages follow, `next` is the value of `after` for the next one.
 */
export async function showExposure(hub: Caches, after = ''): Promise<ExposureAnswer> {
  const policy = policyOf(hub);
  const now = hub.clock.now();
  const hosts: ExposureAnswer['hosts'] = [];
  const eligible: ExposureAnswer['eligible'] = [];
  let last = after;
  let isEnd = true;
  let examined = 0;
  let exposed = 0;
  let open = 0;
  let openUntilMs: number | null = null;
  await observeFirstUse(hub, hub.db, (host, { otherKeys }) => {
    examined += 1;
    const untilMs = findFirstUse(keysInState(otherKeys, 'observed'))?.first_use_until ?? 0;
    if (now < untilMs) {
      open += 1;
      openUntilMs = Math.max(openUntilMs ?? 0, untilMs);
    }
    const result = judgeFirstUse(host, policy, now);
    if (result === null) return;
    if ('why' in result) exposed += 1;
    if (result.id <= after) return;
    isEnd = hosts.length + eligible.length < limits.hostsPerPage;
    if (!isEnd) return;
    last = result.id;
    if ('why' in result) {
      const { firstSeenAtMs, ...row } = result;
      hosts.push({ ...row, firstSeenAt: toTimeOrNull(firstSeenAtMs) });
    } else eligible.push(result);
  });
  const firstUse = { until: toTimeOrNull(openUntilMs), hosts: open };
  return { exposed, hosts, eligible, examined, firstUse, ...(isEnd ? {} : { next: last }) };
}

/**
 * Turns first use on for the keys of the currently eligible hosts, or off for all hosts. The pin itself is set at each
 * host's next heartbeat. Turning it on throws `exposure_not_acknowledged`, `nothing_eligible`, `window_out_of_bounds`
 * or `hub_time_jumped`.
 */
export async function acceptFirstUse(
  hub: Caches,
  body: AcceptFirstUseBody,
  actor: Actor,
): Promise<AcceptFirstUseAnswer> {
  return commitChange(hub, (tx) => (body.on ? turnOn(hub, tx, body, actor) : turnOff(hub, tx, actor)));
}

async function turnOn(
  hub: Caches,
  tx: Tx,
  body: Extract<AcceptFirstUseBody, { on: true }>,
  actor: Actor,
): Promise<AcceptFirstUseAnswer> {
  // The operator gave an absolute expiry. If the hub's clock is behind, first use would stay on for longer than
  // intended.
  assertTimeTrusted(hub.clock.read());
  const exposure = await measure(hub, tx);
  const request = { exposedAcknowledged: body.exposed, untilMs: Date.parse(body.until) };
  const grant = decideFirstUse(exposure, request, hub.clock.now());
  await closeFirstUse(hub, tx);
  const accepted = new Map(grant.accepted.map(({ id, fingerprint }) => [id, fingerprint]));
  const keys = (await listObserved(hub, tx)).filter(({ host, fingerprint }) => accepted.get(host) === fingerprint);
  await writeHostKeys(
    tx,
    hub.vault,
    keys.map((key) => ({ ...key, first_use_until: grant.untilMs })),
  );
  await hub.clock.save(tx);
  const until = new Date(grant.untilMs).toISOString();
  await auditChange(hub, tx, actor, 'first_use.accepted', 'registry', {
    until,
    accepted: grant.accepted.map(({ id, fingerprint }) => `${id} ${fingerprint}`),
    exposed: exposure.exposed.map(({ id, why }) => `${id} ${why}`),
  });
  return { until, accepted: [...grant.accepted], exposed: exposure.exposed.length };
}

async function turnOff(hub: Caches, tx: Tx, actor: Actor): Promise<AcceptFirstUseAnswer> {
  const { exposed } = await measure(hub, tx);
  const closed = await closeFirstUse(hub, tx);
  await auditChange(hub, tx, actor, 'first_use.closed', 'registry', { hosts: closed.length });
  return { until: null, accepted: [], exposed: exposed.length };
}

/** Turns first use off for all keys, and returns the hosts for which it was on. */
export async function closeFirstUse(hub: Basics, tx: Tx): Promise<string[]> {
  const accepted = await listAccepted(hub, tx);
  await writeHostKeys(
    tx,
    hub.vault,
    accepted.map((key) => ({ ...key, first_use_until: null })),
  );
  return accepted.map(({ host }) => host);
}

async function listAccepted(hub: Basics, tx: Tx): Promise<ObservedKey[]> {
  return (await listObserved(hub, tx)).filter((key) => key.first_use_until !== null);
}

async function listObserved(hub: Basics, tx: Tx): Promise<ObservedKey[]> {
  const byHost = await listHostKeys(tx, hub.vault, 'observed');
  return [...byHost.values()].flatMap((keys) => (keys === 'unreadable' ? [] : keysInState(keys, 'observed')));
}

/** Returns the exposed and the eligible hosts. Call it before the transaction writes: see `Registry.visitAll`. */
async function measure(hub: Caches, tx: Tx): Promise<Exposure> {
  const hosts: FirstUseHost[] = [];
  await observeFirstUse(hub, tx, (host) => hosts.push(host));
  return measureExposure(hosts, policyOf(hub), hub.clock.now());
}

function policyOf({ settings }: Basics) {
  return { minAgeMs: settings.firstUseMinAgeMs };
}
