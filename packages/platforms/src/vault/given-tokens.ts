/** Vault tokens from someone else's login. */
import { isPlatformError } from '../secret-store.ts';
import { renewToken, withHint } from './auth-calls.ts';
import { leaseOfLogin, postponed, timesOf } from './lease.ts';
import type { TokenSource, VaultPorts } from './ports.ts';

/** The program that writes the file also renews the token, and may replace it at any time. */
export function fileTokens({ readText }: VaultPorts, path: string): TokenSource {
  const read = (): Promise<string> => readText(path, 'VAULT_TOKEN_FILE');
  return {
    async use(request) {
      const token = await read();
      return request(token).catch(async (error: unknown) => {
        if (!isPlatformError(error, 'denied')) throw error;
        const newer = await read();
        if (newer !== token) return request(newer);
        throw token ? error : withHint(error, 'Rollcall sent no token: VAULT_TOKEN_FILE is empty');
      });
    },
  };
}

/** A daemon renews the token from its first success until Vault refuses that. */
export function fixedToken(ports: VaultPorts, token: string, isCommand: boolean): TokenSource {
  // Only the first renewal tells the lifetime.
  let lease = leaseOfLogin({ client_token: token, lease_duration: 0 }, 0);
  let needsTimer = !isCommand;
  async function renew(): Promise<void> {
    const sentAtMs = ports.monotonic();
    try {
      const ttlSeconds = await renewToken(ports, token);
      if (!ttlSeconds) return;
      lease = { ...lease, ...timesOf(ttlSeconds, sentAtMs) };
    } catch {
      // The requests of stores and keys report the outage.
      lease = postponed(lease, ports.monotonic());
      needsTimer = ports.monotonic() >= lease.expiresAtMs;
      if (needsTimer) return;
    }
    ports.wakeAfter(lease.refreshAtMs - ports.monotonic(), () => void renew());
  }
  return {
    async use(request) {
      const answer = await request(token);
      if (needsTimer) ports.wakeAfter(0, () => void renew());
      needsTimer = false;
      return answer;
    },
  };
}

/** Commands use the token of `vault login`. To a request without a token, a Vault Proxy may add its own. */
export function operatorTokens({ environment, readText }: VaultPorts, isCommand: boolean): TokenSource {
  const home = isCommand && environment['HOME'];
  const advice = isCommand
    ? 'run `vault login`, or set VAULT_TOKEN'
    : 'set VAULT_ROLE_ID, VAULT_ROLE or VAULT_TOKEN_FILE; only CLI commands read ~/.vault-token';
  return {
    async use(request) {
      const token = home ? await readText(`${home}/.vault-token`, '~/.vault-token').catch(() => '') : '';
      return request(token || undefined).catch((error: unknown) => {
        if (!isPlatformError(error, 'denied')) throw error;
        if (!token) throw withHint(error, `Rollcall sent no token: ${advice}`);
        // The file may be left from another Vault, and must not get in the way of a proxy.
        return request(undefined).catch((second: unknown) => {
          if (!isPlatformError(second, 'denied')) throw second;
          throw withHint(error, `Rollcall sent the token in ~/.vault-token: ${advice}`, error.permission);
        });
      });
    },
  };
}
