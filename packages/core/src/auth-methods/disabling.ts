/**
 * The rules for disabling an "auth method" (the way hosts authenticate to the hub) for the whole fleet. The hub runs
 * this as a rotation, but delivers nothing to hosts. Each phase finishes when its requirement is met:
 * - accept: every affected host is allowed to use a stronger method.
 * - switch: every such host has used a stronger method.
 * - observe: no request has relied on the old method for the "quiet window", a configured length of time.
 * - disable: the hub refuses the method, and a test of its own listener confirms that.
 */
import { RollcallError } from '../errors.ts';
import { type Evidence, endOfQuiet, wasQuiet } from '../rotation/evidence/evidence.ts';
import type { Blocker, BlockerCode } from '../rotation/model/blocker.ts';
import { coverExclude } from '../rotation/model/exclude.ts';
import { isRunning, type Phase, type Rotation } from '../rotation/model/phases.ts';
import { sortBlockers } from '../rotation/requirements/find-blockers.ts';
import {
  isDisableDue,
  readDeadline,
  shortenDeadline,
  type TokenDeadlineRequest,
  type TokenStartRequest,
  withDeadline,
} from '../rotation/steps/token-start.ts';
import type { HubTime } from '../rotation/time/hub-time.ts';
import { type AuthMethodPolicy, ruleOf } from './policy.ts';
import { type AuthMethodHost, hostsNeeding, isAffected, replacementsOf } from './standing.ts';

/**
 * The name that takes the place of a secret in the rotation that disables each method. It cannot collide with a
 * secret's name, which cannot contain a colon.
 */
export const disablingOf = {
  'shared-token': 'auth-method:shared-token',
  'host-token': 'auth-method:host-token',
} as const;

export const disablings: readonly string[] = Object.values(disablingOf);

/** Returns whether a rotation with this secret name disables an auth method. */
export function isDisabling(secret: string): boolean {
  return disablings.includes(secret);
}

/** Returns the auth method that this rotation disables. */
export function disabledBy({ secret }: Pick<Rotation, 'secret'>): keyof typeof disablingOf {
  return secret === disablingOf['host-token'] ? 'host-token' : 'shared-token';
}

const blockerCodes = {
  'shared-token': {
    denied: 'host_token_denied',
    unused: 'host_token_unused',
    used: 'shared_token_used',
    accepted: 'shared_token_accepted',
  },
  'host-token': {
    denied: 'mtls_denied',
    unused: 'mtls_unused',
    used: 'host_token_used',
    accepted: 'host_token_accepted',
  },
} as const;

/** What the hub knows when it evaluates a phase. */
export interface DisablingObservations {
  readonly fleet: AuthMethodPolicy;
  /** All hosts that have been added to the hub and not removed. */
  readonly hosts: readonly AuthMethodHost[];
  /** What this hub recorded about uses of the auth method. */
  readonly evidence: Evidence;
  /** The latest test of the hub's own listener since it began to refuse the method, or `null` if none has run. */
  readonly probe: DisablingProbe | null;
}

export interface DisablingProbe {
  /** Whether the listener refused a request that used only this method. */
  readonly isRefused: boolean;
  /** Whether the control test passed: that request's token is valid, and the listener responds to other requests. */
  readonly isControlled: boolean;
}

export type DisablingRequest = Omit<TokenStartRequest, 'batch'>;

/**
 * Returns a new rotation, in the accept phase, that disables the method. `latest` is the previous such rotation, if
 * any. Throws `rotation_running`, `auth_method_disabled` (it is already disabled), `deadline_missing` or
 * `window_out_of_bounds`.
 */
export function decideDisabling(
  latest: Rotation | null,
  request: DisablingRequest,
  { fleet, hosts }: Pick<DisablingObservations, 'fleet' | 'hosts'>,
  time: HubTime,
): Rotation {
  const { secret, reason, exclude, auto, id } = request;
  if (latest !== null && isRunning(latest)) throw new RollcallError('rotation_running', { hosts: [] });
  const rule = ruleOf(disabledBy(request), fleet, {});
  if (rule !== 'unreadable' && !rule.isAccepted) throw new RollcallError('auth_method_disabled');
  const participants = hosts.map((host) => host.id);
  const before = latest?.to ?? 1;
  return {
    id,
    secret,
    // Auth methods have no versions. These numbers count how often the method was disabled.
    from: before,
    to: before + 1,
    phase: 'accept',
    reason,
    startedAtMs: time.nowMs,
    phaseStartedAtMs: time.nowMs,
    excluded: coverExclude({ exclude, excluded: [] }, [], participants, 'would_strand'),
    pausedBecause: null,
    canary: null,
    terms: withDeadline({ auto, batch: 1 }, readDeadline(request, time)),
  };
}

/**
 * Returns the rotation with an earlier deadline. Throws `would_strand` with the hosts that still need the method,
 * unless they are excluded. Throws `window_not_shortened` if the deadline is not earlier, and `rotation_moved_on` from
 * the disable phase on.
 */
export function decideDisablingDeadline(
  rotation: Rotation,
  request: TokenDeadlineRequest,
  { fleet, hosts }: Pick<DisablingObservations, 'fleet' | 'hosts'>,
  nowMs: number,
): Rotation {
  const participants = hosts.map(({ id }) => id);
  return shortenDeadline(
    rotation,
    request,
    { stranded: hostsNeeding(disabledBy(rotation), fleet, hosts), participants },
    nowMs,
  );
}

/**
 * Returns what keeps the current phase from finishing, ignoring excluded hosts. An empty list means that it can finish.
 * After a leak, hosts no longer block the rotation once its deadline has passed.
 */
export function findDisablingBlockers(
  rotation: Rotation,
  observations: DisablingObservations,
  { quietWindowMs }: { readonly quietWindowMs: number },
  nowMs: number,
): readonly Blocker[] {
  const skipsBlockers = rotation.reason === 'leak' && isDisableDue(rotation, nowMs);
  if (skipsBlockers && observations.hosts.length > 0) return [];
  const excluded = new Set(rotation.excluded);
  const found = (disablingPhases[rotation.phase] ?? []).flatMap((findMissing) => {
    return findMissing(rotation, observations, quietWindowMs, nowMs);
  });
  return sortBlockers(found.filter(({ who }) => !excluded.has(who)));
}

/** Returns the blockers for one condition of a phase, or none if the condition is met. */
type Requirement = (
  rotation: Rotation,
  seen: DisablingObservations,
  quietWindowMs: number,
  nowMs: number,
) => readonly Blocker[];

/** A rollback has no requirements, because nothing was delivered to hosts. */
const disablingPhases: Readonly<Partial<Record<Phase, readonly Requirement[]>>> = {
  accept: [registryNotEmpty, replacementAllowed],
  switch: [registryNotEmpty, replacementAllowed, replacementUsed],
  observe: [registryNotEmpty, replacementAllowed, replacementUsed, methodUnused],
  disable: [methodRefused],
};

/** Blocks while the hub has no hosts, because every other requirement would then pass without evidence. */
function registryNotEmpty(
  { phaseStartedAtMs: sinceMs }: Rotation,
  { hosts }: DisablingObservations,
): readonly Blocker[] {
  return hosts.length > 0 ? [] : [{ who: 'registry', code: 'empty_registry', sinceMs }];
}

/** Blocks on each affected host that is not allowed to use any stronger method. */
function replacementAllowed(rotation: Rotation, { fleet, hosts }: DisablingObservations): readonly Blocker[] {
  const method = disabledBy(rotation);
  return hosts
    .filter((host) => isAffected(method, host) && replacementsOf(method, fleet, host.policy).length === 0)
    .map(({ id }) => ({ who: id, code: blockerCodes[method].denied, sinceMs: rotation.phaseStartedAtMs }));
}

/** Blocks on each host that still needs the method. */
function replacementUsed(rotation: Rotation, { fleet, hosts }: DisablingObservations): readonly Blocker[] {
  const { phaseStartedAtMs: sinceMs } = rotation;
  return hostsNeeding(disabledBy(rotation), fleet, hosts).map((who) => {
    return { who, code: blockerCodes[disabledBy(rotation)].unused, sinceMs };
  });
}

/** Requires a full quiet window without a use of the method, which exposes forgotten callers. */
function methodUnused(
  { secret, excluded, phaseStartedAtMs: sinceMs }: Rotation,
  { evidence }: DisablingObservations,
  quietWindowMs: number,
  nowMs: number,
): readonly Blocker[] {
  if (wasQuiet(evidence, quietWindowMs, excluded)) return [];
  const until = endOfQuiet(evidence, quietWindowMs, excluded);
  const users = evidence.sources.filter(
    ({ host, atMs }) => !(nowMs - atMs >= quietWindowMs) && !(host !== null && excluded.includes(host)),
  );
  if (users.length === 0) return [{ who: 'replica:local', code: 'quiet_window', sinceMs, ...until }];
  const code = blockerCodes[disabledBy({ secret })].used;
  return users.map(({ host, address, userAgent, atMs }) => {
    return { who: host ?? address, code, sinceMs, address, userAgent, atMs, ...until };
  });
}

/** Requires that the hub's listener refuses a request with only this method, and that the control test passed. */
function methodRefused(
  { secret, phaseStartedAtMs: sinceMs }: Rotation,
  { probe }: DisablingObservations,
): readonly Blocker[] {
  const blocker = (code: BlockerCode) => [{ who: 'replica:local', code, sinceMs }];
  if (probe === null) return blocker('hub_not_probed');
  if (!probe.isControlled) return blocker('hub_probe_failed');
  return probe.isRefused ? [] : blocker(blockerCodes[disabledBy({ secret })].accepted);
}
