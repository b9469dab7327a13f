import { describe, expect, it } from 'vitest';
import { createLoginParser } from './connection-log.ts';
import type { LogSource } from './log-source.ts';
import { createServerUsage } from './server-usage.ts';
import type { Server } from './servers.ts';

const PASSWORD = 'connection authenticated: identity="app" method=scram-sha-256 (/data/pg_hba.conf:100)';
const NO_LOGIN = 'FATAL:  role "app_a" is not permitted to log in';

const logIn = (host: string, user: string, name: string, ...between: string[]): string[] => [
  `connection received: host=${host}`,
  ...between,
  `connection authorized: user=${user} database=app application_name=${name}`,
];

/** How many uses and refusals these lines of one process are. An earlier login has shown that the server logs methods. */
async function countUses(lines: readonly string[], container?: string): Promise<number> {
  const parse = createLoginParser();
  const log: LogSource = {
    async read(_cursor, _marker, onLogin) {
      for (const line of [...logIn('172.18.0.1', 'rollcall', 'own', PASSWORD), ...lines]) {
        const login = parse(`[7] ${line}`);
        if (login !== undefined) onLogin(login);
      }
      return { delayMs: 0 };
    },
  };
  const ports = { clock: { now: () => 0 }, random: () => new Uint8Array(6), application: 'own' };
  const server = { name: 'db:5432', ownRefusals: [], connect: async () => [[], []] } as unknown as Server;
  const uses: unknown[] = [];
  const look = createServerUsage(ports as never, server, log, { owner: 'app', ...(container && { container }) });
  await (await look([], {}, (login) => uses.push(login))).readLog();
  return uses.length;
}

describe('a login without a password', () => {
  it('does not count as a use if pg_isready makes it on the server itself', async () => {
    expect(await countUses(logIn('[local]', 'app', 'pg_isready'))).toBe(0);
    expect(await countUses([...logIn('127.0.0.1', 'app_a', 'pg_isready'), NO_LOGIN])).toBe(0);
    expect(await countUses([...logIn('127.0.0.1', 'app_a', 'psql'), NO_LOGIN])).toBe(2);
    expect(await countUses(logIn('[local]', 'app', 'pg_isready', PASSWORD))).toBe(1);
    expect(await countUses(logIn('192.0.2.7', 'app', 'pg_isready'))).toBe(1);
  });

  it('does not count as a use if the owner makes it inside the server’s container', async () => {
    const unit = 'compose:shop/db';
    expect(await countUses(logIn('[local]', 'app', 'pg_dump'), unit)).toBe(0);
    expect(await countUses(logIn('[local]', 'app', 'pg_dump'))).toBe(1);
    expect(await countUses(logIn('[local]', 'app_a', 'pg_dump'), unit)).toBe(1);
    expect(await countUses(logIn('[local]', 'app', 'pg_dump', PASSWORD), unit)).toBe(1);
    expect(await countUses(logIn('172.18.0.3', 'app', 'pg_dump'), unit)).toBe(1);
  });
});
