import { addressedLoginOf, type Login } from '@rollcall/core/internal/credentials';
import type { CredentialFormat, IssuerProvider } from '../../issuer-provider.ts';
import { issuerUserOf, RIGHTS, serversOf, settings, usersOf } from './settings.ts';

/** A login of Redis or Valkey. Their clients have no variable for the user, so programs get the URL. */
const format: CredentialFormat<Login> = {
  read: (value) => addressedLoginOf(value, 'redis'),
  fileNames: [],
  filesOf: () => ({}),
  urlVariable: 'REDIS_URL',
  variablesOf: () => ({}),
};

export const redis: IssuerProvider<typeof settings> = {
  settings,
  chosenBy: 'redis',
  format,
  problemsOf(given) {
    const users = usersOf(given);
    if (given.passwordFile === undefined) return [{ name: 'redis', problem: 'requires password_file' }];
    // The server writes names into its files without quoting them, and could not start again.
    if (given.logins?.length === 1 || users.length > 2 || users.some((name) => /[\s"']/.test(name)))
      return [{ name: 'logins', problem: 'must be two user names without spaces or quotes' }];
    return users.includes(issuerUserOf(given))
      ? [{ name: 'redis', problem: 'must contain a user other than those whose passwords the issuer rotates' }]
      : [];
  },
  conflictOf: (one, other) =>
    one.container === other.container &&
    serversOf(one).some((server) => serversOf(other).includes(server)) &&
    usersOf(one).some((name) => usersOf(other).includes(name))
      ? { name: 'redis', problem: 'another issuer already manages the same user on this server' }
      : undefined,
  setupOf: async (given) => [`ACL SETUSER ${issuerUserOf(given)} on ${RIGHTS}`],
  prepare: async (request, context) => (await import('./prepare.ts')).prepare(request, context),
  tryLogin: async (...given) => (await import('./try-login.ts')).tryLogin(...given),
  open: async (given, context) => (await import('./driver.ts')).openRedisIssuer(given, context),
};
