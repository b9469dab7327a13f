/** A host's test of a login. It sends only AUTH, because the user may lack the right to any other command. */
import type { ConnectionOptions } from 'node:tls';
import type { LoginTarget } from '@rollcall/core/internal/login-test';
import type { Clock } from '@rollcall/core/ports';
import { logIn } from './connection.ts';

export function tlsOf({ tls }: LoginTarget): ConnectionOptions | undefined {
  return tls === 'off' ? undefined : { rejectUnauthorized: tls === 'verified' };
}

export async function tryLogin(target: LoginTarget, timeoutMs: number, clock: Clock): Promise<void> {
  const tls = tlsOf(target);
  const connection = await logIn({ ...target, tls }, { timeoutMs, clock, signal: new AbortController().signal });
  connection.close();
}
