/** A shell with `rollcall` on its PATH, in a directory that lasts for one test. */

import { globSync, mkdtempSync, readFileSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { launcher } from './child.ts';
import { checkLogFiles } from './log-files.ts';
import { runTool } from './tool.ts';
import { waitUntil } from './wait-until.ts';

export interface Shell {
  readonly dir: string;
  /** The output of every command so far. */
  readonly printed: readonly string[];
  /** Resolves with both streams. Fails on another exit code. */
  readonly run: (script: string, exit?: number) => Promise<string>;
  /** Stops the daemon of a pid file. The end of the test does so for every `*.pid` one directory down. */
  readonly stop: (pidFile: string) => Promise<void>;
}

export function openShell(variables: Readonly<Record<string, string>> = {}): Shell {
  const dir = realpathSync(mkdtempSync(join(tmpdir(), 'rollcall-')));
  writeFileSync(join(dir, 'rollcall'), launcher, { mode: 0o755 });
  const env = {
    PATH: `${dir}:${process.env['PATH']}`,
    HOME: dir,
    ROLLCALL_SCAN_PROCESSES: String(process.pid),
    ROLLCALL_DIR: join(dir, 'hub'),
    ROLLCALL_HEARTBEAT: '300ms',
    ROLLCALL_METRICS: '127.0.0.1:0',
    ...variables,
  };
  const printed: string[] = [];
  const stop = async (pidFile: string): Promise<void> => {
    const pid = Number(readFileSync(join(dir, pidFile), 'utf8'));
    if (commandOf(pid).includes(dir)) process.kill(pid);
    await waitUntil(`${pidFile} has stopped`, () => !commandOf(pid).includes(dir));
  };
  onTestFinished(async () => {
    await Promise.all(globSync('*/*.pid', { cwd: dir }).map(stop));
    checkLogFiles(dir);
    rmSync(dir, { recursive: true });
  }, 60_000);
  const run = async (script: string, exit = 0): Promise<string> => {
    const ran = await runTool('sh', ['-ec', `exec 2>&1; ${script}`], { cwd: dir, env, withinMs: 120_000 });
    const output = ran.stdout.toString();
    printed.push(output);
    expect(ran.code, `${script} exited with ${ran.code}\n${output}`).toBe(exit);
    return output;
  };
  return { dir, printed, run, stop };
}

function commandOf(pid: number): string {
  try {
    return readFileSync(`/proc/${pid}/cmdline`, 'utf8');
  } catch {
    return '';
  }
}
