/** The keys of a server, from real files through the real reader. */
import { execFileSync } from 'node:child_process';
import { X509Certificate } from 'node:crypto';
import { rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { PREVIOUS_KEY_MS, READ_AGAIN_MS, ServerKeys } from '../../tls/server-keys.ts';
import { createFolder } from '../front/http/http.fixture.ts';
import { openKeySource } from './key-source.ts';
import { createPair, type Pair } from './tls.fixture.ts';

function open(folder: string) {
  const path = `${folder}/the $key`;
  const clock = { nowMs: 0 };
  const source = openKeySource(path, `${folder}/saved`, () => expect.unreachable());
  onTestFinished(() => source[Symbol.dispose]());
  const keys = new ServerKeys(source, () => clock.nowMs);
  const knows = (...pairs: Pair[]): boolean[] => pairs.map(({ cert }) => !!keys.find(new X509Certificate(cert)));
  return { path, clock, source, knows };
}

it('reads only the private key of a regular file, through a link', () => {
  const folder = createFolder();
  const { cert, key } = createPair();
  const { path, source } = open(folder);
  expect(source.read()).toBe('');
  symlinkSync('target', path);
  writeFileSync(`${folder}/target`, `password=hidden\n${cert}${key}${cert}`);
  expect(source.read()).toBe(key);
  rmSync(`${folder}/target`);
  execFileSync('mkfifo', [`${folder}/target`]);
  expect(source.read()).toBe('');
  rmSync(`${folder}/target`);
  writeFileSync(`${folder}/target`, key);
  expect(source.read()).toBe(key);
});

it('trusts the previous key only for a minute after a renewal', () => {
  const first = createPair();
  const renewed = createPair();
  const { path, clock, knows } = open(createFolder());
  writeFileSync(path, first.key);
  expect(knows(first, renewed)).toEqual([true, false]);
  writeFileSync(path, renewed.key);
  expect(knows(renewed)).toEqual([false]);
  clock.nowMs += READ_AGAIN_MS;
  expect(knows(renewed, first)).toEqual([true, true]);
  clock.nowMs += PREVIOUS_KEY_MS;
  expect(knows(renewed, first)).toEqual([true, false]);
});

it('keeps the key in use for the next process, in a private file', () => {
  const folder = createFolder();
  const first = createPair('rsa');
  const used = createPair();
  const { path, knows } = open(folder);
  for (const pair of [first, used]) {
    writeFileSync(path, pair.key);
    expect(knows(pair)).toEqual([true]);
  }
  writeFileSync(path, createPair().key.slice(0, 100));
  expect(open(folder).knows(used, first)).toEqual([true, false]);
  expect(statSync(`${folder}/saved`).mode & 0o777).toBe(0o600);
});
