/** A temporary directory and the processes of one benchmark, which end with it. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

export interface Workspace {
  readonly dir: string;
  /** Writes text or JSON, and returns the path. */
  readonly write: (name: string, content: string | object) => string;
  readonly start: (command: readonly string[], env?: Readonly<Record<string, string>>) => ChildProcess;
  /** Steps run in reverse order. */
  readonly atEnd: (step: () => unknown) => void;
}

export async function inWorkspace<T>(use: (workspace: Workspace) => Promise<T>): Promise<T> {
  const dir = mkdtempSync(join(tmpdir(), 'rollcall-bench-'));
  const steps: (() => unknown)[] = [() => rmSync(dir, { recursive: true, force: true })];
  try {
    return await use({
      dir,
      write: (name, content) => {
        writeFileSync(join(dir, name), typeof content === 'string' ? content : JSON.stringify(content), {
          mode: 0o600,
        });
        return join(dir, name);
      },
      start: ([program = '', ...args], env = {}) => {
        const child = spawn(program, args, {
          env: { PATH: process.env['PATH'], HOME: dir, ROLLCALL_SCAN_PROCESSES: String(process.pid), ...env },
          stdio: 'ignore',
        });
        steps.push(() => child.kill('SIGKILL') && once(child, 'exit'));
        return child;
      },
      atEnd: (step) => void steps.push(step),
    });
  } finally {
    for (const step of steps.toReversed()) await step();
  }
}
