/**
 * Reports which clients use which version of a PostgreSQL login, so that the hub can tell when the old version has been
 * unused for the quiet window. The role name identifies the version. Each call of `usage`:
 * 1. Lists the open sessions on the primary and on each standby that answers.
 * 2. Reads the clients of poolers from their consoles, and reports those instead of the poolers' own connections.
 * 3. Reads each server's log, for short connections and rejected logins.
 * 4. Reports whatever it could not observe as gaps.
 */
import { postgresLoginOf, type UsageGap } from '@rollcall/core/issuers';
import { limits } from '@rollcall/core/limits';
import { listRunning } from '../../adapters/compose-server.ts';
import { listEvents } from '../../adapters/docker.ts';
import { nameCallers } from '../../compose-server.ts';
import { describeError } from '../../error-text.ts';
import { findFinishedJob, JOB_ACTIONS } from '../../finished-jobs.ts';
import type { Issuer, Use } from '../../issuer.ts';
import type { IssuerContext } from '../../issuer-provider.ts';
import { chooseLog } from './choose-log.ts';
import type { LoggedLogin } from './connection-log.ts';
import { createConnectionNamer } from './connection-names.ts';
import type { LogCoverage, PostgresCursor } from './log-source.ts';
import type { Pools } from './pgbouncer.ts';
import { createServerUsage, type Session } from './server-usage.ts';
import type { Server } from './servers.ts';
import type { PostgresSettings } from './settings.ts';
import type { Connect } from './sql.ts';
import { describeFollower, type Survey } from './standbys.ts';
import type { Topology } from './topology.ts';

export interface PostgresPorts extends IssuerContext {
  /** Opens a connection to the server that the issuer manages, normally the current primary. */
  readonly connect: Connect;
  /** The application name of the issuer's own logins. */
  readonly application: string;
}

/**
 * Returns the issuer's `usage` and `close`. `usage` throws if the primary does not answer, and reports an unreachable
 * standby or pooler as a gap. `onLogin` is called for callers' accepted and rejected logins on the primary, and for the
 * issuer's own logins there.
 */
export function createPostgresUsage(
  ports: PostgresPorts,
  settings: PostgresSettings,
  { servers, poolers, survey }: Topology,
  onLogin?: (login: LoggedLogin) => void,
): Pick<Issuer, 'usage' | 'close'> {
  const readers = servers.all.map((server, index) => {
    const log = chooseLog(ports, settings, server, index === 0);
    return { server, log, observe: createServerUsage(ports, server, log, settings) };
  });
  const { logins = [] } = settings;
  const sortSessions = createSessionSorter();
  /** The times of the last two calls. A login can appear in the log one call after its container has exited. */
  let passesAtMs: readonly number[] = [];

  return {
    async usage(versions, cursor: PostgresCursor, note, leniency) {
      const versionOf = new Map(versions.map(({ version, value }) => [postgresLoginOf(value)?.user ?? '', version]));
      let nameOf = (address: string, _isOpen: boolean): string => address;
      const recordLogin = (
        { user, address, application }: LoggedLogin,
        more: Pick<Use, 'open' | 'refused' | 'mayBeTest'>,
      ): void => {
        const version = versionOf.get(user);
        if (version !== undefined)
          note({ version, address: nameOf(address, Boolean(more.open)), userAgent: application, ...more });
      };
      const found = await survey(leniency);
      const answering = [
        found.primary,
        ...found.listed.flatMap(({ server, failure }) => (failure === undefined ? server : [])),
      ];
      const startMs = ports.clock.monotonic();
      const observations = await Promise.all(
        readers
          .filter(({ server }) => answering.includes(server))
          .map(async ({ server, observe }) => ({
            server,
            ...(await observe(
              [...versionOf.keys(), ...logins],
              cursor,
              (login) => {
                if (server === found.primary) onLogin?.(login);
                recordLogin(
                  login,
                  login.refusal === undefined
                    ? { open: 0 }
                    : { refused: 1, ...(login.refusal === 'hba' && { mayBeTest: true }) },
                );
              },
              server === found.primary ? onLogin : undefined,
            )),
          })),
      );
      // Read the poolers immediately, while they still have the server connections that were just listed.
      const { pools, unseen } = await poolers.read(postgresLoginOf(versions.at(-1)?.value ?? '')?.dbname ?? '');
      // List the containers after the sessions, so that the list includes every running container that had logged in.
      if (settings.container !== undefined) {
        cursor.containers ??= { passes: [], clients: [] };
        const running = await listRunning();
        const nowMs = ports.clock.now();
        const serviceOf = nameCallers(cursor.containers, running);
        const jobOf = findFinishedJob(await listEvents(JOB_ACTIONS, passesAtMs[0] ?? nowMs, nowMs), running);
        passesAtMs = [...passesAtMs.slice(-1), nowMs];
        nameOf = (address, isOpen) => (isOpen ? undefined : jobOf(address)) ?? serviceOf(address);
      }
      // Wait for all logs even if one fails, because uses that were reported after this call returned would be lost.
      const results = await Promise.allSettled(
        observations.map(async ({ server, readLog }) => [server, await readLog()] as const),
      );

      const sessions = observations.flatMap((observe) => observe.sessions.filter(observe.needsPassword));
      const { open, brief, hasMissed } = sortSessions(sessions, pools, ports.clock.monotonic());
      if (hasMissed) cursor.hasMissed = true;
      for (const session of brief) recordLogin(session, { open: 0 });
      const callers = open.filter(({ application }) => !application.startsWith(ports.application));
      for (const same of Map.groupBy(callers, ({ user, address, application }) =>
        [user, address, application].join('\n'),
      ).values())
        if (same[0] !== undefined) recordLogin(same[0], { open: same.length });

      const logs = new Map(
        results.map((result) => {
          if (result.status === 'rejected') throw new Error(describeError(result.reason));
          return result.value;
        }),
      );
      // Look for sessions of roles that belong to no known version. A standby or pooler that was added to the settings
      // after a leaked version was destroyed may still have them.
      const leftAt = (place: string, all: readonly { readonly user: string }[]): string[] =>
        logins
          .filter((name) => !versionOf.has(name) && all.some(({ user }) => user === name))
          .map((name) => `${place} (as ${name})`);
      const leftovers = [
        ...observations
          .filter(({ server }) => server !== found.primary)
          .flatMap((one) => leftAt(`the standby ${one.server.name}`, one.sessions.filter(one.needsPassword))),
        ...leftAt(
          'PgBouncer',
          pools.flatMap(({ clients }) => clients),
        ),
      ];
      // A fetched log is complete only up to the issuer's marker login, so the time since then adds to the delay.
      const fetchMs =
        (settings.logQuery ?? settings.logCommand ?? settings.container) === undefined
          ? 0
          : Math.ceil(ports.clock.monotonic() - startMs);
      return {
        delayMs: fetchMs + Math.max(...[...logs.values()].map(({ delayMs }) => delayMs)),
        gaps: findGaps(found, logs, unseen, leftovers),
      };
    },
    close: async () => void (await Promise.all(readers.map(async ({ log }) => log.close?.()))),
  };
}

interface Sorted {
  /** The open connections, with the clients of poolers instead of the poolers' server connections. */
  readonly open: readonly LoggedLogin[];
  /** Uses by clients of a pooler that may have disconnected since. */
  readonly brief: readonly LoggedLogin[];
  readonly hasMissed: boolean;
}

/**
 * Returns a function that replaces the server connections of poolers with the poolers' clients. It remembers the
 * previous call, to detect when a use through a pooler may have been missed.
 */
function createSessionSorter(): (sessions: readonly Session[], pools: readonly Pools[], nowMs: number) => Sorted {
  let before: readonly (Session & { readonly expiresMs: number })[] = [];
  const nameConnections = createConnectionNamer();
  return (sessions, pools, nowMs) => {
    const keyOf = ({ pid, user }: Pick<Session, 'pid' | 'user'>): string => `${pid} ${user}`;
    const timeouts = new Map(
      pools.flatMap(({ backends, idleTimeoutMs }) =>
        backends.map(({ remote_pid: pid, user }) => [keyOf({ pid, user }), idleTimeoutMs] as const),
      ),
    );
    const pooled = sessions.filter((one) => timeouts.has(keyOf(one)));
    const clients = pools
      .flatMap((pool) => pool.clients)
      .map(({ user, addr, application_name: name }) => ({ user, address: addr, application: name ?? '' }));
    const direct = nameConnections(sessions.filter((one) => !timeouts.has(keyOf(one))));
    const open = [...direct.open, ...clients];
    const brief = pooled.filter(({ hasWorked }) => hasWorked);
    // A pooled connection that closed before its idle timeout may have served one last client that was not seen.
    const present = new Set(sessions.map(keyOf));
    const inUse = new Set([...open, ...brief].map(({ user }) => user));
    const hasMissed = before.some((one) => !present.has(keyOf(one)) && !inUse.has(one.user) && one.expiresMs > nowMs);
    before = pooled.map((one) => ({ ...one, expiresMs: nowMs - (one.idleMs ?? 0) + (timeouts.get(keyOf(one)) ?? 0) }));
    // A client that is still connected is already reported with its own address.
    const named = new Set(clients.map(({ user, application }) => `${user}\n${application}`));
    const ofLeftClients = brief.filter(({ user, application }) => !named.has(`${user}\n${application}`));
    return { open, brief: [...ofLeftClients, ...direct.switched], hasMissed };
  };
}

/** Returns what the issuer could not observe, with at most one gap for each code. */
function findGaps(
  { primary, listed, unlisted }: Survey,
  logs: ReadonlyMap<Server, LogCoverage>,
  poolers: readonly string[],
  leftovers: readonly string[],
): UsageGap[] {
  const gapOf = (code: UsageGap['code'], places: readonly (string | undefined)[]): UsageGap[] => {
    const text = places
      .filter(Boolean)
      .join(', and ')
      .replaceAll(/\p{Cc}/gu, ' ');
    return text === '' ? [] : [{ code, place: Buffer.from(text).toString('utf8', 0, limits.placeCharacters) }];
  };
  return [
    ...gapOf('standby_unseen', [
      ...unlisted.filter(({ isIgnored }) => !isIgnored).map(describeFollower),
      ...listed.map(({ server, isIgnored, failure = logs.get(server)?.cause }) =>
        isIgnored || failure === undefined ? undefined : `the standby ${server.name} (${failure})`,
      ),
    ]),
    ...gapOf('logins_unlogged', [logs.get(primary)?.cause]),
    ...gapOf('pooler_unseen', poolers),
    // Even if no program uses a standby, an attacker could have sessions there that the issuer cannot see.
    ...gapOf('sessions_unseen', [
      ...leftovers,
      ...unlisted.map(describeFollower),
      ...listed
        .filter(({ isIgnored, failure }) => isIgnored || failure !== undefined)
        .map(({ server }) => `the standby ${server.name}`),
      ...poolers,
    ]),
  ];
}
