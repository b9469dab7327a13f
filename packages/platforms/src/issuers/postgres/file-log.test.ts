import { expect, it } from 'vitest';
import type { IssuerContext } from '../../issuer-provider.ts';
import { createFileLog } from './file-log.ts';
import type { PostgresCursor } from './log-source.ts';

const received = (pid: number) => `[${pid}] LOG:  connection received: host=10.0.0.1 port=1`;
const authorized = (pid: number) => `[${pid}] LOG:  connection authorized: user=app database=shop`;

/** One life of an agent. Returns the addresses of the logins, and the cursor as its journal keeps it. */
async function live(cursor: PostgresCursor, lines: readonly string[]) {
  const followLog = ({ onLine }: { onLine: (line: string) => void }) => ({
    async read() {
      for (const line of lines) onLine(line);
      return true;
    },
    position: () => undefined,
  });
  const ports = { clock: { monotonic: () => 0 }, signal: new AbortController().signal, followLog };
  const addresses: string[] = [];
  await createFileLog(ports as unknown as IssuerContext, 'log').open?.(cursor, ({ address }) =>
    addresses.push(address),
  );
  return { addresses, cursor: JSON.parse(JSON.stringify(cursor)) as PostgresCursor };
}

it('knows the address of a login whose lines lie on both sides of a restart', async () => {
  const healthChecks = Array.from({ length: 500 }, (_, n) => received(1_000 + n));
  const { cursor } = await live({}, [...healthChecks, received(7), received(8), authorized(8)]);
  expect(cursor.unfinished?.length).toBeLessThanOrEqual(100);
  expect((await live(cursor, [authorized(7)])).addresses).toEqual(['10.0.0.1']);
  expect((await live({}, [authorized(7)])).addresses).toEqual(['unknown']);
});
