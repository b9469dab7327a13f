/** What the plan says about a server without stopping the rotation. */
import { readClients, readSetting } from './replies.ts';
import type { Server } from './servers.ts';
import { PAGE } from './settings.ts';
import type { Saving } from './user-files.ts';
import type { Account } from './users.ts';

export async function findWarnings(server: Server, saving: Saving, current: Account): Promise<string[]> {
  const warnings = saving.warning === undefined ? [] : [saving.warning];
  const requirepass = await readSetting(server, 'requirepass');
  if (requirepass === current.password)
    warnings.push(
      `A server has this password in \`requirepass\`. If an agent finds that copy, the copy blocks the rotation. Deleting the line is not enough, because CONFIG REWRITE writes it again. Remove the setting as described in ${PAGE}#requirepass.`,
    );
  if (requirepass === undefined && Number(server.info['connected_slaves']) > 0)
    warnings.push(
      `Without CONFIG GET, the issuer cannot read \`masteruser\`. Check that the primary would not replicate as ${current.user} after a failover: see ${PAGE}#replicas.`,
    );
  if ((await readClients(server)).some(({ role }) => role === 'sentinel'))
    warnings.push(
      'Sentinel watches these servers, and the issuer does not change the users of Sentinel itself. If programs log in to Sentinel with this credential, give them a separate credential for Sentinel.',
    );
  if ((await readSetting(server, 'acllog-max-len')) === '0')
    warnings.push(
      'A server does not log rejected logins, so the issuer cannot identify a forgotten job that still uses the old password. Run `CONFIG SET acllog-max-len 128` at each server.',
    );
  return warnings;
}
