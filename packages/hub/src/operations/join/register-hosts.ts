/**
 * Validates new hosts and adds them to the registry, for the commands that add one or many hosts. Shared data is read
 * only once per batch. Each new host gets an incarnation, a counter that must be higher than that of any earlier host
 * with the same id, so that the earlier host's credentials stay invalid.
 */

import { RollcallError } from '@rollcall/core/errors';
import { parseHostId } from '@rollcall/core/keys';
import type { AddHostBody } from '@rollcall/protocol';
import { type Actor, appendAudits } from '../../audit/audit.ts';
import type { Tx } from '../../database/schema.ts';
import { numberAbove } from '../../database/trust-row.ts';
import { type HostRecord, listHostsIgnoringCase, putHosts } from '../../fleet/hosts/host-rows.ts';
import { readUnusedIncarnation } from '../../fleet/hosts/unused-incarnation.ts';
import { deleteMember, findMembers } from '../../fleet/pools/pool-rows.ts';
import { readPurged } from '../../fleet/pools/purged-hosts.ts';
import type { Basics, Using } from '../../hub.ts';
import { issueAssignments } from '../../secrets/assignments/issue-assignments.ts';
import { listTokensOf } from '../../secrets/assignments/participants.ts';
import { includeAgain } from '../../secrets/rotation/rotations.ts';
import { listMasterVersions, versionKnownByFleet } from '../../secrets/versions/master-versions.ts';
import { MASTER } from '../../secrets/versions/secrets.ts';
import { NAMED_ROTATIONS } from '../rotate/rotator-of.ts';
import { clearDeparted, withdrawLostTokens } from '../turnover/former-members.ts';

/**
 * Returns the record for a new host, without storing it. Call it once per host, because it remembers ids to detect
 * duplicates. Throws `malformed_host_id`, `host_exists` or `master_missing`.
 */
export type ValidateNewHost = (body: AddHostBody) => HostRecord;

/** Returns a validator for one batch. `ids` must contain the ids of all hosts that will be checked, valid or not. */
export async function createHostValidator(hub: Basics, tx: Tx, ids: readonly string[]): Promise<ValidateNewHost> {
  const known = versionKnownByFleet(await listMasterVersions(tx, hub.vault));
  const purged = await readPurged(tx, hub.vault, hub.clock.now());
  const unused = Math.max(await readUnusedIncarnation(tx, hub.vault), purged.incarnation + 1);
  const formers = new Map<string, HostRecord>();
  const taken = new Map<string, string>();
  for (const { id, host } of await listHostsIgnoringCase(tx, hub.vault, ids)) {
    // A damaged row may belong to a registered host.
    if (host === 'unreadable' || host.status !== 'removed') taken.set(id.toLowerCase(), id);
    else formers.set(id, host);
  }
  const departed = await findMembers(tx, hub.vault, ids);
  return (body) => {
    const id = parseHostId(body.host);
    const existingId = taken.get(id.toLowerCase());
    if (existingId !== undefined) throw new RollcallError('host_exists', { host: existingId });
    if (known === null && body.existing === true) throw new RollcallError('master_missing');
    taken.set(id.toLowerCase(), id);
    const host = newHost(body, id, { former: formers.get(id), known, nowMs: hub.clock.now() });
    // An existing host derives its token for incarnation 1. It has the master key, so a higher number would not help:
    // copies of its disk can derive any token.
    const lowest = Math.max(hub.trust.lowestIncarnation(id), body.existing === true ? 1 : unused);
    // For a host that left its pool long ago, a database from release 0.3.0 contains only the membership row.
    const member = departed.get(id);
    const used = member === 'unreadable' ? numberAbove(host.added_at) : (member?.incarnation ?? 0);
    return { ...host, incarnation: Math.max(host.incarnation, lowest, used + 1) };
  };
}

/** Stores the hosts with their first assignments and audit records. */
export async function registerHosts(
  hub: Using<'evidence'>,
  tx: Tx,
  hosts: readonly HostRecord[],
  actor: Actor,
): Promise<void> {
  await putHosts(tx, hub.vault, hosts);
  const ids = hosts.map(({ id }) => id);
  for (const id of (await findMembers(tx, hub.vault, ids)).keys()) {
    await deleteMember(tx, id);
    await clearDeparted(hub, tx, id);
    await withdrawLostTokens(hub, tx, id);
  }
  const secrets = [MASTER, ...(await listTokensOf(tx, hub.vault))];
  await includeAgain(hub, tx, [...secrets, ...NAMED_ROTATIONS], ids);
  for (const secret of secrets) await issueAssignments(hub, tx, secret, ids, { always: true });
  await appendAudits(
    tx,
    hosts.map(({ id, incarnation, status, address, added_at: at }) => {
      const details = { incarnation, existing: status === 'active', address };
      return { at, actor, action: 'host.added', target: id, outcome: 'done', details };
    }),
  );
}

function newHost(
  body: AddHostBody,
  id: string,
  {
    former,
    known,
    nowMs,
  }: { readonly former: HostRecord | undefined; readonly known: number | null; readonly nowMs: number },
): HostRecord {
  return {
    id,
    lowercase_id: id.toLowerCase(),
    // An existing host already has the old master key, and a host with a random token has no agent. Neither of them
    // joins.
    status: body.existing === true || body.token === true ? 'active' : 'invited',
    address: body.address ?? null,
    incarnation: former === undefined ? 1 : former.incarnation + 1,
    former_incarnation_until: null,
    identities: null,
    banned: 0,
    proven_version: null,
    added_at: nowMs,
    // A host that was removed may still know the master key.
    known_master_version: body.existing === true ? known : (former?.known_master_version ?? null),
  };
}
