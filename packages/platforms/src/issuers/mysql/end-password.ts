/** Takes one password from a user that keeps another. After a leak, the user's sessions end once, whichever password they had. */
import type { Login } from '@rollcall/core/internal/credentials';
import type { Clock } from '@rollcall/core/ports';
import { NotYet } from '../../not-yet.ts';
import { type Account, accepts, hasPassword, readAccounts } from './accounts.ts';
import type { Method } from './method.ts';
import { markOf, otherHashes, refillCache, setHashes } from './password-slots.ts';
import { atReplicas } from './replica-checks.ts';
import { explainLag } from './replica-status.ts';
import { endSessions, listThreads, newestOf } from './sessions.ts';
import type { Server, Servers, Session } from './sql.ts';

const LAG_POLLS = 20;
const POLL_MS = 100;

export function createPasswordEnding(
  { primary, replicas }: Servers,
  hashOf: (account: Account, login: Login) => string,
  clock: Clock,
): Method['end'] {
  /** The last session that may have the leaked password, at each server that refuses it. Repetitions spare later ones. */
  const newest = new Map<Server, number>();
  /** The passwords whose sessions have ended everywhere. A proxy can make the agent repeat a first ending. */
  const contained = new Set<string>();

  const endEarlier = async (session: Session, server: Server, user: string): Promise<void> => {
    if (!newest.has(server)) newest.set(server, newestOf(await listThreads(session)));
    await endSessions(session, user, newest.get(server));
  };

  /** Returns whether sessions must end. */
  const remove = async (
    session: Session,
    login: Login,
    keep: readonly Login[],
    isUrgent: boolean,
    isDue: boolean,
  ): Promise<boolean> => {
    const { user, password } = login;
    // An operator or an attacker may have removed or replaced the leaked password, and its sessions have survived that.
    const isInUse = (account: Account): boolean =>
      !account.isLocked || keep.some((one) => hasPassword(account, one.password));
    const exposed = (await readAccounts(session, user)).filter(
      (one) => (isDue && isInUse(one)) || (isUrgent && (hasPassword(one, password) || isMarked(one))),
    );
    const choose = (account: Account): string[] | undefined => {
      if (!exposed.some(({ name }) => name === account.name))
        return hasPassword(account, password) ? otherHashes(account, [password]) : undefined;
      return [...keep.map((one) => hashOf(account, one)), markOf(account), markOf(account)];
    };
    const change = (): Promise<boolean> => setHashes(session, user, choose);
    if (exposed.length === 0 && !isDue) return change().then(() => false);
    // A session can hold a lock that ALTER USER waits for.
    if (await change().catch(() => endSessions(session, user).then(change))) newest.clear();
    await endEarlier(session, primary, user);
    if (!(await change())) return true;
    newest.clear();
    throw new NotYet(`a session has changed the password of ${user}`);
  };

  const hasFollowed = async (session: Session, login: Login, polls: number): Promise<boolean> =>
    !(await accepts(session, login)) ||
    (polls > 0 && (await clock.sleep(POLL_MS).then(() => hasFollowed(session, login, polls - 1))));

  return async (login, keep, { isFirst = false, ...ending }) => {
    const isUrgent = ending.isUrgent && !ending.keepsUrgent;
    const { user, password } = login;
    if (keep.some((one) => one.password === password)) return;
    const isDue = isUrgent && isFirst && !contained.has(password);
    const [removal] = await Promise.allSettled([
      primary.connect((session) => remove(session, login, keep, isUrgent, isDue)),
    ]);
    const isContaining = removal.status === 'fulfilled' ? removal.value : isUrgent && newest.has(primary);
    const reached = await atReplicas(replicas, async (session, replica) => {
      const isCurrent = await hasFollowed(session, login, replica.isIgnored ? 0 : LAG_POLLS);
      if (isContaining) await (isCurrent ? endEarlier(session, replica, user) : endSessions(session, user));
      await refillCache(session, replica, keep);
      if (isCurrent || replica.isIgnored || removal.status === 'rejected') return replica;
      const lag = `${replica.name} still accepts the old password`;
      throw new NotYet(await explainLag(session, primary, lag, 'set the current password at the replica'));
    });
    if (removal.status === 'rejected') throw removal.reason;
    await primary.connect(async (session) => {
      if (isContaining && replicas.every((one) => one.isIgnored || reached.includes(one))) {
        await setHashes(session, user, (one) => (one.secondHash === markOf(one) ? [one.hash] : undefined));
        newest.clear();
        contained.add(password);
      }
      await refillCache(session, primary, keep);
    });
  };
}

function isMarked(account: Account): boolean {
  return account.secondHash !== '' && [account.hash, account.secondHash].includes(markOf(account));
}
