/** Selects the dependents that a change would cut off. Changes nothing. */

import { RollcallError } from '@rollcall/core/errors';
import { verifierId } from '@rollcall/core/keys';
import { isHostFresh } from '@rollcall/core/liveness';
import type { DependentRow } from '@rollcall/protocol/internal/dependents';
import type { PreviewBody } from '@rollcall/protocol/internal/preview';
import type { Using } from '../../hub.ts';
import { includesHost, listParticipants, toStoredParticipant } from '../../secrets/assignments/participants.ts';
import { listDependents, listDependentsOfHosts } from '../../secrets/dependents/list-dependents.ts';
import { dataNeedOf } from '../../secrets/versions/data-need.ts';
import { catchUp } from '../../transactions/refresh.ts';

type Deps = Using<'evidence' | 'pools'>;
type Changes = Required<PreviewBody>;

const selectors: { readonly [Kind in keyof Changes]: (hub: Deps, change: Changes[Kind]) => Promise<DependentRow[]> } = {
  hosts: onHosts,
  // Rejoining is the repair for a host that is silent or evicted.
  async rejoin(hub, host) {
    const entry = hub.registry.get(host);
    return entry?.status === 'active' && isHostFresh(entry, hub.clock.monotonic()) ? onHosts(hub, [host]) : [];
  },
  async unassign(hub, { secret, participants }) {
    const remaining = await readParticipants(hub, secret);
    for (const participant of participants) remaining.delete(toStoredParticipant(participant));
    return (await ofSecret(hub, secret)).filter((row) => losesToken(row, remaining));
  },
  async endVersion(hub, { secret, version }) {
    return (await ofSecret(hub, secret)).filter((row) => row.version === version && !row.isAccepted);
  },
  deleteSecret: ofSecret,
  // Replacing an issuer that does not work loses nothing.
  async setIssuer(hub, { secret, host }) {
    const issuers = (await ofSecret(hub, secret)).filter(({ kind }) => kind === 'issuer');
    return issuers.filter((row) => row.host !== host && row.health === 'healthy');
  },
  async removeVerifier(hub, { secret, name }) {
    return (await ofSecret(hub, secret)).filter((row) => row.name === verifierId(name));
  },
  async moveHosts(hub, { pool, add, remove }) {
    const added = new Set<string | null>(add);
    const moved = [...add, ...remove.filter((host) => hub.registry.get(host)?.pool === pool)];
    const lost: DependentRow[][] = [];
    for (const [secret, rows] of Map.groupBy(await onHosts(hub, moved), (row) => row.secret)) {
      const participants = await readParticipants(hub, secret);
      lost.push(rows.filter((row) => losesToken({ ...row, pool: added.has(row.host) ? pool : null }, participants)));
    }
    return lost.flat();
  },
  expirePool: (hub, pool) => onHosts(hub, hub.pools.survey().get(pool)?.silent ?? []),
  async removePool(hub, pool) {
    return (await listDependents(hub, hub.db)).filter((row) => row.pool === pool && row.health === 'orphaned');
  },
};

export async function previewChange(hub: Deps, body: Partial<Changes>): Promise<DependentRow[]> {
  // A misspelled field must not look like a change that cuts nothing off.
  if (!Object.keys(selectors).some((kind) => kind in body)) throw new RollcallError('malformed_request');
  await catchUp(hub);
  const select = async <Kind extends keyof Changes>(kind: Kind): Promise<DependentRow[]> => {
    const change: Changes[Kind] | undefined = body[kind];
    return change === undefined ? [] : selectors[kind](hub, change);
  };
  return (await Promise.all((Object.keys(selectors) as (keyof Changes)[]).map(select))).flat();
}

export function previewDataLoss(hub: Deps, { endVersion, deleteSecret }: PreviewBody): { neededByData?: string } {
  const secret = endVersion?.secret ?? deleteSecret;
  return secret !== undefined && dataNeedOf(hub, secret) !== 'none' ? { neededByData: secret } : {};
}

function onHosts(hub: Deps, hosts: readonly string[]): Promise<DependentRow[]> {
  return listDependentsOfHosts(hub, hub.db, hosts);
}

function ofSecret(hub: Deps, secret: string): Promise<DependentRow[]> {
  return listDependents(hub, hub.db, secret);
}

async function readParticipants({ db, vault }: Deps, secret: string): Promise<Set<string>> {
  return new Set(await listParticipants(db, vault, secret));
}

/** Issuers and verifier URLs need no assignment, and orphans have none. */
function losesToken({ kind, health, host, pool }: DependentRow, participants: ReadonlySet<string>): boolean {
  return host !== null && kind !== 'issuer' && health !== 'orphaned' && !includesHost(participants, host, pool);
}
