/** Takes the application's password out of `requirepass`, where a rotation would leave the old one. */
import { type Repair, SetupRefusal } from '../../issuer-setup.ts';
import type { Connection } from './connection.ts';
import { readSetting } from './replies.ts';
import { atEach, type Visit } from './servers.ts';
import { DEFAULT_USER } from './settings.ts';
import type { UserFiles } from './user-files.ts';

interface Ports {
  readonly visit: Visit;
  readonly files: UserFiles;
  /** One for each server. */
  readonly admins: readonly (() => Promise<Connection>)[];
}

/** `undefined` unless each server has `password` there, and saves with the rewrite that removes the line. */
export async function planRemoval({ visit, files, admins }: Ports, password: string): Promise<Repair | undefined> {
  const fits = await visit((all) =>
    atEach(
      all,
      async (server) =>
        (await readSetting(server, 'requirepass')) === password &&
        (await files.inspect(server)).command?.[0] === 'CONFIG',
    ),
  );
  if (fits.length !== admins.length || fits.includes(false)) return undefined;
  return {
    reason:
      'The server also has this password in `requirepass`, and that copy would block each rotation. These commands remove the setting. The password stays valid, and the server does not restart:',
    lines: [
      'MULTI',
      'CONFIG SET requirepass ""',
      `ACL SETUSER ${DEFAULT_USER} resetpass <hashes of its passwords>`,
      'EXEC',
      'CONFIG REWRITE',
    ],
    question: 'Remove requirepass?',
    async run() {
      for (const logIn of admins) {
        const connection = await logIn();
        await remove(connection).finally(() => connection.close());
      }
    },
  };
}

/** Alone, the first command would let everyone in. A transaction with a command that the user may not run does nothing. */
async function remove(admin: Connection): Promise<void> {
  const hashes = await readHashes(admin);
  if (hashes.length === 0) throw new SetupRefusal(`the user ${DEFAULT_USER} has no password`);
  await admin.send('MULTI');
  await admin.send('CONFIG', 'SET', 'requirepass', '');
  await admin.send('ACL', 'SETUSER', DEFAULT_USER, 'resetpass', ...hashes);
  await admin.send('EXEC');
  if ((await readHashes(admin)).toSorted().join() !== hashes.toSorted().join())
    throw new SetupRefusal(
      `the user ${DEFAULT_USER} has lost its password; restart the server now to restore the password`,
    );
  await admin.send('CONFIG', 'REWRITE');
}

async function readHashes(admin: Connection): Promise<string[]> {
  const rules = (await admin.send<string[]>('ACL', 'LIST')).find((line) => line.startsWith(`user ${DEFAULT_USER} `));
  return rules?.match(/(?<= )#[\da-f]{64}\b/g) ?? [];
}
