/**
 * Detects a connection pooler, such as PgBouncer, at the address in a PostgreSQL credential. A pooler matters to a
 * rotation because the server cannot see its clients, and because it may have its own copy of the password. The issuer
 * probes the address by logging in there, and reads the clients from the admin consoles in the `pgbouncer` setting.
 */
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
  /** The consoles in the `pgbouncer` setting. */
  readonly consoles: readonly PgBouncer[];
  /**
   * Logs in at the credential's address to find out whether it is a pooler, and remembers the result. Never throws. A
   * login through a pooler counts as a use, so a known address is probed again only if `isNew` marks a new login.
   */
  probe(login: PostgresLogin, isNew: boolean): Promise<void>;
  /**
   * Returns the connections that the consoles show. `unseen` describes the poolers whose clients the issuer cannot see.
   * Never throws.
   */
  read(dbname: string): Promise<{ readonly pools: readonly Pools[]; readonly unseen: readonly string[] }>;
  /**
   * Returns the address of a pooler that accepts this password, or `undefined` if none does. Ignores a pooler that does
   * not answer in time, or that accepts any password.
   */
  findAccepting(login: PostgresLogin): Promise<string | undefined>;
  /** Returns warnings about poolers that may not work with a new login. */
  warn(): Promise<string[]>;
}

interface Finding {
  readonly address: string;
  /**
   * What the probe found: the server itself (`direct`), a pooler whose clients a configured console shows (`listed`),
   * another pooler (`unlisted`), or no clear result (`unknown`).
   */
  readonly kind: 'direct' | 'listed' | 'unlisted' | 'unknown';
  readonly cause?: string;
  /** The role as which the pooler logs in to the server, if it differs from the client's user. */
  readonly forcedUser?: string | undefined;
}

/**
 * Reveals a pooler: it announces its own process id at login, which differs from that of the backend. A plain TCP relay
 * passes on the server's id.
 */
const PROBE = 'select pg_backend_pid() as pid, session_user as user';

/** The timeout for testing a disabled password. If the server rejects a login, PgBouncer keeps its client waiting. */
const DISABLED_TEST_MS = 5_000;

/** Creates the pooler detection for one issuer. `application` is the `application_name` of the issuer's own logins. */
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
  /**
   * The login of a probe that gave no clear result. A waiting rotation triggers no further probe, so `read` repeats
   * that probe once, as soon as all consoles answer.
   */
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

  const inspectAddress = (login: PostgresLogin, address: string): Promise<Finding> => {
    const marker = `${application}-${encodeHex(context.random(6))}`;
    return connect({ application: marker, login, asCaller: true }, async (query, announced): Promise<Finding> => {
      const [row] = await query<{ pid: number; user: string }>(PROBE);
      if (row?.pid === announced) return { address, kind: 'direct' };
      const { pools, unseen } = await readConsoles(login.dbname);
      // The pooler reuses this server connection with its application name, so it must not stay marked as the issuer's.
      await query(`set application_name = ''`);
      // Old versions of PgBouncer do not show the application name, so the user alone must match there.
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
    const canReuseFinding = known !== undefined && !isNew;
    if (login.host === '' || canReuseFinding) return;
    // If the inspection fails, keep an earlier clear finding for this address. Without one, record no finding if the
    // address is one of the issuer's own servers, and otherwise record `unknown` with the cause.
    found = await inspectAddress(login, address).catch(
      (error: unknown): Finding | undefined =>
        known ?? (servers.includes(address) ? undefined : { address, kind: 'unknown', cause: describeError(error) }),
    );
  };

  /** Returns whether the login succeeds at its own address. The URL `postgres` supplies the TLS options. */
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
      // If a wrong password works too, the pooler does not check passwords, and this one grants no extra access.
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
      // Ignore a console that does not answer, because `read` already reports it, as an unverified item.
      return (await Promise.all(consoles.map((one) => one.warn(settings.logins ?? []).catch(() => [])))).flat();
    },
  };
}
