/** Accepting keys on first use: which hosts an attacker could impersonate, and which keys would be accepted. */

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
  readonly fresh: boolean;
  /** The key in its last authenticated heartbeat, if any. */
  readonly publishing: Fingerprint | null;
  /** All usable keys that the host has published, including `publishing`. */
  readonly keys: readonly ObservedKey[];
  /** Its last authenticated heartbeat without a usable key; `null` if none is known. */
  readonly withoutKeyAtMs: number | null;
  /** The source address of its last authenticated heartbeat. */
  readonly address: string | null;
}

export interface ObservedKey {
  readonly fingerprint: Fingerprint;
  readonly firstSeenAtMs: number;
}

export interface ExposurePolicy {
  /** A host is exposed until its key is this old. The default is `limits.firstUseMinAgeMs`. */
  readonly minAgeMs: number;
}

/** Why an attacker with the host tokens could get, or already have, its own key pinned for the host. */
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
 * Checks the whole registry. Pinned and evicted hosts are neither exposed nor eligible, because first use never applies
 * to them.
 */
export function measureExposure(hosts: Iterable<FirstUseHost>, policy: ExposurePolicy, nowMs: number): Exposure {
  const exposed: ExposedHost[] = [];
  const eligible: EligibleHost[] = [];
  let examined = 0;
  for (const host of hosts) {
    examined += 1;
    const judged = judgeFirstUse(host, policy, nowMs);
    if (judged === null) continue;
    if ('why' in judged) exposed.push(judged);
    else eligible.push(judged);
  }
  return { exposed, eligible, examined };
}

/** Evaluates one host. Returns `null` if first use does not apply to it. */
export function judgeFirstUse(
  host: FirstUseHost,
  policy: ExposurePolicy,
  nowMs: number,
): ExposedHost | EligibleHost | null {
  if (host.pin === 'pinned' || host.status === 'evicted') return null;
  const key = host.keys.find((seen) => seen.fingerprint === host.publishing);
  const judged = evaluateHost(host, key, policy, nowMs);
  if (typeof judged === 'object') return judged;
  return {
    id: host.id,
    why: judged,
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

/** `pin accept-first-use on`: refused unless the operator accepts at least as many exposed hosts as there are. */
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

/** The key to accept for the host, or why the host is exposed. */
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
  // An agent that is too old to publish keys, while an attacker publishes one for the same host.
  const withoutKeyAtMs = host.withoutKeyAtMs ?? Number.NEGATIVE_INFINITY;
  if (withoutKeyAtMs > key.firstSeenAtMs && !(nowMs - withoutKeyAtMs >= policy.minAgeMs)) return 'agent_too_old';
  // The negation makes an unreadable time (NaN) too new.
  if (!(nowMs - key.firstSeenAtMs >= policy.minAgeMs)) return 'too_new';
  return { id: host.id, fingerprint: key.fingerprint };
}
