/**
 * Interprets the results of check commands for a rotation. A check is an operator's own command that tests one value
 * against a server. Unlike a probe, which repeats periodically, a check sends a version only when a phase needs the
 * result, and its server may accept only one version at a time. The agent reports what the check covers:
 *
 * - `two_versions`: the server accepts both versions at once, like any probed service.
 * - `one_version`: the server has not been seen to accept both. It may learn the new version only when its host
 *   switches.
 * - `front`: a front (Rollcall's proxy) accepts both versions for the server, and reports callers as a separate
 *   service.
 * - `health`: the command also succeeds with a wrong value, so it verifies no version.
 *
 * For a vendor's key, the hub treats `one_version` as `vendor`: only the operator can give that server a version.
 */
import type { Reason } from '../model/blocker.ts';
import type { Participant } from '../model/participant.ts';

type Checked = Pick<Participant, 'check'>;

/** Returns whether the check also succeeds with a wrong value, and so proves only that the server is up. */
export function isHealthCheck({ check }: Checked): boolean {
  return check === 'health';
}

/** Returns whether the server must be assumed to accept only one version at a time. */
export function acceptsOneVersion({ check }: Checked): boolean {
  return check === 'one_version' || check === 'vendor';
}

/** Returns whether the check tests a vendor's key, at a server that has not been seen to accept both versions. */
export function isOfVendor({ check }: Checked): boolean {
  return check === 'vendor';
}

/**
 * Returns the coverage that the hub uses: the reported one, except that `one_version` is `vendor` for a vendor's key.
 */
export function coverageOf(reported: string, isFromVendor: boolean): string {
  return isFromVendor && reported === 'one_version' ? 'vendor' : reported;
}

/** Returns whether the quiet window needs a count of this verifier's callers. */
export function needsUsage(verifier: Checked): boolean {
  return !acceptsOneVersion(verifier) && !isHealthCheck(verifier) && verifier.check !== 'front';
}

/**
 * Returns why the check has not shown that its server accepts `version`, or `null` if it has. For a health check, any
 * reported result is enough.
 */
export function findCheckFailure(service: Participant, version: number): Reason | null {
  const { probe, problem } = service;
  if (probe === null) return { code: 'service_not_probed', ...(problem !== undefined && { problem }) };
  if (isHealthCheck(service) || probe.accepts.includes(version)) return null;
  return { code: 'version_rejected', version, problem: 'check_failed' };
}
