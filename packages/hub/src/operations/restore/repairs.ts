/**
 * The repairs that `hub accept-restore` performs. The trust record is a file outside the database that records
 * evictions, revocations and other trust changes. For each kind of fact in it, this file finds what the restored
 * database has lost, and provides the steps that repeat it. The steps run before, within or after the transaction that
 * starts the new epoch, from which on hosts accept the hub's assignments again.
 */

import { POOL_PREFIX } from '@rollcall/core/keys';
import { decideRestoredHost, refusalAt, type TrustFactKind } from '@rollcall/core/pins';
import type { RemovedGrant, RestoreAnswer } from '@rollcall/protocol';
import { limitGrant, removeFromLimits } from '../../access/operators/limits.ts';
import { deleteOperator, listIntactOperators, namesOf } from '../../access/operators/operators.ts';
import type { Actor, AuditEntry } from '../../audit/audit.ts';
import { type Grant, recordGrants, verifierGrant } from '../../continuity/trust-changes/removed-grants.ts';
import { readVersions } from '../../continuity/trust-record/trust-seen.ts';
import { readLastChange } from '../../database/changes.ts';
import type { Tx } from '../../database/schema.ts';
import { transact } from '../../database/transaction.ts';
import { awaitOrUnreadable } from '../../database/trust-row.ts';
import { type HostRecord, identitiesOf, listRegistry } from '../../fleet/hosts/host-rows.ts';
import { listMembers, listPools, readablePools } from '../../fleet/pools/pool-rows.ts';
import { findRepairs } from '../../fleet/registry/recorded-credentials.ts';
import { toTime } from '../../http/to-time.ts';
import type { Basics, Using } from '../../hub.ts';
import { changeIdentity } from '../../keys/certificates/assign-identity.ts';
import { listNames, removeNames } from '../../keys/names/grant-names.ts';
import { adoptionGrant, changePermission, permissions } from '../../secrets/adoption/permissions.ts';
import { listParticipants, showParticipant } from '../../secrets/assignments/participants.ts';
import { changeVerifiers } from '../../secrets/probes/change-verifiers.ts';
import { listVerifiers } from '../../secrets/probes/verifiers.ts';
import { listTokenNames } from '../../secrets/versions/secrets.ts';
import { repeatEnd } from '../manage-hosts/end-host.ts';
import { suspendHost } from '../manage-hosts/suspend-host.ts';
import { setPool } from '../manage-pools/manage-pools.ts';
import { changeParticipants } from '../manage-secrets/create-secret.ts';
import { listGrants } from './list-grants.ts';
import { actionForRevoked, listLostDeadlines, moveRestoredRotations, repeatDeadlines } from './restored-rotations.ts';

/** What the database has lost of one kind of fact, and the steps that repeat it. Every step must be safe to retry. */
interface Repair {
  /** This repair's part of the response to the operator. */
  readonly shown: Partial<RestoreAnswer>;
  beforeEpoch?(actor: Actor): Promise<void>;
  /** Runs in the transaction that begins the new epoch, and returns its part of the audit record. */
  withEpoch?(tx: Tx): Promise<AuditEntry['details']>;
  /** Runs in the new epoch, so hosts apply the assignments that it issues, whatever revisions they have. */
  afterEpoch?(actor: Actor): Promise<void>;
}

/**
 * For each kind of fact, a function that plans its repair without writing, or `null` if it needs none here. Each step
 * runs for all kinds, in this order.
 */
const repairs: Record<
  TrustFactKind,
  ((hub: Using<'evidence' | 'replicas'>, registry: readonly HostRecord[]) => Promise<Repair>) | null
> = {
  async hosts(hub, registry) {
    const { record, lowestIncarnation } = hub.trust;
    const hosts = registry.flatMap(({ id, status, incarnation, banned }) => {
      const action = decideRestoredHost(record, { id, status, incarnation, banned });
      if (action === null) return [];
      return [{ host: id, status, incarnation, lowestIncarnation: lowestIncarnation(id), action }];
    });
    const hostsTo = (wanted: string) => hosts.filter(({ action }) => action === wanted).map(({ host }) => host);
    const evicted = hostsTo('evict');
    const suspended = hostsTo('suspend');
    return {
      shown: { hosts },
      async beforeEpoch(actor) {
        for (const host of evicted) await repeatEnd(hub, host, record.banned?.includes(host) ? 'ban' : 'evict', actor);
        for (const host of suspended) await suspendHost(hub, host, actor);
      },
      withEpoch: async () => ({ evicted, suspended }),
    };
  },

  async operators({ db, trust }) {
    // Does not verify the rows, because a corrupt one must not block a restore.
    const rows = await db.selectFrom('operators').select(['name', 'token_digest']).orderBy('name').execute();
    const operators = rows.filter(({ token_digest }) => trust.refusesOperator(token_digest)).map(({ name }) => name);
    return {
      shown: { operators },
      async withEpoch(tx) {
        for (const name of operators) await deleteOperator(tx, name);
        return { removedOperators: operators };
      },
    };
  },

  credentials: async ({ db, vault, trust }) => ({
    shown: { lost: (await findRepairs(db, vault, trust.record)).map(({ lost }) => lost) },
    async withEpoch(tx) {
      const found = await findRepairs(tx, vault, trust.record);
      for (const { write } of found) await write(tx);
      return { repeated: found.map(({ lost }) => `${lost.kind} ${lost.host ?? 'fleet'} ${lost.name}`) };
    },
  }),

  grants: async (hub, registry) => ({
    shown: { removedGrants: await listLostRemovals(hub, registry), grants: await listGrants(hub, registry) },
    // List the removals again, because the evictions have already made some of them.
    afterEpoch: async (actor) => repeatRemovals(hub, await listLostRemovals(hub, await listReadableHosts(hub)), actor),
  }),

  async versions(hub) {
    const versions: RestoreAnswer['versions'] = [];
    for (const { secret, version, refused, digest } of await readVersions(hub, hub.clock.now())) {
      if (refused !== null || refusalAt(hub.trust.record.versions.get(digest), hub.clock.now()) === null) continue;
      versions.push({ secret, version, action: await actionForRevoked(hub, secret, version) });
    }
    const lost = await listLostDeadlines(hub, hub.db);
    const deadlines = lost.map(({ untilMs, ...of }) => ({ ...of, until: toTime(untilMs) }));
    return {
      shown: { versions, deadlines },
      withEpoch: async () => ({
        refused: versions.map(({ secret, version }) => `${secret} ${version}`),
        deadlines: deadlines.map(({ secret, version, until }) => `${secret} ${version} ends ${until}`),
      }),
      async afterEpoch(actor) {
        await moveRestoredRotations(hub, actor);
        // After the rotations have moved, because a rollback must not get a deadline.
        await transact(hub.db, (tx) => repeatDeadlines(hub, tx));
      },
    };
  },

  // `acceptRestore` starts an epoch above the recorded one, which also invalidates all sessions.
  epoch: null,
  sessions: null,
  // `loadHubKeys` stores them again at startup.
  hubKeys: null,
};

/** Returns what the database has lost, for the operator, and the repairs to run. Writes nothing. */
export async function planRepairs(
  hub: Using<'evidence' | 'replicas'>,
): Promise<{ answer: RestoreAnswer; plan: readonly Repair[] }> {
  const { problem, record } = hub.trust;
  const registry = await listReadableHosts(hub);
  const plan: Repair[] = [];
  for (const find of Object.values(repairs)) if (find !== null) plan.push(await find(hub, registry));
  const found = await readLastChange(hub.db);
  const answer: RestoreAnswer = { problem, recorded: record.changes, found, hosts: [], operators: [], versions: [] };
  for (const { shown } of plan) Object.assign(answer, shown);
  return { answer, plan };
}

async function listReadableHosts({ db, vault }: Basics): Promise<HostRecord[]> {
  return (await listRegistry(db, vault)).filter((host) => host.status !== 'unreadable');
}

/**
 * Returns the grants that the database contains, but that the trust record shows as removed. Skips damaged rows, which
 * grant nothing.
 */
async function listLostRemovals(hub: Basics, hosts: readonly HostRecord[]): Promise<RemovedGrant[]> {
  const { db, vault } = hub;
  const removed = new Set(hub.trust.record.removedGrants);
  const found: RemovedGrant[] = [];
  const check = (grant: Grant, row: RemovedGrant) => removed.has(grant) && found.push(row);
  for (const of of await listTokenNames(db)) {
    const verifiers = await awaitOrUnreadable(listVerifiers(db, vault, of));
    for (const verifier of verifiers === 'unreadable' ? [] : verifiers)
      check(verifierGrant(vault, of, verifier), { kind: 'verifier', of, holder: verifier.name });
    const participants = await awaitOrUnreadable(listParticipants(db, vault, of));
    for (const holder of participants === 'unreadable' ? [] : participants)
      check(`token ${of} ${holder}`, { kind: 'token', of, holder: showParticipant(holder) });
  }
  for (const host of hosts) {
    for (const of of identitiesOf(host)) check(`identity ${of} ${host.id}`, { kind: 'identity', of, holder: host.id });
  }
  for (const { name, identities } of readablePools(await listPools(db, vault))) {
    const holder = POOL_PREFIX + name;
    for (const of of identities) check(`identity ${of} ${holder}`, { kind: 'identity', of, holder });
    const members = await awaitOrUnreadable(listMembers(db, vault, name));
    for (const id of members === 'unreadable' ? [] : members)
      check(`pool ${name} ${id}`, { kind: 'pool', of: name, holder: id });
  }
  for (const { name: of, holder } of (await listNames(hub)).names)
    check(`name ${of} ${holder}`, { kind: 'name', of, holder });
  return [...found, ...(await listLostWithdrawals(hub, removed)), ...(await listLostLimits(hub, removed))];
}

async function listLostLimits({ db, vault }: Basics, removed: ReadonlySet<string>): Promise<RemovedGrant[]> {
  return (await listIntactOperators(db, vault)).flatMap(({ name: holder, scope }) =>
    namesOf(scope)
      .filter((of) => removed.has(limitGrant(of, holder)))
      .map((of): RemovedGrant => ({ kind: 'limit', of, holder })),
  );
}

async function listLostWithdrawals({ db, vault }: Basics, removed: ReadonlySet<string>): Promise<RemovedGrant[]> {
  if (![...removed].some((grant) => grant.startsWith('adoption '))) return [];
  return (await permissions.list(db, vault)).flatMap(([of, permission]) =>
    (permission === 'unreadable' ? [] : permission.from)
      .filter((holder) => removed.has(adoptionGrant(of, holder)))
      .map((holder): RemovedGrant => ({ kind: 'adoption', of, holder })),
  );
}

/**
 * Removes the grants again. Call it before the restore is accepted, because after that a running rotation makes the hub
 * refuse these removals.
 */
async function repeatRemovals(hub: Using<'evidence'>, lost: readonly RemovedGrant[], actor: Actor): Promise<void> {
  for (const rows of Map.groupBy(lost, ({ kind, of }) => `${kind} ${of}`).values()) {
    const { kind, of } = rows[0] as RemovedGrant;
    const holders = rows.map(({ holder }) => holder);
    if (kind === 'token') await changeParticipants(hub, of, { remove: holders }, actor);
    else if (kind === 'adoption')
      await transact(hub.db, (tx) => changePermission(hub, tx, of, { added: [], removed: holders }, actor));
    else if (kind === 'identity') await changeIdentity(hub, 'unassign', { identity: of, hosts: holders }, actor);
    else if (kind === 'limit') await transact(hub.db, (tx) => removeFromLimits(hub, tx, of, actor, holders));
    else if (kind === 'pool') await setPool(hub, of, { removeHosts: holders }, actor);
    else if (kind === 'name') for (const holder of holders) await removeNames(hub, { holder, names: [of] }, actor);
    else for (const remove of holders) await changeVerifiers(hub, of, { remove }, actor);
  }
  // Another backup may contain grants that this one lacks, so the list keeps their removals too.
  await transact(hub.db, (tx) => recordGrants(tx, hub.vault, hub.trust.record.removedGrants ?? []));
}
