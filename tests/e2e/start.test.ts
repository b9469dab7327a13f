/** What makes the built command start quickly. The benchmark `start` measures the time. */
import { spawnSync } from 'node:child_process';
import { cpSync, globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { version } from '@rollcall/protocol';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { mainFile } from './harness/child.ts';

const REPORT_CHUNKS = `const vm = require('node:vm');
vm.Script = class extends vm.Script {
  constructor(source, options) {
    super(source, options);
    if (this.cachedDataRejected !== false) console.error('compiled', options.filename);
    for (const name of ['typebox', 'yaml', 'fastify']) if (source.includes('node_modules/' + name + '/')) console.error('library', name);
  }
};`;

let dir: string;
beforeAll(() => {
  dir = mkdtempSync(join(tmpdir(), 'rollcall-'));
  // Like an installation from npm, the copy is not where it was built.
  cpSync(dirname(mainFile), dir, { recursive: true });
  writeFileSync(join(dir, 'report.js'), REPORT_CHUNKS);
});
afterAll(() => rmSync(dir, { recursive: true }));

function run(line: string): { stdout: string; compiled: string[]; libraries: string[] } {
  const args = ['--require', './report.js', 'main.js', ...line.split(' ')];
  const { stdout, stderr } = spawnSync(process.execPath, args, { cwd: dir, env: { HOME: dir }, encoding: 'utf8' });
  const find = (pattern: RegExp): string[] => [...new Set(stderr.match(pattern))].sort();
  return { stdout, compiled: find(/(?<=^compiled ).*/gm), libraries: find(/(?<=^library ).*/gm) };
}

it.each([
  ['--version', []],
  ['--help', []],
  ['run --state none --config none.yaml --secret api -- true', ['yaml']],
  ['secret list --hub unix:none', ['typebox']],
  ['hub start --dir none', ['fastify', 'typebox', 'yaml']],
])('`%s` compiles nothing, and of the large libraries loads only %j', (line, libraries) => {
  expect(run(line)).toMatchObject({ compiled: [], libraries });
});

it('a command needs no chunk that it does not use, and a daemon needs all at its start', () => {
  rmSync(join(dir, 'chunk-tcp-sockets.js'));
  expect(run('secret list --help').stdout).toContain('Usage:');
  expect(run('agent start --help').stdout).toBe('');
  cpSync(dirname(mainFile), dir, { recursive: true });
  expect(run('agent start --help').stdout).toContain('Usage:');
});

const edited = version.replaceAll(/\d/g, '9');

it.each<[string, string, (text: string) => string, string]>([
  ['an edit of the same length', 'entry-main.js', (text) => text.replace(`"${version}"`, `"${edited}"`), edited],
  ['damage to the cache', 'cache-*/entry-main.js.bin', (text) => text.replace(version, edited), version],
  ['the loss of the cache', 'cache-*/entry-main.js.bin', () => '', version],
])('runs the source after %s', (_, pattern, change, printed) => {
  cpSync(dirname(mainFile), dir, { recursive: true });
  for (const file of globSync(join(dir, pattern))) writeFileSync(file, change(readFileSync(file, 'latin1')), 'latin1');
  expect(run('--version')).toMatchObject({ stdout: `${printed}\n`, compiled: [expect.stringContaining('entry-main')] });
});
