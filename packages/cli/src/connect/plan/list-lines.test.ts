import { mkdtemp, readFile, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { nodeConfigFiles } from '../../adapters/config-files.ts';
import type { Context } from '../../verb.ts';
import { withListLines } from '../change/add-lines.ts';
import { chooseListLines } from './list-lines.ts';

const FILE = '/etc/default/shop';

function choose(text: string, { format = 'comma', path = FILE, variables = ['KEY'], dotenv = '' } = {}) {
  const survey = {
    unit: { variables: new Map(variables.map((name) => [name, ''])) },
    held: [{ secret: 'key', assignment: { list: { variable: 'OLD', format } } }],
    files: [{ path, secrets: ['key'], copies: [{ secret: 'key', verdict: 'place', line: 1 }] }],
  } as unknown as Parameters<typeof chooseListLines>[0];
  const contents = new Map([
    [path, Buffer.from(text)],
    ['/srv/.env', Buffer.from(dotenv)],
  ]);
  return chooseListLines(survey, [FILE], contents).map((line) => line.text);
}

it('adds a list without an empty key, in the style of the file', () => {
  expect(choose('KEY=a\n')).toEqual(['OLD=a\n']);
  expect(choose(`KEY='a$b' # of the shop\n`)).toEqual([`OLD='a$b'\n`]);
  expect(choose('KEY=a\n# OLD=b')).toEqual(['\nOLD=a\n']);
  expect(choose('export KEY=a\r\n', { path: '/srv/.env.production' })).toEqual(['export OLD=a\r\n']);
  expect(choose('KEY=a\n', { format: 'json' })).toEqual([`OLD='[]'\n`]);
});

it('adds none that would hide keys, or mean something else', () => {
  expect(choose('KEY=a\nOLD=b\n')).toEqual([]);
  expect(choose('KEY=a\n', { variables: ['KEY', 'OLD'] })).toEqual([]);
  expect(choose('KEY=a\n', { dotenv: 'OLD=b\n' })).toEqual([]);
  expect(choose('KEY=a\\\n')).toEqual([]);
  expect(choose('KEY="a\nb"\n')).toEqual([]);
  expect(choose('key: a\n', { path: '/etc/shop.yaml' })).toEqual([]);
});

describe('on a real file', () => {
  const context = {
    io: { configFiles: nodeConfigFiles, machine: { holdInterrupts: () => undefined } },
  } as unknown as Context;

  async function prepare() {
    const dir = await mkdtemp(join(tmpdir(), 'list-lines-'));
    onTestFinished(() => rm(dir, { recursive: true }));
    const line = { path: join(dir, 'app.env'), secret: 'key', variable: 'OLD', before: Buffer.from('KEY=a\n') };
    await writeFile(line.path, line.before);
    return { ...line, text: 'OLD=\n' };
  }

  it('has the line while connecting, and loses it after a failure', async () => {
    const line = await prepare();
    const read = () => readFile(line.path, 'utf8');
    const failing = withListLines(context, [line], async () => Promise.reject(new Error(await read())));
    await expect(failing).rejects.toThrow('KEY=a\nOLD=\n');
    expect(await read()).toBe('KEY=a\n');
    expect(await withListLines(context, [line], (undo) => undo().then(read))).toBe('KEY=a\n');
    await withListLines(context, [line], read);
    expect(await read()).toBe('KEY=a\nOLD=\n');
  });

  it('leaves a file alone that has changed since the plan, or has become a link', async () => {
    const line = await prepare();
    await symlink(line.path, `${line.path}.link`);
    const add = (path: string) => withListLines(context, [{ ...line, path }], async () => undefined);
    await expect(add(`${line.path}.link`)).rejects.toMatchObject({ code: 'ELOOP' });
    await writeFile(line.path, 'KEY=b\n');
    await expect(add(line.path)).rejects.toMatchObject({ details: { reason: expect.stringContaining('has changed') } });
    expect(await readFile(line.path, 'utf8')).toBe('KEY=b\n');
  });
});
