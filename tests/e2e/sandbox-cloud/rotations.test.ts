/** Follows the README of the sandbox cloud. faults.test.ts shows that the demo's check notices a dropped stream. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { describe, expect, it, onTestFinished } from 'vitest';
import { root } from '../harness/child.ts';
import { readBlocks } from '../harness/documents.ts';
import { runTool } from '../harness/tool.ts';
import { waitUntil } from '../harness/wait-until.ts';

const [start, ...commands] = readBlocks(readFileSync(join(root, 'examples/sandbox-cloud/README.md'), 'utf8')).flatMap(
  ({ steps }) => steps.map(({ command }) => command),
);

// Runs only on Linux, as the process runtime does.
describe.runIf(process.platform === 'linux')('npm run sandbox-cloud', { timeout: 300_000 }, () => {
  it('drops no stream while token, master key and certificates change', async ({ signal }) => {
    const child = spawn(process.execPath, ['examples/sandbox-cloud/main.ts', '--once'], { cwd: root, signal });
    const [stdout, stderr, [code]] = await Promise.all([text(child.stdout), text(child.stderr), once(child, 'close')]);
    expect(code, stdout + stderr).toBe(0);
    for (const host of ['host-1', 'host-2', 'host-3']) expect(stdout).toContain(`${host}  running`);
    expect(stdout.match(/6 streams open/g)).toHaveLength(4);
    expect(stdout).toContain('No stream was dropped');
  });

  it('stays up for the commands of its README', async () => {
    // `--ignore-scripts` skips the bootstrap, which must not reinstall packages during a test.
    const demo = spawn('sh', ['-c', `exec ${start} --ignore-scripts`], { cwd: root, detached: true });
    const closed = once(demo, 'close');
    onTestFinished(async () => {
      if (demo.pid !== undefined && demo.exitCode === null) process.kill(-demo.pid, 'SIGINT');
      await closed;
    });
    let printed = '';
    for (const stream of [demo.stdout, demo.stderr]) stream.on('data', (chunk: Buffer) => (printed += chunk));
    const story = () => printed;
    await waitUntil('the demo stays up', () => printed.includes('export ROLLCALL_HUB'), { withinMs: 240_000, story });

    const script = [...(printed.match(/export .*/g) ?? []), ...commands].join('\n');
    const type = (input: string) => `export id; echo '${input}' | script -qec '$1' /dev/null #`;
    const atTerminal = script.replace(/^(sandbox run python3)/m, type('exit()')).replace(/^(.* bash) /m, type('exit'));
    const { code, stdout, stderr } = await runTool('sh', ['-ec', atTerminal], { cwd: root, withinMs: 60_000 });
    expect(code, `${stdout.toString()}${stderr}`).toBe(0);
    expect(stdout.toString()).toMatch(/>>>.*README\.md/s);
  });
});
