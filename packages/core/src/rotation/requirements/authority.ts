/**
 * Rotates the certificate authority: hosts trust the new root (accept), replace their certificates (switch), the old
 * certificates go out of use (observe), and hosts drop the old root (disable).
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

/** The name of such a rotation. No secret can have this name. */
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
  /** The host has a service identity. Other hosts depend on it, so it never counts as asleep. */
  readonly isService: boolean;
  /** Programs on the host may need the CRL and the JWT key of each intermediate, even under the same root. */
  readonly checksPeers?: boolean;
  /** Its servers whose probe has not shown a current certificate. `unknown`: it may have servers, but has not said. */
  readonly unprovenServers?:
    | 'unknown'
    | readonly { readonly name: string; readonly result: string; readonly cause?: string }[];
  /** When its last certificate from the outgoing version expires; `null` if it has no valid one. */
  readonly outgoingUntilMs: number | null;
}

export interface AuthorityObservations {
  readonly hosts: readonly AuthorityHost[];
  /** `false`: both versions have the same root, so every host already trusts both. */
  readonly changesRoot: boolean;
}

export interface AuthorityStart {
  readonly from: number;
  readonly to: number;
  /** `current`: the key of the issuing version's root. `revoked`: a root that was dropped after a leak. */
  readonly root: 'current' | 'other' | 'revoked';
  readonly hosts: readonly string[];
}

/** Throws `rotation_running`, `new_root_required`, `deadline_missing`, `window_out_of_bounds` or `exclude_unknown`. */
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
  // No list revokes an intermediate, so a leaked one works as long as verifiers trust its root.
  if (root === 'revoked' || (reason === 'leak' && root === 'current')) throw new RollcallError('new_root_required');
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

/** `leaked`: retired after a leak. Its root is never trusted again. */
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
 * Splits the hosts that have credentials and are not excluded. The rotation does not wait for sleeping hosts, which
 * fetch the signed bundle when they return. Silence counts only up to the start, so that an outage ends no phase.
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

/** After a leak, one silent host must not use up the time in which the others replace their certificates. */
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
