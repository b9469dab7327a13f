/** Counts the logins of this agent at a server. Its issuers share the count, or each would take the others for callers. */
import { encodeHex } from '@rollcall/core/bytes';
import type { Random } from '@rollcall/core/ports';
import type { LoginCounts } from '../../issuer.ts';
import { type Bounds, type Connection, isRefusal, logIn, type Target } from './connection.ts';

const byServer = new Map<string, OwnLogins>();

export function ownLoginsAt(server: string, random: Random): OwnLogins {
  const own = byServer.get(server) ?? new OwnLogins(encodeHex(random(8)));
  byServer.set(server, own);
  return own;
}

export class OwnLogins {
  /** The users of the issuers. Their open connections are already in `counts`. */
  readonly users: Set<string> = new Set();
  counts: LoginCounts;
  #last: Promise<unknown> = Promise.resolve();

  constructor(epoch: string) {
    this.counts = { epoch, connections: 0, logins: 0 };
  }

  /** No other login of this agent is under way during `act`, so the server has counted the same ones. */
  inTurn<T>(act: () => Promise<T>): Promise<T> {
    const result = this.#last.then(act);
    this.#last = result.catch(() => undefined);
    return result;
  }

  open(issuer: Target, bounds: Bounds): Promise<Connection> {
    this.users.add(issuer.user);
    return this.inTurn(() => this.#logIn(issuer, bounds));
  }

  accepts(target: Target, bounds: Bounds): Promise<boolean> {
    return this.inTurn(async () => {
      try {
        const connection = await this.#logIn(target, bounds);
        // The next list of clients must not have this connection.
        await connection.send('QUIT').catch(() => undefined);
        connection.close();
        return true;
      } catch (error) {
        if (isRefusal(error)) return false;
        throw error;
      }
    });
  }

  /** An attempt without an answer is not counted, because it could hide a caller. */
  async #logIn(target: Target, bounds: Bounds): Promise<Connection> {
    const { epoch, connections, logins } = this.counts;
    try {
      const connection = await logIn(target, bounds);
      this.counts = { epoch, connections: connections + 1, logins: logins + 1 };
      return connection;
    } catch (error) {
      if (isRefusal(error)) this.counts = { epoch, connections: connections + 1, logins };
      throw error;
    }
  }
}
