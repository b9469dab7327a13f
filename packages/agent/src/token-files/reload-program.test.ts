/** Tests which processes a reload may signal, and how failing or hanging commands are handled. */
import { type ChildProcess, spawn } from 'node:child_process';
import {
  chmodSync,
  chownSync,
  existsSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { utf8 } from '@rollcall/core/bytes';
import type { TokenFileReload } from '@rollcall/protocol';
import fc from 'fast-check';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { systemProcesses } from '../adapters/system/system-processes.ts';
import { systemTokenFileStorage } from '../adapters/token-files/token-file-storage.ts';
import type { Processes } from './ports.ts';
import { parsePid, reloadProgram } from './reload-program.ts';

let place: string;
let signaled: string[];

beforeEach(() => {
  place = mkdtempSync(join(tmpdir(), 'rollcall-reload-'));
  signaled = [];
});
afterEach(() => rmSync(place, { recursive: true }));

const me = process.getuid?.() ?? 0;
const otherUser = me + 1;
/** Pid 400 is the agent, 500 runs as the same user, 600 runs as another user, and 700 cannot be signaled. */
const processes: Processes = {
  self: { pid: 400, uid: me },
  inspect: async (pid) => ({ 500: { uid: me }, 600: { uid: otherUser }, 700: { uid: me }, 400: { uid: me } })[pid],
  ask: async () => '',
  signal: (pid, signal) => {
    if (pid === 700) throw Object.assign(new Error('no'), { code: 'EPERM' });
    signaled.push(`${signal} ${pid}`);
  },
  run: () => Promise.reject(new Error('unexpected command')),
};

async function signal(
  pidFile: string,
  options: { readonly ownerId?: number; readonly signal?: 'HUP' | 'USR1' } = {},
): Promise<string> {
  const reload: TokenFileReload = { by: 'signal', pidFile, signal: options.signal ?? 'HUP' };
  const at = { ownerId: options.ownerId, signal: new AbortController().signal };
  return outcome(
    reloadProgram({ files: systemTokenFileStorage, processes }, { name: 'web', path: '/etc/web', reload }, at),
  );
}

function outcome(reloaded: Promise<void>): Promise<string> {
  return reloaded.then(
    () => 'reloaded',
    (error: unknown) => (error as { readonly code?: string }).code ?? 'unknown',
  );
}

function pidFile(text: string, mode = 0o644): string {
  const path = join(place, 'web.pid');
  writeFileSync(path, text);
  chmodSync(path, mode);
  return path;
}

describe('a pid file', () => {
  it.each([
    ['500\n', 'reloaded'],
    ['500', 'reloaded'],
    [' 500 \n', 'reloaded'],
    ['500\n/var/lib/data\n1700000000\n', 'reloaded'],
    ['600\n', 'token_file_process_foreign'],
    ['400\n', 'token_file_process_foreign'],
    ['700\n', 'token_file_process_foreign'],
    ['501\n', 'token_file_process_absent'],
    ['', 'token_file_pid_file_unusable'],
    ['\n500\n', 'token_file_pid_file_unusable'],
    ['0\n', 'token_file_pid_file_unusable'],
    ['1\n', 'token_file_pid_file_unusable'],
    ['-1\n', 'token_file_pid_file_unusable'],
    ['-500\n', 'token_file_pid_file_unusable'],
    ['+500\n', 'token_file_pid_file_unusable'],
    ['0500\n', 'token_file_pid_file_unusable'],
    ['0x1f4\n', 'token_file_pid_file_unusable'],
    ['500.0\n', 'token_file_pid_file_unusable'],
    ['5e2\n', 'token_file_pid_file_unusable'],
    ['500 600\n', 'token_file_pid_file_unusable'],
    ['4194305\n', 'token_file_pid_file_unusable'],
    ['99999999999999999999\n', 'token_file_pid_file_unusable'],
    ['five hundred\n', 'token_file_pid_file_unusable'],
    [`500\n${'x'.repeat(2_000)}`, 'token_file_pid_file_unusable'],
  ])('with %j: %s', async (text, expected) => {
    expect(await signal(pidFile(text))).toBe(expected);
    expect(signaled).toEqual(expected === 'reloaded' ? ['HUP 500'] : []);
  });

  it('may name a process that dropped its privileges to the token file’s owner', async () => {
    expect(await signal(pidFile('600\n'), { ownerId: otherUser + 1 })).toBe('token_file_process_foreign');
    expect(signaled).toEqual([]);
    expect(await signal(pidFile('600\n'), { ownerId: otherUser, signal: 'USR1' })).toBe('reloaded');
    expect(signaled).toEqual(['USR1 600']);
  });

  it.each([
    ['root', 0, 'reloaded'],
    ['the agent’s user', 4_001, 'reloaded'],
    ['the token file’s owner', otherUser, 'reloaded'],
    ['any other user', 4_002, 'token_file_process_foreign'],
  ])('of %s names a process of the token file’s owner', async (_who, uid, expected) => {
    const readWithPermissions = async () => ({ bytes: utf8('600\n'), mode: 0o644, uid, gid: uid });
    const ports = {
      files: { ...systemTokenFileStorage, readWithPermissions },
      processes: { ...processes, self: { pid: 400, uid: 4_001 } },
    };
    const reload: TokenFileReload = { by: 'signal', pidFile: pidFile(''), signal: 'HUP' };
    const at = { ownerId: otherUser, signal: new AbortController().signal };
    expect(await outcome(reloadProgram(ports, { name: 'web', path: '/etc/web', reload }, at))).toBe(expected);
    expect(signaled).toEqual(expected === 'reloaded' ? ['HUP 600'] : []);
  });

  it('is refused if other users can write to it', async () => {
    expect(await signal(pidFile('500\n', 0o646))).toBe('token_file_pid_file_unusable');
    expect(await signal(pidFile('500\n', 0o664))).toBe('token_file_pid_file_unusable');
    expect(signaled).toEqual([]);
    expect(await signal(pidFile('500\n', 0o644))).toBe('reloaded');
  });

  it('is validated using the file that was read, even if its path is replaced in the meantime', async () => {
    const path = pidFile('501\n');
    const inspect = async (at: string) => {
      const found = await systemTokenFileStorage.inspect(at);
      pidFile('500\n', 0o666);
      return found;
    };
    const reload: TokenFileReload = { by: 'signal', pidFile: path, signal: 'HUP' };
    const ports = { files: { ...systemTokenFileStorage, inspect }, processes };
    const at = { ownerId: undefined, signal: new AbortController().signal };
    await outcome(reloadProgram(ports, { name: 'web', path: '/etc/web', reload }, at));
    expect(signaled).toEqual([]);
    expect(await signal(pidFile('500\n'))).toBe('reloaded');
  });

  it('is refused if it is missing or not a regular file', async () => {
    expect(await signal(join(place, 'none'))).toBe('token_file_pid_file_unusable');
    expect(await signal(place)).toBe('token_file_pid_file_unusable');
    symlinkSync(pidFile('500\n'), join(place, 'link'));
    expect(await signal(join(place, 'link'))).toBe('token_file_pid_file_unusable');
    expect(signaled).toEqual([]);
  });

  it('parses to a valid pid or to nothing for any content', () => {
    fc.assert(
      fc.property(fc.oneof(fc.string({ unit: 'binary' }), fc.integer().map(String)), (text) => {
        const pid = parsePid(utf8(text));
        expect(
          pid === undefined || (Number.isInteger(pid) && pid > 1 && text.trimStart().startsWith(String(pid))),
        ).toBe(true);
      }),
    );
    expect(parsePid(utf8('4194304'))).toBe(4_194_304);
  });
});

describe('a process lookup', () => {
  it('returns the user of a running process, and nothing for an unused pid', async () => {
    expect(await systemProcesses.inspect(process.pid)).toEqual({ uid: me });
    expect(await systemProcesses.inspect(4_194_304)).toBeUndefined();
  });
});

describe('a real process', () => {
  const real = { files: systemTokenFileStorage, processes: systemProcesses };
  const started: ChildProcess[] = [];
  afterEach(() => {
    for (const child of started.splice(0)) child.kill('SIGKILL');
  });

  /** Starts a program that exits with status 7 on SIGHUP. */
  async function program(uid?: number): Promise<ChildProcess> {
    // Use a shell, because the Node binary is in this checkout, which another user may not be able to access.
    const script = 'trap "exit 7" HUP; echo up; while :; do sleep 0.1; done';
    const options = { cwd: '/', ...(uid === undefined ? {} : { uid }) };
    const child = spawn('/bin/sh', ['-c', script], { ...options, stdio: ['ignore', 'pipe', 'inherit'] });
    started.push(child);
    await new Promise((resolve) => child.stdout?.once('data', resolve));
    return child;
  }
  const reloaded = (text: string) => {
    const reload: TokenFileReload = { by: 'signal', pidFile: pidFile(text), signal: 'HUP' };
    const at = { ownerId: undefined, signal: new AbortController().signal };
    return outcome(reloadProgram(real, { name: 'web', path: '/etc/web', reload }, at));
  };

  it('is signaled through its pid file until it exits', async () => {
    const child = await program();
    const ended = new Promise((resolve) => child.once('exit', resolve));
    expect(await reloaded(`${child.pid}\n`)).toBe('reloaded');
    expect(await ended).toBe(7);
    expect(await reloaded(`${child.pid}\n`)).toBe('token_file_process_absent');
    // The test process plays the agent here.
    expect(await reloaded(`${process.pid}\n`)).toBe('token_file_process_foreign');
  });

  // Skipped without root, because only root can start a process as another user.
  it.skipIf(me !== 0)('is not signaled unless its user owns the pid file', async () => {
    const child = await program(65_534);
    expect(await reloaded(`${child.pid}\n`)).toBe('token_file_process_foreign');
    await new Promise((resolve) => setTimeout(resolve, 200));
    expect(child.exitCode).toBeNull();
    const path = pidFile(`${child.pid}\n`);
    chownSync(path, 65_534, 65_534);
    const reload: TokenFileReload = { by: 'signal', pidFile: path, signal: 'HUP' };
    const ended = new Promise((resolve) => child.once('exit', resolve));
    const at = { ownerId: undefined, signal: new AbortController().signal };
    await reloadProgram(real, { name: 'web', path: '/etc/web', reload }, at);
    expect(await ended).toBe(7);
  });
});

async function command(script: string, options: { readonly timeoutMs?: number; readonly abortMs?: number } = {}) {
  const stopping = new AbortController();
  const reload: TokenFileReload = {
    by: 'command',
    command: ['/bin/sh', '-c', script, 'sh', place],
    timeoutMs: options.timeoutMs ?? 20_000,
  };
  if (options.abortMs !== undefined) setTimeout(() => stopping.abort(), options.abortMs);
  const ports = { files: systemTokenFileStorage, processes: systemProcesses };
  const at = { ownerId: undefined, signal: stopping.signal };
  return outcome(reloadProgram(ports, { name: 'web', path: '/etc/web', reload }, at));
}

describe('a command', () => {
  it('succeeds on exit status 0, and does not inherit the agent’s environment', async () => {
    expect(await command('env > "$1/env"; pwd > "$1/pwd"')).toBe('reloaded');
    const names = readFileSync(join(place, 'env'), 'utf8')
      .split('\n')
      .map((line) => line.split('=')[0]);
    expect(names.filter((name) => !['PWD', 'OLDPWD', '_', 'SHLVL', ''].includes(name as string)).sort()).toEqual([
      // The tests' setup gives these three to every child.
      'AWS_EC2_METADATA_SERVICE_ENDPOINT',
      'AZURE_POD_IDENTITY_AUTHORITY_HOST',
      'GCE_METADATA_HOST',
      'PATH',
      'ROLLCALL_TOKEN_FILE_NAME',
      'ROLLCALL_TOKEN_FILE_PATH',
    ]);
    expect(readFileSync(join(place, 'pwd'), 'utf8')).toBe('/\n');
  });

  it.each([
    ['that fails', 'exit 3', 'token_file_reload_failed'],
    ['that is killed', 'kill -9 $$', 'token_file_reload_failed'],
  ])('%s is reported', async (_what, script, code) => {
    expect(await command(script)).toBe(code);
  });

  it('that does not exist is reported', async () => {
    const reload: TokenFileReload = { by: 'command', command: [join(place, 'none')], timeoutMs: 1_000 };
    const ports = { files: systemTokenFileStorage, processes: systemProcesses };
    const at = { ownerId: undefined, signal: new AbortController().signal };
    expect(await outcome(reloadProgram(ports, { name: 'w', path: '/w', reload }, at))).toBe('token_file_reload_failed');
  });

  it('that hangs is killed on timeout, along with its children', async () => {
    const began = performance.now();
    const script = 'trap "" TERM HUP; (sleep 600; :) & echo $! > "$1/child"; echo $$ > "$1/own"; wait; sleep 600';
    expect(await command(script, { timeoutMs: 700 })).toBe('token_file_reload_timeout');
    expect(performance.now() - began).toBeLessThan(10_000);
    for (const name of ['own', 'child']) {
      const pid = Number(readFileSync(join(place, name), 'utf8'));
      await expect.poll(() => systemProcesses.inspect(pid), { timeout: 5_000 }).toBeUndefined();
    }
  });

  it('is killed when the agent stops', async () => {
    expect(await command('echo $$ > "$1/own"; sleep 600', { abortMs: 700 })).toBe('token_file_reload_failed');
    expect(existsSync(join(place, 'own'))).toBe(true);
    const pid = Number(readFileSync(join(place, 'own'), 'utf8'));
    await expect.poll(() => systemProcesses.inspect(pid), { timeout: 5_000 }).toBeUndefined();
  });
});

describe('a unit', () => {
  it('is reloaded rather than restarted, and its name cannot be parsed as an option', async () => {
    const ran: (readonly string[])[] = [];
    const recording: Processes = {
      ...processes,
      ask: async () => '',
      run: async (words) => {
        ran.push(words);
        return { kind: 'exited', status: 0 };
      },
    };
    const reload: TokenFileReload = { by: 'unit', unit: 'web.service', timeoutMs: 1_000 };
    const at = { ownerId: undefined, signal: new AbortController().signal };
    await reloadProgram({ files: systemTokenFileStorage, processes: recording }, { name: 'w', path: '/w', reload }, at);
    expect(ran).toEqual([['/usr/bin/systemctl', '--no-ask-password', '--no-pager', 'reload', '--', 'web.service']]);
  });
});
