import { PassThrough } from 'node:stream';
import { expect, it } from 'vitest';
import { BODY_BYTES, BodyReader } from './read-body.ts';

it('has room for 32 large bodies until their requests end, and always for a small one', async () => {
  const reader = new BodyReader();
  const ends: (() => void)[] = [];
  const read = (bytes: number) =>
    new Promise((resolve) => {
      ends.push(
        reader.read(new PassThrough().end(Buffer.alloc(bytes)), (body, isFull) =>
          resolve(isFull ? 'full' : body?.length),
        ),
      );
    });
  for (let count = 0; count < 32; count += 1) expect(await read(BODY_BYTES)).toBe(BODY_BYTES);
  expect([await read(100_000), await read(100)]).toEqual(['full', 100]);
  ends[0]?.();
  expect(await read(100_000)).toBe(100_000);
});
