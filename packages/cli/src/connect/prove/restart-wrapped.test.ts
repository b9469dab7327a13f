import { expect, it } from 'vitest';
import type { Context } from '../../verb.ts';
import { assertMovedBack, findWrapperLimitMs } from './restart-wrapped.ts';

it('leaves a wrapper 20 seconds for its own start only if no port shows that it has started', () => {
  const upAfterMs = 20_000 + 30_000;
  expect(findWrapperLimitMs(30_000, false)).toBeGreaterThan(upAfterMs);
  expect(findWrapperLimitMs(30_000, true)).toBeLessThan(upAfterMs);
});

it('stops an undo as soon as the program listens only at the port of --to', async () => {
  const undoWith = (...open: number[]): Promise<void> => {
    const machine = { listenersAt: async (port: number) => (open.includes(port) ? ['127.0.0.1'] : []) };
    return assertMovedBack({ io: { machine } } as unknown as Context, { ports: [8080], movedTo: ['127.0.0.1:18080'] });
  };
  await expect(undoWith(18_080)).rejects.toMatchObject({ code: 'unit_port_moved' });
  for (const open of [[], [8080], [8080, 18_080]]) await expect(undoWith(...open)).resolves.toBeUndefined();
});
