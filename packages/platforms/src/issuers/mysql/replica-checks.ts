/**
 * The MySQL issuer's checks on replicas. The issuer changes accounts only on the primary, and replication carries the
 * changes to the replicas. Before a rotation, these checks find changes that would stop replication or never arrive.
 * During a rotation, they tell whether a replica has the new login. A replica is "ignored" if it is listed in
 * `ignore_replicas`, and rotations do not wait for it.
 */
import type { Login } from '@rollcall/core/internal/credentials';
import { describeError } from '../../error-text.ts';
import { type Account, accepts, canLogIn, readAccounts } from './accounts.ts';
import { type Grant, isOnTable, missingRights, namesIn, readGrants } from './grants.ts';
import { refillCache } from './password-slots.ts';
import {
  explainLag,
  findBlockage,
  findFilter,
  passesFilters,
  readBinaryLog,
  readChannels,
  skipsAccounts,
} from './replica-status.ts';
import { findAbsent } from './safe-grants.ts';
import { feedsReplica, listThreads, nameReplica } from './sessions.ts';
import type { Server, Servers, Session } from './sql.ts';

/** A grant whose object (a table, column or routine) may be missing on a replica, which would stop its replication. */
export interface Danger {
  readonly replica: string;
  readonly object: string;
  /** Whether the object is certainly missing and the statement would reach the replica. Otherwise it is only a risk. */
  readonly isCertain: boolean;
}

/**
 * Runs `act` on all replicas in parallel, and returns the results. Skips a replica to which the issuer cannot connect,
 * because `usage` reports that. If `act` throws, throws the first such error after all calls have finished.
 */
export async function atReplicas<T>(
  replicas: readonly Server[],
  act: (session: Session, replica: Server) => Promise<T>,
): Promise<T[]> {
  const outcomes = await Promise.all(
    replicas.map((replica) =>
      replica.connect((session) => Promise.allSettled([act(session, replica)])).catch(() => []),
    ),
  );
  return outcomes.flat().map((outcome) => {
    if (outcome.status === 'rejected') throw outcome.reason;
    return outcome.value;
  });
}

/**
 * Returns the grants in `fragile` whose object seems to be missing on a replica. `fragile` contains the grants that
 * fail where their object does not exist. Adds an uncertain entry if the primary has replicas that the issuer cannot
 * inspect.
 */
export async function findDangers(
  primary: Session,
  replicas: readonly Server[],
  fragile: readonly Grant[],
): Promise<Danger[]> {
  if (fragile[0] === undefined) return [];
  const objectOf = ({ on, column }: Grant): string => namesIn(`${on}.${column}`).join('.');
  const seen = await atReplicas(replicas, async (session, { name }): Promise<Danger[]> => {
    const channels = await readChannels(session);
    const arrives = ({ on }: Grant): boolean =>
      channels?.some((one) => passesFilters(one, namesIn(on).join('.'))) ?? true;
    // Replication filters for tables do not apply to routines, so grants on routines always reach the replica.
    const absent = await findAbsent(
      session,
      fragile.filter((one) => arrives(one) || !isOnTable(one)),
    );
    // A server hides objects on which the issuer has no privilege, so an object is certainly missing only if it has
    // one.
    const own = await readGrants(session);
    return absent.map((one) => ({
      replica: name,
      object: objectOf(one),
      isCertain: channels !== undefined && arrives(one) && missingRights(session, own, [one]).length === 0,
    }));
  });
  const fed = (await listThreads(primary)).filter(feedsReplica);
  const unseen = { replica: nameReplica(fed), object: objectOf(fragile[0]), isCertain: false };
  return [...seen.flat(), ...(fed.length > seen.length ? [unseen] : [])];
}

/**
 * Throws if adding a second password to `accounts` would stop replication. RETAIN CURRENT PASSWORD fails on a replica
 * where the account has a different plugin or no password.
 */
export async function assertCanRetain(
  replicas: readonly Server[],
  user: string,
  accounts: readonly Account[],
): Promise<void> {
  await atReplicas(replicas, async (session, replica) => {
    if (skipsAccounts(session, await readChannels(session))) return;
    for (const { name, plugin, hash } of await readAccounts(session, user)) {
      const wanted = accounts.find((one) => one.name === name)?.plugin;
      if (wanted !== undefined && (plugin !== wanted || hash === ''))
        throw new Error(
          `adding a second password would stop replication at ${replica.name}; on that replica, set a password for ${name} with the plugin ${wanted}`,
        );
    }
  });
}

/**
 * Throws if a replica that is not ignored has the user, but a filter keeps account changes from reaching it. A rotation
 * would wait forever for that replica.
 */
export async function assertChangesArrive(primary: Session, replicas: readonly Server[], user: string): Promise<void> {
  const awaited = replicas.filter(({ isIgnored }) => !isIgnored);
  if (awaited.length === 0) return;
  const log = await readBinaryLog(primary);
  await atReplicas(awaited, async (session, { name }) => {
    const filter = await findFilter(session, log);
    if (filter !== undefined && (await readAccounts(session, user)).length > 0)
      throw new Error(
        `${name} would not receive the new password: ${filter}. If no program uses this replica, add it to ignore_replicas`,
      );
  });
}

/** Returns a warning for each replica that a rotation would wait for because its replication is stopped or filtered. */
export async function warnOfBlockages(replicas: readonly Server[], user: string): Promise<string[]> {
  const awaited = replicas.filter(({ isIgnored }) => !isIgnored);
  const found = await atReplicas(awaited, async (session, { name }) => {
    const blockage = (await canLogIn(session, user)) && (await findBlockage(session));
    return blockage
      ? `A rotation would wait for ${name}, because ${blockage}. If no program uses this replica, add it to \`ignore_replicas\`.`
      : [];
  });
  return found.flat();
}

/**
 * Returns the reason why the rotation must wait for this replica, which includes being unreachable. Returns `undefined`
 * if the replica accepts the new `login`, is ignored, or lacks one of the `established` users. In the last case, the
 * replica was set up without the login, so no program can be using it there.
 */
export async function findLag(
  { primary }: Servers,
  replica: Server,
  login: Login,
  old: Login,
  established: readonly string[],
): Promise<string | undefined> {
  if (replica.isIgnored) return undefined;
  const checkReplica = async (session: Session): Promise<string | undefined> => {
    if (await accepts(session, login))
      return refillCache(session, replica, old.user === login.user ? [old, login] : [login]).then(() => undefined);
    for (const user of established) if ((await readAccounts(session, user)).length === 0) return undefined;
    return explainLag(
      session,
      primary,
      `${replica.name} does not accept the new login yet`,
      'then roll back and rotate again',
    );
  };
  return replica
    .connect(checkReplica)
    .catch(
      (error: unknown) =>
        `${replica.name} does not respond (${describeError(error)}); start it, or add it to the setting ignore_replicas`,
    );
}
