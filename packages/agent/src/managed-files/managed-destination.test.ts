/** Managed files on a real file system. */
import { execFileSync } from 'node:child_process';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { setTimeout } from 'node:timers/promises';
import { gzipSync } from 'node:zlib';
import { utf8 } from '@rollcall/core/bytes';
import { type Approval, fileIdOf } from '@rollcall/core/internal/managed-files';
import type { Claim } from '@rollcall/core/internal/run';
import { SecretBytes } from '@rollcall/core/keys';
import type { Assignment } from '@rollcall/core/seal';
import { FakeClock } from '@rollcall/core/testing';
import { readAgentConfig, type TokenFileConfig } from '@rollcall/protocol';
import { readPieces } from '@rollcall/protocol/adapters/search-files';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { askGit } from '../adapters/managed-files/inspect-file.ts';
import { withFile } from '../adapters/managed-files/with-file.ts';
import { systemProcesses } from '../adapters/system/system-processes.ts';
import { systemTokenFileStorage } from '../adapters/token-files/token-file-storage.ts';
import { createFileWatches } from '../adapters/token-files/watch-file.ts';
import { runReload } from '../token-files/run-reload.ts';
import { tokenAssignment, tokenText } from '../token-files/token-file.fixture.ts';
import { freshMemory } from '../token-files/token-file-memory.ts';
import { approvePlaces } from './approve-places.ts';
import { createManagedDestination } from './managed-destination.ts';

const COMMAND = '/usr/local/bin/nightly-report';
const textOf = (version: number) => `# app\r\nTOKEN='${tokenText(version)}'\r\nRUN=${COMMAND}`;
const sending = (...versions: number[]) => tokenAssignment({ versions });
const versionOf = (version: number, text: string) => ({ version, value: new SecretBytes('token', utf8(text)) });
const isRoot = process.getuid?.() === 0;

async function manage(settings: object = {}) {
  const directory = fs.realpathSync(fs.mkdtempSync(`${tmpdir()}/rollcall-managed-`));
  onTestFinished(() => fs.rmSync(directory, { recursive: true }));
  const path = `${directory}/app/.env`;
  fs.mkdirSync(`${directory}/app`);
  fs.writeFileSync(path, textOf(1));
  if (isRoot) fs.chownSync(path, 1234, 5678);
  const text = JSON.stringify({ token_files: [{ name: 'app', path, secret: 'fleet', in_place: true, ...settings }] });
  const config = readAgentConfig({ file: 'agent.yaml', text }, {}).tokenFiles?.[0] as TokenFileConfig;
  const approve = (held: Assignment): Approval => approvePlaces(path, fs.readFileSync(path), held, {}).approval;
  const clock = new FakeClock();
  let claims: Claim[] = [];
  const system = { files: systemTokenFileStorage, processes: systemProcesses, withFile };
  const ending = new AbortController();
  onTestFinished(() => ending.abort());
  const watchFile = createFileWatches(clock, ending.signal);
  const ports = { ...system, watchFile, clock, directory, log: { warn() {} }, claimsOf: () => claims };
  const start = () => createManagedDestination(ports as never, 'id');
  const file = {
    ...{ directory, path, config, clock, start, destination: start() },
    checkInMs: undefined as number | undefined,
    stopWatching: () => ending.abort(),
    read: () => fs.readFileSync(path, 'utf8'),
    write: (content: string) => fs.writeFileSync(path, content),
    connect(held = sending(1)) {
      file.config = { ...config, approval: approve(held) };
    },
    claim(...all: [Claim['kind'], number][]) {
      claims = all.map(([kind, version]) => ({ kind, version, id: fileIdOf(path) }));
    },
    async put(held: Assignment) {
      await file.destination.refresh();
      const assignments = new Map([['fleet', held]]);
      const stored = await file.destination.put(file.config, { assignments, isConfirmed: true, mayWrite: true });
      if (stored === 'later') return expect.unreachable();
      file.checkInMs = stored.checkInMs;
      return stored.status;
    },
  };
  expect(await file.put(sending(1))).toMatchObject({ state: 'reloaded', version: 1 });
  return file;
}
type Managed = Awaited<ReturnType<typeof manage>>;

describe('a managed file', { timeout: 60_000 }, () => {
  it.each([
    [false, 'file_reverted'],
    [true, undefined],
  ])('treats an old version as the work of another tool, except after a pause (paused: %s)', async (isPaused, gap) => {
    const file = await manage();
    await file.put(sending(2));
    if (isPaused) await file.destination.recordPause?.();
    file.write(textOf(1));
    file.destination = file.start();
    expect((await file.put(sending(2))).gaps?.[0]?.code).toBe(gap);
    expect(file.read()).toBe(textOf(2));
  });

  it.each([
    [1, 'reloaded'],
    [2, 'unreloaded'],
  ])('needs a reload after a pause only if its version has changed (version %s)', async (version, state) => {
    const file = await manage({ reload_command: [COMMAND] });
    await file.destination.recordPause?.();
    file.write(textOf(version));
    expect(await file.put(sending(version))).toMatchObject({ state, version });
  });

  it('is unread after a change until a process other than the agent or its search reads it', async () => {
    const file = await manage();
    expect((await file.put(sending(1))).reads).toBeUndefined();
    await file.put(sending(2));
    // The kernel's clock for files advances in steps of a few milliseconds.
    await setTimeout(20);
    expect(readPieces(file.path, { maxBytes: 1_024 }, () => true)).toBe('read');
    await file.put(sending(2));
    const { reads, state, problem } = await file.put(sending(2));
    const isRecorded = (await withFile(file.path, async (open) => open.findReads?.())) !== 'unknown';
    expect([reads, state, problem]).toEqual([isRecorded ? 'unread' : 'unknown', 'reloaded', undefined]);
    file.read();
    expect((await file.put(sending(2))).reads).toBe(isRecorded ? undefined : 'unknown');
  });

  it('is not reported as unread if the agent reloads its program', async () => {
    const file = await manage({ reload_command: [COMMAND] });
    await file.put(sending(2));
    await file.destination.markLoaded(file.config);
    const { state, reads } = await file.put(sending(2));
    expect([state, reads]).toEqual(['reloaded', undefined]);
  });

  it('changes at the switch and the rollback, and keeps its owner, mode and ACL', async () => {
    const file = await manage();
    const python = (code: string) => execFileSync('python3', ['-c', `import os, sys; ${code}`, file.path]).toString();
    const acl = '0200000001000600ffffffff020004002100000004000000ffffffff10000400ffffffff20000000ffffffff';
    python(`os.setxattr(sys.argv[1], 'system.posix_acl_access', bytes.fromhex('${acl}'))`);
    const { uid, gid, mode, ino } = fs.statSync(file.path);
    await file.put(sending(1, 2));
    expect(fs.statSync(file.path).ino).toBe(ino);
    expect(await file.put(sending(2, 1))).toMatchObject({ state: 'reloaded', version: 2 });
    expect(file.read()).toBe(textOf(2));
    expect(fs.statSync(file.path)).toMatchObject({ uid, gid, mode });
    expect(python(`print(os.getxattr(sys.argv[1], 'system.posix_acl_access').hex(), end='')`)).toBe(acl);
    expect((await file.put(sending(1, 2))).gaps).toBeUndefined();
    expect(file.read()).toBe(textOf(1));
    expect(fs.readdirSync(`${file.directory}/app`)).toEqual(['.env']);
  });

  it('is read once a minute while the kernel watches it, and soon after an edit', async () => {
    const file = await manage();
    const onChange = vi.fn();
    file.destination.onChange?.(onChange);
    await file.put(sending(2, 1));
    await file.put(sending(2));
    expect([file.checkInMs, file.clock.pending]).toEqual([60_000, 0]);
    file.write(textOf(1));
    await vi.waitFor(() => expect(file.clock.pending).toBe(1), 10_000);
    await file.clock.advance(500);
    expect(onChange).toHaveBeenCalledOnce();
    expect((await file.put(sending(2))).gaps).toEqual([{ code: 'file_reverted', place: file.path }]);
    expect(file.read()).toBe(textOf(2));
  });

  it('is read every second in a rotation, with a problem, and without a watch', async () => {
    const file = await manage();
    const checkInMs = (held: Assignment) => file.put(held).then(() => file.checkInMs);
    expect([await checkInMs(sending(1, 2)), await checkInMs(sending(1))]).toEqual([1_000, 60_000]);
    file.write('TOKEN=\n');
    expect(await checkInMs(sending(1))).toBe(1_000);
    file.write(textOf(1));
    expect(await checkInMs(sending(1))).toBe(60_000);
    file.stopWatching();
    file.destination = file.start();
    expect(await checkInMs(sending(1))).toBe(1_000);
  });

  it('follows the wrapped program that started last, until its version is no longer accepted', async () => {
    const file = await manage();
    const after = async (...claims: Parameters<Managed['claim']>) => {
      file.claim(...claims);
      return [(await file.put(sending(2, 1))).state, file.read()];
    };
    expect(await after(['reads', 1])).toEqual(['unwritten', textOf(1)]);
    expect(await after(['reads', 1], ['awaits', 2])).toEqual(['reloaded', textOf(2)]);
    expect(await after(['reads', 1], ['reads', 2])).toEqual(['reloaded', textOf(2)]);
    expect(await after(['reads', 2], ['awaits', 1])).toEqual(['unwritten', textOf(1)]);
    await file.put(sending(2));
    expect(file.read()).toBe(textOf(2));
  });

  it('changes only when the restart of its unit begins', async () => {
    const file = await manage({ restart_unit: 'app.service' });
    expect(await file.put(sending(2, 1))).toMatchObject({ state: 'unreloaded', version: 1 });
    await file.destination.beforeReload?.(file.config);
    expect(file.read()).toBe(textOf(2));
    expect((await file.put(sending(2, 1))).state).toBe('unreloaded');
    await file.destination.markLoaded(file.config);
    expect((await file.put(sending(2, 1))).state).toBe('reloaded');
  });

  it('does not restart its program while it cannot be written', async () => {
    const file = await manage({ restart_command: ['/bin/true'] });
    await file.put(sending(2, 1));
    const memory = freshMemory(file.config, { destination: file.destination, wake() {} });
    const ports = { clock: file.clock, files: systemTokenFileStorage, processes: systemProcesses };
    const when = { signal: new AbortController().signal, isUrgent: () => false };
    const restart = () => runReload(ports as never, [memory], when);
    const writer = fs.openSync(file.path, 'a');
    expect((await restart()).failure?.problem).toBe('managed_file_unusable');
    fs.closeSync(writer);
    expect([(await restart()).failure, file.read()]).toEqual([undefined, textOf(2)]);
  });

  it('is repaired, and reported as reverted for a day, after a tool wrote back a forgotten version', async () => {
    const file = await manage();
    for (const version of [2, 3]) await file.put(sending(version));
    file.destination = file.start();
    file.write(`NEW=1\n${textOf(1)}`);
    expect((await file.put(sending(3))).gaps).toEqual([{ code: 'file_reverted', place: file.path }]);
    expect(file.read()).toBe(`NEW=1\n${textOf(3)}`);
    expect(fs.readFileSync(`${file.directory}/file-id.json`, 'utf8')).not.toContain('token-of');
    await file.clock.advance(86_400_000);
    file.write(`NEW=2\n${textOf(3)}`);
    expect((await file.put(sending(3))).gaps).toBeUndefined();
  });

  it('restarts its program for at most three repairs an hour, and always for another version', async () => {
    const file = await manage({ restart_unit: 'app.service' });
    await file.put(sending(2));
    await file.destination.markLoaded(file.config);
    const repair = async () => {
      file.write(textOf(1));
      const { problem } = await file.put(sending(2));
      expect(file.read()).toBe(textOf(2));
      return problem;
    };
    for (let restarts = 0; restarts < 3; restarts += 1) {
      expect([await repair(), await repair()]).toEqual([undefined, undefined]);
      await file.destination.markLoaded(file.config);
    }
    expect(await repair()).toBe('managed_file_reverted');
    await file.clock.advance(1_800_000);
    expect((await file.put(sending(2))).problem).toBe('managed_file_reverted');
    expect(await file.put(sending(3))).toMatchObject({ state: 'unreloaded', version: 3 });
  });

  it('restarts its program for a repair again after an hour', async () => {
    const file = await manage({ restart_unit: 'app.service' });
    await file.put(sending(2));
    for (let restarts = 0; restarts < 4; restarts += 1) {
      await file.destination.markLoaded(file.config);
      file.write(textOf(1));
      await file.put(sending(2));
    }
    expect((await file.put(sending(2))).state).toBe('drifted');
    await file.clock.advance(3_600_000);
    expect((await file.put(sending(2))).state).toBe('unreloaded');
  });

  it('writes the other version of a key into an empty list, and keeps the spelling of a key with special characters', async () => {
    const file = await manage();
    const odd = 'django-insecure-a$b(c#d%e&f0123456789';
    const next = tokenText(2);
    const list = { variable: 'OLD_KEYS', format: 'json' } as const;
    const both: Assignment = { ...sending(1), isKey: true, list, accept: [versionOf(1, odd), versionOf(2, next)] };
    file.write(`KEY=${odd}\r\nOLD_KEYS='[]'\r\n`);
    file.connect(both);
    for (const [send, key, other] of [
      [1, odd, next],
      [2, next, odd],
      [1, odd, next],
    ] as const) {
      expect(await file.put({ ...both, send })).toMatchObject({ state: 'reloaded', hasList: true });
      expect(file.read()).toBe(`KEY=${key}\r\nOLD_KEYS='["${other}"]'\r\n`);
    }
  });

  it('keeps a version that a restored hub has lost', async () => {
    const file = await manage();
    await file.put(sending(2));
    expect((await file.put(sending(1))).problem).toBe('token_file_newer');
    expect(file.read()).toBe(textOf(2));
  });

  it.each([
    ['the next version', { ...sending(2), accept: [versionOf(2, COMMAND)] }],
    [
      'a quote in the next version',
      { ...sending(1), accept: [...sending(1).accept, versionOf(2, `${tokenText(2)}'`)] },
    ],
  ])('lets the hub change nothing else through %s', async (_, held) => {
    const file = await manage();
    expect((await file.put(held as Assignment)).problem).toBe('managed_file_unsupported');
    expect(file.read()).toBe(textOf(1));
  });

  it('lets the hub change nothing else through a disabled version', async () => {
    const file = await manage();
    const { gaps } = await file.put({ ...sending(2), refuse: [versionOf(9, COMMAND)] });
    expect([gaps?.[0]?.code, file.read()]).toEqual(['file_copy_undecided', textOf(2)]);
  });

  it('reports a new copy, and changes it only once root has approved it', async () => {
    const file = await manage();
    file.connect();
    file.write(`PEER=${tokenText(1)}\n${textOf(1)}`);
    expect((await file.put(sending(1, 2))).gaps).toEqual([
      { code: 'file_copy_undecided', place: `${file.path}, line 1` },
    ]);
    file.connect();
    expect([(await file.put(sending(2, 1))).gaps, file.read()]).toEqual([
      undefined,
      `PEER=${tokenText(2)}\n${textOf(2)}`,
    ]);
  });

  it('with a missing approved location changes the others, and restarts, only once their version is no longer accepted', async () => {
    const file = await manage({ restart_unit: 'app.service' });
    file.write(`PEER=${tokenText(1)}\n${textOf(1)}`);
    file.connect();
    file.write(textOf(1));
    expect(await file.put(sending(2, 1))).toMatchObject({ state: 'unwritten', problem: 'managed_file_no_copy' });
    expect(file.read()).toBe(textOf(1));
    expect([(await file.put(sending(2))).state, file.read()]).toEqual(['unreloaded', textOf(2)]);
    await file.destination.markLoaded(file.config);
    expect((await file.put(sending(2))).problem).toBe('managed_file_no_copy');
  });

  it('checks before the switch, and while its program waits for a restart slot, that it can be replaced', async () => {
    const file = await manage();
    file.claim(['reads', 1]);
    const switched = sending(2, 1);
    for (const held of [sending(1, 2), switched, switched]) {
      const writer = fs.openSync(file.path, 'a');
      await file.clock.advance(2_000);
      expect(await file.put(held)).toMatchObject({ problem: 'managed_file_unusable', isStuck: true });
      fs.closeSync(writer);
      expect(await file.put(held)).toMatchObject({ version: 1, isStuck: false });
    }
  });

  // Skipped without root, which alone can mount.
  it.skipIf(!isRoot).each([
    ['true', 'replaceable'],
    ['mount --bind env env', 'it is a mount point'],
    ['head -c 64k /dev/zero >fill 2>&-', 'its disk is full'],
  ])('after `%s` is reported as a problem without a write: %s', async (fault, outcome) => {
    const { directory } = await manage();
    const code = `const { withFile } = await import('${new URL('../adapters/managed-files/with-file.ts', import.meta.url).href}');
      const proof = withFile('${directory}/env', (file) => file.assertReplaceable(9));
      console.log(await proof.then(() => 'replaceable', (error) => error.details.cause));`;
    const script = `mount -t tmpfs -o size=64k none "$0" && cd "$0" || exit; echo a >env; ${fault}; exec "$@"`;
    const node = [process.execPath, '--conditions=rollcall-source', '--input-type=module', '-e', code];
    expect(execFileSync('unshare', ['-m', 'sh', '-c', script, directory, ...node]).toString()).toContain(outcome);
  });

  const swap = (path: string, put: (moved: string) => void) => {
    fs.renameSync(path, `${path}.moved`);
    put(`${path}.moved`);
    return () => {
      fs.rmSync(path, { force: true });
      fs.renameSync(`${path}.moved`, path);
    };
  };
  const replacedBy = (text: string) => (file: Managed) => swap(file.path, () => file.write(text));
  const link = (path: string) => swap(path, (moved) => fs.symlinkSync(moved, path));
  const faults: [string, string, (file: Managed) => () => void][] = [
    ['managed_file_unusable', 'is a link', ({ path }) => link(path)],
    ['managed_file_unusable', 'has a linked folder', ({ directory }) => link(`${directory}/app`)],
    ['managed_file_unusable', 'has two names', ({ path }) => swap(path, (moved) => fs.linkSync(moved, path))],
    ['managed_file_unusable', 'is a pipe', ({ path }) => swap(path, () => execFileSync('mkfifo', [path]))],
    ['managed_file_unusable', 'is gone', ({ path }) => swap(path, () => undefined)],
    ['managed_file_unusable', 'is too large', replacedBy(textOf(1).padEnd(300_000))],
    ['managed_file_unusable', 'is being written', ({ path }) => fs.closeSync.bind(null, fs.openSync(path, 'a'))],
    ['managed_file_no_copy', 'has the token only in a comment', replacedBy(`#TOKEN=${tokenText(1)}\n${textOf(7)}`)],
    ['managed_file_no_copy', 'has an unknown value', replacedBy(textOf(7))],
    ['managed_file_unsupported', 'has gzip', replacedBy(`${textOf(1)}\n${gzipSync(textOf(1)).toString('base64')}`)],
  ];

  it.each(faults)('reports %s while it %s, and changes after the fix', async (code, _, cause) => {
    const file = await manage();
    const fix = cause(file);
    expect(await file.put(sending(2, 1))).toMatchObject({ problem: code, cause: expect.stringContaining(file.path) });
    fix();
    expect(file.read()).toBe(textOf(1));
    await file.put(sending(2, 1));
    expect(file.read()).toBe(textOf(2));
  });

  // Skipped without root, which alone can change an owner.
  it.skipIf(!isRoot)('gives no new version to another owner, and follows no link at its temporary name', async () => {
    const file = await manage();
    fs.symlinkSync(`${file.directory}/elsewhere`, `${file.directory}/app/..env.rollcall`);
    fs.chownSync(file.path, 4321, 0);
    expect((await file.put(sending(2))).problem).toBe('managed_file_unusable');
    fs.chownSync(file.path, 1234, 0);
    expect((await file.put(sending(2))).version).toBe(2);
    expect(fs.existsSync(`${file.directory}/elsewhere`)).toBe(false);
  });

  it('keeps an edit that someone makes during the write', async () => {
    const file = await manage();
    const isReplaced = await withFile(file.path, (opened) => {
      file.write('edited');
      return opened.replace(utf8('ours'));
    });
    expect([isReplaced, file.read()]).toEqual([false, 'edited']);
  });

  it('counts as tracked once it is added to git', async () => {
    const { directory: cwd, path } = await manage();
    execFileSync('git', ['init', '-q'], { cwd });
    expect(askGit(path)).toBe('untracked');
    execFileSync('git', ['add', '-f', path], { cwd });
    expect(askGit(path)).toBe('tracked');
  });
});
