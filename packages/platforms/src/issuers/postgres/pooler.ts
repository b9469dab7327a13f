/** Notices a pooler at the address in a credential. Its clients are invisible at the server. */
import { encodeHex } from '@rollcall/core/bytes';
import type { PostgresLogin } from '@rollcall/core/issuers';
import { formatServerAddress } from '../../database-settings.ts';
import { describeError } from '../../error-text.ts';
import type { IssuerContext } from '../../issuer-provider.ts';
import { addressOf, createConnect } from './connect.ts';
import { createPgBouncer, type PgBouncer, type Pools, USE_AUTH_QUERY } from './pgbouncer.ts';
import { recordRefusals, type Servers } from './servers.ts';
import type { PostgresSettings } from './settings.ts';

export interface Poolers {
  readonly consoles: readonly PgBouncer[];
  /** Never rejects. Through a pooler this is a use, so an address is probed again only with a new login. */
  probe(login: PostgresLogin, isNew: boolean): Promise<void>;
  /** Never rejects. `unseen` names the poolers whose clients are missing. */
  read(dbname: string): Promise<{ readonly pools: readonly Pools[]; readonly unseen: readonly string[] }>;
  /** The address of a pooler at which this password works. One that does not answer in time is left out. */
  findAccepting(login: PostgresLogin): Promise<string | undefined>;
  warn(): Promise<string[]>;
}

interface Finding {
  readonly address: string;
  /** `listed`: one of the consoles shows its clients. */
  readonly kind: 'direct' | 'listed' | 'unlisted' | 'unknown';
  readonly cause?: string;
  readonly forcedUser?: string | undefined;
}

/** A pooler announces a process id of its own, and a relay passes the server's on. */
const PROBE = 'select pg_backend_pid() as pid, session_user as user';

/** If the server refuses a login, PgBouncer lets its client wait. */
const DISABLED_TEST_MS = 5_000;

export function createPoolers(
  settings: PostgresSettings,
  context: IssuerContext,
  application: string,
  { all, primary }: Servers,
): Poolers {
  const servers = all.map(({ name }) => name);
  const passwordFile = settings.pgbouncerPasswordFile ?? settings.passwordFile;
  const consoles = (settings.pgbouncer ?? []).map((url) =>
    createPgBouncer({ url, passwordFile, application, servers }, context),
  );
  const connect = createConnect(settings, context);
  let found: Finding | undefined;
  /** A waiting rotation causes no further probe, so a failed one is repeated once, when the consoles answer. */
  let retryWith: PostgresLogin | undefined;

  const readConsoles: Poolers['read'] = async (dbname) => {
    const answers = await Promise.all(
      consoles.map((one) => one.read(dbname).catch((error: unknown) => `${one.name} (${describeError(error)})`)),
    );
    return {
      pools: answers.filter((one) => typeof one !== 'string'),
      unseen: answers.filter((one) => typeof one === 'string'),
    };
  };

  const look = (login: PostgresLogin, address: string): Promise<Finding> => {
    const marker = `${application}-${encodeHex(context.random(6))}`;
    return connect({ application: marker, login, asCaller: true }, async (query, announced): Promise<Finding> => {
      const [row] = await query<{ pid: number; user: string }>(PROBE);
      if (row?.pid === announced) return { address, kind: 'direct' };
      const { pools, unseen } = await readConsoles(login.dbname);
      // The pooler keeps the server connection and its name, which must not stay marked as the issuer's own.
      await query(`set application_name = ''`);
      // Old consoles show no application.
      const isListed = pools.some(({ clients }) =>
        clients.some(({ user, application_name: name = marker }) => user === login.user && name === marker),
      );
      if (!isListed && unseen.length > 0) return { address, kind: 'unknown' };
      return {
        address,
        kind: isListed ? 'listed' : 'unlisted',
        forcedUser: row?.user === login.user ? undefined : row?.user,
      };
    });
  };

  const probe: Poolers['probe'] = async (login, isNew) => {
    const address = formatServerAddress({ host: login.host, port: Number(login.port) });
    const known = found?.address === address && found.kind !== 'unknown' ? found : undefined;
    if (login.host === '' || (known !== undefined && !isNew)) return;
    found = await look(login, address).catch(
      (error: unknown): Finding | undefined =>
        known ?? (servers.includes(address) ? undefined : { address, kind: 'unknown', cause: describeError(error) }),
    );
  };

  /** `postgres` gives the options for TLS. */
  const works = async (postgres: string, login: PostgresLogin): Promise<boolean> => {
    const container = postgres === settings.postgres ? settings.container : undefined;
    const open = createConnect({ postgres, container }, { ...context, timeoutMs: DISABLED_TEST_MS });
    const logIn = recordRefusals(open, (await primary()).ownRefusals, context);
    return logIn({ application, login, asCaller: true }, (query) => query(PROBE)).then(Boolean, () => false);
  };

  const findAccepting: Poolers['findAccepting'] = async (login) => {
    const places = (settings.pgbouncer ?? []).map((url) => ({ url, ...addressOf(url) }));
    const own = { url: settings.postgres ?? '', host: login.host, port: Number(login.port) };
    if (own.host !== '' && found?.kind !== 'direct' && !servers.includes(formatServerAddress(own))) places.push(own);
    const answers = places.map(async ({ url, host, port }) => {
      const there = { ...login, host, port: String(port) };
      // Where any password works, this one gives no access.
      const isChecked = async (): Promise<boolean> => !(await works(url, { ...there, password: 'wrong' }));
      return (await works(url, there)) && (await isChecked()) ? formatServerAddress({ host, port }) : undefined;
    });
    return (await Promise.all(answers)).find(Boolean);
  };

  return {
    consoles,
    findAccepting,
    async probe(login, isNew) {
      await probe(login, isNew);
      retryWith = found?.kind === 'unknown' && consoles.length > 0 ? login : undefined;
    },
    async read(dbname) {
      const { pools, unseen } = await readConsoles(dbname);
      if (retryWith !== undefined && unseen.length === 0) {
        const login = retryWith;
        retryWith = undefined;
        await probe(login, false);
      }
      if (found === undefined || found.kind === 'direct' || found.kind === 'listed' || unseen.length > 0)
        return { pools, unseen };
      const { address, cause } = found;
      return {
        pools,
        unseen: [cause === undefined ? `the pooler at ${address}` : `${address}, which may be a pooler (${cause})`],
      };
    },
    async warn() {
      if (found?.forcedUser !== undefined)
        return [
          `The pooler at ${found.address} logs every client in as ${found.forcedUser}, so it will not use the new login. Remove \`user=\` from the database entry in its configuration.`,
        ];
      if (found?.kind === 'unlisted')
        return [
          `The pooler at ${found.address} will accept the new login only if it looks up passwords on the database server, which the issuer cannot check. For PgBouncer: ${USE_AUTH_QUERY}`,
        ];
      // A console that does not answer is an unverified item.
      return (await Promise.all(consoles.map((one) => one.warn(settings.logins ?? []).catch(() => [])))).flat();
    },
  };
}
