/** Gives the test files of one run a directory for shared builds, and runners for commands. Vitest calls `setup` before the first file. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TestProject } from 'vitest/node';
import { startPool } from './warm-commands/pool.ts';

declare module 'vitest' {
  interface ProvidedContext {
    runDirectory: string;
  }
}

export async function setup(project: TestProject): Promise<() => void> {
  const directory = mkdtempSync(join(tmpdir(), 'rollcall-run-'));
  project.provide('runDirectory', directory);
  const remove = (): void => rmSync(directory, { recursive: true, force: true });
  // The other projects run too few commands to make up for the start of a runner.
  if (project.name !== 'long-e2e') return remove;
  const socket = join(directory, 'commands.sock');
  const stopPool = await startPool(socket);
  // A variable, because scripts outside Vitest use the harness too.
  process.env['WARM_COMMANDS_SOCKET'] = socket;
  return () => {
    stopPool();
    remove();
  };
}
