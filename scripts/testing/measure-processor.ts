/** Vitest runs this before each file. It measures processor time, which unlike the duration hardly depends on other load. */
import { existsSync, readFileSync } from 'node:fs';
import { afterAll, TestRunner } from 'vitest';

declare module 'vitest' {
  interface TaskMeta {
    processorMs?: number;
  }
}

const TICK_MS = 10;

/** The time of this process, and on Linux that of its children that have ended. */
function usedMs(): number {
  const { user, system } = process.cpuUsage();
  const stat = existsSync('/proc/self/stat') ? readFileSync('/proc/self/stat', 'utf8') : '';
  const [childUser = 0, childSystem = 0] = (stat.split(') ').at(-1) ?? '').split(' ').slice(13, 15).map(Number);
  return (user + system) / 1000 + (childUser + childSystem) * TICK_MS;
}

const beforeMs = usedMs();
const { file } = TestRunner.getCurrentSuite();
afterAll(() => {
  file.meta.processorMs = usedMs() - beforeMs;
});
