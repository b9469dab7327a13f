/** The regular check skips untouched files, and still notices every change. */
import { chmodSync, readFileSync, rmSync, statSync, utimesSync, writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { fingerprint } from '../adapters/token-files/fingerprint.ts';
import { systemTokenFileStorage } from '../adapters/token-files/token-file-storage.ts';
import { holding, makePlace, type Place, type Running, runTokenFiles } from './running-token-files.fixture.ts';
import { tokenAssignment, tokenFileConfig, tokenText } from './token-file.fixture.ts';

const read = vi.fn((path: string, maxBytes: number) => systemTokenFileStorage.read(path, maxBytes));
const aMinuteLater = (paths: readonly string[]) => fingerprint(paths, Date.now() + 60_000);
let place: Place;
let agent: Running;

beforeEach(async () => {
  place = makePlace();
  const files = { ...systemTokenFileStorage, read, fingerprint: aMinuteLater };
  agent = runTokenFiles(place, [tokenFileConfig(place.path)], [tokenAssignment()], { files });
  await agent.until('web', { state: 'reloaded' });
  await agent.nextMinute();
  // Longer than a step of the kernel's timestamps.
  await sleep(20);
  read.mockClear();
});
afterEach(async () => {
  await agent.stop();
  place.clear();
});

it('reads no untouched file, and still writes a new assignment', async () => {
  await agent.nextMinute();
  expect(read).not.toHaveBeenCalled();
  agent.tokenFiles.hold(holding(tokenAssignment({ revision: 2, versions: [2] })));
  await agent.until('web', { state: 'reloaded', version: 2 });
});

it('notices an edit that keeps the size and the time of modification', async () => {
  const { atime, mtime } = statSync(`${place.path}/send`);
  writeFileSync(`${place.path}/send`, tokenText(7));
  utimesSync(`${place.path}/send`, atime, mtime);
  await agent.nextMinute();
  expect(agent.tokenFiles.states()).toMatchObject([{ state: 'drifted' }]);
});

it.each<[string, (path: string) => void]>([
  ['a file has another mode', (path) => chmodSync(`${path}/env`, 0o644)],
  ['the directory has another mode', (path) => chmodSync(path, 0o755)],
  ['a file is added', (path) => writeFileSync(`${path}/other`, '')],
])('reads the files again if %s', async (_, change) => {
  change(place.path);
  await agent.nextMinute();
  expect(read).toHaveBeenCalled();
});

it.each(['', '/send'])('restores the deleted path web%s', async (name) => {
  rmSync(place.path + name);
  await agent.nextMinute();
  expect(readFileSync(`${place.path}/send`, 'utf8')).toBe(tokenText(1));
});

it('takes no fingerprint while a second change could get the same timestamp', async () => {
  const path = `${place.path}/send`;
  expect(await fingerprint([path], statSync(path).ctimeMs + 1_000)).toBeUndefined();
  expect(await aMinuteLater([path])).toBeDefined();
});
