/** Declares members of the field suite as tests. Each test runs one rotation of its member. */
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { it, type TestContext } from 'vitest';
import { releasedMembers } from '../../field/released/members.ts';
import { root } from '../harness/child.ts';
import { hasCommit, releases } from '../harness/previous-release.ts';
import { runTool } from '../harness/tool.ts';
import { canBootMachines } from './machines.ts';
import { linkReleaseFiles } from './release-files.ts';

const MEMBER_LIMIT_MS = 1_200_000;

/** Declares a test for each of the named members. Unless `concurrent` is set, they run one after another. */
export function testMembers(names: readonly string[], { concurrent }: { readonly concurrent: boolean }): void {
  const hasHistory = releases.every(({ commit }) => hasCommit(commit));
  for (const name of names) {
    const isReleased = releasedMembers.has(name);
    const title = isReleased ? `follows the released recipes ${name}` : `rotates the secrets of ${name} under traffic`;
    const canRun = canBootMachines && (hasHistory || !isReleased);
    // Skipped without root, mmdebstrap and systemd-nspawn. A released member also needs the Git history.
    it.skipIf(!canRun)(title, { timeout: MEMBER_LIMIT_MS, concurrent }, (context) => runMember(name, context));
  }
}

/** Runs one rotation of the member with this run's Debian package. Fails with its output if it misses a requirement. */
async function runMember(name: string, { expect, onTestFinished }: TestContext): Promise<void> {
  const dir = mkdtempSync(join(tmpdir(), 'rollcall-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  await linkReleaseFiles(dir);
  const deb = join(dir, readdirSync(dir).find((file) => file.endsWith('.deb')) ?? '');
  const args = [join(root, 'tests/field/main.ts'), '--short', '--deb', deb, name];
  const { code, stdout, stderr } = await runTool(process.execPath, args, { withinMs: MEMBER_LIMIT_MS });
  expect(code, `${stdout.toString()}${stderr}`).toBe(0);
}
