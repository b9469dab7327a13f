/** What a rotation would break. Reads only. */
import { readClients, readSetting } from './replies.ts';
import type { Server } from './servers.ts';
import { PAGE } from './settings.ts';
import type { UserFiles } from './user-files.ts';
import { type Account, hasAccount, hashOf, planAccount, readUsers, type Users } from './users.ts';

export async function checkServer(
  server: Server,
  files: UserFiles,
  issuer: string,
  current: Account,
  next: Account,
): Promise<void> {
  const users = await readUsers(server);
  if (users.get(current.user)?.acceptsAny !== true) assertAccount(users, current);
  planAccount(users, current.user, next);
  await assertHarmless(server, files, issuer, current, next);
}

/** Throws if the end of `current` would not last, or would lock out others. After a leak, it must end anyway. */
export async function assertHarmless(
  server: Server,
  files: UserFiles,
  issuer: string,
  current: Account,
  next: Account,
): Promise<void> {
  if (Number.parseInt(server.info['redis_version'] ?? '', 10) < 7)
    throw new Error('the issuer needs Redis 7 or Valkey');
  const { command: save, obstacle } = await files.inspect(server);
  if (save === undefined || obstacle !== undefined) throw new Error(obstacle);
  for (const command of [
    ['ACL', 'SETUSER', next.user],
    ['CLIENT', 'KILL', 'USER', current.user],
    ['MULTI'],
    ['EXEC'],
    save,
  ]) {
    if ((await server.send('ACL', 'DRYRUN', issuer, ...command)) !== 'OK')
      throw new Error(
        `${issuer} is not allowed to run ${command.slice(0, 2).join(' ')}; repeat the setup (${PAGE}#setup)`,
      );
  }
  const users = await readUsers(server);
  if (next.user !== current.user && users.get(current.user)?.hashes.some((hash) => hash !== hashOf(current)))
    throw new Error(
      `${current.user} has an additional password, which would stop working; move the programs that use it to a separate user, and then remove that password`,
    );
  await assertOwnLogins(server, current.user);
}

export function assertAccount(users: Users, account: Account): void {
  if (!hasAccount(users, account))
    throw new Error(
      `${account.user} does not have this version's password; the server may have restarted with an outdated file (${PAGE}#restarts)`,
    );
}

/** Replicas and Sentinels keep their password in their own settings, and would fail only when they next connect. */
async function assertOwnLogins(server: Server, user: string): Promise<void> {
  const remedy = `would be locked out; give it a separate user (${PAGE}#replicas)`;
  // A primary needs this setting after a failover.
  if (((await readSetting(server, 'masteruser')) || 'default') === user && (await readSetting(server, 'masterauth')))
    throw new Error(`replication logs in as ${user} with masterauth, and ${remedy}`);
  const peer = (await readClients(server)).find((client) => client.user === user && client.role !== 'caller');
  if (peer !== undefined) throw new Error(`the ${peer.role} at ${peer.address} logs in as ${user}, and ${remedy}`);
}
