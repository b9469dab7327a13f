import { expect, it } from 'vitest';
import { transcript } from '../../fixtures/transcript.fixture.ts';

it.each([true, false])(
  'pool expire says whether rotations stopped waiting for hosts lost in a restore: %s',
  async (endedWait) => {
    const answers = { expirePool: { expired: [], endedWait } };
    const { exit, stdout } = await transcript(['pool', 'expire', 'web', '--yes'], { answers });
    expect([exit, stdout.includes('no longer wait')]).toEqual([0, endedWait]);
  },
);
