import { spawn } from 'node:child_process';
import { hash } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { searchInProcess } from './search-process.ts';

const TOKEN = 'old-token-0123456789-abcdefgh';
const OTHER = 'other-token-0123456789-abcdef';

const filesIn = (dir: string): Record<string, string> => ({
  'daemon.cjs': `require('fs').readFileSync('own.env');
    const server = require('net').createServer().listen(0, '127.0.0.1', () => console.log(server.address().port));`,
  'own.env': TOKEN,
  'systemd/system/web.service': `[Service]\nExecStart=/web\r\nEnvironmentFile=${dir}/notes\r\nWorkingDirectory=${dir}/app`,
  'systemd/system/web.service.d/env.conf': `[Service]\nEnvironmentFile=\nEnvironmentFile = -${dir}/web.env`,
  'systemd/system/old.service': `[Service]\nType=forking\nExecStart=/old \\\n --token ${TOKEN}`,
  'web.env': TOKEN,
  'app/.env': TOKEN,
  'cron.d/report': `@daily root true\nT=${TOKEN}\n0 3 * * * root ${dir}/job >> ${dir}/notes`,
  job: `# see ${dir}/notes\n. ${dir}/web.env`,
  notes: TOKEN,
  'managed.env': `${TOKEN} ${OTHER}`,
  'hashed.yml': hash('sha256', TOKEN),
  'managed.yml': `${TOKEN} ${hash('sha256', TOKEN)}`,
});

it('lists the programs that use each copy, and omits the copies that the agent manages', {
  timeout: 120_000,
}, async () => {
  const dir = realpathSync(mkdtempSync(join(tmpdir(), 'rc-readers-')));
  for (const [name, content] of Object.entries(filesIn(dir))) {
    mkdirSync(dirname(join(dir, name)), { recursive: true });
    writeFileSync(join(dir, name), content);
  }
  const daemon = spawn(process.execPath, ['daemon.cjs'], { cwd: dir, env: {} });
  onTestFinished(() => {
    daemon.kill();
    rmSync(dir, { recursive: true });
  });
  const port = Number(String(await once(daemon.stdout, 'data')));
  const tokens = Object.entries({ fleet: TOKEN, other: OTHER }).map(([secret, text]) => ({
    secret,
    version: 1,
    text,
    use: 'sent' as const,
  }));
  const managed = ['managed.env', 'managed.yml'].map((name) => ({ path: join(dir, name), secret: 'fleet' }));
  const request = { tokens, paths: [dir], processes: daemon.pid ?? ('none' as const), excluded: [], managed };
  const { copies } = await searchInProcess(request, new AbortController().signal);
  const lines = copies.map(({ secret, place, hash: kindOfHash = [], readers = [] }) =>
    [secret, place, kindOfHash, readers.map(({ kind, name, source, addresses }) => [kind, addresses ?? name, source])]
      .flat(3)
      .join(' ')
      .replaceAll(`${dir}/`, ''),
  );
  expect(lines.sort()).toEqual([
    'fleet app/.env unit web.service file',
    'fleet cron.d/report cron cron.d/report:3 environment',
    'fleet hashed.yml sha256',
    'fleet notes',
    `fleet own.env process 127.0.0.1:${port} file`,
    'fleet systemd/system/old.service unwrappable old.service arguments',
    'fleet web.env unit web.service environment cron cron.d/report:3 file',
    'other managed.env',
  ]);
});
