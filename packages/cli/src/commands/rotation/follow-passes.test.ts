import type { RotationStatus } from '@rollcall/protocol';
import { expect, it } from 'vitest';
import { done } from '../../fixtures/answers.fixture.ts';
import { followPasses } from './watch-rotation.ts';

it.each([
  ['planned', 'done', 'r-back'],
  ['planned', 'disable', 'r'],
  ['leak', 'done', 'r'],
] as const)('a watch of a %s rotation until %s ends with %s, by name and by id', async (reason, until, expected) => {
  for (const chosen of ['db', 'r']) {
    let hasTurned = false;
    const show = async (id: string): Promise<RotationStatus> =>
      hasTurned && id !== 'r'
        ? { ...done, rotation: { ...done.rotation, id: 'r-back' }, leg: { number: 2, login: 'app', other: 'r' } }
        : {
            ...done,
            rotation: { ...done.rotation, id: 'r', reason },
            leg: { number: 1, login: 'app', ...(hasTurned && { other: 'r-back' }) },
          };
    const read = followPasses(show, chosen, until);
    await read();
    hasTurned = true;
    expect([(await read()).rotation.id, (await read()).rotation.id]).toEqual([expected, expected]);
  }
});
