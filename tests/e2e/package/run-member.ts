/** Runs a member of `npm run field` as a test. */
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TestContext } from 'vitest';
import { root } from '../harness/child.ts';
import { runTool } from '../harness/tool.ts';
import { linkReleaseFiles } from './release-files.ts';

export const MEMBER_LIMIT_MS = 1_200_000;

/** Runs one rotation of the member with this run's Debian package. Fails with its output if it misses a requirement. */
export async function runMember(name: string, { expect, onTestFinished }: TestContext): Promise<void> {
  const dir = mkdtempSync(join(tmpdir(), 'rollcall-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  await linkReleaseFiles(dir);
  const deb = join(dir, readdirSync(dir).find((file) => file.endsWith('.deb')) ?? '');
  const args = [join(root, 'tests/field/main.ts'), '--short', '--deb', deb, name];
  const { code, stdout, stderr } = await runTool(process.execPath, args, { withinMs: MEMBER_LIMIT_MS });
  expect(code, `${stdout.toString()}${stderr}`).toBe(0);
}
