import { expect, it } from 'vitest';
import { mayRead } from './file-access.ts';

const sam = { uid: 1_000, isInGroup: (gid: number) => gid === 50 };
const ofRoot = (mode: number, gid = 0) => ({ uid: 0, gid, mode });

it('lets a user read a file as its owner, through a group, or like anyone', () => {
  const files = [{ ...ofRoot(0o600), uid: 1_000 }, ofRoot(0o640, 50), ofRoot(0o644)];
  expect(files.map((file) => mayRead(sam, file, [ofRoot(0o711)]))).toEqual([true, true, true]);
});

it("refuses a private file, another group's file, and a file in a closed folder", () => {
  const files = [ofRoot(0o600), ofRoot(0o640), ofRoot(0o604, 50)];
  expect(files.map((file) => mayRead(sam, file, []))).toEqual([false, false, false]);
  expect(mayRead(sam, ofRoot(0o644), [ofRoot(0o755), ofRoot(0o700)])).toBe(false);
});
