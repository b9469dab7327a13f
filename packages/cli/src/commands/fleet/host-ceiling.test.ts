import { expect, it } from 'vitest';
import { transcript } from '../../fixtures/transcript.fixture.ts';

const answers = { setCeilings: { host: 'a', ceilings: {} } };
const run = (words: string) => transcript(['host', 'ceiling', ...words.split(' ')], { answers });

it.each([
  ['a slots=8 gpus=0', { slots: 8, gpus: 0 }],
  ['a --clear', {}],
])('host ceiling %s', async (words, ceilings) => {
  expect((await run(words)).asked).toEqual([expect.objectContaining({ body: { ceilings } })]);
});

it.each(['a', 'a slots', 'a slots=1.5', 'a =1', 'a slots=1 slots=2', 'a slots=1 --clear'])(
  'rejects %s',
  async (words) => {
    expect(await run(words)).toMatchObject({ exit: 2, asked: [] });
  },
);
