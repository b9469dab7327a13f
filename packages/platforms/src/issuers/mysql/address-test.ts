/** Tries passwords at the address in the credential. A proxy there may have its own list of users. */
import type { Login } from '@rollcall/core/internal/credentials';
import { codeOf, describeError } from '../../error-text.ts';
import type { Ending } from '../../issuer.ts';
import type { IssuerContext } from '../../issuer-provider.ts';
import { NotYet } from '../../not-yet.ts';
import { blocksAfterFailures } from './accounts.ts';
import { listThreads } from './sessions.ts';
import { errnoOf, type Server, type Servers } from './sql.ts';

export interface AddressTest {
  assertRefused(value: string, login: Login, ending: Ending): Promise<void>;
  warn(value: string, login: Login, isSingle: boolean): Promise<string[]>;
}

/** Logs in with one choice of TLS settings, and sends no statement. `id` is the session's, from the greeting. */
export type Way = (act: (id: number) => Promise<void>) => Promise<void>;

export interface OtherAddress {
  readonly name: string;
  readonly ways: readonly Way[];
}

type Answer = 'accepted' | 'refused' | 'unreachable' | 'unverified' | NotYet;

/** Access denied, in two forms, and a locked account on MySQL and on MariaDB. */
const REFUSALS = [1045, 1698, 3118, 4151];
/** The server does not admit the issuer's host, its client or its transport. Waiting changes nothing. */
const EXCLUSIONS = [1130, 1251, 3159];
const TLS_FAILURES: readonly unknown[] = ['HANDSHAKE_SSL_ERROR', 'HANDSHAKE_NO_SSL_SUPPORT'];

/** `otherAddressOf` returns nothing for an address whose hashes the issuer reads. */
export function createAddressTest(
  { primary, replicas }: Servers,
  otherAddressOf: (value: string, login: Login) => OtherAddress | undefined,
  { clock }: Pick<IssuerContext, 'clock'>,
): AddressTest {
  const servers = [primary, ...replicas];
  /** Each order repeats the disabling and the warnings, and a proxy may block a client after many refusals. */
  let refused: string | undefined;
  let seen: { readonly value: string; readonly answer: Answer; readonly isForeign: boolean } | undefined;
  const couldBlock = ({ user }: Login): Promise<boolean> =>
    primary.connect((session) => blocksAfterFailures(session, user));
  return {
    async assertRefused(value, login, { isRollback }) {
      const other = otherAddressOf(value, login);
      if (other === undefined || refused === value || (await couldBlock(login))) return;
      const answer = await ask(other);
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
        const answer = await ask(other, async (id) => {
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

async function ask({ name, ways }: OtherAddress, act?: (id: number) => Promise<void>): Promise<Answer> {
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
    // Only the errors of a server have positive numbers.
    if (errno <= 0 || EXCLUSIONS.includes(errno)) return 'unreachable';
    return new NotYet(
      `${name} returned an error that does not show whether it rejects the old password: ${describeError(failure)}`,
    );
  }
  return 'unverified';
}

/** Notes the session as the issuer's own at the server that has it. A proxy that handles logins has ids of its own. */
async function claimSession(servers: readonly Server[], id: number, user: string): Promise<boolean> {
  for (const server of servers) {
    const thread = (await server.connect(listThreads)).find((one) => one.id === id && one.user === user);
    if (thread === undefined) continue;
    server.ownLogins.push(thread);
    return true;
  }
  return false;
}
