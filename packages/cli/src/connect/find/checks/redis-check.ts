/** Proposes the check of a Redis server in a Compose project that gets its password from `--requirepass`. */

import type { HeldSecret } from '@rollcall/agent/internal/managed-files';
import { isRollcallError } from '@rollcall/core/errors';
import { type Container, isRunning, optionOf, requirepassOf, settingsOf } from '@rollcall/core/internal/units';
import { shellWord } from '@rollcall/protocol';
import type { Context } from '../../../verb.ts';
import type { Target } from '../target.ts';
import { runnerOf, tryCheck } from './try-check.ts';

/** Returns a command that succeeds only if the server accepts `$SECRET`. The password is in no argument. */
export function formatRedisCheck(container: Container): string {
  const isValkey = [...settingsOf(container)].some(
    ([key, text]) => key === 'environment.VALKEY_VERSION' || /\bvalkey-server\b/.test(text),
  );
  const port = optionOf(container, '--port');
  const client = [isValkey ? 'valkey-cli' : 'redis-cli', ...(port ? ['-p', port] : []), 'ping'];
  const words = [container.Name.slice(1), ...client].map(shellWord).join(' ');
  // The client also exits with 0 if the server refuses it.
  return `REDISCLI_AUTH="$SECRET" docker exec -e REDISCLI_AUTH ${words} | grep -qx PONG`;
}

/** Resolves to the flags with that check, or to `undefined` for another program and if the check does not work. */
export async function proposeRedisCheck(
  context: Context,
  program: Target,
  containers: readonly Container[],
  { held, paths }: { readonly held: readonly HeldSecret[]; readonly paths: readonly string[] },
): Promise<Pick<Target, 'flags' | 'triedCheck'> | undefined> {
  const container = containers.find(isRunning);
  const password = container && requirepassOf(container);
  const checked = held.find(({ versions }) => versions.some(({ token }) => token === password));
  if (container === undefined || checked === undefined) return undefined;
  const command = formatRedisCheck(container);
  const check = { command, ...(await runnerOf(context, program.unit, paths)) };
  const triedCheck = await tryCheck(context, check, checked).catch((error: unknown) => {
    if (!isRollcallError(error, 'check_unusable')) throw error;
    return undefined;
  });
  const secret = [...new Set([checked, ...held].map((one) => one.secret))];
  return triedCheck && { flags: { ...(secret.length > 1 && { secret }), check: command }, triedCheck };
}
