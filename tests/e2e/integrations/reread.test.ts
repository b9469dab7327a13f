/** The agent probes a library early, because it never refuses a token that has been in the file for 200 ms. */
import { mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeEach, expect, it } from 'vitest';
import { Rollcall } from '../../../integrations/typescript/rollcall.ts';
import { findTool, runTool } from '../harness/tool.ts';
import { pythonProgram } from './services.ts';

const first = { version: 1, token: 'a'.repeat(22) };
const second = { version: 2, token: 'b'.repeat(22) };
let directory: string;

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'rollcall-reread-'));
  writeFileSync(join(directory, 'tokens.json'), JSON.stringify({ send: 1, accept: [first] }));
  writeFileSync(join(directory, 'next.json'), JSON.stringify({ send: 1, accept: [first, second] }));
  return () => rmSync(directory, { recursive: true });
});

it('TypeScript accepts a new token although no timer could fire', () => {
  const rollcall = new Rollcall(directory);
  expect(rollcall.check(second.token, {})).toBeUndefined();
  renameSync(join(directory, 'next.json'), join(directory, 'tokens.json'));
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 210);
  expect(rollcall.check(second.token, {})).toBe(2);
});

// Skipped without Python.
it.skipIf(findTool('python3') === undefined)('Python accepts it while another thread reads the file', async () => {
  const { command, env = {} } = pythonProgram('reread.py', directory);
  const [program = '', ...args] = command;
  const { stdout } = await runTool(program, [...args, second.token], { env, withinMs: 60_000 });
  expect(String(stdout)).toBe('2 2\n');
});
