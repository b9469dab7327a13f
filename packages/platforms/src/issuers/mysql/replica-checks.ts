/** What a rotation would do to the replicas, and whether they have followed. */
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

/** A grant that could stop a replica. */
export interface Danger {
  readonly replica: string;
  readonly object: string;
  readonly isCertain: boolean;
}

/** Leaves out a replica that the issuer cannot reach, because `usage` reports it. Throws the first other failure. */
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
    // Filters for tables do not apply to the name of a routine.
    const absent = await findAbsent(
      session,
      fragile.filter((one) => arrives(one) || !isOnTable(one)),
    );
    // A server hides the objects on which the issuer has no privilege.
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

/** RETAIN CURRENT PASSWORD fails where the account has another plugin, or no password. */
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

/** A rotation would wait forever for a replica that has the login, and gets no changes to it. */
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

/** A replica that lacks one of the `established` users was set up without the login, so no program uses it. */
export async function findLag(
  { primary }: Servers,
  replica: Server,
  login: Login,
  old: Login,
  established: readonly string[],
): Promise<string | undefined> {
  if (replica.isIgnored) return undefined;
  const look = async (session: Session): Promise<string | undefined> => {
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
    .connect(look)
    .catch(
      (error: unknown) =>
        `${replica.name} does not respond (${describeError(error)}); start it, or add it to the setting ignore_replicas`,
    );
}
