/**
 * The rotation steps of the PostgreSQL issuer on one server. A PostgreSQL role has only one password, so each version
 * of the secret uses its own login role, from the setting `logins`. All of them act as one "owner" role, which has the
 * privileges and owns the tables. The owner can itself be one of the logins.
 * - `create` creates or re-enables the next login role with a new password, and copies the current role's settings.
 * - `assertUsable` verifies that the new login works and has the same privileges.
 * - `disable` sets NOLOGIN, or expires the password if the role is the owner. After a leak, it also closes sessions.
 *
 * `topology.ts` extends these steps to standbys and poolers.
 */

import { encodeHex } from '@rollcall/core/bytes';
import { withLogin } from '@rollcall/core/internal/credentials';
import { type PostgresLogin, postgresLoginOf } from '@rollcall/core/issuers';
import { describeError } from '../../error-text.ts';
import type { Attempt, Course, Ending, Issuer, ListedCredential } from '../../issuer.ts';
import { assertChangeable, findExtraPrivilege } from './compare-roles.ts';
import { createSessionEnder, terminateSessions } from './end-sessions.ts';
import type { PostgresPorts } from './postgres-usage.ts';
import { type Copy, copySettings, isRoleSetting, readSettings } from './role-settings.ts';
import { listRoleWarnings } from './role-warnings.ts';
import { disablingOption, findRole, isEnabled } from './roles.ts';
import { isDenied, type Query, quoteName, quoteText, scramVerifier } from './sql.ts';

const WRONG_PASSWORD = '28P01';
const NOT_AUTHORIZED = '28000';
const NO_LOGIN =
  'the secret is not a PostgreSQL login; unassign it from its hosts, delete it, and import the URL with --issuer: see docs/reference/credential-shapes.md';

/** Selects the catalog state that determines whether the issuer may change these roles. `check` caches by it. */
const ACCESS = `
  with involved as (select * from pg_roles where rolname = any($1) or pg_has_role(oid, 'member'))
  select current_setting('transaction_read_only'), pg_postmaster_start_time(),
    array(select involved::text from involved order by 1) as roles,
    array(select s::text from pg_db_role_setting s where setrole in (select oid from involved) order by 1) as settings,
    array(select m::text from pg_auth_members m where member in (select oid from involved) order by 1) as memberships`;

export interface Roles {
  readonly owner?: string;
  readonly logins?: readonly string[];
}

/**
 * Returns the issuer's operations, except `usage`, for the server behind `ports.connect`. `create`, `check` and
 * `enable` throw if the role to be enabled can already log in with another password, because something may be using it.
 */
export function createPostgresIssuer(ports: PostgresPorts, { owner = '', logins = [] }: Roles): Omit<Issuer, 'usage'> {
  const { connect, application } = ports;
  const asAdmin = <T>(act: (query: Query) => Promise<T>) => connect({ application }, act);

  /**
   * Parses a value, and throws unless its role is in `logins`. The hub must not choose which role the issuer changes.
   */
  const loginOf = (value: string): PostgresLogin => {
    const login = postgresLoginOf(value);
    if (login === undefined) throw new Error(NO_LOGIN);
    if (!logins.includes(login.user)) throw new Error(`the role ${login.user} is not listed in the setting logins`);
    return login;
  };

  const test = (value: string): Promise<boolean> =>
    connect({ application, login: loginOf(value) }, async () => true).catch((error: unknown) => {
      const { code, routine } = error as { code?: string; routine?: string };
      // A rejection by pg_hba.conf has the same code as NOLOGIN. It must throw instead of returning `false`, because
      // the password may still work from other addresses.
      const isLoginDisabled = code === NOT_AUTHORIZED && routine === 'InitializeSessionUserId';
      if (code === WRONG_PASSWORD || isLoginDisabled) return false;
      throw error;
    });

  /** Chooses the role that the next version uses. */
  const stepOf = (current: string, { returns }: Course): Copy => {
    const from = loginOf(current).user;
    // Every login can change the owner's password, so choose the owner only as a last resort, or to return to it.
    const other = logins.find((name) => name !== from && name !== owner) ?? owner;
    return { from, to: returns && from !== owner && logins.includes(owner) ? owner : other, owner };
  };

  const explainDenial = (error: unknown): never => {
    if (!isDenied(error)) throw error;
    throw new Error(`${describeError(error)}; run the script from \`rollcall agent issuer-setup ${ports.secret}\``);
  };

  const enableRole = async (query: Query, user: string, password: string): Promise<void> => {
    const verifier = scramVerifier(password, ports.random(16));
    await query(`alter role ${quoteName(user)} login valid until 'infinity' password '${verifier}'`);
  };

  /**
   * Creates and enables the role `step.to`, in a transaction that the caller must commit or roll back. Returns the
   * reason why a setting could not be copied, or `undefined` if all were copied.
   */
  const prepare = async (query: Query, step: Copy, password: string): Promise<string | undefined> => {
    const { to } = step;
    const name = quoteName(to);
    await assertChangeable(query, owner, to);
    const role = await findRole(query, to);
    if (isEnabled(role, owner)) throw mayBeInUse(to, owner);
    await query('begin');
    if (role === undefined) await query(`create role ${name}`);
    const isMember = (await query(`select where pg_has_role($1::name, $2::name, 'member')`, [to, owner])).length > 0;
    if (!isMember) await query(`grant ${quoteName(owner)} to ${name}`);
    await enableRole(query, to, password);
    return copySettings(query, step);
  };

  const create = async (current: string, attempt: Attempt): Promise<string> => {
    const step = stepOf(current, attempt);
    const value = withLogin(current, { user: step.to, password: attempt.seed });
    await asAdmin(async (query) => {
      if (isEnabled(await findRole(query, step.to), owner) && (await test(value))) return;
      // Ignore a setting that cannot be copied, which must not keep a leaked login from being replaced. `assertUsable`
      // reports it before hosts switch.
      await prepare(query, step, attempt.seed);
      await query('commit');
    }).catch(explainDenial);
    return value;
  };

  /** The catalog state with which `check` last passed. */
  let passedWith: string | undefined;
  /**
   * Runs a rotation's statements and rolls them back. Servers may audit those statements, so after a success they run
   * again only when the catalog state has changed.
   */
  const check = async (current: string, course: Course = {}): Promise<void> => {
    const step = stepOf(current, course);
    const password = encodeHex(ports.random(32));
    // Throws if the credential's format cannot contain a different user name.
    withLogin(current, { user: step.to, password });
    await asAdmin(async (query) => {
      const access = JSON.stringify([step, await query(ACCESS, [[owner, ...logins]])]);
      if (access === passedWith) return;
      await assertChangeable(query, owner, step.from);
      const obstacle = await prepare(query, step, password);
      if (obstacle !== undefined) throw new Error(obstacle);
      // A session that holds a lock on its own role must not block the issuer.
      await query(`set local lock_timeout = '2s'`);
      await disableRole(query, step.from);
      await query('rollback');
      passedWith = access;
    }).catch(explainDenial);
  };

  /**
   * Lists the enabled login roles. It matches them to `known` by name and does not try to log in, because an operator
   * may have locked out a leaked version.
   */
  const list = async (known: readonly string[]): Promise<ListedCredential[]> => {
    // Without this check, the role of a value that cannot be parsed would be reported as unknown and to be revoked.
    if (known.some((value) => postgresLoginOf(value) === undefined)) throw new Error(NO_LOGIN);
    const enabled: string[] = [];
    await asAdmin(async (query) => {
      for (const name of logins) if (isEnabled(await findRole(query, name), owner)) enabled.push(name);
    });
    return enabled.map((id) => ({ id, isKnown: known.some((value) => postgresLoginOf(value)?.user === id) }));
  };

  /**
   * Disables a role if it exists. The owner's password is always removed, because a pooler may ignore its expiry.
   * Another role keeps its password until it is destroyed, so that the server's log identifies programs that still try
   * it.
   */
  const disableRole = async (query: Query, user: string, destroys = false): Promise<void> => {
    if ((await findRole(query, user)) === undefined) return;
    const password = destroys || user === owner ? 'password null' : '';
    await query(`alter role ${quoteName(user)} ${disablingOption(user, owner)} ${password}`);
  };

  const endOwnerSessions = createSessionEnder(ports);
  /** Disables the value's role, unless a value in `keep` uses the same role. If urgent, also closes its sessions. */
  const end = async (value: string, { keep, isUrgent }: Ending, destroys = false): Promise<void> => {
    const { user } = loginOf(value);
    if (keep.some((other) => postgresLoginOf(other)?.user === user)) return;
    await asAdmin(async (query) => {
      // Close sessions first, because one can lock its own role in an open transaction. Disable the role even if this
      // fails.
      if (isUrgent) await terminateSessions(query, user).catch(() => undefined);
      await disableRole(query, user, destroys);
      if (!isUrgent) return;
      if (user !== owner) return terminateSessions(query, user);
      // The methods trust, ldap and pam ignore password expiry. If the login still works, set NOLOGIN: stopping a leak
      // matters more than the jobs that run as the owner.
      if (await test(value).catch(() => false)) await query(`alter role ${quoteName(user)} nologin`);
      await endOwnerSessions(query, user);
      // One of those sessions may have set another password.
      await disableRole(query, user);
    });
  };

  const enable = (value: string): Promise<void> =>
    asAdmin(async (query) => {
      const { user, password } = loginOf(value);
      if (!isEnabled(await findRole(query, user), owner)) return enableRole(query, user, password);
      if (!(await test(value))) throw mayBeInUse(user, owner);
    });

  /**
   * Copies the settings that have changed since `create`. Then throws if the new login does not act as the owner, if
   * the privileges differ, or if a setting cannot be copied. `actsAs` is the `current_user` of the new login.
   */
  const assertEqual = async (query: Query, step: Copy, actsAs: string): Promise<void> => {
    const ownersRoles = (await readSettings(query, owner)).filter(isRoleSetting);
    await query('begin');
    const obstacle = await copySettings(query, step);
    await query('commit');
    if (actsAs !== owner && !ownersRoles.some(({ value }) => value === quoteText(actsAs)))
      throw new Error(`${step.to} acts as ${actsAs}, not as ${owner}`);
    const extra = await findExtraPrivilege(query, owner, [step.from, step.to]);
    if (extra !== undefined) throw new Error(`the privileges differ: ${extra}`);
    if (obstacle !== undefined) throw new Error(obstacle);
  };

  return {
    kind: 'postgres',
    test,
    check,
    list,
    warn: (current, course) =>
      connect({ application, setsRole: true }, (query) => listRoleWarnings(query, stepOf(current, course), course)),
    original: logins.includes(owner)
      ? { name: owner, isLoginOf: (value) => postgresLoginOf(value)?.user === owner }
      : undefined,
    changes: { create, enable, disable: end, destroy: (value, ending) => end(value, ending, true) },

    async assertUsable(value, before) {
      if (before === undefined) return;
      const login = loginOf(value);
      // A pooler reuses this connection with its application name, so it must not stay marked as the issuer's own.
      const text = `select current_user as role, set_config('application_name', '', false)`;
      const target = { application, login, asCaller: true };
      const [row] = await connect(target, (query) => query<{ role: string }>(text)).catch((error: unknown) => {
        throw new Error(
          `the login works directly at the server, but not at ${login.host}:${login.port}: ${describeError(error)}`,
        );
      });
      await asAdmin((query) =>
        assertEqual(query, { from: loginOf(before).user, to: login.user, owner }, row?.role ?? ''),
      );
    },
  };
}

function mayBeInUse(role: string, owner: string): Error {
  const remedy = `ALTER ROLE ${quoteName(role)} ${disablingOption(role, owner)}`;
  return new Error(`the role ${role} can log in, so it may be in use; if it is not, run \`${remedy}\``);
}
