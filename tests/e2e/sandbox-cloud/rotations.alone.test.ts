/**
 * Follows the README of the sandbox cloud. faults.test.ts shows that the demo's check notices a dropped stream.
 * The demo's ten processes and their traffic need a whole core. With less, every step takes several times as long.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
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
  it('drops no stream while token, master key and certificates change, then runs the commands of its README', async () => {
    // `--ignore-scripts` skips the bootstrap, which must not reinstall packages during a test.
    const demo = spawn('sh', ['-c', `exec ${start} --ignore-scripts`], { cwd: root, detached: true });
    const closed = once(demo, 'close');
    onTestFinished(async () => {
      if (demo.pid !== undefined && demo.exitCode === null) process.kill(-demo.pid, 'SIGINT');
      await closed;
    });
    let printed = '';
    let withTimes = '';
    const beganMs = performance.now();
    const keep = (chunk: Buffer) => {
      printed += chunk;
      withTimes += `[${Math.round((performance.now() - beganMs) / 1_000)} s] ${chunk}`;
    };
    for (const stream of [demo.stdout, demo.stderr]) stream.on('data', keep);
    const story = () => withTimes;
    const isOver = () => printed.includes('export ROLLCALL_HUB') || demo.exitCode !== null;
    await waitUntil('the rotations are over', isOver, { withinMs: 240_000, story });
    expect(demo.exitCode, withTimes).toBeNull();
    for (const host of ['host-1', 'host-2', 'host-3']) expect(printed).toContain(`${host}  running`);
    expect(printed.match(/6 streams open/g)).toHaveLength(5);
    expect(printed.match(/signs in directly/g)).toHaveLength(3);
    expect(printed).toContain('No stream was dropped');

    const script = [...(printed.match(/export .*/g) ?? []), ...commands].join('\n');
    const type = (input: string) => `export id; echo '${input}' | script -qec '$1' /dev/null #`;
    const atTerminal = script.replace(/^(sandbox run python3)/m, type('exit()')).replace(/^(.* bash) /m, type('exit'));
    const { code, stdout, stderr } = await runTool('sh', ['-ec', atTerminal], { cwd: root, withinMs: 60_000 });
    expect(code, `${stdout.toString()}${stderr}`).toBe(0);
    expect(stdout.toString()).toMatch(/>>>.*README\.md/s);
  });
});
