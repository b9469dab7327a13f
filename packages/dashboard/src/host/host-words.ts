/** What a host has of a secret, and what its services accept. */
import type { ShowHostAnswer } from '@rollcall/protocol';
import type { DependentRow } from '@rollcall/protocol/internal/dependents';

/** `version 1`, `versions 1 and 2`. */
export function nameVersions(versions: readonly number[]): string {
  if (versions.length === 0) return 'no version';
  return `${versions.length === 1 ? 'version' : 'versions'} ${versions.toSorted((a, b) => a - b).join(' and ')}`;
}

/** A probe that may be outdated never reads as the present state. */
export function describeAccepted(
  { secret, name, health, problem }: DependentRow,
  probes: ShowHostAnswer['probes'] = [],
): string {
  if (problem === 'any_token_accepted') return 'any token';
  const accepts = probes.find((probe) => probe.secret === secret && probe.service === name)?.accepts;
  if (accepts === undefined) return 'unknown';
  if (health === 'healthy' || problem === 'version_rejected' || problem === 'version_accepted')
    return nameVersions(accepts);
  return accepts.length === 0 ? 'unknown' : `${nameVersions(accepts)} when last probed`;
}
