/** Finds logins in a server log with `log_connections`, in the formats `stderr` and `jsonlog`. */
import * as decode from '@rollcall/core/internal/decode';

export interface LoggedLogin {
  readonly user: string;
  readonly address: string;
  /** Empty for a refusal. */
  readonly application: string;
  readonly database?: string | undefined;
  readonly pid?: number | undefined;
  /** The method and the line of pg_hba.conf. Servers log them from version 14 on, and for `trust` from 17 on. */
  readonly method?: string | undefined;
  readonly hbaLine?: number | undefined;
  readonly refusal?: 'password' | 'nologin' | 'hba';
}

const RECEIVED = /connection received: host=(\S{1,128})/;
const AUTHORIZED =
  /connection authorized: user=(.*?)(?: database=(.*?))?(?: application_name=(.*?))?(?: SSL enabled \(.*| GSS \(.*)?\r?$/s;
const AUTHENTICATED = /connection authenticated: .* method=(\S{1,16}) \(.*:(\d{1,9})\)/;
const REFUSALS = [
  ['password', /(?:^|FATAL: +(?:\w{5}: )?)password authentication failed for user "(.*)"/],
  ['nologin', /(?:^|FATAL: +(?:\w{5}: )?)role "(.*)" is not permitted to log in/],
  [
    'hba',
    /(?:^|FATAL: +(?:\w{5}: )?)(?:no pg_hba\.conf entry|pg_hba\.conf rejects connection) for host "[^"]*", user "(.*?)", database "(.*)"/,
  ],
] as const;
const RELEVANT = /connection |failed for user|to log in|pg_hba\.conf/;
/** `[%p]`, or the second half of `%c`, which Azure uses. */
const PID = /\[(\d{1,10})|\b[\da-f]{8}\.([\da-f]{1,8})\b/;
/** A longer line is a statement. */
const LONGEST_LINE = 4_096;
const REMEMBERED_LOGINS = 10_000;
/** A health check connects and never logs in, so the oldest are dropped. */
const UNFINISHED_LOGINS = 100;

export type Started = Pick<LoggedLogin, 'address' | 'method' | 'hbaLine'>;

/**
 * The lines of a login share only the process id. A role with NOLOGIN gives a login first, and then a refusal.
 * The parser keeps `unfinished` current, so that another parser can continue in the middle of a login.
 */
export function createLoginParser(
  unfinished: Map<number, Started> = new Map(),
): (line: string) => LoggedLogin | undefined {
  let newer = new Map<number | undefined, Started>(unfinished);
  let older = new Map<number | undefined, Started>();
  return (line) => {
    if (line.length > LONGEST_LINE || !RELEVANT.test(line)) return undefined;
    // A copy, because a substring would keep a whole piece of the log in memory.
    const { message, pid } = splitLine(Buffer.from(line).toString());
    const started = newer.get(pid) ?? older.get(pid) ?? { address: 'unknown' };
    const { address } = started;
    const remember = (next: Started): void => {
      if (newer.size >= REMEMBERED_LOGINS) [older, newer] = [newer, new Map()];
      if (pid === undefined) return;
      newer.set(pid, next);
      unfinished.set(pid, next);
      if (unfinished.size > UNFINISHED_LOGINS) unfinished.delete(unfinished.keys().next().value ?? 0);
    };
    const [, user, database, application = ''] = AUTHORIZED.exec(message) ?? [];
    if (user !== undefined) {
      remember({ address });
      unfinished.delete(pid ?? 0);
      return { ...started, user, database, application, pid };
    }
    for (const [refusal, pattern] of REFUSALS) {
      const found = pattern.exec(message);
      if (found !== null) return { address, user: found[1] ?? '', database: found[2], application: '', pid, refusal };
    }
    const [, method, hbaLine] = AUTHENTICATED.exec(message) ?? [];
    const host = RECEIVED.exec(message)?.[1];
    if (method !== undefined) remember({ address, method, hbaLine: Number(hbaLine) });
    else if (host !== undefined) remember({ address: host });
    return undefined;
  };
}

function splitLine(line: string): { readonly message: string; readonly pid: number | undefined } {
  // A torn JSON line may still name a login, so it is read as plain text.
  const logged = line.startsWith('{"') ? decode.foreignObject(line) : undefined;
  if (logged !== undefined) {
    const { message = '', pid } = logged as { message?: string; pid?: number };
    return { message, pid };
  }
  const [, decimal, hex = ''] = PID.exec(line) ?? [];
  return { message: line, pid: Number(decimal) || Number.parseInt(hex, 16) || undefined };
}
