/** Like `docs.test.ts`, for the guides that take the longest. */
import { join } from 'node:path';
import { test } from 'vitest';
import { root } from './harness/child.ts';
import { follow, isWriting, slowGuides } from './harness/follow-page.ts';

test.each(slowGuides)('%s does what it says', { timeout: 300_000 }, async (path) => {
  await follow(join(root, path), isWriting);
});
