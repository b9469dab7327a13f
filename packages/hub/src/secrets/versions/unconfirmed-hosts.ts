/** Finds hosts that have not confirmed that they reject a version of a shared token which the hub rejects. */
import type { UnconfirmedRow } from '@rollcall/protocol';
import { filterBySecret, findBySecret } from '../../database/by-secret.ts';
import type { HostEntry } from '../../fleet/registry/host-entry.ts';
import type { Hub } from '../../hub.ts';
import { inSlices } from '../../transactions/in-slices.ts';
import type { AssignmentEntry } from '../assignments/assignment-entries.ts';
import type { AheadHub } from '../assignments/hosts-ahead.ts';
import { MASTER } from './secrets.ts';

type ReportsHub = Pick<Hub, 'reports' | 'secrets'>;

/**
 * The versions that the host may accept according to its heartbeats. A damaged report, or one from an earlier release,
 * has no such list. A verifier may then accept any version until it proves its assignment.
 */
export function versionsOnHost(
  { reports, secrets }: ReportsHub,
  { id, incarnation }: Pick<HostEntry, 'id' | 'incarnation'>,
  { secret, wanted }: AssignmentEntry,
): readonly number[] {
  const { mayAccept = [], listener, tokenFiles } = reports.of(id, incarnation);
  const recorded = findBySecret(mayAccept, secret);
  if (recorded !== undefined) return recorded.versions;
  const verifies = listener !== null || findBySecret(tokenFiles, secret) !== undefined || reports.isDamaged(id);
  const isBehind = wanted === undefined || (wanted.ackedRevision > 0 && wanted.ackedRevision < wanted.revision);
  return verifies && isBehind ? secrets.versions(secret).map(({ version }) => version) : [];
}

/** Includes offline, excluded and suspended hosts, because their programs keep running. */
export function unconfirmedOf(hub: ReportsHub, entry: HostEntry, only?: string): { secret: string; version: number }[] {
  if (entry.status === 'evicted' || entry.status === 'invited') return [];
  return (only === undefined ? entry.assignments : filterBySecret(entry.assignments, only)).flatMap((assignment) => {
    const { secret } = assignment;
    const versions = secret === MASTER ? [] : versionsOnHost(hub, entry, assignment);
    return versions.filter((version) => isRejected(hub, secret, version)).map((version) => ({ secret, version }));
  });
}

function isRejected({ secrets }: ReportsHub, secret: string, version: number): boolean {
  const accepted = secrets.accepts(secret);
  // An unreadable secret has no accepted versions.
  if (accepted.length === 0 || accepted.includes(version)) return false;
  return secrets.versions(secret).some((known) => known.version === version);
}

/** Reads only the cache. The newest version of each secret comes first. */
async function listUnconfirmed(hub: AheadHub, only?: string): Promise<UnconfirmedRow[]> {
  const rows: UnconfirmedRow[] = [];
  const secrets = only === undefined ? hub.secrets.tokens() : [only];
  if (!secrets.some((secret) => hub.secrets.versions(secret).length > 1)) return rows;
  await inSlices(hub.clock, hub.registry.entries(), (entry) => {
    for (const { secret, version } of unconfirmedOf(hub, entry, only)) {
      const row = rows.find((one) => one.secret === secret && one.version === version);
      if (row === undefined) rows.push({ secret, version, hosts: [entry.id] });
      else row.hosts.push(entry.id);
    }
  });
  return rows.sort((a, b) => a.secret.localeCompare(b.secret) || b.version - a.version);
}

/** Omits versions that a running rotation is disabling, because its blockers name those hosts. */
export async function listUnconfirmedAfterRotation(hub: AheadHub): Promise<UnconfirmedRow[]> {
  return (await listUnconfirmed(hub)).filter(({ secret, version }) => hub.secrets.retiring(secret) !== version);
}

/** The field for a response about one secret. It is absent if every host has confirmed. */
export async function showUnconfirmed(hub: AheadHub, secret: string): Promise<{ unconfirmed?: UnconfirmedRow[] }> {
  if (secret === MASTER) return {};
  const unconfirmed = await listUnconfirmed(hub, secret);
  return unconfirmed.length === 0 ? {} : { unconfirmed };
}
