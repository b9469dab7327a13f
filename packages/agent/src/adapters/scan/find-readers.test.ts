import { spawn } from 'node:child_process';
import { hash } from 'node:crypto';
import { once } from 'node:events';
import { chmodSync, mkdirSync, mkdtempSync, realpathSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { createFindings } from '../../scan/findings.ts';
import type { SearchRequest, TokenCopy } from '../../scan/search.ts';
import { readProcess } from '../system/read-proc.ts';
import { findReadersAmong, withReaders } from './find-readers.ts';
import { searchHost } from './search-host.ts';
import type { System } from './system.ts';

const TOKEN = 'old-token-0123456789-abcdefgh';
const dir = realpathSync(mkdtempSync(join(tmpdir(), 'rc-nearby-')));
const files: Record<string, string> = {
  'systemd/system/web.service': `[Service]\nExecStart=/web --conf ${dir}/conf/web.conf\nLoadCredential=token:${dir}/store/token`,
  'conf/web.conf': `include enabled/*.conf;\n# include ${dir}/etc/unused`,
  'etc/site': `${TOKEN}\npsk_file = ${dir}/etc/psk`,
  'etc/psk': TOKEN,
  'etc/unused': TOKEN,
  'store/token': TOKEN,
  'home/one/node.env': TOKEN,
  'home/users': hash('sha256', TOKEN),
  'home/node.env.bak': TOKEN,
  'home/app.log': TOKEN,
  'home/state.bin': `\0${TOKEN}\0`,
  'home/a/b/c/deep.env': TOKEN,
  'home/data/PG_VERSION': '15',
  'home/data/base/rows': TOKEN,
  'www/html/config.php': `<?php $token = '${TOKEN}';`,
  'elsewhere/app.env': TOKEN,
  'account/.config/app/settings.json': TOKEN,
  'base/conf/users.xml': TOKEN,
  'tools/app.env': TOKEN,
  'sam/.config/systemd/user/sync.service':
    '[Service]\nExecStart=/sync\nEnvironmentFile=%h/sync.env\nEnvironmentFile=%h/private.env',
  'sam/.config/sync/config.xml': TOKEN,
  'sam/.config/other/config.xml': TOKEN,
  'sam/sync.env': TOKEN,
  'sam/private.env': TOKEN,
};
const start = () => spawn('sh', ['-c', 'echo; read line'], { cwd: join(dir, 'home'), env: {} });
let daemon: ReturnType<typeof start>;

beforeAll(async () => {
  for (const [name, content] of Object.entries(files)) {
    mkdirSync(dirname(join(dir, name)), { recursive: true });
    writeFileSync(join(dir, name), content);
  }
  mkdirSync(join(dir, 'conf/enabled'));
  symlinkSync(join(dir, 'etc/site'), join(dir, 'conf/enabled/site.conf'));
  daemon = start();
  await once(daemon.stdout, 'data');
});

afterAll(() => {
  daemon.kill();
  rmSync(dir, { recursive: true });
});

/** A test has no systemd, so its process only claims the unit. */
const system: System = {
  hasSystemd: () => true,
  readProcess: (pid) => ({ ...readProcess(pid), parent: 1, unit: 'web.service' }),
  readVariables: () => [],
  findAccount: () => undefined,
  listPackages: () => [],
  unitDirectories: [join(dir, 'systemd/system')],
  webRoots: [join(dir, 'www')],
};

function search(changes: Partial<SearchRequest>, later = system, during = system): string[] {
  const tokens = [{ secret: 'api', version: 1, text: TOKEN, use: 'sent' as const }];
  const request = { tokens, paths: [`${dir}/etc`], isDefault: true, processes: daemon.pid, excluded: [], ...changes };
  const copies: TokenCopy[] = [];
  const findings = createFindings(tokens, (copy) => copies.push(copy), request.managed);
  searchHost(request, { maxMs: 60_000, system: during }, () => undefined, findings);
  const toLine = ({ place, readers = [] }: TokenCopy): string =>
    [place, ...readers.flatMap(({ file = [], clue = 'named', isUnconnected }) => [file, clue, isUnconnected])]
      .flat()
      .join(' ')
      .replaceAll(`${dir}/`, '');
  return withReaders(copies, findings, request, later).map(toLine).sort();
}

it('searches where a running unit lives, and names it as the reader of what it may have read', () => {
  expect(search({})).toEqual([
    'etc/psk configuration true',
    'etc/site configuration true',
    'etc/unused',
    'home/node.env.bak',
    'home/one/node.env directory true',
    'home/users directory true',
    'store/token named true',
    'www/html/config.php',
  ]);
});

it('knows the unit of a process that has ended during the search', () => {
  const later: System = { ...system, readProcess: (pid) => ({ pid, parent: 0, name: '', args: [], unit: undefined }) };
  expect(search({}, later)).toContain('store/token named true');
});

it('never widens `scan_paths` or `scan_processes`', () => {
  const placesOf = (lines: readonly string[]): string[] => lines.map((line) => line.split(' ')[0] ?? '');
  expect(placesOf(search({ isDefault: false }))).toEqual(['etc/psk', 'etc/site', 'etc/unused']);
  expect(search({ processes: 'none' })).toEqual(['etc/psk', 'etc/site', 'etc/unused', 'www/html/config.php']);
});

describe('the guesses for a running unit', () => {
  const guessing: System = {
    ...system,
    readVariables: () => [`APP_BASE=${dir}/base`, `PATH=${dir}/tools`],
    findAccount: () => ({ name: 'app', uid: 999, gid: 999, home: `${dir}/account` }),
  };
  const added = (changes: Partial<SearchRequest>): string[] =>
    search(changes, guessing, guessing).filter((line) => /^(?:account|base|tools)/.test(line));

  it('are the home of its user and the directories in its variables', () => {
    expect(added({})).toEqual(['account/.config/app/settings.json', 'base/conf/users.xml directory true']);
  });

  it('never widen `scan_paths` or `scan_processes`, and leave out what is excluded', () => {
    expect([added({ isDefault: false }), added({ processes: 'none' })]).toEqual([[], []]);
    expect(added({ excluded: [`${dir}/base/`] })).toEqual(['account/.config/app/settings.json']);
  });
});

it('names a user unit as the reader of its own directory, and of no file that its user may not read', () => {
  const ofUser: System = {
    ...system,
    readProcess: (pid) => ({ ...readProcess(pid), parent: 1, uid: 64_123, unit: 'user:sam:sync.service' }),
    findAccount: () => ({ name: 'sam', uid: 64_123, gid: 64_123, home: `${dir}/sam` }),
  };
  const found = (): string[] => search({ paths: [`${dir}/sam`], isDefault: false }, ofUser, ofUser);
  chmodSync(dir, 0o755);
  expect(found()).toContain('sam/private.env named true');
  chmodSync(join(dir, 'sam/private.env'), 0o600);
  expect(found()).toEqual([
    'sam/.config/other/config.xml',
    'sam/.config/sync/config.xml directory true',
    'sam/private.env',
    'sam/sync.env named true',
  ]);
});

it('reports the reader of a managed file or hash until its unit is connected', () => {
  const paths = [`${dir}/etc/site`, `${dir}/home/users`];
  const managed = paths.map((path) => ({ path, secret: 'api' }));
  const ofFiles = (lines: readonly string[]): string[] => lines.filter((line) => /site|users/.test(line));
  expect(ofFiles(search({ managed }))).toEqual([
    'web.service etc/site configuration true',
    'web.service home/users directory true',
  ]);
  expect(ofFiles(search({ managed, units: [{ unit: 'web.service', files: paths }] }))).toEqual([]);
});

it('gives `service connect` the same readers, by real path', () => {
  const paths = ['conf/enabled/site.conf', 'home/one/node.env', 'etc/unused'].map((name) => join(dir, name));
  expect([...findReadersAmong(paths, [daemon.pid ?? 0], system)]).toEqual([
    [`${dir}/etc/site`, ['web.service']],
    [`${dir}/home/one/node.env`, ['web.service']],
    [`${dir}/etc/unused`, []],
  ]);
});
