/**
 * Decides the start and the blockers of a rotation of Rollcall's certificate authority. Hosts first trust the new root
 * (accept), and replace their certificates (switch). The old certificates then go out of use (observe), and hosts drop
 * the old root (disable).
 *
 * The "bundle" is the set of roots that a host trusts. The "outgoing" version is the one that the rotation removes.
 */

import { RollcallError } from '../../errors.ts';
import { limits } from '../../limits.ts';
import type { Blocker, Reason } from '../model/blocker.ts';
import { coverExclude } from '../model/exclude.ts';
import { isRunning, phases, type Rotation } from '../model/phases.ts';
import type { RegisteredHost } from '../model/registry.ts';
import { isHalfOver } from '../model/window.ts';
import {
  hintAfterLeak,
  oldTokenVerifies,
  readDeadline,
  type TokenStartRequest,
  withDeadline,
} from '../steps/token-start.ts';
import type { HubTime } from '../time/hub-time.ts';
import { sortBlockers } from './find-blockers.ts';

/** The value of `secret` in a rotation of the authority. No real secret can have this name. */
export const AUTHORITY = 'authority';

export interface AuthorityHost
  extends Pick<RegisteredHost, 'id' | 'status' | 'fresh' | 'isSilent' | 'lacksCertificate' | 'lastSeenAtMs'> {
  /** The host has reported the trust bundle of this phase. */
  readonly hasBundle: boolean;
  /** The host holds or presents a certificate that is not from the issuer in its bundle. */
  readonly isReissuing: boolean;
  readonly isClockWrong: boolean;
  /** A program on the host has not loaded the host's bundle or its current certificate yet. */
  readonly isReloading: boolean;
  /**
   * The host has a service identity. Other hosts depend on it, so the rotation waits for it even if it is long silent.
   */
  readonly isService: boolean;
  /** Programs on the host may need the CRL and the JWT key of each intermediate, even under the same root. */
  readonly checksPeers?: boolean;
  /**
   * The host's servers whose probe has not shown a current certificate. `unknown` means that the host may have servers,
   * but has not reported them.
   */
  readonly unprovenServers?:
    | 'unknown'
    | readonly { readonly name: string; readonly result: string; readonly cause?: string }[];
  /** When its last certificate from the outgoing version expires; `null` if it has no valid one. */
  readonly outgoingUntilMs: number | null;
}

export interface AuthorityObservations {
  readonly hosts: readonly AuthorityHost[];
  /** Whether the new version has a different root. If not, every host already trusts both versions. */
  readonly changesRoot: boolean;
}

export interface AuthorityStart {
  readonly from: number;
  readonly to: number;
  /** The new version's root. `current` has the same key as the root in use, and `revoked` was dropped after a leak. */
  readonly root: 'current' | 'other' | 'revoked';
  readonly hosts: readonly string[];
}

/**
 * Returns a new rotation of the authority, in the accept phase. Throws `new_root_required` if the new version has a
 * revoked root, or keeps the current root after a leak. Also throws `rotation_running`, `deadline_missing`,
 * `window_out_of_bounds`, `hub_time_jumped` or `exclude_unknown`.
 */
export function decideAuthorityStart(
  latest: Rotation | null,
  request: Omit<TokenStartRequest, 'secret' | 'batch'>,
  { from, to, root, hosts }: AuthorityStart,
  time: HubTime,
): Rotation {
  const { id, reason, exclude, auto } = request;
  if (latest !== null && isRunning(latest)) {
    throw new RollcallError('rotation_running', { hosts: [], ...(reason === 'leak' && hintAfterLeak(latest)) });
  }
  // No revocation list covers an intermediate, so a leaked one works for as long as verifiers trust its root.
  const keepsRootAfterLeak = reason === 'leak' && root === 'current';
  if (root === 'revoked' || keepsRootAfterLeak) throw new RollcallError('new_root_required');
  return {
    id,
    secret: AUTHORITY,
    from,
    to,
    phase: 'accept',
    reason,
    startedAtMs: time.nowMs,
    phaseStartedAtMs: time.nowMs,
    excluded: coverExclude({ exclude, excluded: [] }, [], hosts, 'would_strand'),
    pausedBecause: null,
    canary: null,
    terms: withDeadline({ auto, batch: 1 }, readDeadline(request, time)),
  };
}

/**
 * The state of a version of the authority. A `leaked` version was retired after a leak; its root is never trusted
 * again.
 */
export type AuthorityState = 'trusted' | 'issuing' | 'retired' | 'leaked';

/** The state of one of the rotation's two versions in its current phase. */
export function authorityStateOf({ phase, from, reason }: Rotation, version: number): AuthorityState {
  const side = version === from ? 'old' : 'new';
  if (phases[phase].callerSends.after === side) return 'issuing';
  if (phases[phase].verifierAccepts.includes(side)) return 'trusted';
  return reason === 'leak' ? 'leaked' : 'retired';
}

/** The version that the rotation removes: the new one during a rollback. */
export function outgoingVersion({ phase, from, to }: Rotation): number {
  return phase === 'reverting' || phase === 'withdrawing' || phase === 'rolled_back' ? to : from;
}

/**
 * Splits the hosts that have credentials and are not excluded into those that the rotation waits for (`awake`), and the
 * others (`asleep`). A host is asleep if it has no service identity, has no valid certificate from the outgoing
 * version, and had been silent for over `limits.asleepAfterMs` when the rotation started. It fetches the signed bundle
 * when it returns.
 *
 * Silence after the start does not count, so that an outage cannot end a phase.
 */
export function splitAuthorityHosts(
  { excluded, startedAtMs }: Rotation,
  hosts: readonly AuthorityHost[],
): { readonly awake: readonly AuthorityHost[]; readonly asleep: readonly AuthorityHost[] } {
  const skipped = new Set(excluded);
  const concerned = hosts.filter(({ id, status }) => status !== 'invited' && status !== 'evicted' && !skipped.has(id));
  const isAsleep = ({ isService, lastSeenAtMs, outgoingUntilMs }: AuthorityHost) =>
    !isService &&
    outgoingUntilMs === null &&
    (lastSeenAtMs === null || startedAtMs - lastSeenAtMs > limits.asleepAfterMs);
  return { awake: concerned.filter((host) => !isAsleep(host)), asleep: concerned.filter(isAsleep) };
}

/**
 * Returns the sorted blockers of the current phase. In `switch`, `observe` and `reverting`, hosts must have replaced
 * their certificates. In the other phases, they must have loaded the phase's bundle, if it matters to them. Except
 * after a leak, `observe` also lasts until the old certificates expire, or for one quiet window if that is shorter.
 */
export function findAuthorityBlockers(
  rotation: Rotation,
  { hosts, changesRoot }: AuthorityObservations,
  { quietWindowMs }: { readonly quietWindowMs: number },
  nowMs: number,
): readonly Blocker[] {
  if (!isRunning(rotation) || stopsWaiting(rotation, nowMs)) return [];
  const { phase, phaseStartedAtMs: sinceMs } = rotation;
  const needsCertificates = phase === 'switch' || phase === 'observe' || phase === 'reverting';
  const { awake } = splitAuthorityHosts(rotation, hosts);
  const blockers = awake.flatMap((host): Blocker[] => {
    const needsBundle = changesRoot || (phase === 'accept' && host.checksPeers === true);
    const missing = needsCertificates ? missingCertificates(host) : needsBundle ? missingBundle(host) : null;
    return missing === null ? [] : [{ who: host.id, sinceMs, ...(whySilent(host) ?? missing) }];
  });
  if (phase === 'observe' && rotation.reason !== 'leak') {
    // No probe shows which certificate a client presents.
    const expiryMs = awake.reduce((latest, host) => Math.max(latest, host.outgoingUntilMs ?? 0), 0);
    const untilMs = Math.min(expiryMs, sinceMs + quietWindowMs);
    if (nowMs < untilMs) blockers.push({ who: AUTHORITY, code: 'old_certificates_valid', sinceMs, untilMs });
  }
  return sortBlockers(blockers);
}

/** Whether the host could lose the outgoing version now without losing a certificate. */
export function hasLeftOutgoing({ phase }: Rotation, host: AuthorityHost): boolean {
  return phase === 'accept' ? host.outgoingUntilMs === null : missingCertificates(host) === null;
}

/**
 * Returns whether the accept phase after a leak has used half the time to its deadline, and so stops waiting. One
 * silent host must not use up the time that the others need to replace their certificates.
 */
function stopsWaiting(rotation: Rotation, nowMs: number): boolean {
  if (rotation.reason !== 'leak' || rotation.phase !== 'accept') return false;
  return isHalfOver(rotation, rotation.terms.deadlineMs, nowMs) || !oldTokenVerifies(rotation, nowMs);
}

function missingBundle({ hasBundle, isReloading }: AuthorityHost): Reason | null {
  if (!hasBundle) return { code: 'bundle_outdated' };
  return isReloading ? { code: 'certificate_files_outdated' } : null;
}

function missingCertificates(host: AuthorityHost): Reason | null {
  const fault = findProbeFault(host);
  // The expiry of a certificate that a program still serves must not look like a fix.
  if (host.outgoingUntilMs === null) return fault?.code === 'old_certificate_served' ? fault : null;
  const code = host.isClockWrong ? 'clock_unsynchronized' : 'certificate_outdated';
  return missingBundle(host) ?? fault ?? (host.isReissuing ? { code } : null);
}

function findProbeFault({ unprovenServers: servers = [] }: AuthorityHost): Reason | null {
  if (servers === 'unknown') return null;
  const outdated = servers.find(({ result }) => result === 'outdated');
  if (outdated !== undefined) return { code: 'old_certificate_served', tokenFile: outdated.name };
  const failed = servers.find(({ result }) => result === 'failed');
  return failed
    ? { code: 'certificate_probe_failed', tokenFile: failed.name, place: failed.cause ?? 'unknown cause' }
    : null;
}

function whySilent({ status, fresh, isSilent = false, lacksCertificate, lastSeenAtMs }: AuthorityHost): Reason | null {
  if (status === 'suspended') return { code: 'host_suspended' };
  if (lacksCertificate === true) return { code: 'certificate_not_presented' };
  return fresh && !isSilent ? null : { code: 'host_offline', ...(lastSeenAtMs === null ? {} : { atMs: lastSeenAtMs }) };
}
