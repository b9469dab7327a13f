/**
 * Builds the per-host views that rotations and first use need, from stored state and recent heartbeats. No host is
 * filtered out (the whole registry guarantee).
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

/** `db`, `visit`: see `Registry.visitAll`. `masterVersions`: those whose value exists. */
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
 * Returns why the host refused this revision. A refusal of an already proven revision is false and ignored; see
 * `planBatch`.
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
 * Whether the host recently reverted to the retiring version. This expires after the same interval that marks a host as
 * stale.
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

function hasDisabled(wanted: AssignmentRecord | undefined, rotation: Rotation | null): boolean {
  if (wanted === undefined || rotation === null) return false;
  const isDisable = wanted.accept.length === 1 && wanted.accept[0] === rotation.to;
  return isDisable && wanted.ackedRevision === wanted.revision;
}
