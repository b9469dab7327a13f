import { type ChildProcess, execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import {
  chmodSync,
  mkdirSync,
  mkdtempSync,
  renameSync,
  rmSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { limits } from '@rollcall/core/limits';
import { readPieces } from '@rollcall/protocol/adapters/search-files';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import type { SearchResult, TokenCopy } from '../../scan/search.ts';
import { searchHost } from './search-host.ts';
import { searchInProcess } from './search-process.ts';

const OLD = 'old-token-0123456789-abcdefgh';
const NEW = 'new-token-0123456789-abcdefgh';
const tokens = [
  { secret: 'fleet', version: 1, text: OLD, use: 'outgoing' as const },
  { secret: 'fleet', version: 2, text: NEW, use: 'sent' as const },
];
const processes = process.pid;

let dir: string;
let children: ChildProcess[];
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'rc-host-'));
  children = [];
});
afterEach(async () => {
  // Wait, or the next search finds the token in a process that is still exiting.
  for (const child of children) if (child.kill('SIGKILL')) await once(child, 'exit');
  rmSync(dir, { recursive: true, force: true });
});

function write(name: string, content: string): string {
  const path = join(dir, name);
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, content);
  return path;
}

function search(paths: readonly string[] = [dir], excluded: readonly string[] = []): SearchResult {
  const copies: TokenCopy[] = [];
  return {
    ...searchHost({ tokens, processes, paths, excluded }, { maxMs: 60_000 }, (copy) => copies.push(copy)),
    copies,
  };
}
const placesOf = ({ copies }: SearchResult) =>
  copies.map(({ version, place }) => `${version} ${place.replace(dir, '')}`).sort();

/** Runs until the test ends, and listens on a port that it prints. */
async function startListener(environment: Readonly<Record<string, string>>, ...args: readonly string[]) {
  const program = "const s = require('net').createServer().listen(0, '127.0.0.1', () => console.log(s.address().port))";
  const child = spawn(process.execPath, ['-e', program, '--', ...args], {
    env: environment,
    stdio: ['ignore', 'pipe', 'ignore'],
  });
  children.push(child);
  const port = await new Promise<number>((resolve) => child.stdout.once('data', (text) => resolve(Number(text))));
  return { pid: child.pid, port };
}

describe('copies of a token', () => {
  it('are found in a unit, a crontab and an env file, each with its version', () => {
    write('systemd/system/report.service', `[Service]\nEnvironment="NODE_TOKEN=${OLD}"\nExecStart=/usr/bin/report\n`);
    write('cron/crontabs/root', `0 3 1 */3 * curl -H 'X-Node-Token: ${OLD}' http://10.0.0.1/nodes\n`);
    write('app/node.env', `NODE_TOKEN=${NEW}\n`);
    write('app/other.env', 'NODE_TOKEN=another-token-0123456789\n');
    const result = search();
    expect(placesOf(result)).toEqual(['1 /cron/crontabs/root', '1 /systemd/system/report.service', '2 /app/node.env']);
    expect(result).toMatchObject({ more: 0, isComplete: true });
    expect(JSON.stringify(result)).not.toMatch(/token-0123|curl|Environment/);
  });

  it('are found in the environment and the arguments of a process, with its ports', async () => {
    const one = await startListener({ NODE_TOKEN: OLD });
    const two = await startListener({}, `--token=${OLD}`);
    const other = await startListener({ NODE_TOKEN: `${OLD}x` });
    const { copies } = search([]);
    const copyIn = ({ pid, port }: typeof one) => ({
      secret: 'fleet',
      version: 1,
      place: expect.any(String),
      pid,
      ports: [port],
    });
    expect(copies).toContainEqual(copyIn(one));
    expect(copies).toContainEqual(copyIn(two));
    expect(copies.map(({ pid }) => pid)).not.toContain(other.pid);
  });

  it('are ignored in the agent’s own files, even through a symlink', () => {
    write('state/state-a', OLD);
    write('etc/.token.rollcall-00/send', OLD);
    symlinkSync(join(dir, 'etc/.token.rollcall-00/send'), join(dir, 'link'));
    expect(placesOf(search())).toEqual(['1 /etc/.token.rollcall-00/send', '1 /state/state-a']);
    expect(placesOf(search([dir], [`${dir}/state/`, `${dir}/etc/.token.rollcall-`]))).toEqual([]);
  });

  it('are found through a symlink and reported at the real path', () => {
    const outside = write('opt/app.env', OLD);
    mkdirSync(join(dir, 'etc'));
    symlinkSync(outside, join(dir, 'etc/app.env'));
    symlinkSync(outside, join(dir, 'etc/again.env'));
    expect(placesOf(search([join(dir, 'etc')]))).toEqual(['1 /opt/app.env']);
  });

  it('are found in files, directories and link targets whose names are not UTF-8', () => {
    const latin1 = (name: string) => Buffer.from(join(dir, name), 'latin1');
    mkdirSync(latin1('etc/café'), { recursive: true });
    mkdirSync(latin1('données'));
    for (const name of ['etc/café/job', 'etc/été', 'données/job']) writeFileSync(latin1(name), OLD);
    writeFileSync(latin1('etc/né'), 'no token');
    write('etc/über', OLD);
    symlinkSync(latin1('données/job'), latin1('etc/lié'));
    symlinkSync(latin1('données'), join(dir, 'root'));
    const linked = '1 /donn\ufffdes/job';
    expect(placesOf(search([join(dir, 'etc')]))).toEqual([
      linked,
      '1 /etc/caf\ufffd/job',
      '1 /etc/über',
      '1 /etc/\ufffdt\ufffd',
    ]);
    expect(placesOf(search([join(dir, 'root')]))).toEqual([linked]);
  });

  it('are reported with any token in their path redacted', () => {
    write(`by-token/${OLD}/${NEW}`, OLD);
    expect(placesOf(search())).toEqual(['1 /by-token/[redacted]/[redacted]']);
  });
});

describe('a search', () => {
  it('survives symlink loops, FIFOs and dangling links, and counts oversized files as unread', () => {
    mkdirSync(join(dir, 'a/b'), { recursive: true });
    symlinkSync(dir, join(dir, 'a/b/loop'));
    symlinkSync('self', join(dir, 'self'));
    symlinkSync('/nowhere', join(dir, 'dead'));
    execFileSync('mkfifo', [join(dir, 'pipe')]);
    const before = search();
    const large = write('large', OLD);
    expect(placesOf(search())).toEqual(['1 /large']);
    truncateSync(large, 2 ** 31);
    const after = search();
    expect(placesOf(after)).toEqual([]);
    expect(after.unread).toBe(before.unread + 1);
    expect(after.skipped[0]).toEqual({ place: large, reason: 'too_large' });
  });

  it('lists a link whose target it cannot examine, but not a dangling link', () => {
    symlinkSync('nowhere', join(dir, 'dead'));
    // Unlike missing permissions, an overlong name also stops root.
    symlinkSync('x'.repeat(300), join(dir, 'link'));
    const skipped = search().skipped.filter(({ place }) => place.startsWith(dir));
    expect(skipped).toEqual([{ place: join(dir, 'link'), reason: 'too_large' }]);
  });

  it('skips links into /proc, /sys and /dev, and lists any other link by its own path', () => {
    const targets = ['/proc/1/mem', '/proc/self/mem', '/proc/1/root/etc/passwd', '/sys/bus/cpu/uevent', '/dev/core'];
    const before = search().unread;
    for (const [n, target] of targets.entries()) {
      symlinkSync(target, join(dir, `direct-${n}`));
      symlinkSync(`direct-${n}`, join(dir, `indirect-${n}`));
    }
    symlinkSync('/', join(dir, 'top'));
    symlinkSync('top/etc/../proc/self/mem', join(dir, 'roundabout'));
    expect(search().unread).toBe(before);
    truncateSync(write('opt/large', ''), 2 ** 31);
    mkdirSync(join(dir, 'home'));
    symlinkSync('../opt/large', join(dir, 'home/link'));
    expect(search([join(dir, 'home')]).skipped[0]).toEqual({ place: join(dir, 'home/link'), reason: 'too_large' });
  });

  it('follows a link into /dev/shm, which holds ordinary files', ({ onTestFinished }) => {
    const shared = mkdtempSync('/dev/shm/rc-host-');
    onTestFinished(() => rmSync(shared, { recursive: true }));
    writeFileSync(join(shared, 'env'), OLD);
    symlinkSync(join(shared, 'env'), join(dir, 'link'));
    expect(placesOf(search())).toEqual([`1 ${shared}/env`]);
  });

  it('lists paths that are too long to open, and does not let them block a rotation', () => {
    const name = 'x'.repeat(250);
    const script = `for n in $(seq 20); do mkdir ${name}; touch ${name}-f; ln -s ${name}-f link; cd -P ${name}; done`;
    write('cron', OLD);
    try {
      execFileSync('bash', ['-ec', script], { cwd: dir });
      const result = search();
      expect(placesOf(result)).toEqual(['1 /cron']);
      const reasons = result.skipped.filter(({ place }) => place.startsWith(dir)).map(({ reason }) => reason);
      expect(reasons).toEqual(['too_large', 'too_large', 'too_large']);
    } finally {
      execFileSync('rm', ['-rf', join(dir, name)]);
    }
  });

  it('ignores a file that its owner replaces after it was listed, but not a search path that is no file', () => {
    const read = (name: string) => readPieces(join(dir, name), { maxBytes: 100 }, () => false);
    symlinkSync(write('file', 'x'), join(dir, 'link'));
    execFileSync('mkfifo', [join(dir, 'pipe')]);
    mkdirSync(join(dir, 'directory'));
    expect(['file', 'link', 'pipe', 'directory'].map(read)).toEqual(['read', 'gone', 'gone', 'gone']);
    expect(search([join(dir, 'pipe')]).skipped[0]).toEqual({ place: join(dir, 'pipe'), reason: 'unreadable' });
  });

  it('survives directories that disappear and reappear', async () => {
    for (let n = 0; n < 200; n += 1) write(`moving/${n}/file`, 'x');
    write('staying/file', OLD);
    const running = searchInProcess(
      { processes, tokens, paths: Array(50).fill(dir), excluded: [] },
      new AbortController().signal,
    );
    for (let n = 0; n < 200; n += 1) {
      renameSync(join(dir, 'moving'), join(dir, 'moved'));
      await new Promise((resolve) => setTimeout(resolve, 1));
      renameSync(join(dir, 'moved'), join(dir, 'moving'));
    }
    rmSync(join(dir, 'moving'), { recursive: true });
    const result = await running;
    expect(placesOf(result)).toContain('1 /staying/file');
    expect(result.isComplete).toBe(true);
  });

  it('stops at its time limit', () => {
    write('file', OLD);
    const result = searchHost(
      { tokens, processes, paths: Array(10_000).fill(dir), excluded: [] },
      { maxMs: 50 },
      () => undefined,
    );
    expect(result.isComplete).toBe(false);
  });

  it('changes no files', () => {
    const path = write('locked', OLD);
    chmodSync(path, 0o400);
    const listing = () => execFileSync('ls', ['-lR', '--time-style=full-iso', dir]).toString();
    const before = listing();
    expect(placesOf(search())).toEqual(['1 /locked']);
    expect(listing()).toBe(before);
  });
});

describe('the coverage of a search', () => {
  it('names its paths and tokens, and counts what it read', async () => {
    await startListener({});
    for (const name of ['a', 'b/c']) write(name, 'x');
    const { covered, gaps } = search();
    expect({ covered, gaps }).toMatchObject({ covered: { paths: [dir], secrets: ['fleet'], files: 2 }, gaps: [] });
    expect(covered?.processes).toBeGreaterThan(0);
  });

  it.each([
    ['*/bin', ['/.c/bin/job', '/a/bin/job', '/b/bin/job']],
    ['{a,.c}/b?n/', ['/.c/bin/job', '/a/bin/job']],
    ['a/*.env', ['/a/.env']],
    ['b/**/job', ['/b/bin/job']],
    ['[a]', ['/[a]/job']],
    ['a/node_modules', ['/a/node_modules/job']],
  ])('includes %s', (pattern, places) => {
    for (const name of ['a/bin/job', 'b/bin/job', '.c/bin/job', 'a/.env', '[a]/job', 'a/node_modules/job'])
      write(name, OLD);
    const result = search([`${dir}/${pattern}`]);
    expect([placesOf(result), result.gaps]).toEqual([places.map((place) => `1 ${place}`), []]);
  });

  it.each([
    ['typo', 'path_missing'],
    ['*/typo', 'path_missing'],
    ['dangling', 'path_missing'],
    ['state/file/below', 'path_missing'],
    ['state', 'nothing_searched'],
  ])('has a gap for %s, unless the path is a default', (name, code) => {
    write('state/file', OLD);
    symlinkSync('nowhere', join(dir, 'dangling'));
    const request = { tokens, paths: [write('job', 'x'), join(dir, name)], excluded: [`${dir}/state/`] };
    const gapsOf = (isDefault: boolean) =>
      searchHost({ ...request, processes, isDefault }, { maxMs: 60_000 }, () => undefined).gaps;
    expect([gapsOf(false), gapsOf(true)]).toEqual([[{ code, place: join(dir, name) }], []]);
  });

  it('has a gap without any path, and counts the gaps that it cannot list', () => {
    expect(search([]).gaps).toEqual([{ code: 'nothing_searched' }]);
    const { gaps } = search(Array.from({ length: 10 }, (_, n) => join(dir, `${n}`)));
    expect(gaps?.slice(limits.gapsPerSource - 1)).toEqual([{ code: 'more_gaps', count: 3 }]);
  });

  it('includes each linked directory once, but no parent of a link', () => {
    for (const name of ['data/app/env', 'data/shared/env', 'beside']) write(name, OLD);
    mkdirSync(join(dir, 'opt'));
    const links = {
      'opt/app': 'data/app',
      'opt/again': 'data/app',
      'opt/up': '.',
      'data/app/s': 'data/shared',
      'data/shared/a': 'data/app',
    };
    for (const [link, target] of Object.entries(links)) symlinkSync(join(dir, target), join(dir, link));
    const result = search([join(dir, 'opt')]);
    expect([placesOf(result), result.covered?.files]).toEqual([['1 /data/app/env', '1 /data/shared/env'], 2]);
  });

  it('has a gap if the search ends in a linked directory', () => {
    for (const name of ['data/a', 'data/b']) write(name, OLD);
    mkdirSync(join(dir, 'opt'));
    symlinkSync('../data', join(dir, 'opt/app'));
    let isFound = false;
    const options = { maxMs: 60_000, isAbandoned: () => isFound };
    const result = searchHost({ tokens, processes, paths: [join(dir, 'opt')], excluded: [] }, options, () => {
      isFound = true;
      // The search checks whether it must stop only after 20 ms of work.
      execFileSync('sleep', ['0.03']);
    });
    expect(result).toMatchObject({ isComplete: true, gaps: [{ code: 'link_unfinished', place: join(dir, 'data') }] });
  });
});

const NAMESPACES = ['--map-root-user', '--mount', '--pid', '--fork', '--mount-proc'];

// Skipped where the kernel or a container forbids user namespaces.
describe.skipIf(spawnSync('unshare', [...NAMESPACES, 'true']).status !== 0)('a search with its own mounts', () => {
  const hidepid = 'mount -t proc -o hidepid=2 proc /proc';
  const withoutPtrace = 'setpriv --bounding-set=-sys_ptrace';

  it.each([
    [`${hidepid}; ${withoutPtrace}`, ['processes_hidden']],
    [`${hidepid};`, []],
    [withoutPtrace, []],
    ['mount --bind systemd/inaccessible/dir home;', ['path_hidden']],
    ['mount -t proc proc home;', []],
  ])('after `%s` has the gaps %j', (setup, codes) => {
    for (const name of ['home', 'systemd/inaccessible/dir']) mkdirSync(join(dir, name), { recursive: true });
    const main = [process.execPath, '--conditions=rollcall-source', join(import.meta.dirname, 'search-main.ts')];
    const input = JSON.stringify({ tokens, paths: [dir], excluded: [] });
    const output = execFileSync('unshare', [...NAMESPACES, 'sh', '-ec', `${setup} "$@"`, 'sh', ...main], {
      cwd: dir,
      input,
    });
    expect(JSON.parse(output.toString())).toMatchObject({
      gaps: codes.map((code) => ({ code })),
      covered: { files: 0 },
    });
  });
});

describe('a search in its own process', () => {
  it('finds the same copies', async () => {
    write('file', OLD);
    const result = await searchInProcess(
      { processes, tokens, paths: [dir], excluded: [] },
      new AbortController().signal,
    );
    expect(placesOf(result)).toEqual(['1 /file']);
    expect(result.isComplete).toBe(true);
  });

  it('fails if it crashes, so that a rotation does not assume there are no copies', async () => {
    const broken = [{ ...tokens[0], text: null }] as unknown as typeof tokens;
    const running = searchInProcess(
      { processes, tokens: broken, paths: [dir], excluded: [] },
      new AbortController().signal,
    );
    await expect(running).rejects.toMatchObject({ code: 'status 1' });
  });

  it('ends with the agent', async () => {
    const agent = new AbortController();
    const running = searchInProcess({ processes, tokens, paths: Array(100_000).fill(dir), excluded: [] }, agent.signal);
    setTimeout(() => agent.abort(), 200);
    await expect(running).rejects.toThrow('aborted');
  });
});

it('lists unreadable paths before other skipped places, without the tokens in their names', () => {
  for (let n = 0; n < limits.skippedPerHost; n += 1) truncateSync(write(`large-${n}`, ''), 2 ** 31);
  // Unlike missing permissions, a link to itself also stops root.
  symlinkSync(OLD, join(dir, OLD));
  const { skipped } = search([dir, join(dir, OLD)]);
  expect(skipped).toHaveLength(limits.skippedPerHost);
  expect(skipped[0]).toEqual({ place: join(dir, '[redacted]'), reason: 'unreadable' });
});

it('searches only the processes that `scan_processes` selects, and says so', async () => {
  await startListener({ TOKEN: OLD });
  await startListener({ TOKEN: NEW });
  const within = (selected: 'none' | number) => {
    const versions: number[] = [];
    const request = { tokens, processes: selected, paths: [dir], excluded: [] };
    const totals = searchHost(request, { maxMs: 60_000 }, ({ version }) => versions.push(version));
    return { ...totals, versions: versions.sort((a, b) => a - b) };
  };
  expect(within(process.pid)).toMatchObject({ versions: [1, 2], gaps: [], covered: { processScope: 'tree' } });
  expect(within(children[0]?.pid ?? 0)).toMatchObject({ versions: [1], gaps: [], covered: { processes: 1 } });
  expect(within('none')).toMatchObject({ versions: [], gaps: [], covered: { processes: 0, processScope: 'none' } });
  expect(within(2 ** 30)).toMatchObject({ versions: [], gaps: [{ code: 'process_missing' }] });
});
