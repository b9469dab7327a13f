import { expect, it } from 'vitest';
import { expandForce } from './connect-force.ts';

it('overrides the four released refusals with --force, but not the loss of a key', () => {
  expect(expandForce({ force: true, yes: true })).toEqual({
    yes: true,
    allowTrackedFile: true,
    replaceReload: true,
    dropTokenCheck: true,
    discardContainerData: true,
  });
  expect(expandForce({ allowTrackedFile: true })).toEqual({ allowTrackedFile: true });
});
