import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { FakeAgent } from './fake-agent.ts';
import { pythonProgram } from './services.ts';

// Skipped without Python.
it.skipIf(pythonProgram('forking.py', '').missing)('a forked worker reports its callers and ends streams', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'rollcall-service-'));
  const agent = new FakeAgent(dir);
  onTestFinished(() => agent.stop().then(() => rmSync(dir, { recursive: true })));
  await agent.start();
  agent.write({ accept: [1] });
  const { command, env } = pythonProgram('forking.py', agent.directory);
  const exited = once(spawn(command[0] ?? '', command.slice(1), { env, stdio: 'ignore' }), 'exit');

  await expect.poll(() => agent.counts()['1 127.0.0.1 worker'], { timeout: 20_000 }).toBe(1);
  agent.write({ accept: [2], disabled: [1] });
  expect(await exited).toEqual([0, null]);
});
