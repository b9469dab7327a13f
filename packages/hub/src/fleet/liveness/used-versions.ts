/** The versions that a host has used. They are part of its row in `liveness`, and outlive its incarnations. */
import { isHostFresh } from '@rollcall/core/liveness';
import { noteVersionUse, type UsedVersion, type VersionUse } from '@rollcall/core/rotation';
import type { HubClock } from '../../continuity/clock/hub-clock.ts';
import { findBySecret } from '../../database/by-secret.ts';
import { createIntern } from '../../database/intern.ts';
import { assignmentOf } from '../../secrets/assignments/assignment-entries.ts';
import type { LiveSecrets, VersionOf } from '../../secrets/versions/live-secrets.ts';
import { type HostEntry, isUnproven } from '../registry/host-entry.ts';
import type { Registry } from '../registry/registry.ts';
import type { UsedVersions } from './stored-liveness.ts';

/** Most hosts have the same history, and share one object. */
const parse = createIntern((text) => JSON.parse(text) as UsedVersions);

/** Longer lists are rare, and their copies would fill the memory. */
const SHARED_SECRETS = 32;

function share(used: UsedVersions): UsedVersions {
  return used.secrets.length > SHARED_SECRETS ? used : parse(JSON.stringify(used));
}

export function usedVersionOf({ usedVersions }: HostEntry, secret: string): UsedVersion | undefined {
  return usedVersions && findBySecret(usedVersions.secrets, secret);
}

/** Takes at most one use of each secret. `isOnline`: see `UsingHost`. `known` replaces what the entry knows about its secret. */
export function recordUsedVersions(
  secrets: Pick<LiveSecrets, 'stateOf'>,
  entry: HostEntry,
  uses: readonly VersionUse[],
  isOnline: boolean,
  known?: UsedVersion,
): void {
  const changed: UsedVersion[] = [];
  for (const use of uses) {
    const before = known?.secret === use.secret ? known : usedVersionOf(entry, use.secret);
    const assigned = assignmentOf(entry, use.secret)?.wanted?.send;
    const after = noteVersionUse(before, use, secrets.stateOf(use.secret), { assigned, isOnline });
    if (after !== before && after !== undefined) changed.push(after);
  }
  if (changed.length === 0) return;
  const { revision = 0, secrets: all = [] } = entry.usedVersions ?? {};
  const others = all.filter(({ secret }) => findBySecret(changed, secret) === undefined);
  entry.usedVersions = share({ revision: revision + changed.length, secrets: [...others, ...changed] });
  entry.dirty = true;
}

/** For a request that only names a host. Unknown names are ignored, so they cause no writes. */
export function recordClaimedVersion(
  hub: {
    readonly registry: Pick<Registry, 'get'>;
    readonly secrets: Pick<LiveSecrets, 'stateOf'>;
    readonly clock: HubClock;
  },
  host: string | null,
  { secret, version }: VersionOf,
  sender: Pick<VersionUse, 'address' | 'isTokenOnly'>,
): void {
  const entry = hub.registry.get(host ?? '');
  if (entry === undefined) return;
  const use = { secret, version, verified: false, ...sender, incarnation: entry.incarnation, atMs: hub.clock.now() };
  recordUsedVersions(hub.secrets, entry, [use], !isUnproven(entry) && isHostFresh(entry, hub.clock.monotonic()));
}

/** The stored copy wins a tie, so that all replicas choose the same one. */
export function mergeUsedVersions(entry: HostEntry, stored: UsedVersions | undefined): void {
  if (stored === undefined || stored.revision < (entry.usedVersions?.revision ?? 0)) return;
  entry.usedVersions = share(stored);
}
