/** Hubs and agents in the background log to files, which `scripts/testing/watch-logs.ts` does not see by itself. */
import { channel } from 'node:diagnostics_channel';
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

/** Fails the test if such a log below `dir` has an internal error. Call this before deleting the directory. */
export function checkLogFiles(dir: string): void {
  for (const file of globSync(['**/{hub,agent}.log', '**/logs/*.log'], { cwd: dir })) {
    channel('rollcall:log').publish(readFileSync(join(dir, file), 'utf8'));
  }
}
