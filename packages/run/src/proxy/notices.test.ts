import { expect, it } from 'vitest';
import { Notices } from './notices.ts';

it('names the first misplaced token until it has been absent for a minute', () => {
  const notices = new Notices();
  const noted = (place: string, nowMs: number): string | undefined => {
    notices.recordMisplaced(place, nowMs);
    return notices.misplaced?.place;
  };
  expect([noted('a', 1), noted('b', 50_000), noted('b', 70_000)]).toEqual(['a', 'a', 'b']);
});
