/** The comparisons of each library depend only on the length that the caller sent, and on no accepted token. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it, vi } from 'vitest';
import { Rollcall } from '../../../integrations/typescript/rollcall.ts';
import { findTool, runTool } from '../harness/tool.ts';
import { buildGoService, type Program, pythonProgram } from './services.ts';

const accept = [
  { version: 1, token: 'a'.repeat(22) },
  { version: 2, token: 'b'.repeat(200) },
];
/** The last one ends with the libraries' padding. */
const refused = ['c', 'c'.repeat(22), 'c'.repeat(200), 'a'.repeat(21), 'a'.repeat(23), `${'a'.repeat(22)}~`];
const cases = [...accept, ...refused.map((token) => ({ version: 0, token })), { version: 0, token: 'a'.repeat(4_096) }];
const directory = mkdtempSync(join(tmpdir(), 'rollcall-compare-'));
writeFileSync(join(directory, 'tokens.json'), JSON.stringify({ send: 1, accept }));
afterAll(() => rmSync(directory, { recursive: true }));

const twoComparisonsEach = cases
  .map(({ version, token: { length } }) => `${length} ${length}\n${length} ${length}\n${version}\n`)
  .join('');

async function traceOf({ command: [program = '', ...args], env = {} }: Program, ...more: string[]): Promise<string> {
  const tokens = cases.map(({ token }) => token);
  return (await runTool(program, [...args, ...more, ...tokens], { env, withinMs: 60_000 })).stderr;
}

it('TypeScript compares the whole token with both versions', () => {
  const rollcall = new Rollcall(directory);
  using _ = vi.spyOn(performance, 'now').mockReturnValue(0);
  // The first check reads the file again.
  rollcall.check('', {});
  for (const { version, token } of cases) {
    const spy = vi.spyOn(String.prototype, 'charCodeAt');
    const found = rollcall.check(token, {}) ?? 0;
    const reads = spy.mock.calls.length;
    spy.mockRestore();
    expect([found, reads]).toEqual([version, 2 * token.length]);
  }
});

// Skipped without Python.
it.skipIf(findTool('python3') === undefined)('Python compares the whole token with both versions', async () => {
  expect(await traceOf(pythonProgram('compare.py', directory))).toBe(twoComparisonsEach);
});

// Skipped without Go.
it.skipIf(findTool('go') === undefined)(
  'Go compares the whole token with both versions',
  { timeout: 360_000 },
  async () => {
    const traced = 'func(a, b []byte) int { println(len(a), len(b)); return $&(a, b) }';
    const program = await buildGoService('compare.go', (source) =>
      source.replaceAll('subtle.ConstantTimeCompare', traced),
    );
    expect(await traceOf(program, directory)).toBe(twoComparisonsEach);
  },
);
