import { expect, it } from 'vitest';
import type { Context } from '../verb.ts';
import { readDropIns } from './agent-config.ts';

/** `b.yaml` is in the first listing, and cannot be opened. */
function contextOf(listedLater: readonly string[]): Pick<Context, 'io'> {
  const listings = [['b.yaml', 'a.yaml']];
  const open = <Value>(path: string, value: Value): Promise<Value> =>
    path.endsWith('b.yaml')
      ? Promise.reject(Object.assign(new Error('missing'), { code: 'ENOENT' }))
      : Promise.resolve(value);
  const files = {
    stat: (path: string) => open(path, { uid: 0, mode: 0o644, size: 2 }),
    read: (path: string) => open(path, Buffer.from('{}')),
  };
  const configFiles = { uid: 0, list: () => Promise.resolve(listings.shift() ?? listedLater) };
  return { io: { files, configFiles } } as unknown as Pick<Context, 'io'>;
}

it('leaves out a drop-in file that another command has just removed', async () => {
  expect(await readDropIns(contextOf(['a.yaml']), '/agent.yaml')).toEqual([{ file: '/agent.d/a.yaml', text: '{}' }]);
});

it('refuses a drop-in file that stays and cannot be read, such as a broken link', async () => {
  await expect(readDropIns(contextOf(['a.yaml', 'b.yaml']), '/agent.yaml')).rejects.toMatchObject({
    code: 'file_unreadable',
  });
});
