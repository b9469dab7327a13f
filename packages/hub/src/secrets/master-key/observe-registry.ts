/**
 * Builds a snapshot of each host in the registry, from its stored state and its recent heartbeats. Rotations use these
 * snapshots to find blockers, and trust on first use needs them to decide whose key is safe to pin. No host is omitted
 * because of its status or age (the whole registry guarantee).
 */

import { hasMissedHeartbeats, isHostFresh, staleAfterMs } from '@rollcall/core/liveness';
import type { FirstUseHost } from '@rollcall/core/pins';
import {
  liveMasterVersions,
  previousMasterVersion,
  type RegisteredHost,
  type Rotation,
  type UnreadablePart,
} from '@rollcall/core/rotation';
import { presenceOf } from '../../access/authentication/strongest-credential.ts';
import type { Db } from '../../database/schema.ts';
import { isSpareName } from '../../fleet/hosts/host-rows.ts';
import { keysInState } from '../../fleet/pins/host-keys.ts';
import { NEVER, nullIfNever } from '../../fleet/registry/host-entry.ts';
import { type HostEntry, isUnreadable, masterOf, statusOf } from '../../fleet/registry/registry.ts';
import type { Hub } from '../../hub.ts';
import type { AssignmentRecord } from '../assignments/assignments.ts';
import type { HostReports } from '../evidence/host-reports.ts';
import type { MasterVersionRecord } from '../versions/master-versions.ts';
import { MASTER } from '../versions/secrets.ts';

/**
 * Calls `visit` with a snapshot of each host, or only of the hosts for which `takesPart` is true. The snapshot
 * describes the host's state in the master key `rotation`, if one is given. `masterVersions` contains the versions
 * whose value still exists. For `db` and `visit`, see `Registry.visitAll`.
 */
export async function observeRegistry(
  { registry, reports, clock }: Pick<Hub, 'registry' | 'reports' | 'clock'>,
  db: Db,
  rotation: Rotation | null,
  masterVersions: readonly MasterVersionRecord[],
  visit: (host: RegisteredHost, entry: HostEntry) => void,
  takesPart?: (entry: HostEntry) => boolean,
): Promise<void> {
  const previous = previousMasterVersion(masterVersions)?.version;
  const live = new Set<number | null>(liveMasterVersions(masterVersions, clock.now()).map(({ version }) => version));
  const now = clock.monotonic();
  await registry.visitAll(db, (entry) => {
    if (takesPart?.(entry) === false) return;
    const wanted = masterOf(entry);
    const { id, pinState, pinFingerprint } = entry;
    const pending = keysInState(entry.otherKeys, 'pending');
    const { fresh, lacksCertificate } = presenceOf({ registry }, entry, now);
    const host: RegisteredHost = {
      id,
      status: statusOf(entry),
      isSpare: isSpareName(entry),
      fresh,
      lacksCertificate,
      isSilent: hasMissedHeartbeats(entry, now),
      lastSeenAtMs: nullIfNever(entry.lastSeenAt),
      pin: entry.status === 'unreadable' ? 'unreadable' : pinState === 'pinned' ? 'usable' : pinState,
      unusableKey: entry.unusableKey,
      pendingPins: pending.filter(({ challenges }) => challenges === pinFingerprint).length,
      holdsMaster: live.has(entry.knownMasterVersion),
      provenVersion: entry.provenVersion,
      sendsOld: isSendingOld(entry, previous, now),
      switched: rotation !== null && wanted?.send === rotation.to,
      disabled: hasDisabled(wanted, rotation),
      refusal: refusalOf(reports, entry, wanted),
      unreadable: unreadablePartsOf(entry),
    };
    visit(host, entry);
  });
}

/**
 * Returns why the host refused the delivery of the revision `wanted`, or `null` if it did not. A refusal of a revision
 * that the host has already proven cannot be true, and is ignored (see `planBatch`).
 */
export function refusalOf(
  reports: Pick<HostReports, 'of'>,
  entry: HostEntry,
  wanted: AssignmentRecord | undefined,
): string | null {
  if (wanted === undefined || wanted.ackedRevision === wanted.revision) return null;
  const { secret, revision } = wanted;
  const { refused } = reports.of(entry.id, entry.incarnation);
  return refused.find((refused) => refused.secret === secret && refused.revision === revision)?.reason ?? null;
}

/** Like `observeRegistry`, with the data needed to decide which hosts are safe to pin on first use. */
export async function observeFirstUse(
  { registry, clock }: Pick<Hub, 'registry' | 'clock'>,
  db: Db,
  visit: (host: FirstUseHost, entry: HostEntry) => void,
): Promise<void> {
  const now = clock.monotonic();
  await registry.visitAll(db, (entry) => {
    const host: FirstUseHost = {
      id: entry.id,
      status: statusOf(entry),
      pin: entry.status === 'unreadable' ? 'unreadable' : entry.pinState,
      everSeen: entry.lastSeenAt !== NEVER,
      fresh: isHostFresh(entry, now),
      publishing: entry.publishing,
      keys: keysInState(entry.otherKeys, 'observed').map(({ fingerprint, since: firstSeenAtMs }) => ({
        fingerprint,
        firstSeenAtMs,
      })),
      withoutKeyAtMs: entry.withoutKeyAt,
      address: entry.address,
    };
    visit(host, entry);
  });
}

/**
 * Returns whether the host recently reverted to the previous master key version. That observation expires after the
 * same interval that marks a host as stale.
 */
function isSendingOld({ presentedOld, intervalMs }: HostEntry, previous: number | undefined, now: number): boolean {
  if (presentedOld === null || presentedOld.version !== previous) return false;
  return now - presentedOld.monotonicMs <= staleAfterMs(intervalMs);
}

const NONE: readonly UnreadablePart[] = [];

function unreadablePartsOf(entry: HostEntry): readonly UnreadablePart[] {
  const { status, areKeysReadable, assignments } = entry;
  if (!isUnreadable(entry)) return NONE;
  const parts: [UnreadablePart, boolean][] = [
    ['host', status === 'unreadable'],
    ['keys', !areKeysReadable],
    ['assignment', assignments.some(({ secret, wanted }) => secret === MASTER && wanted === undefined)],
  ];
  return parts.filter(([, isPartUnreadable]) => isPartUnreadable).map(([part]) => part);
}

/** Returns whether the host has proven an assignment that accepts only the rotation's new version. */
function hasDisabled(wanted: AssignmentRecord | undefined, rotation: Rotation | null): boolean {
  if (wanted === undefined || rotation === null) return false;
  const isDisable = wanted.accept.length === 1 && wanted.accept[0] === rotation.to;
  return isDisable && wanted.ackedRevision === wanted.revision;
}
