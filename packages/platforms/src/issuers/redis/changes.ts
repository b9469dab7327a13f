/** Changes users at every server, and saves them there. */

import { atEach, type Server } from './servers.ts';
import type { UserFiles } from './user-files.ts';
import { type Account, hasAccount, hashOf, planAccount, readUsers, switchOn } from './users.ts';

export class UserChanges {
  /** Steps repeat with each order, and a file should not be rewritten each time. After a crash, nothing counts as saved. */
  readonly #saved = new Set<string>();
  readonly #files: UserFiles;

  constructor(files: UserFiles) {
    this.#files = files;
  }

  /** Changes nothing unless every server can take the account. */
  async add(servers: readonly Server[], from: string, next: Account): Promise<void> {
    const plans = await atEach(servers, async (server) => {
      const users = await readUsers(server);
      if (hasAccount(users, next)) return undefined;
      const rules = planAccount(users, from, next);
      await this.#files.save(server);
      return rules;
    });
    await atEach(servers, async (server) => {
      const rules = plans[servers.indexOf(server)];
      if (rules !== undefined) await this.#set(server, next.user, rules);
      await this.#save(server);
    });
  }

  async enable(servers: readonly Server[], account: Account): Promise<void> {
    await atEach(servers, async (server) => {
      const users = await readUsers(server);
      if (!users.has(account.user)) throw new Error(`the user ${account.user} was deleted, so its rules are lost`);
      if (!hasAccount(users, account)) await this.#set(server, account.user, switchOn(users, account));
      await this.#save(server);
    });
  }

  async end(servers: readonly Server[], account: Account, keep: readonly Account[], isUrgent: boolean): Promise<void> {
    // A failure here must not keep a leaked password alive. The test of the successor reports it.
    await this.#catchUp(servers, account, keep[0]).catch(() => undefined);
    const { user } = account;
    const kill = ['CLIENT', 'KILL', 'USER', user];
    await atEach(servers, async (server) => {
      const users = await readUsers(server);
      const found = users.get(user);
      try {
        if (found !== undefined && !keep.some((other) => other.user === user)) {
          if (found.acceptsAny || found.hashes.length > 0) await this.#set(server, user, ['off', 'resetpass']);
          if (isUrgent) await server.send(...kill);
        } else if (hasAccount(users, account)) {
          // This also ends connections with the new password. So it happens only once, together with the removal.
          await server.send('MULTI');
          await this.#set(server, user, [`!${hashOf(account)}`]);
          if (isUrgent) await server.send(...kill);
          await server.send('EXEC');
        }
      } catch (error) {
        await this.#files.save(server).catch(() => undefined);
        throw error;
      }
      await this.#save(server);
    });
  }

  /** A replica that was down during a leak has only the old account. */
  async #catchUp(servers: readonly Server[], old: Account, successor: Account | undefined): Promise<void> {
    const all = await atEach(servers, readUsers);
    if (successor === undefined || !all.some((users) => hasAccount(users, successor))) return;
    const isBehind = all.map((users) => hasAccount(users, old) && !hasAccount(users, successor));
    await this.add(
      servers.filter((_, at) => isBehind[at]),
      old.user,
      successor,
    );
  }

  async #set(server: Server, user: string, rules: readonly string[]): Promise<void> {
    this.#saved.delete(server.name);
    await server.send('ACL', 'SETUSER', user, ...rules);
  }

  async #save(server: Server): Promise<void> {
    if (!this.#saved.has(server.name) && (await this.#files.save(server))) this.#saved.add(server.name);
  }
}
