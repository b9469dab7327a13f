/** One rotation of the members of `npm run field`, and of the recipes of earlier releases. */
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { it, type TestContext } from 'vitest';
import { testedMembers } from '../../field/members.ts';
import { testedReleasedMembers } from '../../field/released/members.ts';
import { root } from '../harness/child.ts';
import { hasCommit, releases } from '../harness/previous-release.ts';
import { runTool } from '../harness/tool.ts';
import { canBootMachines } from './machines.ts';
import { linkReleaseFiles } from './release-files.ts';

const LIMIT_MS = 1_200_000;

// Skipped without root, mmdebstrap and systemd-nspawn.
it.skipIf(!canBootMachines).for(testedMembers.map(([name]) => name))(
  'rotates the secrets of %s under traffic',
  { timeout: LIMIT_MS, concurrent: true },
  runMember,
);

const hasHistory = releases.every(({ commit }) => hasCommit(commit));

// Skipped also in a clone without the Git history.
it.skipIf(!canBootMachines || !hasHistory).for(testedReleasedMembers.map(([name]) => name))(
  'follows the released recipes %s',
  { timeout: LIMIT_MS, concurrent: true },
  runMember,
);

async function runMember(name: string, { expect, onTestFinished }: TestContext): Promise<void> {
  const dir = mkdtempSync(join(tmpdir(), 'rollcall-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  await linkReleaseFiles(dir);
  const deb = join(dir, readdirSync(dir).find((file) => file.endsWith('.deb')) ?? '');
  const args = [join(root, 'tests/field/main.ts'), '--short', '--deb', deb, name];
  const { code, stdout, stderr } = await runTool(process.execPath, args, { withinMs: LIMIT_MS });
  expect(code, `${stdout.toString()}${stderr}`).toBe(0);
}
