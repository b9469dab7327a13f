/** A server log on the issuer's host. */
import { codeOf } from '../../error-text.ts';
import type { IssuerContext } from '../../issuer-provider.ts';
import type { LogFollower } from '../../log-follower.ts';
import { createLoginParser, type LoggedLogin, type Started } from './connection-log.ts';
import type { LogSource, PostgresCursor } from './log-source.ts';

/** The logging collector writes a moment after the login. */
const LOG_DELAY_MS = 2_000;
const CATCH_UP_MS = 20_000;
const POLL_MS = 50;

export function createFileLog(ports: IssuerContext, path: string): LogSource {
  const { clock, signal } = ports;
  let unfinished = new Map<number, Started>();
  let follower: LogFollower | undefined;
  let onLogin = (_login: LoggedLogin): void => undefined;

  const follow = (cursor: PostgresCursor): LogFollower => {
    unfinished = new Map(cursor.unfinished);
    const parse = createLoginParser(unfinished);
    const miss = () => void Object.assign(cursor, { hasMissed: true });
    return ports.followLog({
      path,
      from: cursor.log,
      now: () => clock.now(),
      onGap: miss,
      onTruncated: miss,
      onLine: (line) => {
        const login = parse(line);
        if (login !== undefined) onLogin(login);
      },
    });
  };

  /** Reads to the end of the log, and further until `isDone`. Returns a reason if the log cannot serve as evidence. */
  const read = async (cursor: PostgresCursor, isDone: () => boolean): Promise<string | undefined> => {
    follower ??= follow(cursor);
    for (const startMs = clock.monotonic(); !signal.aborted && clock.monotonic() - startMs < CATCH_UP_MS; ) {
      const isLate = clock.monotonic() - startMs > LOG_DELAY_MS;
      const isAtEnd = await follower.read().catch((error: unknown) => codeOf(error));
      cursor.log = follower.position();
      cursor.unfinished = [...unfinished];
      if (isAtEnd === true && isDone()) return undefined;
      if (isAtEnd === true && isLate) return `the issuer's own login is missing from ${path}`;
      if (typeof isAtEnd === 'string' && isLate) return `${isAtEnd} for ${path}`;
      await clock.sleep(POLL_MS, signal);
    }
    throw new Error('the issuer has not finished reading the log yet');
  };

  return {
    async open(cursor, note) {
      onLogin = note;
      if (cursor.log === undefined) await read(cursor, () => true);
    },
    async read(cursor, marker, note) {
      let isMarkerSeen = false;
      onLogin = (login) => {
        isMarkerSeen ||= login.application === marker.name;
        note(login);
      };
      return { delayMs: 0, cause: await read(cursor, () => isMarkerSeen) };
    },
    close: async () => follower?.close(),
  };
}
