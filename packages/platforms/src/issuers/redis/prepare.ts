/** Sets the servers up for an issuer, with an administrator's login. */
import { loginOf } from '@rollcall/core/internal/credentials';
import { requirepassOf } from '@rollcall/core/internal/units';
import { type ComposeServer, findComposeServer } from '../../adapters/compose-server.ts';
import type { IssuerContext } from '../../issuer-provider.ts';
import {
  freeLogins,
  HIDDEN,
  type Preparation,
  readApplication,
  SetupRefusal,
  type SetupRequest,
  withParameters,
} from '../../issuer-setup.ts';
import { type Connection, logIn } from './connection.ts';
import { planRemoval } from './requirepass.ts';
import { atEach, createVisit, readTls } from './servers.ts';
import { DEFAULT_USER, issuerUserOf, type RedisSettings, RIGHTS, targetsOf } from './settings.ts';
import { UserFiles } from './user-files.ts';
import { hashOf } from './users.ts';

type Request = SetupRequest<RedisSettings>;

export async function prepare(request: Request, context: IssuerContext): Promise<Preparation> {
  const { admin, ownUser, passwordFile } = request;
  const inside = await findComposeServer(request, 'redis');
  if (inside !== undefined && requirepassOf(inside.container) !== undefined)
    throw new SetupRefusal(
      `${inside.unit} gets its password from --requirepass, and would lose the issuer's changes at each restart; rotate that password with a cutover instead: see docs/guides/compose.md#redis`,
    );
  const settings = request.settings ?? {
    redis: urlFor(request, inside),
    ...(inside && { container: inside.unit }),
    passwordFile,
  };
  const user = issuerUserOf(settings);
  const login = loginOf(request.credential, 'redis');
  const { user: adminUser = DEFAULT_USER } = admin;
  const tls = await readTls(new URL(settings.redis ?? ''), context);
  const addresses = targetsOf(settings);
  // With requirepass, the application's password is the administrator's.
  const known = login?.user === adminUser ? login.password : '';
  const servers = await admin.logIn(adminUser, (password = known) =>
    Promise.all(
      addresses.map(async (address) => {
        const open = (): Promise<Connection> => logIn({ ...address, tls, user: adminUser, password }, context);
        const send = async <Reply>(...words: string[]): Promise<Reply> => {
          const connection = await open();
          return connection.send<Reply>(...words).finally(() => connection.close());
        };
        const users = await send<string[]>('ACL', 'USERS');
        return { open, send, users, setsPassword: user === ownUser || !users.includes(user) };
      }),
    ),
  );
  const users = servers.flatMap((server) => server.users);
  if (login !== undefined && !users.includes(login.user))
    throw new SetupRefusal(`the server has no user ${login.user}`);
  const setsPassword = servers.some((server) => server.setsPassword);
  const commandWith = (hash: string | false): string =>
    `ACL SETUSER ${user} on ${hash ? `resetpass #${hash} ` : ''}${RIGHTS}`;
  const hasUser = login !== undefined && login.user !== DEFAULT_USER;
  return {
    entry: {
      redis: settings.redis,
      container: settings.container,
      logins: hasUser ? [login.user, ...freeLogins(login.user, users).slice(0, 1)] : undefined,
    },
    statements: [commandWith(setsPassword && HIDDEN), 'ACL SAVE (without an aclfile: CONFIG REWRITE, if that is safe)'],
    setsPassword,
    async run(password) {
      for (const server of servers)
        await server.send(...commandWith(server.setsPassword && hashOf({ user, password })).split(' '));
      const files = new UserFiles(settings, context);
      const visit = createVisit(settings, context);
      const steps = await visit((all) =>
        atEach(all, async (server) =>
          (await files.save(server)) ? [] : ((await files.inspect(server)).obstacle ?? []),
        ),
      );
      const admins = servers.map(({ open }) => open);
      const repair =
        login && steps.flat().length === 0 ? await planRemoval({ visit, files, admins }, login.password) : undefined;
      return { steps: steps.flat(), warnings: [], repair };
    },
  };
}

function urlFor({ credential, ownUser }: Request, inside: ComposeServer | undefined): string {
  const { address, tls, caFile } = readApplication(credential, 'redis', inside && { host: inside.host, dbname: '' });
  return tls === 'off'
    ? `redis://${ownUser}@${address}`
    : withParameters(`rediss://${ownUser}@${address}`, { cacert: caFile });
}
