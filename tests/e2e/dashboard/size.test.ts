import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { expect, it } from 'vitest';
import { root } from '../harness/child.ts';

const files = readdirSync(join(root, 'packages/dashboard/dist'), { recursive: true, withFileTypes: true })
  .filter((entry) => entry.isFile())
  .map(({ parentPath, name }) => readFileSync(join(parentPath, name)));

it('the dashboard has at most 100 KiB compressed, even with its charts', () => {
  expect(files.length).toBeGreaterThan(3);
  expect(files.reduce((bytes, file) => bytes + gzipSync(file).length, 0)).toBeLessThanOrEqual(100 * 1_024);
});

it('the dashboard contains the texts of blockers, but no schemas of the protocol', () => {
  expect(files.some((file) => file.includes('The host has not joined yet.'))).toBe(true);
  expect(files.some((file) => file.includes('shown-once'))).toBe(false);
});
