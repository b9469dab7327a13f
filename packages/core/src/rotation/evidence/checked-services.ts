/**
 * The services that an operator's check command tests. Unlike a probe, a check sends a version only where a phase needs
 * the result, and its server may accept only one version at a time. The agent reports what the check covers:
 *
 * - `two_versions`: the server accepts both versions at once, like any probed service.
 * - `one_version`: the server has not shown that. It may learn the new version only when its host switches.
 * - `front`: a front accepts both versions for the server, and reports its callers as a service of its own.
 * - `health`: the command also succeeds with a wrong value, so it verifies no version.
 *
 * For a vendor's key, the hub treats `one_version` as `vendor`: only the operator can give that server a version.
 */
import type { Reason } from '../model/blocker.ts';
import type { Participant } from '../model/participant.ts';

type Checked = Pick<Participant, 'check'>;

export function isHealthCheck({ check }: Checked): boolean {
  return check === 'health';
}

export function acceptsOneVersion({ check }: Checked): boolean {
  return check === 'one_version' || check === 'vendor';
}

export function isOfVendor({ check }: Checked): boolean {
  return check === 'vendor';
}

/** Returns what the hub takes a reported check to cover. */
export function coverageOf(reported: string, isFromVendor: boolean): string {
  return isFromVendor && reported === 'one_version' ? 'vendor' : reported;
}

/** Returns whether the quiet window needs a count of this verifier's callers. */
export function needsUsage(verifier: Checked): boolean {
  return !acceptsOneVersion(verifier) && !isHealthCheck(verifier) && verifier.check !== 'front';
}

/** Returns why the check has not shown that its server accepts `version`, or `null` if it has. */
export function findCheckFailure(service: Participant, version: number): Reason | null {
  const { probe, problem } = service;
  if (probe === null) return { code: 'service_not_probed', ...(problem !== undefined && { problem }) };
  if (isHealthCheck(service) || probe.accepts.includes(version)) return null;
  return { code: 'version_rejected', version, problem: 'check_failed' };
}
