/**
 * Implements `rollcall host compromised`. One transaction bans the host, revokes the pool tokens and join tokens that
 * it could use, and stores a `Compromise` record. The record is a checklist of what remains to do: secrets to rotate,
 * suspect hosts (those that joined with the same credentials) to trust or evict, and manual tasks. Operators repeat the
 * command to work through the list, and `continue-compromises.ts` starts each rotation once that is safe.
 */

import { RollcallError } from '@rollcall/core/errors';
import {
  addSuspects,
  type Compromise,
  DEFAULT_WINDOW_MS,
  type Facts,
  hasDecisions,
  isNewReport,
  openCompromise,
  planCompromise,
} from '@rollcall/core/internal/compromise';
import { limits } from '@rollcall/core/limits';
import { shortestDeadlineMs } from '@rollcall/core/rotation';
import { parseInstant } from '@rollcall/core/time';
import type { CompromiseAnswer, CompromiseBody } from '@rollcall/protocol/internal/compromises';
import { type Actor, auditChange } from '../../audit/audit.ts';
import type { Db, Tx } from '../../database/schema.ts';
import { awaitOrUnreadable } from '../../database/trust-row.ts';
import { compromises } from '../../fleet/hosts/compromises.ts';
import { findHost, listHostsIgnoringCase, putHosts } from '../../fleet/hosts/host-rows.ts';
import { revokeJoinTokens } from '../../fleet/join-tokens/join-tokens.ts';
import { readLostHosts } from '../../fleet/pools/lost-hosts.ts';
import { findMember, readPool, writePool } from '../../fleet/pools/pool-rows.ts';
import { setMayJoinAgain } from '../../fleet/pools/used-joins.ts';
import { toTime } from '../../http/to-time.ts';
import type { Using } from '../../hub.ts';
import { commitChange } from '../../transactions/refresh.ts';
import { storeEviction, storeRemoval } from '../manage-hosts/end-host.ts';
import { blankHost } from '../pin-keys/repair-rows.ts';
import { recallDeparted } from '../turnover/return-host.ts';
import { storeCompromise } from './compromise-records.ts';
import { continueCompromise, listDueSecrets } from './continue-compromises.ts';
import { readFacts, readPoolTokens } from './read-facts.ts';
import { showCompromise, toCompromiseRow } from './show-compromises.ts';
import { findWaysIn, listInvited, listJoins, listRecorded } from './ways-in.ts';

type Deps = Using<'evidence' | 'keys' | 'wakeups'>;

interface Plan {
  /** The record before this request, if there is a readable one. */
  readonly stored: Compromise | undefined;
  /** The record after this request. */
  readonly planned: Compromise;
  /** Whether the request starts a new report, instead of continuing the stored one. */
  readonly isNew: boolean;
  /** Whether the hub has no trace of the host. */
  readonly isUnknown: boolean;
  /** `isSpared` means that a new machine has joined under this id since the report, and is not locked out. */
  readonly spared: Pick<CompromiseAnswer, 'isSpared' | 'mayMeanNewMachine'>;
  readonly facts: Facts;
  readonly changes: CompromiseAnswer['changes'];
}

/**
 * Reports a host as compromised or continues an earlier report, and returns the checklist and the changes made. With
 * `dryRun`, returns what would change. It is safe to repeat. Throws `host_unknown`, `window_out_of_bounds`, or `usage`
 * for an unsuitable `--since`.
 */
export async function containHost(
  hub: Deps,
  host: string,
  body: CompromiseBody,
  actor: Actor,
): Promise<CompromiseAnswer> {
  assertTimes(hub, body);
  // This throws until all hosts are loaded. The checklist would otherwise omit their stores.
  hub.registry.entries();
  if (body.dryRun === true) {
    const { stored, isNew, isUnknown, spared, planned, facts, changes } = await readPlan(
      hub,
      hub.db,
      host,
      body,
      actor,
    );
    const wasReportedBefore =
      stored !== undefined && (stored.incarnation >= 0 || hub.registry.get(host)?.status === 'active');
    const again = isNew && wasReportedBefore && { hasRejoined: true };
    return {
      ...toCompromiseRow(hub, planned, facts),
      windowMs: planned.windowMs,
      changes,
      ...again,
      ...spared,
      ...(isUnknown && { isUnknown }),
    };
  }
  const { planned, spared, changes } = await commitChange(hub, async (tx) =>
    applyPlan(hub, tx, await readPlan(hub, tx, host, body, actor), actor),
  );
  hub.nudgeRotation();
  const rotated = await continueCompromise(hub, planned, actor);
  const row = await showCompromise(hub, (await compromises.find(hub.db, hub.vault, host)) ?? planned);
  return { ...row, ...spared, windowMs: planned.windowMs, changes: { ...changes, rotated } };
}

function assertTimes({ settings, clock }: Deps, { windowMs, since }: CompromiseBody): void {
  const bounds = { minMs: shortestDeadlineMs(settings.heartbeatMs), maxMs: limits.deadlineMaxMs };
  if (windowMs !== undefined && (windowMs < bounds.minMs || windowMs > bounds.maxMs))
    throw new RollcallError('window_out_of_bounds', bounds);
  // With a wrong time zone, no host that has joined would be listed as a suspect.
  if (since !== undefined && parseInstant(since) > clock.now())
    throw new RollcallError('usage', { reason: '--since is in the future', hint: 'Check its time zone.' });
}

/** Computes the new record and the changes that the request causes, without writing anything. */
async function readPlan(hub: Deps, db: Db, host: string, body: CompromiseBody, actor: Actor): Promise<Plan> {
  const found = await awaitOrUnreadable(compromises.find(db, hub.vault, host));
  const stored = found === 'unreadable' ? undefined : found;
  const row = await awaitOrUnreadable(findHost(db, hub.vault, host));
  const isUnknown = row === undefined && found === undefined && !(await wasKnown(hub, db, host));
  const { incarnation = 0, banned = 0 } = typeof row === 'object' ? row : {};
  const isNew = isNewReport(stored, incarnation, body, body.again);
  const isSpared = !isNew && stored !== undefined && stored.incarnation >= 0 && incarnation > stored.incarnation;
  const mayMeanNewMachine = isSpared && isNewReport(stored, incarnation, body);
  const poolTokens = await readPoolTokens(hub, db);
  // After a restore, the hub's time may be before the report that it has lost.
  const reportedAtMs = Math.max(hub.clock.now(), stored?.reportedAtMs ?? 0);
  const report = { host, incarnation, reportedAtMs, windowMs: DEFAULT_WINDOW_MS };
  const base =
    stored !== undefined && !isNew
      ? stored
      : openCompromise({ ...report, ...(await findWaysIn(hub, db, host)) }, stored?.items ?? [], poolTokens);
  if (isUnknown && !(await mayBeLost(hub, db, base))) throw new RollcallError('host_unknown', { host });
  const sinceMs = body.since === undefined ? base.sinceMs : parseInstant(body.since);
  // Using the time of a second intrusion would remove every undecided suspect from the first report's checklist.
  if (mayMeanNewMachine && body.since !== undefined && sinceMs > base.reportedAtMs)
    throw new RollcallError('usage', {
      reason: `--since is later than the last time that ${host} was reported as compromised, so nothing was changed`,
      hint: 'To lock out the machine that has joined under this id since then, add --again. To continue with the earlier report, omit --since.',
    });
  const dated = { ...base, sinceMs, windowMs: body.windowMs ?? base.windowMs };
  const listed = addSuspects(dated, await listJoins(hub, db, dated));
  const hostsToEvict = new Set(body.evict);
  const suspects = listed.items
    .filter(({ kind, name, outcome }) => kind === 'host' && hostsToEvict.has(name) && outcome?.how !== 'evicted')
    .map(({ name }) => name);
  const facts = await readFacts(hub, db, listed, isNew ? [host, ...suspects] : suspects);
  // Ignore known hosts in `trust` that are not suspects, so that an operator can pass an autoscaler's whole list of
  // machines.
  const names = new Set(listed.items.filter(({ kind }) => kind === 'host').map(({ name }) => name));
  const trust = body.trust?.filter((id) => names.has(id) || hub.registry.get(id) === undefined);
  const planned = planCompromise(listed, facts, { ...body, trust }, actor.id);
  const ways = isNew ? planned.ways : [];
  // A request that only records decisions about an existing report does not ban the host again.
  const bansHost = banned === 0 && !isSpared && (isNew || !hasDecisions(body));
  const changes = {
    evicted: [...(bansHost ? [host] : []), ...suspects],
    revokedPoolTokens: ways.flatMap((way) =>
      way.method === 'pool-token' && way.closedAtMs === undefined && poolTokens.get(way.pool)?.length ? [way.pool] : [],
    ),
    revokedJoinTokens: (await listInvited(hub, db, ways)).filter((id) => id !== host),
    rotated: listDueSecrets(planned, facts).map(({ name }) => name),
  };
  return { stored, planned, isNew, isUnknown, spared: { isSpared, mayMeanNewMachine }, facts, changes };
}

/**
 * Returns whether the host was ever a pool member or has joined. It also reads the audit log, because the rows of a
 * pool host are deleted a week after it leaves.
 */
async function wasKnown({ vault }: Deps, db: Db, host: string): Promise<boolean> {
  if ((await awaitOrUnreadable(findMember(db, vault, host))) !== undefined) return true;
  return (await listRecorded(db, 'host.joined', [host])).length > 0;
}

/**
 * Returns whether the host may have joined a pool after the backup from which the hub was restored. Such a host is
 * unknown to the hub, but can still rejoin with its ticket.
 */
async function mayBeLost(hub: Deps, db: Db, { ways }: Compromise): Promise<boolean> {
  const way = ways.find((one) => 'pool' in one);
  return way !== undefined && (await readLostHosts(hub, db, way.pool)).mayReturn;
}

async function applyPlan(hub: Deps, tx: Tx, plan: Plan, actor: Actor): Promise<Plan> {
  const { stored, isNew, changes } = plan;
  const { host, sinceMs, windowMs, ways } = plan.planned;
  if (isNew || stored?.sinceMs !== sinceMs || stored.windowMs !== windowMs)
    await auditChange(hub, tx, actor, 'compromise.reported', host, { since: toTime(sinceMs), windowMs });
  for (const name of new Set(ways.flatMap((way) => (isNew && 'pool' in way ? [way.pool] : [])))) {
    const pool = await readPool(tx, hub.vault, name);
    const revokes = changes.revokedPoolTokens.includes(name);
    // Invalidate tickets from earlier epochs. A host that a restore has lost could otherwise return later, without ever
    // appearing on the checklist.
    await writePool(tx, hub.vault, { ...pool, tokens: revokes ? [] : pool.tokens, ticketsFromEpoch: hub.epoch });
    for (const { issuedBy } of revokes ? pool.tokens : [])
      await auditChange(hub, tx, actor, 'pool.token_revoked', name, { issuedBy });
  }
  if (changes.revokedJoinTokens.length > 0) {
    await revokeJoinTokens(tx, changes.revokedJoinTokens);
    await auditChange(hub, tx, actor, 'host.join_token_revoked', host, { hosts: changes.revokedJoinTokens });
  }
  let { planned } = plan;
  for (const id of changes.evicted) {
    if (id === host) planned = { ...planned, incarnation: await banHost(hub, tx, id, actor) };
    else await lockOutSuspect(hub, tx, id, actor);
  }
  await storeCompromise(hub, tx, stored, planned, actor);
  return { ...plan, planned };
}

/**
 * Evicts and bans a host, whether it is registered, has left its pool, was removed or has no row any more. Returns the
 * incarnation of the banned row. Throws `host_unknown` if another host now uses the id with different capitalization.
 */
async function banHost(hub: Using<'evidence'>, tx: Tx, id: string, actor: Actor): Promise<number> {
  await recallDeparted(hub, tx, id);
  const row = await awaitOrUnreadable(findHost(tx, hub.vault, id));
  const isUnregistered = row !== 'unreadable' && (row === undefined || row.status === 'removed');
  if (isUnregistered) {
    const rows = await listHostsIgnoringCase(tx, hub.vault, [id]);
    const other = rows.find(({ host }) => host === 'unreadable' || host.status !== 'removed')?.id;
    if (other !== undefined) {
      const hint = `${other} now uses this id with different capitalization, and may be the same machine. Run \`rollcall host compromised ${other}\`.`;
      throw new RollcallError('host_unknown', { host: id, hint });
    }
    // A ban is stored in a registered host's row, so register the host again first.
    const former = row ?? { ...(await blankHost(hub, tx, id)), known_master_version: null };
    await putHosts(tx, hub.vault, [{ ...former, status: 'evicted' }]);
  }
  return (await storeEviction(hub, tx, id, true, actor)).incarnation;
}

/**
 * Locks out a suspect host. A registered host is evicted and banned. A host that has left its pool or expired only
 * loses the ability to return, because banned hosts count as members, and many of them would fill the pool.
 */
export async function lockOutSuspect(hub: Using<'evidence'>, tx: Tx, id: string, actor: Actor): Promise<void> {
  const row = await awaitOrUnreadable(findHost(tx, hub.vault, id));
  if (row === undefined) return;
  if (row === 'unreadable' || row.status !== 'removed') {
    if (row === 'unreadable' || row.banned === 0) await storeEviction(hub, tx, id, true, actor);
    return;
  }
  await recallDeparted(hub, tx, id);
  if ((await findHost(tx, hub.vault, id))?.status === 'removed') await setMayJoinAgain(tx, id, false);
  else await storeRemoval(hub, tx, id, actor);
}
