/** Asks or warns about a secret that looks like a key, and has no declared use. */
import {
  adviseDeclaring,
  type Declaration,
  describeLikelyKey,
  findLikelyUse,
  uses,
} from '@rollcall/core/internal/declaring';
import type { CreateSecretBody, SecretRow } from '@rollcall/protocol';
import { meaningOf } from '../output/declaration.ts';
import { wrap } from '../output/page.ts';
import { usageError } from '../usage-error.ts';
import type { Context } from '../verb.ts';
import { warn } from './confirm-change.ts';

/** Asks only on a terminal. An empty answer leaves the use undeclared. */
export async function askForUse(
  { io, view }: Context,
  { name, variable, value = '', use, expires }: CreateSecretBody,
): Promise<Declaration> {
  if (name === 'master' || (use ?? expires) !== undefined || !io.stdin.isTerminal || !io.stderr.isTerminal) return {};
  const likely = findLikelyUse(name, variable, Buffer.from(value, 'base64url').toString());
  if (likely === undefined) return {};
  const choices = uses.map((one, at) => `  ${at + 1}) ${one.padEnd(8)}  ${meaningOf(one)}`);
  io.stderr.write(`${[...wrap(describeLikelyKey(name, likely), view.width), ...choices].join('\n')}\n`);
  const answer = (await io.stdin.ask('What is it for? Press Enter to decide later: ')).trim().toLowerCase();
  if (answer === '') return {};
  const chosen = uses.find((one, at) => answer === one || answer === String(at + 1));
  if (chosen === undefined)
    throw usageError('the answer is not one of the four listed uses', 'Nothing was imported. Repeat the command.');
  if (chosen !== 'signs') return { use: chosen };
  return { use: chosen, lifetime: (await io.stdin.ask('How long must a signature stay valid, such as 14d? ')).trim() };
}

export function warnOfLikelyKey(
  context: Context,
  secret: string,
  found: Pick<SecretRow, 'likelyUse'> | undefined,
): void {
  if (found?.likelyUse !== undefined) warn(context, adviseDeclaring(secret, found.likelyUse));
}
