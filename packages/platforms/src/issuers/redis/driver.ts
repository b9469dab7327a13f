/**
 * The issuer for Redis and Valkey, which is the agent component that changes a login's password on the servers. It has
 * two methods:
 * - With two ACL users in `logins`, each rotation moves programs to the other user. The user of an open connection then
 *   shows which version the client uses.
 * - Without `logins`, the user `default` temporarily has two passwords, and the issuer cannot tell who uses which.
 *
 * Redis does not replicate users, so the issuer makes every change on each configured server.
 */
import { loginOf, withLogin } from '@rollcall/core/internal/credentials';
import type { UsageGap } from '@rollcall/core/issuers';
import { withServiceNames } from '../../adapters/compose-server.ts';
import { formatServerAddress } from '../../database-settings.ts';
import type { Ending, Issuer, ListedCredential } from '../../issuer.ts';
import type { IssuerContext } from '../../issuer-provider.ts';
import { NotYet } from '../../not-yet.ts';
import { UserChanges } from './changes.ts';
import { assertAccount, assertHarmless, checkServer } from './check.ts';
import { assertEndedAtOwnAddress } from './own-address.ts';
import { atEach, createVisit, describeMissed, type MissedServer, type Server } from './servers.ts';
import { DEFAULT_USER, issuerUserOf, type RedisSettings, usersOf } from './settings.ts';
import { findUnlisted, type UnlistedServer } from './topology.ts';
import { readSnapshot, recordUnseen } from './unseen-logins.ts';
import { findServerGaps, listOpenConnections, readRefusals } from './usage.ts';
import { UserFiles } from './user-files.ts';
import { type Account, hashOf, readUsers } from './users.ts';
import { findWarnings } from './warnings.ts';

/**
 * Returns the issuer for these settings. Each operation opens new connections to all servers. If a replica does not
 * answer, `create` and `destroy` continue without it, `check`, `enable` and `disable` throw, and `assertUsable` throws
 * `NotYet` unless the rotation responds to a leak.
 */
export function openRedisIssuer(settings: RedisSettings, context: IssuerContext): Issuer {
  const files = new UserFiles(settings, context);
  const visit = createVisit(settings, context);
  const changes = new UserChanges(files);
  const logins = usersOf(settings);
  const hasTwoUsers = logins.length > 1;
  const leavesDefault = hasTwoUsers && logins.includes(DEFAULT_USER);

  /**
   * Parses a value, and throws unless its user is in `logins`. The hub must not choose which user the issuer changes.
   */
  const accountOf = (value: string): Account => {
    const login = loginOf(value, 'redis');
    if (login === undefined)
      throw new Error(
        'the secret is not a Redis login; unassign it from its hosts, delete it, and import the URL with --issuer: see docs/reference/credential-shapes.md',
      );
    if (!logins.includes(login.user)) throw new Error(`the user ${login.user} is not listed in the setting logins`);
    return { user: login.user, password: login.password };
  };
  const successorOf = (current: string, password: string): string => {
    const { user } = accountOf(current);
    return withLogin(current, { user: logins.find((other) => other !== user) ?? user, password });
  };
  const isIgnored = (server: UnlistedServer): boolean =>
    [server.host, formatServerAddress(server)].some((name) => settings.ignoreReplicas?.includes(name));
  const assertAllListed = async (servers: readonly Server[]): Promise<void> => {
    const [first, ...more] = (await findUnlisted(servers)).filter((one) => !isIgnored(one));
    if (first === undefined) return;
    const names = more.length === 0 ? first.title : `${first.title} and ${more.length} more`;
    throw new Error(
      `${names} would keep the old password and not receive the new one; add each server to the issuer's replicas, or to ignore_replicas`,
    );
  };
  const end = (value: string, { keep, isUrgent }: Ending): Promise<readonly MissedServer[]> =>
    visit((servers, missed) =>
      changes.end(servers, accountOf(value), keep.map(accountOf), isUrgent).then(() => missed),
    );

  const issuer: Issuer = {
    kind: 'redis',
    original: leavesDefault
      ? { name: DEFAULT_USER, isLoginOf: (value) => loginOf(value, 'redis')?.user === DEFAULT_USER }
      : undefined,

    // A password counts as valid if any server accepts it. `assertUsable` requires that all servers do.
    test: (value) =>
      visit(async (servers) => {
        const account = accountOf(value);
        return (await atEach(servers, (server) => server.accepts(account))).includes(true);
      }),

    check: (current) =>
      visit(async (servers, missed) => {
        assertNoneMissed(missed);
        const next = accountOf(successorOf(current, '0'.repeat(64)));
        await atEach(servers, (server) => checkServer(server, files, issuerUserOf(settings), accountOf(current), next));
        await assertAllListed(servers);
      }),

    warn: (current) =>
      visit(async (servers) => [
        ...(leavesDefault && accountOf(current).user === DEFAULT_USER
          ? [
              'The next version logs in as a user other than `default`, so the server would reject a program that sends only the password. Make such programs send the user name too, or remove `logins` from the issuer’s settings.',
            ]
          : []),
        ...new Set(
          (
            await atEach(servers, async (server) =>
              findWarnings(server, await files.inspect(server), accountOf(current)),
            )
          ).flat(),
        ),
      ]),

    list: (known) => visit((servers) => listPasswords(servers, logins, known.map(accountOf))),

    assertUsable: (value, before, { isLeak = false } = {}) =>
      visit(async (servers, missed) => {
        const account = accountOf(value);
        if (before === undefined) {
          await atEach(servers, async (server) => assertAccount(await readUsers(server), account));
          return;
        }
        const { user } = accountOf(before);
        // Add the account again, because a server may have been down or not yet listed during `create`.
        await changes.add(servers, user, account);
        if (isLeak) return;
        if (missed[0] !== undefined) throw new NotYet(describeMissed(missed[0]));
        await assertAllListed(servers);
        // Repeat these checks, because a failed `check` does not keep the first rotation of a secret from starting.
        await atEach(servers, (server) =>
          assertHarmless(server, files, issuerUserOf(settings), accountOf(before), account),
        );
        await atEach(servers, (server) => assertSameRules(server, user, account.user));
      }),

    usage: (versions, cursor, note, { phase } = {}) =>
      visit(async (servers, missed) => {
        const accounts = versions.flatMap(({ version, value }) => {
          const login = loginOf(value, 'redis');
          return login === undefined ? [] : { version, user: login.user, password: login.password };
        });
        const snapshots = hasTwoUsers ? await atEach(servers, readSnapshot) : [];
        const clients = snapshots.flatMap((snapshot) => snapshot.clients);
        for (const use of listOpenConnections(clients, accounts)) note(use);
        const gaps: UsageGap[] = hasTwoUsers
          ? recordUnseen(cursor, snapshots, phase ?? '', context.clock.now())
          : [{ code: 'usage_unsupported' }];
        for (const use of await readRefusals(servers, logins, accounts, cursor)) note(use);
        return { delayMs: 0, gaps: [...gaps, ...(await findServerGaps(servers, missed, isIgnored))] };
      }),

    changes: {
      create: (current, { seed }) =>
        visit(async (servers) => {
          const value = successorOf(current, seed);
          await changes.add(servers, accountOf(current).user, accountOf(value));
          return value;
        }),
      enable: (value) =>
        visit((servers, missed) => changes.enable(servers, accountOf(value)).then(() => assertNoneMissed(missed))),
      async disable(value, ending) {
        assertNoneMissed(await end(value, ending));
        await assertEndedAtOwnAddress(value, settings, context);
      },
      // A rotation after a leak begins with `destroy`, so it must not wait for a replica. If a replica has kept the
      // password, `list` reports that.
      destroy: async (value, ending) => void (await end(value, ending)),
    },
  };
  return { ...issuer, usage: withServiceNames(issuer.usage, settings.container) };
}

function assertNoneMissed([first]: readonly MissedServer[]): void {
  if (first !== undefined) throw new Error(describeMissed(first));
}

async function assertSameRules(server: Server, old: string, next: string): Promise<void> {
  const users = await readUsers(server);
  if (users.get(old)?.rules.join(' ') !== users.get(next)?.rules.join(' '))
    throw new Error(
      `the ACL rules of ${old} and ${next} differ; compare them with ACL LIST, and make them equal with ACL SETUSER`,
    );
}

/**
 * Lists the passwords that the servers accept for these users. The ids contain no part of a hash, because a hash would
 * let a reader guess a weak password.
 */
async function listPasswords(
  servers: readonly Server[],
  logins: readonly string[],
  known: readonly Account[],
): Promise<ListedCredential[]> {
  const found = await atEach(servers, async (server) => {
    const users = await readUsers(server);
    return logins.flatMap((user) => {
      const { hashes = [], acceptsAny = false } = users.get(user) ?? {};
      return (acceptsAny ? ['any'] : hashes).map((hash): [string, ListedCredential] => [
        `${user} ${hash}`,
        {
          id: `${acceptsAny ? 'any' : 'a'} password of ${user} at ${server.name}`,
          isKnown: known.some((one) => one.user === user && hashOf(one) === hash),
        },
      ]);
    });
  });
  return [...new Map(found.toReversed().flat()).values()];
}
