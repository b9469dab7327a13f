/** Tries a disabled password at the address in the credential. A proxy there may have its own list of users. */
import type { Login } from '@rollcall/core/internal/credentials';
import type { IssuerContext } from '../../issuer-provider.ts';
import { blocksAfterFailures } from './accounts.ts';
import { errnoOf, type Server, type Servers } from './sql.ts';

export interface AddressTest {
  assertRefused(value: string, login: Login): Promise<void>;
  warn(value: string, login: Login): Promise<string[]>;
}

/** `otherServerOf` returns nothing for an address whose hashes the issuer reads, or whose TLS settings it cannot follow. */
export function createAddressTest(
  { primary, replicas }: Servers,
  otherServerOf: (value: string) => Server | undefined,
  { clock }: Pick<IssuerContext, 'clock'>,
): AddressTest {
  /** Each order repeats the disabling, and a proxy may block a client after many refusals. */
  let refused: string | undefined;
  const couldBlock = ({ user }: Login): Promise<boolean> =>
    primary.connect((session) => blocksAfterFailures(session, user));
  return {
    async assertRefused(value, login) {
      const other = otherServerOf(value);
      if (other === undefined || refused === value || (await couldBlock(login))) return;
      try {
        await other.connect(async () => undefined, login);
      } catch (error) {
        // Only the errors of a server have positive numbers.
        if ((errnoOf(error) ?? 0) <= 0) return;
        refused = value;
        for (const server of [primary, ...replicas]) server.ownRefusals.push({ user: login.user, atMs: clock.now() });
        return;
      }
      throw new Error(
        `${other.name} still accepts the old password of ${login.user}; remove it from the users of that proxy or server, and end its sessions there`,
      );
    },
    async warn(value, login) {
      const other = otherServerOf(value);
      if (other === undefined || !(await couldBlock(login))) return [];
      return [
        `The issuer does not try the disabled password at ${other.name}, because wrong passwords can block ${login.user}. If a proxy there has its own list of users, remove the password yourself.`,
      ];
    },
  };
}
