/** Readers get the current token despite mounts, cleanup jobs and other agents, or the agent reports a gap. */
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, readFileSync, realpathSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { utf8 } from '@rollcall/core/bytes';
import { SecretBytes } from '@rollcall/core/keys';
import type { TokenFileConfig } from '@rollcall/protocol';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { systemTokenFileStorage } from '../adapters/token-files/token-file-storage.ts';
import { mountsOf, parseMountInfo } from './mounts.ts';
import {
  contentAt,
  FakeProcesses,
  holding,
  makePlace,
  type Place,
  type Running,
  runTokenFiles,
} from './running-token-files.fixture.ts';
import { tokenAssignment, tokenFileConfig, tokenText } from './token-file.fixture.ts';

const reload = { by: 'command', command: ['/bin/reload'], timeoutMs: 1_000 } as const;
const agents: Running[] = [];
const containers: ChildProcess[] = [];
let place: Place;

beforeEach(() => {
  place = makePlace();
});
afterEach(async () => {
  await stopContainers();
  for (const agent of agents.splice(0)) await agent.stop();
  place.clear();
});

async function start(
  config: Partial<TokenFileConfig> = {},
  ports: Parameters<typeof runTokenFiles>[3] = {},
  at = place,
): Promise<Running> {
  const agent = runTokenFiles(at, [tokenFileConfig(place.path, config)], [tokenAssignment()], ports);
  agents.push(agent);
  await agent.until('web', { state: 'reloaded' });
  return agent;
}

async function assign(agent: Running, revision: number, versions: readonly number[]): Promise<void> {
  agent.tokenFiles.hold(holding(tokenAssignment({ revision, versions, send: versions[0] ?? 0 })));
  await agent.until('web', { revision, state: versions.length === 0 ? 'unwritten' : 'reloaded' });
}

const gapsOf = (agent: Running) => agent.tokenFiles.states()[0]?.gaps;

/** Mounts `source` in a new namespace, and returns a path that shows what the container sees. */
async function mount(source: string): Promise<string> {
  const inside = `${place.state}/in side ${containers.length}`;
  if (statSync(source).isFile()) writeFileSync(inside, '');
  else mkdirSync(inside);
  const child = spawn('unshare', ['-Urm', 'sh', '-c', 'mount --bind "$0" "$1" && echo && read _', source, inside]);
  containers.push(child);
  await once(child.stdout, 'data');
  return `/proc/${child.pid}/root${inside}`;
}

async function stopContainers(): Promise<void> {
  for (const child of containers.splice(0)) if (child.kill()) await once(child, 'exit');
}

// Skipped where the system allows no mount namespaces.
describe.skipIf(spawnSync('unshare', ['-Urm', 'true']).status !== 0)('a container', () => {
  it('that mounts the path or one file has each phase of a rotation before its reload', async () => {
    const processes = new FakeProcesses();
    const agent = await start({ reload, mode: 0o400 }, { processes });
    const mounted = realpathSync(place.path);
    const directory = await mount(place.path);
    const file = await mount(`${place.path}/accept`);
    let atReload: unknown;
    processes.outcome = () => {
      atReload = [contentAt(directory), readFileSync(file, 'utf8')];
      return { kind: 'exited', status: 0 };
    };
    for (const [at, versions] of [[1, 2], [2, 1], [2]].entries()) {
      await assign(agent, at + 2, versions);
      expect(atReload).toEqual([contentAt(place.path), `${versions.map(tokenText).join('\n')}\n`]);
      expect(gapsOf(agent)).toBeUndefined();
    }
    expect([file, `${directory}/send`].map((path) => statSync(path).mode & 0o777)).toEqual([0o400, 0o400]);
    processes.outcome = () => ({ kind: 'exited', status: 0 });
    await stopContainers();
    await assign(agent, 5, [2, 3]);
    expect(existsSync(mounted)).toBe(false);
  });

  it.each([{}, { sendOnly: true } as const])('loses an unassigned token, and gets the next one: %j', async (config) => {
    const agent = await start(config);
    const directory = await mount(place.path);
    const file = await mount(`${place.path}/send`);
    await assign(agent, 2, []);
    expect(JSON.stringify(contentAt(directory))).not.toContain(tokenText(1));
    expect(readFileSync(file, 'utf8')).toMatch(/^withdrawn-[0-9a-f]{64}$/);
    await assign(agent, 3, [2]);
    expect([contentAt(directory), readFileSync(file, 'utf8')]).toEqual([contentAt(place.path), tokenText(2)]);
  });

  it('loses a revoked token of a former path', async () => {
    const agent = await start();
    const directory = await mount(place.path);
    agent.tokenFiles.configure([]);
    agent.tokenFiles.hold(holding(tokenAssignment({ revision: 2, versions: [2] })));
    await expect.poll(() => JSON.stringify(contentAt(directory)), { timeout: 10_000 }).not.toContain(tokenText(1));
  });

  it.each(['', '/send'])('is reported until it stops if its source "%s" was deleted', async (file) => {
    const agent = await start();
    await mount(`${place.path}${file}`);
    rmSync(realpathSync(`${place.path}${file}`), { recursive: true });
    await assign(agent, 2, [1, 2]);
    const named = `${place.state}/in side 0 in process ${containers[0]?.pid} (sh)`;
    expect(gapsOf(agent)).toEqual([{ code: 'path_mounted', place: named }]);
    await agent.nextMinute();
    expect(agent.log.filter(({ fields }) => fields?.['code'] === 'token_file_mounted')).toHaveLength(1);
    await stopContainers();
    await agent.nextMinute();
    expect(gapsOf(agent)).toBeUndefined();
  });

  it('gets no new token in a mounted file with outdated permissions, and is reported', async () => {
    const agent = await start();
    const file = await mount(`${place.path}/send`);
    agent.tokenFiles.configure([tokenFileConfig(place.path, { mode: 0o600 })]);
    await assign(agent, 2, [2, 1]);
    expect(readFileSync(file, 'utf8')).toBe(tokenText(1));
    expect(gapsOf(agent)).toMatchObject([{ code: 'path_mounted' }]);
  });
});

it.each([
  ['/run/web/token', '0:25 /web', 1],
  ['/etc/web/token', '8:1 /@/etc/web', 1],
  ['/etc/api/token', '8:1 /@/etc/web', 0],
  ['/run/web/token', '0:26 /web', 0],
])('for %s, a mount from %s counts %i times', (path, source, count) => {
  const own = parseMountInfo('1 0 8:1 /@ / rw - btrfs\n2 1 0:25 / /run rw - tmpfs\n');
  const found = parseMountInfo(`9 8 ${source}/.token.rollcall-0123456789abcdef /token rw - any\n`);
  const candidates = found.map((each) => ({ ...each, process: 'web' }));
  expect(mountsOf({ own, candidates, isComplete: true }, path)).toHaveLength(count);
});

it('reports that it cannot see every process', async () => {
  const files = { ...systemTokenFileStorage, readMounts: async () => ({ isComplete: false, of: async () => [] }) };
  expect(gapsOf(await start({}, { files }))).toEqual([{ code: 'mounts_hidden', place: '/proc' }]);
});

it.each([
  ['one file', () => `${place.path}/accept`],
  ['the directory behind the link', () => place.path],
  ['the records', () => `${place.state}/tokenFiles.json`],
])('restores %s after a cleanup job', async (_what, path) => {
  const agent = await start();
  const content = contentAt(place.path);
  rmSync(realpathSync(path()), { recursive: true });
  await agent.nextMinute();
  expect([existsSync(path()), contentAt(place.path)]).toEqual([true, content]);
  expect(agent.tokenFiles.states()[0]).not.toHaveProperty('problem');
});

it('reports a second agent at its path, even after overwriting its files', async () => {
  const first = await start();
  await assign(first, 2, [1, 2]);
  expect(gapsOf(first)).toBeUndefined();
  mkdirSync(`${place.state}/second`);
  const second = await start({}, {}, { ...place, state: `${place.state}/second` });
  await assign(first, 3, [2, 1]);
  await second.nextMinute();
  for (const agent of [first, second]) expect(gapsOf(agent)).toEqual([{ code: 'path_shared', place: place.path }]);
  await second.stop();
  rmSync(place.path);
  await first.nextMinute();
  expect(gapsOf(first)).toBeUndefined();
});

// Skipped if nginx is not installed.
it.skipIf(spawnSync('nginx', ['-v']).status !== 0).each([
  [4_088, true],
  [4_089, false],
])('keeps the map loadable with a token of %i characters, which fits: %s', async (length, fits) => {
  const agent = await start({ reload });
  const token = 'key=value'.padEnd(length, 'a');
  const accept = [{ version: 2, value: new SecretBytes('token', utf8(token)) }];
  agent.tokenFiles.hold(holding(tokenAssignment({ revision: 2, send: 2, accept })));
  await agent.until('web', { state: 'reloaded', version: 2 });
  const map = `${place.path}/nginx.map`;
  expect(gapsOf(agent)).toEqual(fits ? undefined : [{ code: 'token_too_long', place: map, version: 2 }]);
  expect(contentAt(place.path)).toMatchObject({ send: token, env: `NODE_TOKEN=${token}\n` });
  expect(readFileSync(map, 'utf8').includes('value')).toBe(fits);
  const config = `${place.state}/nginx.conf`;
  writeFileSync(config, `pid ${config}.pid; events {} http { access_log off; map $http_x $v { include ${map}; } }`);
  expect(spawnSync('nginx', ['-t', '-e', 'stderr', '-c', config]).stderr.toString()).toContain('syntax is ok');
});
