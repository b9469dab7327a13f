/** A process that reads a token file during rapid updates must never see a mix of two versions. */
import { spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { holding, makePlace, type Place, type Running, runTokenFiles } from './running-token-files.fixture.ts';
import { tokenAssignment, tokenFileConfig, tokenText } from './token-file.fixture.ts';

let place: Place;
let running: Running | undefined;

beforeEach(() => {
  place = makePlace();
});
afterEach(async () => {
  await running?.stop();
  place.clear();
});

/**
 * Reads as the guide recommends: open the directory once, read relative to it, and retry if a file is missing. Stops
 * after enough reads and thirty versions. In `naive` mode, opens each file by its full path until that goes wrong.
 */
const reader = `
const { openSync, closeSync, readFileSync, constants } = require('node:fs');
const [path, wanted, way] = process.argv.slice(1);
const counts = { whole: 0, again: 0, torn: 0, versions: 0 };
let last = '';
while (way === 'naive' ? counts.torn + counts.again === 0 : counts.whole < Number(wanted) || counts.versions < 30) {
  let directory = -1;
  try {
    directory = way === 'naive' ? -1 : openSync(path, constants.O_RDONLY | constants.O_DIRECTORY);
    const base = way === 'naive' ? path : '/proc/self/fd/' + directory;
    const [send, accept, env, version] = ['send', 'accept', 'env', 'version'].map((name) => readFileSync(base + '/' + name, 'utf8'));
    const isWhole = accept.split('\\n')[0] === send && env === 'NODE_TOKEN=' + send + '\\n' && accept.endsWith('\\n') && send === ('token-of-version-' + version).padEnd(23, '-');
    counts[isWhole ? 'whole' : 'torn'] += 1;
    if (version !== last) counts.versions += 1;
    last = version;
  } catch (error) {
    if (error.code !== 'ENOENT') throw error;
    counts.again += 1;
  } finally {
    if (directory >= 0) closeSync(directory);
  }
}
console.log(JSON.stringify(counts));
`;

interface Counts {
  readonly whole: number;
  readonly again: number;
  readonly torn: number;
  readonly versions: number;
}

async function readDuringUpdates(reads: number, way: string): Promise<Counts> {
  const tokenFiles = runTokenFiles(place, [tokenFileConfig(place.path)], [tokenAssignment({ versions: [1] })]);
  running = tokenFiles;
  await tokenFiles.until('web', { version: 1 });
  const child = spawn(process.execPath, ['-e', reader, place.path, String(reads), way], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const lines = createInterface({ input: child.stdout });
  let output: Counts | undefined;
  lines.once('line', (line) => {
    output = JSON.parse(line) as Counts;
  });
  for (let version = 2; output === undefined && child.exitCode === null; version += 1) {
    const assignment = tokenAssignment({ versions: [version, version - 1], revision: version });
    tokenFiles.tokenFiles.hold(holding(assignment));
    await tokenFiles.until('web', { version });
  }
  if (output === undefined) throw new Error(`the reader ended with ${child.exitCode}`);
  return output;
}

it('ten thousand reads made as the guide describes never see a mix of two versions', async () => {
  expect(tokenText(7)).toHaveLength(23);
  const counts = await readDuringUpdates(10_000, 'opened');
  expect(counts.torn).toBe(0);
  expect(counts.whole).toBeGreaterThanOrEqual(10_000);
  // The link really changed during the reads.
  expect(counts.versions).toBeGreaterThanOrEqual(30);
}, 120_000);

it('reads with the guide’s shell commands are consistent', async () => {
  const tokenFiles = runTokenFiles(place, [tokenFileConfig(place.path)], [tokenAssignment({ versions: [1] })]);
  running = tokenFiles;
  await tokenFiles.until('web', { version: 1 });
  const lines = 'cd / && cd -P "$1" && send=$(cat send) version=$(cat version) && echo "$version $send"';
  const script = `count=0; while [ "$count" -lt 300 ]; do { ${lines}; } 2>/dev/null && count=$((count + 1)); done`;
  const child = spawn('/bin/sh', ['-c', script, 'sh', place.path], { stdio: ['ignore', 'pipe', 'inherit'] });
  let text = '';
  child.stdout.on('data', (chunk: Buffer) => {
    text += chunk.toString();
  });
  const ended = new Promise<number | null>((resolve) => child.once('close', resolve));
  for (let version = 2; child.exitCode === null; version += 1) {
    tokenFiles.tokenFiles.hold(holding(tokenAssignment({ versions: [version, version - 1], revision: version })));
    await tokenFiles.until('web', { version });
  }
  expect(await ended).toBe(0);
  const reads = text.trimEnd().split('\n');
  expect(reads).toHaveLength(300);
  expect(new Set(reads).size).toBeGreaterThan(5);
  for (const line of reads) expect(line).toBe(`${line.split(' ')[0]} ${tokenText(Number(line.split(' ')[0]))}`);
}, 120_000);

it('control: reads that open each file by its full path are inconsistent', async () => {
  const counts = await readDuringUpdates(10_000, 'naive');
  expect(counts.torn + counts.again).toBeGreaterThan(0);
}, 120_000);
