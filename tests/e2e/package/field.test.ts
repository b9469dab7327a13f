/** One rotation of the members of `npm run field`. */
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { it } from 'vitest';
import { testedMembers } from '../../field/members.ts';
import { root } from '../harness/child.ts';
import { runTool } from '../harness/tool.ts';
import { canBootMachines } from './machines.ts';
import { linkReleaseFiles } from './release-files.ts';

const LIMIT_MS = 1_200_000;

// Skipped without root, mmdebstrap and systemd-nspawn.
it.skipIf(!canBootMachines).for(testedMembers.map(([name]) => name))(
  'rotates the secrets of %s under traffic',
  { timeout: LIMIT_MS, concurrent: true },
  async (name, { expect, onTestFinished }) => {
    const dir = mkdtempSync(join(tmpdir(), 'rollcall-'));
    onTestFinished(() => rmSync(dir, { recursive: true }));
    await linkReleaseFiles(dir);
    const deb = join(dir, readdirSync(dir).find((file) => file.endsWith('.deb')) ?? '');
    const args = [join(root, 'tests/field/main.ts'), '--short', '--deb', deb, name];
    const { code, stdout, stderr } = await runTool(process.execPath, args, { withinMs: LIMIT_MS });
    expect(code, `${stdout.toString()}${stderr}`).toBe(0);
  },
);
