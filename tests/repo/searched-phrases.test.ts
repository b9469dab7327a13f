/** Released manuals print commands that search Rollcall's output for a phrase. Scripts copied from them must keep working. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { root } from './source-tree.ts';
import { parseModule } from './syntax.ts';

function readWithoutComments(path: string): string {
  const text = readFileSync(join(root, path), 'utf8');
  const { comments } = parseModule(path, text);
  return comments.reduceRight((code, { start, end }) => code.slice(0, start) + code.slice(end), text);
}

it.each([
  ['waits for a backup', 'packages/hub/src/unattended/prepare-pod.ts'],
  ['up to record', 'packages/cli/src/commands/agent/agent.ts'],
  ['unexpected error', 'packages/hub/src/http/errors.ts'],
  ['a job failed', 'packages/hub/src/server/run-jobs.ts'],
])('keeps the phrase "%s", for which a manual searches', (phrase, path) => {
  expect(readWithoutComments(path)).toContain(phrase);
});
