/**
 * Tests passwords at the address in the credential's URL, when that address is not one of the issuer's configured
 * servers. The MySQL issuer disables a password on the server, but programs may connect through a proxy that has its
 * own list of users and still accepts the old password.
 */
import type { Login } from '@rollcall/core/internal/credentials';
import { codeOf, describeError } from '../../error-text.ts';
import type { Ending } from '../../issuer.ts';
import type { IssuerContext } from '../../issuer-provider.ts';
import { NotYet } from '../../not-yet.ts';
import { blocksAfterFailures } from './accounts.ts';
import { listThreads } from './sessions.ts';
import { errnoOf, type Server, type Servers } from './sql.ts';

export interface AddressTest {
  /**
   * Tries a disabled password at the credential's address, and throws if it is still accepted. Throws `NotYet` if the
   * response is inconclusive, unless this is a rollback. Passes if the address cannot be reached or verified, and skips
   * the test if failed logins could lock the user out.
   */
  assertRefused(value: string, login: Login, ending: Ending): Promise<void>;
  /**
   * Returns a warning if `assertRefused` will skip its test because of a lockout risk or failed TLS. If `isSingle` is
   * set (one user has both passwords), also warns if the address is a proxy that handles logins itself, or an unlisted
   * server.
   */
  warn(value: string, login: Login, isSingle: boolean): Promise<string[]>;
}

/**
 * Logs in with one choice of TLS settings, and calls `act` without sending any statement. `id` is the session id from
 * the server's greeting.
 */
export type Way = (act: (id: number) => Promise<void>) => Promise<void>;

/** An address that is not a configured server. `name` is its `HOST:PORT`, and `ways` are tried in order. */
export interface OtherAddress {
  readonly name: string;
  readonly ways: readonly Way[];
}

/** The result of a test login. `unverified` means that no TLS setting worked, and `NotYet` is an inconclusive error. */
type Answer = 'accepted' | 'refused' | 'unreachable' | 'unverified' | NotYet;

/** The error numbers for access denied (two forms), and for a locked account on MySQL and on MariaDB. */
const REFUSALS = [1045, 1698, 3118, 4151];
/** The error numbers with which a server rejects the issuer's host, client or transport. Retrying does not help. */
const EXCLUSIONS = [1130, 1251, 3159];
const TLS_FAILURES: readonly unknown[] = ['HANDSHAKE_SSL_ERROR', 'HANDSHAKE_NO_SSL_SUPPORT'];

/**
 * Creates the test. `otherAddressOf` returns `undefined` if the credential's address needs no test, in particular if it
 * is a configured server, whose hashes the issuer reads directly.
 */
export function createAddressTest(
  { primary, replicas }: Servers,
  otherAddressOf: (value: string, login: Login) => OtherAddress | undefined,
  { clock }: Pick<IssuerContext, 'clock'>,
): AddressTest {
  const servers = [primary, ...replicas];
  /**
   * The last value that the address rejected. This and `seen` are cached because the agent repeats the disabling and
   * the warnings for each instruction from the hub, and a proxy may block a client after many failed logins.
   */
  let refused: string | undefined;
  let seen: { readonly value: string; readonly answer: Answer; readonly isForeign: boolean } | undefined;
  const couldBlock = ({ user }: Login): Promise<boolean> =>
    primary.connect((session) => blocksAfterFailures(session, user));
  return {
    async assertRefused(value, login, { isRollback }) {
      const other = otherAddressOf(value, login);
      if (other === undefined || refused === value || (await couldBlock(login))) return;
      const answer = await tryLogin(other);
      if (answer instanceof NotYet && !isRollback) throw answer;
      if (answer === 'accepted')
        throw new Error(
          `${other.name} still accepts the old password of ${login.user}; remove that password from the user list of that proxy or server, and close the sessions that used it there`,
        );
      if (answer !== 'refused') return;
      refused = value;
      for (const server of servers) server.ownRefusals.push({ user: login.user, atMs: clock.now() });
    },
    async warn(value, login, isSingle) {
      const other = otherAddressOf(value, login);
      if (other === undefined) return [];
      const untried = (cause: string): string[] => [
        `The issuer will not test whether ${other.name} rejects the disabled password, because ${cause}. If a proxy at that address has its own list of users, remove the old password from that list yourself.`,
      ];
      if (await couldBlock(login)) return untried(`failed logins can lock out ${login.user}`);
      if (seen?.value !== value || seen.answer instanceof NotYet) {
        let isForeign = false;
        const answer = await tryLogin(other, async (id) => {
          isForeign = !(await claimSession(servers, id, login.user));
        });
        seen = { value, answer, isForeign };
      }
      if (seen.answer === 'unverified')
        return untried('the setting `mysql` has no `ssl-ca` that verifies this address');
      if (!isSingle || !seen.isForeign) return [];
      return [
        `${other.name} is a proxy that handles logins itself, or a server that is not in \`replicas\`. A proxy that stores only one password per user can lock out programs while ${login.user} has two passwords. If it is a proxy, add a second user name to \`logins\`. If it is a server, add it to \`replicas\`.`,
      ];
    },
  };
}

/** Tries each TLS setting until one gets past the handshake, and returns the result of that login. */
async function tryLogin({ name, ways }: OtherAddress, act?: (id: number) => Promise<void>): Promise<Answer> {
  for (const logIn of ways) {
    let isAccepted = false;
    const failure = await logIn(async (id) => {
      isAccepted = true;
      await act?.(id);
    }).catch((error: unknown) => error);
    if (isAccepted) return 'accepted';
    if (TLS_FAILURES.includes(codeOf(failure))) continue;
    const errno = errnoOf(failure) ?? 0;
    if (REFUSALS.includes(errno)) return 'refused';
    // Only errors from a server have positive numbers, so anything else is a network failure.
    if (errno <= 0 || EXCLUSIONS.includes(errno)) return 'unreachable';
    return new NotYet(
      `${name} returned an error that does not show whether it rejects the old password: ${describeError(failure)}`,
    );
  }
  return 'unverified';
}

/**
 * Finds the test session on one of the servers, and records it as the issuer's own so that it does not count as a use.
 * Returns `false` if no server has it, as with a proxy that handles logins itself and assigns its own session ids.
 */
async function claimSession(servers: readonly Server[], id: number, user: string): Promise<boolean> {
  for (const server of servers) {
    const thread = (await server.connect(listThreads)).find((one) => one.id === id && one.user === user);
    if (thread === undefined) continue;
    server.ownLogins.push(thread);
    return true;
  }
  return false;
}
