/**
 * Detects that a host has "reverted": it uses an older version of a secret than it used before, for example after its
 * disk was restored. The hub passes each use of a version through `noteVersionUse`.
 *
 * The result is only reported to operators. No trust decision and no phase depends on it, because anyone with an old
 * shared token can claim to be any host.
 */
import { limits } from '../../limits.ts';

/** While a reverted host repeats its old version, the hub stores that fact only this often. */
export const REVERSION_REFRESH_MS = 300_000; // 5 min

export interface VersionUse {
  readonly secret: string;
  readonly version: number;
  /** Whether the hub authenticated the host. Otherwise the request only claimed to come from it. */
  readonly verified: boolean;
  /** Whether the request carried only a shared token, which means that it came from a program other than the agent. */
  readonly isTokenOnly: boolean;
  readonly address: string;
  readonly incarnation: number;
  /** The token file in which the agent found the version. */
  readonly tokenFile?: string;
  readonly atMs: number;
}

export interface UsedVersion {
  readonly secret: string;
  /** The last version that the host used without having reverted. */
  readonly had: number;
  /** Whether the use of `had` came from an authenticated host. */
  readonly isHadVerified: boolean;
  /** A recent use of an older version, with the time of the first such use. `null` if there is none. */
  readonly reversion: (VersionUse & { readonly sinceMs: number }) | null;
}

export interface SecretState {
  readonly current: number;
  /** The version that stays after the running rotation; the current one if none runs. */
  readonly staying: number;
  readonly accepted: readonly number[];
}

export interface UsingHost {
  /** The version that the hub has told the host to send. */
  readonly assigned: number | undefined;
  /** The host sends heartbeats with a host token or a certificate. */
  readonly isOnline: boolean;
}

/**
 * Returns the host's record for the secret, updated with one use of a version. The use can raise the recorded version,
 * record a reversion, or clear one. Returns `before` itself if nothing changes, so that repeated requests cause no
 * writes.
 */
export function noteVersionUse(
  before: UsedVersion | undefined,
  use: VersionUse,
  secret: SecretState,
  host: UsingHost,
): UsedVersion | undefined {
  // A version that was rolled back is never reported, and recording it would cause a write with each request.
  if (isRolledBack(use.version, secret)) return before;
  const isAccepted = secret.accepted.includes(use.version);
  const isAssigned = use.verified && use.version === host.assigned;
  if (before === undefined || isRolledBack(before.had, secret)) return isAccepted ? recordOfUse(use, null) : before;
  if (use.version < before.had && !isAssigned) {
    // During a rotation, the agent and other programs of a host switch at different times.
    const mayLag = use.verified ? !before.isHadVerified : host.isOnline;
    return isAccepted && mayLag ? before : withReversion(before, use);
  }
  if (!isAccepted) return before;
  const reversion = before.reversion === null || isRepaired(before.reversion, use) ? null : before.reversion;
  const isNews = use.verified
    ? use.version !== before.had || !before.isHadVerified
    : use.version !== before.had && !host.isOnline;
  if (isNews) return recordOfUse(use, reversion);
  return reversion === before.reversion ? before : { ...before, reversion };
}

/**
 * Returns whether the host counts as reverted. A rollback clears that at once, as the older version is correct again.
 */
export function isReverted({ had, reversion }: UsedVersion, secret: SecretState): boolean {
  return reversion !== null && reversion.version < had && !isRolledBack(had, secret);
}

function isRolledBack(version: number, { current, staying }: SecretState): boolean {
  return version > current && version !== staying;
}

function recordOfUse({ secret, version, verified }: VersionUse, reversion: UsedVersion['reversion']): UsedVersion {
  return { secret, had: version, isHadVerified: verified, reversion };
}

function withReversion(before: UsedVersion, use: VersionUse): UsedVersion {
  const { reversion } = before;
  if (reversion === null) return { ...before, reversion: { ...use, sinceMs: use.atMs } };
  // Prefer a verified use, and then a higher version. Both preferences are one-way, so a caller that alternates cannot
  // cause a write with each request.
  const isBetter = use.verified === reversion.verified ? use.version > reversion.version : use.verified;
  const isNews = isBetter || ageOf(reversion, use) >= REVERSION_REFRESH_MS;
  return isNews ? { ...before, reversion: { ...use, sinceMs: reversion.sinceMs } } : before;
}

/**
 * Returns whether a use of the right version clears the reversion. It does if it comes from the same sender or a new
 * incarnation of the host, or if the old version has not been seen for `limits.reversionQuietMs`. A use by another
 * sender alone proves nothing: the agent may be healthy while a program next to it has the old token.
 */
function isRepaired(reversion: VersionUse, use: VersionUse): boolean {
  if (use.verified && use.incarnation !== reversion.incarnation) return true;
  const isSameSender = use.isTokenOnly === reversion.isTokenOnly && use.address === reversion.address;
  return isSameSender || ageOf(reversion, use) >= limits.reversionQuietMs;
}

/** Returns the time between two uses. It is an absolute value, because an operator can set the hub's clock back. */
function ageOf(earlier: VersionUse, later: VersionUse): number {
  return Math.abs(later.atMs - earlier.atMs);
}
