/** Compares issued certificates with the registry. So every way in which a host loses an identity revokes it. */
import { type IssuedTo, isSerial, judgeRevocation, type Revocation } from '@rollcall/core/keys';
import type { TrustKeeper } from '../../continuity/trust-record/trust-record.ts';
import { inBatches } from '../../database/batches.ts';
import { readPages } from '../../database/read-pages.ts';
import type { Db } from '../../database/schema.ts';
import type { Tables } from '../../database/trust-row.ts';
import { findMembers } from '../../fleet/pools/pool-rows.ts';
import type { Registry } from '../../fleet/registry/registry.ts';

export interface RevocationSources extends Tables {
  readonly registry: Pick<Registry, 'get' | 'cached' | 'catchUp' | 'isLoaded'>;
  readonly trust: Pick<TrustKeeper, 'problem' | 'record'>;
}

/** Judges the listed certificates again, and those of `hosts` that expire after `afterMs`. */
export async function findRevocations(
  sources: RevocationSources,
  listed: readonly Revocation[],
  hosts: readonly string[] | 'all',
  afterMs: number,
): Promise<Revocation[]> {
  const { db, registry, trust } = sources;
  const before = new Map(listed.map((entry) => [entry.serial, entry]));
  const judge = (certificate: IssuedTo, hasLeft = false) => {
    const entry = registry.get(certificate.host);
    const holder = entry && {
      status: entry.status,
      incarnation: entry.incarnation,
      identities: trust.problem === null ? entry.identities : undefined,
      readsList: entry.revocations !== undefined,
    };
    return judgeRevocation(certificate, holder ?? (hasLeft ? 'left' : 'removed'), before.get(certificate.serial));
  };
  const suspects = new Map<string, IssuedTo>(before);
  await registry.catchUp();
  await visitCertificates(db, hosts, afterMs, (certificate) => {
    if (judge(certificate) !== undefined) suspects.set(certificate.serial, certificate);
  });
  if (suspects.size === 0) return [];
  // A host may have joined, or got an identity, while the certificates were being read.
  await registry.catchUp();
  const unknown = [...suspects.values()].filter(({ host }) => registry.get(host) === undefined);
  const left = await findDeparted(sources, [...new Set(unknown.map(({ host }) => host))]);
  return [...suspects.values()].flatMap((certificate) => judge(certificate, left.has(certificate.host)) ?? []);
}

/** The ephemeral hosts among these that have left their pool or expired. */
async function findDeparted({ db, vault }: Tables, hosts: readonly string[]): Promise<ReadonlySet<string>> {
  const departed = new Set<string>();
  for (const some of inBatches(hosts)) {
    for (const [host, member] of await findMembers(db, vault, some))
      if (member !== 'unreadable' && (member.state === 'left' || member.state === 'expired')) departed.add(host);
  }
  return departed;
}

/**
 * Visits the certificates that programs accept without asking the hub. Does not verify the MACs, because damage to a row
 * must not prevent its revocation.
 */
export async function visitCertificates(
  db: Db,
  hosts: readonly string[] | 'all',
  afterMs: number,
  visit: (certificate: IssuedTo) => void,
): Promise<void> {
  const query = db
    .selectFrom('certificates')
    .select(['serial', 'host', 'incarnation', 'use', 'authority', 'not_after as notAfterMs'])
    .where('use', '!=', 'client')
    .where('not_after', '>', Math.floor(afterMs))
    .where('not_after', '<', Date.UTC(9999));
  const open = (row: IssuedTo) => {
    if (isSerial(row.serial) && Number.isSafeInteger(row.notAfterMs)) visit(row);
  };
  if (hosts === 'all') await readPages(query, ['serial'], open);
  else for (const some of inBatches(hosts)) (await query.where('host', 'in', some).execute()).forEach(open);
}

/** The hosts that have a valid certificate for their programs, and so may verify peers. */
export async function listCertifiedHosts(
  db: Db,
  nowMs: number,
  among?: readonly string[],
): Promise<ReadonlySet<string>> {
  const hosts = new Set<string>();
  await visitCertificates(db, among ?? 'all', nowMs, ({ host }) => void hosts.add(host));
  return hosts;
}
