/** Runs the completion scripts in the real shells, if they are installed. */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { commandTree } from '../completion/command-tree.ts';
import { transcript } from '../fixtures/transcript.fixture.ts';
import { createProgram } from '../program.ts';

const shells = ['bash', 'zsh', 'fish'] as const;
const isInstalled = (shell: string) => spawnSync(shell, ['--version']).status === 0;
let dir = '';

beforeAll(async () => {
  dir = mkdtempSync(join(tmpdir(), 'rollcall-completion-'));
  for (const shell of shells) {
    const { stdout } = await transcript(['completion', shell]);
    writeFileSync(join(dir, shell), stdout);
  }
  writeFileSync(join(dir, 'token one'), '');
}, 120_000);

afterAll(() => rmSync(dir, { recursive: true }));

/** Returns what bash offers when Tab is pressed after these words. */
function bash(...words: readonly string[]): string[] {
  const script = `source "$1"; shift; COMP_WORDS=(rollcall "$@"); COMP_CWORD=$#; _rollcall; printf "%s\\n" "\${COMPREPLY[@]}"`;
  const { stdout, stderr } = spawnSync('bash', ['--norc', '-c', script, 'bash', join(dir, 'bash'), ...words], {
    encoding: 'utf8',
    cwd: dir,
  });
  expect(stderr).toBe('');
  return stdout.split('\n').filter((line) => line !== '');
}

describe.each(shells)('the script for %s', (shell) => {
  // Skipped if the shell is not installed.
  it.skipIf(!isInstalled(shell))('has valid syntax', () => {
    const args = shell === 'fish' ? ['--no-execute'] : ['-n'];
    expect(spawnSync(shell, [...args, join(dir, shell)], { encoding: 'utf8' })).toMatchObject({
      status: 0,
      stderr: '',
    });
  });

  it('is available with --json', async () => {
    const { json } = await transcript(['completion', shell, '--json']);
    expect(json).toMatchObject({ shell, script: expect.stringContaining('rollcall') });
  });

  it('contains every command and option', async () => {
    const { stdout } = await transcript(['completion', shell]);
    const io = { ...({} as Parameters<typeof createProgram>[0]), version: '0.1.0' };
    for (const { path, commands, options } of commandTree(await createProgram(io, async () => undefined))) {
      expect(stdout).toContain(path);
      for (const { name } of commands) expect(stdout).toContain(name);
      for (const { name } of options) expect(stdout).toContain(shell === 'fish' ? `-l ${name.slice(2)}` : name);
    }
  });
});

// Skipped if bash is not installed.
describe.skipIf(!isInstalled('bash'))('bash completes', () => {
  it.each([
    [['ro'], ['rotation']],
    [
      ['host', 're'],
      ['rejoin', 'recover', 'reclaim', 'resume', 'remove'],
    ],
    [
      ['rotation', 'st'],
      ['start', 'status'],
    ],
    [
      ['rotation', 'start', 'master', '--reason', ''],
      ['planned', 'leak'],
    ],
    [
      ['--json', 'rotation', 'start', 'master', '--ex'],
      ['--exclude', '--expires'],
    ],
    [['rotation', 'start', 'master', '--reason', 'l'], ['leak']],
    [
      ['pin', 'accept-first-use', 'o'],
      ['on', 'off'],
    ],
    [['auth-method', 'deny', 's'], ['shared-token']],
    [['completion', ''], expect.arrayContaining(['bash', 'zsh', 'fish'])],
    [
      ['operator', 'add', 'ada', '--role', ''],
      ['viewer', 'control-plane', 'operator', 'admin'],
    ],
    [['host', 'list', '--operator-token-file', 'tok'], ['token one']],
    [['host', 'import', 'tok'], ['token one']],
    [['host', 'import', '--dry'], ['--dry-run']],
    [['audit', 'list', '--limit', ''], []],
    [['no', 'such', ''], expect.arrayContaining(['host', '--json'])],
    // A host that is named like a command is still an argument.
    [['host', 'show', 'rotation', '--js'], ['--json']],
  ])('%j with %j', (words, offered) => {
    expect(bash(...words)).toEqual(offered);
  });
});

describe('an unsupported shell', () => {
  it.each([['tcsh'], ['constructor']])('%s is a usage error', async (shell) => {
    expect(await transcript(['completion', shell, '--json'])).toMatchObject({
      exit: 2,
      json: { error: { code: 'usage' } },
    });
  });
});
