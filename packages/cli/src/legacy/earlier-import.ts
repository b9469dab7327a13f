/** Release 0.3.0 imported credentials without questions and without shapes. Its scripts get a warning instead of an error. */
import { type ErrorCode, isRollcallError } from '@rollcall/core/errors';
import { type Answers, parseUnshaped, systems, unlessMalformed } from '@rollcall/core/internal/credentials';
import type { OpenedCredential } from '../credentials/opened-credential.ts';
import type { Context } from '../verb.ts';

/** `usage` is the error for a hub that knows no shapes. */
const TOO_OLD: readonly ErrorCode[] = ['usage', 'agents_too_old', 'replicas_too_old'];
const ADVICE = 'If that is wrong, see docs/reference/credential-shapes.md before you rotate.';

/** What 0.3.0 made of this text; `undefined` if it refused the text. */
export function readAsBefore(text: string, from: 'file' | 'store' | 'variable'): string | undefined {
  if (from !== 'variable' && /^(?:["'`]|[A-Z_]+=[^=\s])/.test(text)) return undefined;
  if (from === 'store' && /^[{[]\s*["{]/.test(text)) return undefined;
  return unlessMalformed(() => parseUnshaped(text));
}

export async function importOrFallBack<Result>(
  context: Context,
  credential: OpenedCredential,
  send: (value: string) => Promise<Result>,
  assumed: Answers = {},
): Promise<Result> {
  const { read, asBefore } = credential;
  try {
    return await send(await read(assumed));
  } catch (error) {
    if (asBefore === undefined || !isRollcallError(error)) throw error;
    const { code, details } = error;
    const wasAsked = context.io.stdin.isTerminal && context.io.stderr.isTerminal;
    const isDoubt = code === 'credential_malformed' || (code === 'credential_ambiguous' && !wasAsked);
    if (!isDoubt && !TOO_OLD.includes(code)) throw error;
    const cause = isDoubt ? String(details['cause']) : 'the hub or an agent is older than 0.4';
    // Only the kind of database is in doubt, so the password can still be searched for and redacted.
    const lacksSystem = String(details['choices']) === String(systems);
    const result = await (lacksSystem
      ? importOrFallBack(context, credential, send, { database: 'other' })
      : send(asBefore));
    const flag = lacksSystem ? '--database other' : '--literal';
    context.progress(`warning: the credential was read as if you had passed ${flag}: ${cause}. ${ADVICE}`);
    return result;
  }
}
