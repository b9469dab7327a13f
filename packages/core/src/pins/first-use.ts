/**
 * Decides which host keys the hub may accept by trust on first use, that is, pin (record as the host's key) without a
 * join token to vouch for them. The hub uses this for `pin exposure` and `pin accept-first-use on`.
 *
 * Each host that lacks a pin and is not evicted falls into one of two groups. It is "eligible" if it has published a
 * single key for long enough. Otherwise it is "exposed": an attacker who has stolen the host tokens could be the one
 * who publishes a key for that host. Only the keys of eligible hosts are accepted.
 */

import { RollcallError } from '../errors.ts';
import { limits } from '../limits.ts';
import type { Fingerprint, HeldPin, HostStatus } from './pin.ts';

/** What first use needs to know about one host of the registry. */
export interface FirstUseHost {
  readonly id: string;
  readonly status: HostStatus;
  readonly pin: HeldPin['state'];
  /** Whether the host ever authenticated with a host token or better. */
  readonly everSeen: boolean;
  /** Whether the host's last heartbeat is recent. */
  readonly fresh: boolean;
  /** The key in its last authenticated heartbeat, if any. */
  readonly publishing: Fingerprint | null;
  /** All usable keys that the host has published, including `publishing`. */
  readonly keys: readonly ObservedKey[];
  /** When the host last sent an authenticated heartbeat without a usable key, or `null` if none is known. */
  readonly withoutKeyAtMs: number | null;
  /** The source address of its last authenticated heartbeat. */
  readonly address: string | null;
}

export interface ObservedKey {
  readonly fingerprint: Fingerprint;
  readonly firstSeenAtMs: number;
}

export interface ExposurePolicy {
  /**
   * A host counts as exposed until the hub has known its key for this long. The default is `limits.firstUseMinAgeMs`.
   */
  readonly minAgeMs: number;
}

/**
 * Why a host is exposed: an attacker with the host tokens could get its own key pinned for the host, or already has.
 */
export type ExposedWhy =
  | 'invited'
  | 'suspended'
  | 'keys_unreadable'
  | 'never_seen'
  | 'stale'
  | 'agent_too_old'
  | 'two_keys'
  | 'too_new';

export interface ExposedHost {
  readonly id: string;
  readonly why: ExposedWhy;
  readonly fingerprint: Fingerprint | null;
  readonly address: string | null;
  readonly firstSeenAtMs: number | null;
}

export interface EligibleHost {
  readonly id: string;
  readonly fingerprint: Fingerprint;
}

export interface Exposure {
  readonly exposed: readonly ExposedHost[];
  readonly eligible: readonly EligibleHost[];
  readonly examined: number;
}

/**
 * Sorts all hosts of the registry into exposed and eligible hosts. Pinned and evicted hosts count as examined, but are
 * in neither list, because first use never applies to them.
 */
export function measureExposure(hosts: Iterable<FirstUseHost>, policy: ExposurePolicy, nowMs: number): Exposure {
  const exposed: ExposedHost[] = [];
  const eligible: EligibleHost[] = [];
  let examined = 0;
  for (const host of hosts) {
    examined += 1;
    const result = judgeFirstUse(host, policy, nowMs);
    if (result === null) continue;
    if ('why' in result) exposed.push(result);
    else eligible.push(result);
  }
  return { exposed, eligible, examined };
}

/**
 * Returns the host as eligible, with the key to accept, or as exposed, with the reason in `why`. Returns `null` if the
 * host is already pinned or is evicted.
 */
export function judgeFirstUse(
  host: FirstUseHost,
  policy: ExposurePolicy,
  nowMs: number,
): ExposedHost | EligibleHost | null {
  if (host.pin === 'pinned' || host.status === 'evicted') return null;
  const key = host.keys.find((seen) => seen.fingerprint === host.publishing);
  const result = evaluateHost(host, key, policy, nowMs);
  if (typeof result === 'object') return result;
  return {
    id: host.id,
    why: result,
    fingerprint: key?.fingerprint ?? null,
    address: host.address,
    firstSeenAtMs: key?.firstSeenAtMs ?? null,
  };
}

export interface FirstUseRequest {
  /** `--exposed N`: how many exposed hosts the operator accepts. */
  readonly exposedAcknowledged: number;
  readonly untilMs: number;
}

export interface FirstUseGrant {
  readonly untilMs: number;
  /** The only key that is accepted for each host. No host is added later. */
  readonly accepted: readonly EligibleHost[];
}

/**
 * Decides the request `pin accept-first-use on`. Returns the keys of the eligible hosts, and the time until which the
 * hub accepts them. Throws:
 * - `window_out_of_bounds` if that time is not in the future, or is more than `limits.firstUseMaxMs` away.
 * - `exposure_not_acknowledged` if there are more exposed hosts than the operator has acknowledged.
 * - `nothing_eligible` if no host is eligible.
 */
export function decideFirstUse(exposure: Exposure, request: FirstUseRequest, nowMs: number): FirstUseGrant {
  const { exposedAcknowledged, untilMs } = request;
  if (!(untilMs > nowMs && untilMs <= nowMs + limits.firstUseMaxMs)) {
    throw new RollcallError('window_out_of_bounds', { maxMs: limits.firstUseMaxMs });
  }
  if (!(exposedAcknowledged >= exposure.exposed.length)) {
    throw new RollcallError('exposure_not_acknowledged', {
      exposed: exposure.exposed.length,
      hosts: exposure.exposed.map((host) => host.id),
    });
  }
  if (exposure.eligible.length === 0) throw new RollcallError('nothing_eligible', { examined: exposure.examined });
  return { untilMs, accepted: exposure.eligible };
}

/** Returns the key to accept for the host, or the reason why the host is exposed. `key` is the key it publishes now. */
function evaluateHost(
  host: FirstUseHost,
  key: ObservedKey | undefined,
  policy: ExposurePolicy,
  nowMs: number,
): EligibleHost | ExposedWhy {
  if (host.status === 'invited' || host.status === 'suspended') return host.status;
  if (host.pin === 'unreadable') return 'keys_unreadable';
  if (!host.everSeen) return 'never_seen';
  if (!host.fresh) return 'stale';
  if (host.keys.length > 1) return 'two_keys';
  if (key === undefined) return 'agent_too_old';
  // Recent heartbeats both with and without a key may mean that the real agent is too old to publish a key, while an
  // attacker publishes one for the same host.
  const withoutKeyAtMs = host.withoutKeyAtMs ?? Number.NEGATIVE_INFINITY;
  if (withoutKeyAtMs > key.firstSeenAtMs && !(nowMs - withoutKeyAtMs >= policy.minAgeMs)) return 'agent_too_old';
  // The comparison is negated so that an unreadable time (NaN) counts as too new.
  if (!(nowMs - key.firstSeenAtMs >= policy.minAgeMs)) return 'too_new';
  return { id: host.id, fingerprint: key.fingerprint };
}
