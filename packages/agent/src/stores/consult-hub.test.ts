import { FakeClock } from '@rollcall/core/testing';
import { expect, it } from 'vitest';
import { consultHub } from './consult-hub.ts';
import type { WantedContent } from './store-content.ts';

const wanted = { stamp: 's', entries: new Map() } as Partial<WantedContent> as WantedContent;

it.each([
  ['lacks', {}, 3],
  ['has', { retired: { key: new Uint8Array(32), tokens: [] } }, 1],
])('repeats a question only if the answer was incomplete: it %s the retired versions', async (_, rest, expected) => {
  const clock = new FakeClock(0);
  let questions = 0;
  const hub = consultHub({
    clock,
    askHub(_secret, onAnswer) {
      questions += 1;
      onAnswer({ isCurrent: true, held: undefined, ...rest });
    },
  });
  for (const pauseMs of [0, 60_000, 60_000]) {
    await clock.advance(pauseMs);
    hub.about('api', wanted, { version: '1', entries: new Map() });
  }
  expect(questions).toBe(expected);
});
