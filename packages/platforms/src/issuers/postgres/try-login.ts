/** A host's test of a login. It sends no statement, so a pooler does not pass its name on to a server connection. */
import { LOGIN_TEST, type LoginTarget } from '@rollcall/core/internal/login-test';
import pg from 'pg';
import { withSystemRoots } from '../../adapters/dial.ts';

export async function tryLogin(target: LoginTarget, timeoutMs: number): Promise<void> {
  const { host, port, user, password, dbname, tls } = target;
  const attempt = async (usesTls: boolean): Promise<void> => {
    const client = new pg.Client({
      host,
      port,
      user,
      password: () => password,
      // The default is the name of the user, which would fail only for the new login.
      database: dbname || 'postgres',
      ssl: usesTls && withSystemRoots({ rejectUnauthorized: tls === 'verified' }),
      application_name: LOGIN_TEST,
      connectionTimeoutMillis: timeoutMs,
    });
    client.on('error', () => undefined);
    try {
      await client.connect();
      await client.end();
    } finally {
      client.connection.stream.destroy();
    }
  };
  await attempt(tls !== 'off').catch((error: unknown) => {
    if (tls !== 'preferred' || !/does not support SSL|pg_hba\.conf/.test(String(error))) throw error;
    return attempt(false);
  });
}
