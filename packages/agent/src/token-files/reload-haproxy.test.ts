/** Tests the commands sent to HAProxy's stats socket, and its errors. tests/e2e/proxies.main.test.ts uses a real HAProxy. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { systemProcesses } from '../adapters/system/system-processes.ts';
import { systemTokenFileStorage } from '../adapters/token-files/token-file-storage.ts';
import { reloadHaproxy } from './reload-haproxy.ts';
import { makePlace, type Place } from './running-token-files.fixture.ts';

let place: Place;
const commands: string[] = [];
let answers: string[] = [];
const server = createServer((socket) => {
  socket.on('data', (command) => {
    commands.push(command.toString());
    socket.end(`${answers.shift() ?? ''}\n`);
  });
});

beforeEach(async () => {
  place = makePlace();
  commands.length = 0;
  await new Promise<void>((resolve) => server.listen(join(place.state, 'socket'), resolve));
});
afterEach(async () => {
  await new Promise((resolve) => server.close(resolve));
  place.clear();
});

const reload = (socket = join(place.state, 'socket'), timeoutMs = 5_000) =>
  reloadHaproxy({ files: systemTokenFileStorage, processes: systemProcesses }, place.path, socket, {
    timeoutMs,
    signal: new AbortController().signal,
  });
const failed = expect.objectContaining({ code: 'token_file_haproxy_failed' });

const entry = `${'A'.repeat(64)} 2\n`;
const entries = `${entry}${'B0'.repeat(32)} disabled-1\n`;

it('replaces the map atomically', async () => {
  mkdirSync(place.path);
  writeFileSync(join(place.path, 'haproxy.map'), entries);
  answers = ['New version created: 7'];
  await reload();
  const map = `${place.path}/haproxy.map`;
  expect(commands).toEqual([`prepare map ${map}\n`, `add map @7 ${map} <<\n${entries}\n`, `commit map @7 ${map}\n`]);
});

it.each([
  ['a command after an empty line', `${entry}\nadd acl /etc/allow.acl 127.0.0.1\n`],
  ['a command before the entries', `\nshutdown frontend api\n${entry}`],
  ['a command after a carriage return', `${entry}\r\nshutdown frontend api\n`],
  ['a command after a semicolon', `${entry.trim()}; shutdown frontend api\n`],
  ['an empty last line', `${entry}\n`],
  ['an unfinished line', entry.trim()],
  ['invalid UTF-8', Uint8Array.of(0xff)],
])('sends nothing if the map has %s', async (_what, content) => {
  mkdirSync(place.path);
  writeFileSync(join(place.path, 'haproxy.map'), content);
  answers = ['New version created: 7'];
  await expect(reload()).rejects.toEqual(failed);
  expect(commands).toEqual([]);
  writeFileSync(join(place.path, 'haproxy.map'), entry);
  await reload();
  expect(commands).toHaveLength(3);
});

it('empties the map when the host no longer has the token', async () => {
  answers = ['New version created: 8'];
  await reload();
  expect(commands).toEqual([`prepare map ${place.path}/haproxy.map\n`, `commit map @8 ${place.path}/haproxy.map\n`]);
});

it.each([
  ['no such map', ['Unknown map identifier. Please use #<id> or <file>.']],
  ['insufficient permissions', ['Permission denied']],
  ['a refusal to commit', ['New version created: 7', 'Version number out of range.']],
])('fails with %s', async (_what, given) => {
  answers = given;
  await expect(reload()).rejects.toEqual(failed);
});

it('fails if HAProxy is not running', async () => {
  await expect(reload(join(place.state, 'none'))).rejects.toEqual(failed);
});
