/** Tells the processes of `rollcall run` from others that have a token. Only a holder of the token can compute its mark. */
import { createHmac, hash } from 'node:crypto';

export const MARK_VARIABLE = 'ROLLCALL_RUN';
const MAX_MARKS = 64;

/** `agentPath` is the token file as the agent sees it. A container may have it at another path. */
export function markOf(agentPath: string, secretText: string): string {
  const tag = createHmac('sha256', secretText).update(`rollcall/run/v1\0${agentPath}`).digest('hex').slice(0, 24);
  return `${tag}.${Buffer.from(agentPath).toString('base64url')}`;
}

/** Returns the token file, or `undefined` if the mark is not about this secret. */
export function verifyMark(mark: string, secretText: string): string | undefined {
  const agentPath = Buffer.from(mark.slice(mark.indexOf('.') + 1), 'base64url').toString();
  return hash('sha256', mark) === hash('sha256', markOf(agentPath, secretText)) ? agentPath : undefined;
}

/** `environ` has the format of /proc. */
export function marksIn(environ: string): readonly string[] {
  const entry = environ.split('\0').find((one) => one.startsWith(`${MARK_VARIABLE}=`));
  return entry?.slice(MARK_VARIABLE.length + 1).split(',', MAX_MARKS) ?? [];
}
