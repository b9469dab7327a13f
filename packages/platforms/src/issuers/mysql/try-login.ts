/** A host's test of a login. */
import { LOGIN_TEST, type LoginTarget } from '@rollcall/core/internal/login-test';
import { systemRoots } from '../../adapters/dial.ts';
import { codeOf } from '../../error-text.ts';
import { shakeHands } from './handshake.ts';

export async function tryLogin(target: LoginTarget, timeoutMs: number): Promise<void> {
  const { host, port, user, password, dbname, tls } = target;
  const ssl =
    tls === 'verified'
      ? { ca: systemRoots(), rejectUnauthorized: true, verifyIdentity: true }
      : { rejectUnauthorized: false };
  const attempt = async (usesTls: boolean): Promise<void> => {
    const connection = await shakeHands({
      host,
      port,
      user,
      password,
      database: dbname,
      ...(usesTls && { ssl }),
      connectAttributes: { program_name: LOGIN_TEST },
      connectTimeout: timeoutMs,
      // Without TLS, the first login of a user needs the server's key.
      allowPublicKeyRetrieval: true,
      flags: ['-LOCAL_FILES'],
    });
    await connection.end();
  };
  await attempt(tls !== 'off').catch((error: unknown) => {
    if (tls !== 'preferred' || codeOf(error) !== 'HANDSHAKE_NO_SSL_SUPPORT') throw error;
    return attempt(false);
  });
}
