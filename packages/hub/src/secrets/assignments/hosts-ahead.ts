/**
 * Finds hosts that are ahead: they report a later assignment of a shared token than the hub knows, usually because the
 * hub was restored from a backup. Rotations and deliveries check this, so that they do not overwrite the hosts' newer
 * tokens.
 *
 * The restore gap consists of the hosts that are ahead, and those that have not reported since the restore. A host has
 * a lost switch if it is ahead only because it switched in the running rotation, which the hub can safely repeat.
 */
import { limits } from '@rollcall/core/limits';
import {
  classifyAssignment,
  countLostVersions,
  isMajority,
  type RestoreGap,
  type Rotation,
} from '@rollcall/core/rotation';
import type { Tx } from '../../database/schema.ts';
import type { HostEntry, HostTrust } from '../../fleet/registry/host-entry.ts';
import type { Hub, Using } from '../../hub.ts';
import { inSlices } from '../../transactions/in-slices.ts';
import type { AheadReport, HostReport } from '../evidence/host-reports.ts';
import type { AuditDetails } from '../rotation/rotator.ts';
import { markSuspectBelow } from '../versions/lost-history.ts';
import { createVersion, destroyVersion, listVersions, MASTER } from '../versions/secrets.ts';
import { assignmentOf, hasToken } from './assignment-entries.ts';

type ReportHub = Pick<Hub, 'reports' | 'secrets'>;

interface ClassifiedReport extends AheadReport {
  readonly standing: 'ahead' | 'lost_switch';
  readonly lostVersions: number;
}

export type AheadHub = Pick<Hub, 'clock' | 'registry' | 'reports' | 'secrets'>;
export type GapHub = AheadHub & Pick<Hub, 'epoch' | 'trust'>;

/**
 * Returns the host's reports that are still ahead of the hub's assignments, or none if the host is not active. Compares
 * them again, because the hub may have issued or loaded a later assignment since the host reported.
 *
 * A report that is not backed (see `isBacked`) counts as long as its master key version is accepted, because a restored
 * hub may not know the host's certificate.
 */
export function reportsAhead(
  { reports, secrets }: ReportHub,
  entry: HostTrust,
  running: Rotation | null = null,
): ClassifiedReport[] {
  if (entry.status !== 'active') return [];
  const { ahead = [] } = reports.of(entry.id, entry.incarnation);
  return ahead.flatMap((held) => {
    const wanted = assignmentOf(entry, held.secret)?.wanted;
    if (wanted === undefined) return [];
    const standing = classifyAssignment(held, wanted, running);
    if (standing !== 'ahead' && standing !== 'lost_switch') return [];
    if (!isBacked(held) && held.master !== undefined && !secrets.isAccepted(MASTER, held.master)) return [];
    return [{ ...held, standing, lostVersions: countLostVersions(held, wanted) }];
  });
}

/**
 * Returns `ahead` with the tokens that the host sent back to the hub in an earlier report of the same revision. A host
 * sends the tokens of a revision only once.
 */
export function keepReturned(ahead: HostReport['ahead'], last: HostReport): HostReport['ahead'] {
  if (ahead === undefined) return undefined;
  const known = new Map(last.ahead?.map((held) => [held.secret, held]));
  return ahead.map((held) => {
    const { epoch, revision, returned } = known.get(held.secret) ?? {};
    return returned !== undefined && epoch === held.epoch && revision === held.revision ? { ...held, returned } : held;
  });
}

/**
 * Returns whether the host has backed its claim with its certificate or its host key. An attacker who has only the
 * master key can do neither.
 */
export function isBacked({ verified, returned }: AheadReport): boolean {
  return verified || returned !== undefined;
}

/** Returns whether the host is ahead for this secret, other than by a lost switch in the `running` rotation. */
export function isAheadOfRotation(hub: ReportHub, entry: HostTrust, secret: string, running: Rotation | null): boolean {
  return reportsAhead(hub, entry, running).some((report) => report.secret === secret && report.standing === 'ahead');
}

/**
 * Returns the host's revision if a restore has moved the rotation back to accept after the host had switched, and
 * otherwise `undefined`. That revision also accepts both versions, so its probes and reloads count as evidence. The
 * host never returns to the revision that the hub knows.
 */
export function lostSwitchOf(hub: ReportHub, entry: HostTrust, rotation: Rotation | null): number | undefined {
  if (rotation?.phase !== 'accept') return undefined;
  const report = hub.reports.of(entry.id, entry.incarnation);
  if (report.ahead === undefined) return undefined;
  const ahead = reportsAhead(hub, entry, rotation).find(({ secret }) => secret === rotation.secret);
  if (ahead?.standing !== 'lost_switch') return undefined;
  // Anyone with the master key can claim that a host is ahead, so the host's own report must also show the new token in
  // a file.
  const isConfirmed = report.tokenFiles.some(
    ({ secret, holds, reloadedRevision }) =>
      secret === rotation.secret && holds === rotation.to && reloadedRevision === ahead.revision,
  );
  return isConfirmed ? ahead.revision : undefined;
}

/** Returns, for each secret, the sorted ids of the hosts that are ahead. Secrets without such hosts are omitted. */
export async function listHostsAhead(hub: AheadHub): Promise<ReadonlyMap<string, string[]>> {
  const bySecret = new Map<string, string[]>();
  await inSlices(hub.clock, hub.registry.cached(), (entry) => {
    for (const { secret } of reportsAhead(hub, entry)) {
      const hosts = bySecret.get(secret) ?? [];
      hosts.push(entry.id);
      bySecret.set(secret, hosts);
    }
  });
  for (const hosts of bySecret.values()) hosts.sort();
  return bySecret;
}

/**
 * Returns whether the host is active and is assigned the token. Offline hosts count too, because otherwise the first
 * host to reach a restarted hub would be a majority.
 */
export function isHolder(entry: HostTrust, secret: string): boolean {
  return entry.status === 'active' && hasToken(entry, secret);
}

/**
 * Returns whether the running hub has received a heartbeat from the host, with its strongest credential. That heartbeat
 * is newer than any restore, because a restore restarts the hub, and no restored row sets `seenMonotonic`.
 */
export function wasHeard({ seenMonotonic, strongestSeenMonotonic }: HostEntry): boolean {
  return seenMonotonic !== null && strongestSeenMonotonic !== null;
}

/**
 * Returns why the hub does not know which tokens this host has (`ahead` or `unreported`), or `null` if the host is not
 * in the restore gap. Once the restore is accepted, a host leaves the gap with its first new assignment.
 */
export function gapOf(
  hub: GapHub,
  entry: HostEntry,
  secret: string,
  running: Rotation | null = null,
): keyof RestoreGap | null {
  if (secret === MASTER || !isHolder(entry, secret)) return null;
  const issuedIn = entry.assignments.find((held) => held.secret === secret)?.wanted?.epoch ?? hub.epoch;
  const isAccepted = hub.trust.problem === null;
  if (isAccepted && issuedIn >= hub.epoch) return null;
  if (isAheadOfRotation(hub, entry, secret, running)) return 'ahead';
  const { predatesEpoch = 0 } = hub.reports.of(entry.id, entry.incarnation);
  const isUnknown = issuedIn < predatesEpoch || hub.reports.isDamaged(entry.id) || (!isAccepted && !wasHeard(entry));
  return isUnknown ? 'unreported' : null;
}

/**
 * Returns the hosts that could report versions that a restore has lost. Omits hosts that have joined since then and are
 * still waiting for the token.
 */
export async function listInformedHolders(hub: AheadHub, secret: string): Promise<HostTrust[]> {
  const holders: HostTrust[] = [];
  let lostEpoch: number | undefined;
  await inSlices(hub.clock, hub.registry.cached(), (entry) => {
    if (!isHolder(entry, secret)) return;
    holders.push(entry);
    if (isAheadOfRotation(hub, entry, secret, null))
      lostEpoch = Math.max(lostEpoch ?? 0, assignmentOf(entry, secret)?.wanted?.epoch ?? 0);
  });
  return holders.filter((entry) => {
    const wanted = assignmentOf(entry, secret)?.wanted;
    return wanted?.ackedAt !== null || wanted.epoch <= (lostEpoch ?? wanted.epoch);
  });
}

/**
 * Returns whether most of the hosts from `listInformedHolders` are ahead. Counts only backed claims, because otherwise
 * an attacker with the master key could fake a majority.
 */
export async function isMajorityAhead(hub: AheadHub, secret: string): Promise<boolean> {
  const holders = await listInformedHolders(hub, secret);
  let ahead = 0;
  await inSlices(hub.clock, holders, (entry) => {
    if (reportsAhead(hub, entry).some((report) => report.secret === secret && isBacked(report))) ahead += 1;
  });
  return isMajority(ahead, holders.length);
}

/** Returns the hosts that are ahead and whether they are a majority, for API responses, or `{}` if there are none. */
export async function showHostsAhead(
  hub: AheadHub,
  secret: string,
): Promise<{ ahead?: string[]; isMajorityAhead?: boolean }> {
  const ahead = (await listHostsAhead(hub)).get(secret);
  return ahead === undefined ? {} : { ahead, isMajorityAhead: await isMajorityAhead(hub, secret) };
}

/** Returns the audit details for a step that replaces the assignments of these hosts, which are ahead. */
export function describeAhead(hosts: readonly string[]): AuditDetails {
  return hosts.length === 0
    ? {}
    : { hostsAhead: hosts.length, firstHostsAhead: hosts.slice(0, limits.namesInSentence) };
}

/**
 * Prevents later versions from reusing a number that hosts may know from before a restore, by storing a destroyed
 * version with the highest such number. Also marks the earlier versions as possibly leaked, because the hub does not
 * know why hosts left them. `adopted` lists the versions that are being adopted from hosts.
 *
 * Call this before issuing assignments, because the hosts are no longer ahead afterwards.
 */
export async function reserveLostNumbers(
  hub: Using<'evidence'>,
  tx: Tx,
  secret: string,
  adopted: readonly number[] = [],
) {
  let lost = 0;
  await inSlices(hub.clock, hub.registry.cached(), (entry) => {
    for (const report of reportsAhead(hub, entry)) {
      if (report.secret === secret) lost = Math.max(lost, report.lostVersions);
    }
  });
  if (adopted.length > 0) await markSuspectBelow(tx, hub.vault, secret, Math.max(...adopted));
  if (lost === 0) return;
  const version = Math.max(...(await listVersions(tx, hub.vault, secret)).map((stored) => stored.version)) + lost;
  if (adopted.length === 0) await markSuspectBelow(tx, hub.vault, secret, version);
  if (adopted.some((number) => number >= version)) return;
  const fields = { secret, version, state: 'destroyed', scheme: null, createdAtMs: hub.clock.now() } as const;
  await destroyVersion(tx, hub.vault, createVersion(hub.vault, hub.random(32), fields));
}
