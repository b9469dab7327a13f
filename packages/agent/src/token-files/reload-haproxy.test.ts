/** Tests the commands sent to HAProxy's stats socket, and its errors. tests/e2e/proxies.test.ts uses a real HAProxy. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { systemProcesses } from '../adapters/system-processes.ts';
import { systemTokenFileStorage } from '../adapters/token-file-storage.ts';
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

it('replaces the map atomically', async () => {
  mkdirSync(place.path);
  writeFileSync(join(place.path, 'haproxy.map'), 'AA 2\nBB 1\n');
  answers = ['New version created: 7'];
  await reload();
  const map = `${place.path}/haproxy.map`;
  expect(commands).toEqual([`prepare map ${map}\n`, `add map @7 ${map} <<\nAA 2\nBB 1\n\n`, `commit map @7 ${map}\n`]);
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
