import type { IssuerProvider } from '../../issuer-provider.ts';
import { format } from './format.ts';
import { settings } from './settings.ts';

export const postgres: IssuerProvider<typeof settings> = {
  settings,
  chosenBy: 'postgres',
  format,
  problemsOf({ owner, logins: names, logQuery, logCommand, pgbouncer, pgbouncerPasswordFile }) {
    if (logQuery !== undefined && logCommand !== undefined)
      return [{ name: 'logCommand', problem: 'cannot be used with log_query' }];
    if (pgbouncerPasswordFile !== undefined && pgbouncer === undefined)
      return [{ name: 'pgbouncerPasswordFile', problem: 'requires pgbouncer' }];
    if (owner === undefined || names === undefined) return [{ name: 'postgres', problem: 'requires owner and logins' }];
    if (names.length === 1) return [{ name: 'logins', problem: 'must have two or three names' }];
    return names.length === 3 && !names.includes(owner)
      ? [{ name: 'logins', problem: 'can have three names only if one of them is the role in the setting owner' }]
      : [];
  },
  conflictOf: (one, other) =>
    one.postgres === other.postgres &&
    one.container === other.container &&
    one.logins?.some((name) => other.logins?.includes(name))
      ? { name: 'logins', problem: 'includes a login that another issuer already manages' }
      : undefined,
  setupOf: async (given) => (await import('./setup.ts')).setupOf(given),
  prepare: async (request, context) => (await import('./prepare.ts')).prepare(request, context),
  tryLogin: async (target, timeoutMs) => (await import('./try-login.ts')).tryLogin(target, timeoutMs),
  open: async (given, context) => (await import('./driver.ts')).openPostgresIssuer(given, context),
};
