/**
 * Extends the PostgreSQL issuer's rotation steps, which act on the primary, to standbys and connection poolers. Before
 * programs switch to a new login, it waits until the standbys have received that login. When a login is disabled, it
 * disables it on the primary first, and then verifies that standbys and poolers reject it too. If the disabling is
 * urgent, as after a leak, it also closes the login's sessions there.
 */
import { type PostgresLogin, postgresLoginOf } from '@rollcall/core/issuers';
import type { Clock } from '@rollcall/core/ports';
import { describeError } from '../../error-text.ts';
import type { Ending, Issuer, Leniency } from '../../issuer.ts';
import { NotYet } from '../../not-yet.ts';
import { createSessionEnder, terminateSessions } from './end-sessions.ts';
import type { Poolers } from './pooler.ts';
import type { Server, Servers } from './servers.ts';
import { describeFollower, type Listed, type Survey, wayPast } from './standbys.ts';

export interface Topology {
  readonly servers: Servers;
  readonly poolers: Poolers;
  readonly survey: (leniency?: Leniency) => Promise<Survey>;
}

type Steps = Omit<Issuer, 'usage'>;

interface Ports {
  readonly application: string;
  readonly clock: Clock;
  readonly signal: AbortSignal;
  /** Returns the issuer's steps for one particular server. */
  readonly stepsAt: (server: Server) => Steps;
}

/** How long to wait for standbys after a leak. It is short because the leaked login keeps working in the meantime. */
const LEAK_WAIT_MS = 10_000;
/** The pause before standbys are checked again. A healthy standby catches up in this time, which saves a retry. */
const SETTLE_MS = 250;
const NOTABLE_LAG_SECONDS = 30;

const POSITION = `select (pg_current_wal_flush_lsn() - '0/0')::text as position`;
const END_POOLED = 'select pg_terminate_backend(pid) from pg_stat_activity where usename = $1 and pid = any($2)';

/**
 * Returns `steps` with `assertUsable`, `disable`, `destroy` and `warn` extended. `assertUsable` throws `NotYet` while a
 * standby lacks the new login, but after a leak only for 10 seconds. `disable` throws `NotYet` while a listed standby
 * still accepts the old login, and an ordinary error if a pooler does.
 */
export function followTopology(steps: Steps, { servers, poolers, survey }: Topology, ports: Ports): Steps {
  const { application, clock, stepsAt } = ports;
  const { changes } = steps;
  const enders = new Map(servers.all.map((server) => [server, createSessionEnder(ports)]));
  /** The new value that standbys must receive, with the WAL position that they must reach. */
  let awaited:
    | { readonly value: string; readonly primary: Server; readonly sinceMs: number; position?: bigint }
    | undefined;

  /**
   * Returns whether a rotation waits for this listed server. It does not wait for the originally configured primary if
   * that is down, so that rotations continue after a failover.
   */
  const isAwaited = ({ server, isIgnored, failure }: Listed): boolean =>
    !isIgnored && (failure === undefined || server !== servers.all[0]);

  /**
   * Tests the login on a listed server. Returns `undefined` if the result is `wanted`, and otherwise the reason to
   * wait.
   */
  const testAtStandby = async (
    { server, failure, isWritable }: Listed,
    value: string,
    wanted: boolean,
  ): Promise<string | undefined> => {
    const answer = failure ?? (await stepsAt(server).test(value).catch(describeError));
    if (answer === wanted) return undefined;
    const state =
      typeof answer === 'string'
        ? `cannot be tested (${answer})`
        : wanted
          ? 'does not accept the new login yet'
          : 'still accepts the login';
    return `the ${isWritable ? 'second primary' : 'standby'} ${server.name} ${state}; if no program uses it, add it to the issuer's ignore_replicas`;
  };

  /** Describes a standby that does not have the new login yet, or returns `undefined` if there is none to wait for. */
  const findLagging = async (value: string, leniency?: Leniency): Promise<string | undefined> => {
    const { primary, listed, unlisted } = await survey(leniency);
    if (awaited?.value !== value || awaited.primary !== primary)
      awaited = { value, primary, sinceMs: clock.monotonic() };
    for (const one of unlisted.filter(({ isIgnored, state }) => !isIgnored && state !== 'hidden')) {
      // Read the position only once, because a standby of a busy primary never reaches the latest position.
      awaited.position ??= BigInt(
        (await primary.connect({ application }, (query) => query<{ position: string }>(POSITION)))[0]?.position ?? 0,
      );
      if (BigInt(one.replayed ?? 0) < awaited.position)
        return `${describeFollower(one)} has not received the new login yet; ${wayPast(one)}`;
    }
    return (await Promise.all(listed.filter(isAwaited).map((one) => testAtStandby(one, value, true)))).find(Boolean);
  };

  /** Verifies that listed standbys reject the login, and closes its sessions if urgent. Returns a reason to wait. */
  const endAtStandbys = async (value: string, { user }: PostgresLogin, ending: Ending): Promise<string | undefined> => {
    const endAt = async (one: Listed): Promise<string | undefined> => {
      const { server, failure, isWritable } = one;
      const endsSessions = ending.isUrgent && failure === undefined;
      if (endsSessions && isWritable) await stepsAt(server).changes?.disable(value, ending);
      // Test first: once the standby rejects the login, no new session can start after the existing ones are closed.
      const reason = isAwaited(one) ? await testAtStandby(one, value, false) : undefined;
      const end = (reason === undefined && enders.get(server)) || terminateSessions;
      if (endsSessions) await server.connect({ application }, (query) => end(query, user));
      return reason;
    };
    const listed = servers.all.length === 1 ? [] : (await survey()).listed;
    const reasons = listed.map((one) =>
      endAt(one).catch(
        (error: unknown) => `sessions at ${one.server.name} could not be closed: ${describeError(error)}`,
      ),
    );
    return (await Promise.all(reasons)).find(Boolean);
  };

  /**
   * If urgent, disconnects the login's clients from each PgBouncer, and returns the first failure. Otherwise, closes
   * the login's server connections for each pooler where it has no clients left.
   */
  const endAtPoolers = async (login: PostgresLogin, { isUrgent }: Ending): Promise<string | undefined> => {
    if (isUrgent) {
      const failures = poolers.consoles.map((one) =>
        one.endClients(login).then(
          () => undefined,
          (error: unknown) => `${one.name}: ${describeError(error)}`,
        ),
      );
      return (await Promise.all(failures)).find(Boolean);
    }
    // A pooler can keep accepting new clients of a login for as long as it has a server connection for that login.
    const pids = (await poolers.read(login.dbname)).pools
      .filter(({ clients }) => clients.every(({ user }) => user !== login.user))
      .flatMap(({ backends }) => backends.flatMap(({ user, remote_pid: pid }) => (user === login.user ? pid : [])));
    if (pids.length > 0)
      await (await servers.primary()).connect({ application }, (query) => query(END_POOLED, [login.user, pids]));
    return undefined;
  };

  const endElsewhere = async (value: string, ending: Ending): Promise<void> => {
    const login = postgresLoginOf(value);
    if (login === undefined || ending.keep.some((other) => postgresLoginOf(other)?.user === login.user)) return;
    const [reason, failure] = await Promise.all([endAtStandbys(value, login, ending), endAtPoolers(login, ending)]);
    if (failure !== undefined) throw new Error(failure);
    if (reason !== undefined) throw new NotYet(reason);
    // A pooler can check its own copy of the password, and connect to the server without one.
    const address = await poolers.findAccepting(login);
    if (address !== undefined)
      throw new Error(
        `the pooler at ${address} still accepts the password; remove ${login.user} from the pooler's own user list, such as PgBouncer's auth_file, and restart it`,
      );
  };

  return {
    ...steps,
    ...(changes !== undefined && {
      changes: {
        ...changes,
        async disable(value, ending) {
          await changes.disable(value, ending).catch(async (error: unknown) => {
            if (ending.isUrgent && error instanceof NotYet) await endElsewhere(value, ending);
            throw error;
          });
          await endElsewhere(value, ending);
        },
        async destroy(value, ending) {
          await changes.destroy(value, ending);
          // An urgent destroy frees the role for the successor of a leaked version, so a failure elsewhere must not
          // block it.
          if (ending.isUrgent) await endElsewhere(value, ending).catch(() => undefined);
        },
      },
    }),

    async assertUsable(value, before, haste) {
      if (before !== undefined && (await findLagging(value, haste)) !== undefined) {
        await clock.sleep(SETTLE_MS, ports.signal);
        const reason = await findLagging(value, haste);
        const isOverdue = haste?.isLeak === true && clock.monotonic() - (awaited?.sinceMs ?? 0) >= LEAK_WAIT_MS;
        if (reason !== undefined && !isOverdue) throw new NotYet(reason);
      }
      await steps.assertUsable?.(value, before, haste);
      const login = postgresLoginOf(value);
      if (login !== undefined) await poolers.probe(login, before !== undefined);
    },

    async warn(current, course) {
      const { listed, unlisted } = await survey();
      const standbys = [
        ...unlisted.flatMap((one) => warnOfFollower(one, course)),
        ...listed
          .filter((one) => isAwaited(one) && (one.failure !== undefined || one.isWritable))
          .map(
            ({ server, failure = 'it is a second primary' }) =>
              `A rotation will wait for ${server.name}: ${failure}. If no program uses it, add it to the issuer's ignore_replicas.`,
          ),
      ];
      return [...((await steps.warn?.(current, course)) ?? []), ...(await poolers.warn()), ...standbys];
    },
  };
}

function warnOfFollower(one: Survey['unlisted'][number], { isLenient }: Leniency): string[] {
  const name = describeFollower(one);
  if (one.isIgnored) return [];
  if (one.state === 'hidden')
    return [
      `Hosts might switch to the new login before ${name} has received it. Grant pg_monitor to the issuer's user.`,
    ];
  if (one.state === 'away' && isLenient)
    return [`Hosts might switch to the new login before ${name} has received it; ${wayPast(one)}.`];
  if (one.state === 'away') return [`A rotation will wait for ${name}; ${wayPast(one)}.`];
  return (one.lagSeconds ?? 0) < NOTABLE_LAG_SECONDS
    ? []
    : [`A rotation will wait for ${name}, which is ${one.lagSeconds} seconds behind; ${wayPast(one)}.`];
}
