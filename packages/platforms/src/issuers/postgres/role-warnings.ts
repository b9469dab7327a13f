/** What programs would lose or gain with the next login. */
import type { Course } from '../../issuer.ts';
import { findExtraPrivilege } from './compare-roles.ts';
import { type Copy, isRoleSetting, missingFrom, readSettings } from './role-settings.ts';
import { findRole } from './roles.ts';
import { type Query, quoteName } from './sql.ts';

const NAMED_SETTINGS = 5;

/** Needs a session with `setsRole`. */
export async function listRoleWarnings(query: Query, step: Copy, course: Course): Promise<string[]> {
  const { from, to, owner } = step;
  const extra = await findExtraPrivilege(query, owner, [from]);
  const warnings = [
    extra && `The rotation will stop before hosts switch to the new version, because ${extra}.`,
    await (from === owner ? warnOfLeavingOwner(query, step, course) : warnOfOwnerSettings(query, step)),
    await warnOfLastingSessions(query, [from, to]),
    await warnOfDiscard(query, step),
  ];
  return warnings.flatMap((warning) => warning ?? []);
}

async function hasRightsOf(query: Query, role: string, others: readonly string[]): Promise<boolean> {
  const text = `select from pg_roles a, pg_roles b where a.rolname = $1 and b.rolname = any($2) and pg_has_role(a.oid, b.oid, 'usage')`;
  return (await query(text, [role, others])).length === others.length;
}

/** The owner would have to be a member of its own member to manage that login's sessions, which the server refuses. */
async function warnOfLeavingOwner(query: Query, { to, owner }: Copy, { returns }: Course): Promise<string | undefined> {
  if ((await findRole(query, owner))?.isSuperuser)
    return `${owner} is a superuser, so ${to} will act as a superuser too. To avoid that, give programs a role that is not a superuser.`;
  if (await hasRightsOf(query, owner, ['pg_read_all_stats', 'pg_signal_backend'])) return undefined;
  // The set-up script gives the issuer pg_monitor where the administrator may grant only that.
  const isManaged = (await query(`select where pg_has_role('pg_monitor', 'usage')`)).length > 0;
  const stats = isManaged ? 'pg_monitor' : 'pg_read_all_stats';
  const when = returns ? `While programs use ${to}` : `Once programs use ${to}`;
  return `${when}, they cannot see their own queries in pg_stat_activity or cancel them with pg_cancel_backend, which Knex uses for timeouts. If the programs need either, run \`GRANT ${stats}, pg_signal_backend TO ${quoteName(owner)}\`. This grant also lets them see and cancel the queries of other roles.`;
}

async function warnOfOwnerSettings(query: Query, { from, to, owner }: Copy): Promise<string | undefined> {
  const current = await readSettings(query, from);
  const owners = await readSettings(query, owner);
  const differing = [...missingFrom(current, owners), ...(to === owner ? missingFrom(owners, current) : [])];
  const names = new Set(differing.filter((one) => !isRoleSetting(one)).map(({ name }) => name));
  if (to === owner) {
    const source = await findRole(query, from);
    const target = await findRole(query, to);
    if (source?.connectionLimit !== target?.connectionLimit) names.add('CONNECTION LIMIT');
    if (source?.hasReplication !== target?.hasReplication) names.add('REPLICATION');
  }
  if (names.size === 0) return undefined;
  const list = [...names].slice(0, NAMED_SETTINGS).join(', ') + (names.size > NAMED_SETTINGS ? ' and more' : '');
  const effect = to === owner ? `get the settings of ${owner}` : `keep the settings of ${from}`;
  return `${from} and ${owner} differ in ${list}, and programs will ${effect}. Make the roles equal with ALTER ROLE.`;
}

async function warnOfLastingSessions(query: Query, logins: readonly string[]): Promise<string | undefined> {
  const issuer = (await findRole(query))?.name ?? '';
  if ((await hasRightsOf(query, issuer, ['pg_signal_backend'])) || (await hasRightsOf(query, issuer, logins)))
    return undefined;
  return `The issuer lacks the privilege to close open sessions, which it needs after a leak. Run \`GRANT pg_signal_backend TO ${quoteName(issuer)}\`.`;
}

/** Tries the statement, because vendors fix this without changing the version. */
async function warnOfDiscard(query: Query, { to, owner }: Copy): Promise<string | undefined> {
  if (to === owner) return undefined;
  await query('discard all');
  if ((await query(`select where current_setting('role') = 'none'`)).length === 0) return undefined;
  return `On this server, ${to} stops acting as ${owner} after DISCARD ALL, which Npgsql and PgBouncer's session mode send. Tables that this login creates afterward would be unreadable for the other logins. Install the latest minor release of PostgreSQL.`;
}
