/** Programs may log in at a proxy with its own copy of the password, or at a server that the issuer does not know. */
import { loginTargetOf } from '@rollcall/core/internal/login-test';
import { formatServerAddress } from '../../database-settings.ts';
import type { IssuerContext } from '../../issuer-provider.ts';
import { logIn, type Target } from './connection.ts';
import { readTls } from './servers.ts';
import { type RedisSettings, serversOf } from './settings.ts';
import { tlsOf } from './try-login.ts';

const PATIENCE_MS = 3_000;

/** Throws if the address in a disabled credential still accepts it. The issuer need not be able to reach that address. */
export async function assertEndedAtOwnAddress(
  value: string,
  settings: RedisSettings,
  context: IssuerContext,
): Promise<void> {
  const target = loginTargetOf(value);
  if (target === undefined || serversOf(settings).includes(formatServerAddress(target))) return;
  const accepts = async (login: Target): Promise<boolean> => {
    const connection = await logIn(login, { ...context, timeoutMs: PATIENCE_MS }).catch(() => undefined);
    connection?.close();
    return connection !== undefined;
  };
  // The address may have the private CA of the servers.
  const issuerTls = target.tls === 'off' ? undefined : await readTls(new URL(settings.redis ?? ''), context);
  for (const tls of [tlsOf(target), ...(issuerTls ? [issuerTls] : [])]) {
    // For the issuer, `localhost` can be an unrelated server that accepts any password.
    if ((await accepts({ ...target, tls })) && !(await accepts({ ...target, tls, password: context.mark })))
      throw new Error(
        `the password still works at ${formatServerAddress(target)}, where programs log in; add that server to the issuer's replicas, or remove the password from the proxy there`,
      );
  }
}
