/** A search that skips clean files finds what the reference finds by reading all of them. */
import { hash } from 'node:crypto';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import fc from 'fast-check';
import { describe, expect, it, onTestFinished } from 'vitest';
import { identifyTokens, listReliableDevices, mayReuse, SETTLED_MS } from '../../scan/clean-files.ts';
import type { HeldToken } from '../../scan/search.ts';
import { openCleanRecords } from './clean-records.ts';
import { anyDisguise } from './contents.fixture.ts';
import { findHashed, findTokens } from './reference/search.fixture.ts';
import { createRepeatedSearch } from './repeated-search.ts';
import { searchHost } from './search-host.ts';

const TOKENS = ['first-token-0123456789abcdef', 'other-token-0123456789abcdef'].map(
  (text, version): HeldToken => ({ secret: 'fleet', version, text, use: 'sent' }),
);
const [FIRST, OTHER] = TOKENS as [HeldToken, HeldToken];
/** It has the length of the tokens, so that an edit can keep the size of a file. */
const HARMLESS = 'plain-value-0123456789abcdef';
/** The tests move the time of a search forward, so that a file counts as settled after this time. It is longer than a kernel's tick. */
const SETTLING_MS = 15;

const mountinfo = process.platform === 'linux' ? fs.readFileSync('/proc/self/mountinfo', 'utf8') : '';
const hasReliableTimes = listReliableDevices(mountinfo).has(fs.statSync(tmpdir()).dev);

function createHost(parent = tmpdir()) {
  const top = fs.realpathSync(fs.mkdtempSync(join(parent, 'rc-repeated-')));
  onTestFinished(() => fs.rmSync(top, { recursive: true }));
  const dir = join(top, 'files');
  fs.mkdirSync(join(dir, 'vendor'), { recursive: true });
  let last = { path: '/dev/null', tokens: '', bootedAtMs: 0 };

  const search = (tokens: readonly HeldToken[]) => {
    const now = { path: `${top}/${hash('sha256', last.path)}`, tokens: identifyTokens(tokens), bootedAtMs: 0 };
    const files = {
      previous: fs.openSync(mayReuse(last, now) ? last.path : '/dev/null', 'r'),
      next: fs.openSync(now.path, 'w'),
    };
    last = now;
    const records = openCleanRecords(files, Date.now() + SETTLED_MS - SETTLING_MS);
    const result = { found: [] as string[], skipped: 0 };
    const isStillClean = (path: string | Buffer): boolean => {
      const isClean = records.isStillClean(path);
      result.skipped += Number(isClean);
      return isClean;
    };
    const request = { tokens, paths: [dir], processes: 'none' as const, excluded: [] };
    searchHost(request, { maxMs: 60_000, records: { ...records, isStillClean } }, ({ place, version, hash }) =>
      result.found.push(`${place} ${version} ${hash !== undefined}`),
    );
    for (const fd of Object.values(files)) fs.closeSync(fd);
    return result;
  };
  return { top, dir, search };
}

/** The search ignores hashes below `vendor`, so there the same content has another result. */
const NAMES = ['a', 'b', 'c', 'vendor/d'];
const name = fc.constantFrom(...NAMES);
const text = fc.constantFrom(HARMLESS, HARMLESS, FIRST.text, OTHER.text, hash('sha256', FIRST.text));
const content = fc.oneof(
  text.map((one) => Buffer.from(one)),
  fc.tuple(text, anyDisguise).map(([one, disguise]) => disguise(one)),
);
const edit = fc.oneof(
  {
    weight: 3,
    arbitrary: fc.record({ kind: fc.constantFrom('write', 'append', 'backdate', 'recreate'), name, content }),
  },
  fc.record({ kind: fc.constantFrom('move', 'link'), name, to: name }),
);
type Edit = typeof edit extends fc.Arbitrary<infer One> ? One : never;

function apply(dir: string, one: Edit): void {
  const path = join(dir, one.name);
  if ('to' in one) {
    if (one.to === one.name || !fs.existsSync(path)) return;
    fs.rmSync(join(dir, one.to), { force: true });
    (one.kind === 'move' ? fs.renameSync : fs.linkSync)(path, join(dir, one.to));
    return;
  }
  if (one.kind === 'recreate') fs.rmSync(path, { force: true });
  fs.writeFileSync(path, one.content, { flag: one.kind === 'append' ? 'a' : 'w' });
  if (one.kind === 'backdate') fs.utimesSync(path, 1, 1);
}

function readAll(dir: string, tokens: readonly HeldToken[]): string[] {
  return NAMES.map((one) => join(dir, one))
    .filter((path) => fs.existsSync(path))
    .flatMap((path) => [
      ...findTokens(fs.readFileSync(path), tokens).map(({ version }) => `${path} ${version} false`),
      ...findHashed(path, fs.readFileSync(path), tokens).map(({ version }) => `${path} ${version} true`),
    ]);
}

// Skipped where the temporary directory is not on ext4 or XFS, because the search then reads every file.
describe.skipIf(!hasReliableTimes)('a repeated search', () => {
  const runs = process.env['ROLLCALL_SWEEP'] === 'all' ? 300 : 12;

  it('finds what the reference finds, after any edits and changes of the tokens', {
    timeout: 2_000 * runs,
  }, async () => {
    const round = fc.record({
      edits: fc.array(edit, { maxLength: 3 }),
      waits: fc.constantFrom(true, true, false),
      tokens: fc.constantFrom([FIRST], [FIRST], [FIRST], [FIRST], TOKENS),
    });
    let skipped = 0;
    const property = fc.asyncProperty(fc.array(round, { minLength: 8, maxLength: 8 }), async (rounds) => {
      const { dir, search } = createHost();
      for (const { edits, waits, tokens } of rounds) {
        for (const one of edits) apply(dir, one);
        if (waits) await sleep(SETTLING_MS + 2);
        const result = search(tokens);
        skipped += result.skipped;
        expect(result.found).toEqual(expect.arrayContaining(readAll(dir, tokens)));
      }
    });
    await fc.assert(property, { numRuns: runs });
    expect(skipped).toBeGreaterThan(runs);
  });

  it('finds a hash after its folder has moved out of a library, which changes no time of the file', async () => {
    const { dir, search } = createHost();
    fs.writeFileSync(join(dir, 'vendor/users'), hash('sha256', FIRST.text));
    await sleep(2 * SETTLING_MS);
    expect(search([FIRST]).found).toEqual([]);
    fs.renameSync(join(dir, 'vendor'), join(dir, 'app'));
    expect(search([FIRST]).found).toEqual([`${dir}/app/users 0 true`]);
  });

  it.each([
    ['before the first search', tmpdir(), true],
    ['after it', tmpdir(), false],
    ['after it, on tmpfs', '/dev/shm', false],
  ])('finds a token that is written through a mapping from %s', async (_name, parent, isMappedFirst) => {
    const { dir, search } = createHost(parent);
    fs.writeFileSync(join(dir, 'a'), HARMLESS);
    let mapped = isMappedFirst ? mapFile(join(dir, 'a')) : undefined;
    mapped?.write(HARMLESS);
    await sleep(2 * SETTLING_MS);
    expect(search([FIRST]).found).toEqual([]);
    mapped ??= mapFile(join(dir, 'a'));
    expect(mapped.toString()).toBe(HARMLESS);
    mapped.write(FIRST.text);
    expect(search([FIRST]).found).toEqual([`${dir}/a 0 false`]);
  });

  it('gets the records of the last process, unless the tokens have changed', { timeout: 180_000 }, async () => {
    const { top, dir } = createHost();
    const megabytes = 60;
    fs.writeFileSync(join(dir, 'large'), OTHER.text);
    fs.truncateSync(join(dir, 'large'), megabytes * 1e6);
    await sleep(SETTLED_MS + 50);
    const stop = new AbortController();
    onTestFinished(() => stop.abort());
    const search = createRepeatedSearch(top, stop.signal);
    // The count includes the children that have exited.
    const readMegabytes = (): number =>
      Number(/rchar: (\d+)/.exec(fs.readFileSync('/proc/self/io', 'utf8'))?.[1]) / 1e6;
    const searchFor = async (tokens: readonly HeldToken[]) => {
      const before = readMegabytes();
      const { copies, covered } = await search({ tokens, paths: [dir], processes: 'none', excluded: [] }, stop.signal);
      return { copies: copies.length, files: covered?.files, isRead: readMegabytes() - before > megabytes };
    };
    expect(await searchFor([FIRST])).toEqual({ copies: 0, files: 1, isRead: true });
    expect(await searchFor([{ ...FIRST, use: 'outgoing' }])).toEqual({ copies: 0, files: 1, isRead: false });
    expect(await searchFor(TOKENS)).toEqual({ copies: 1, files: 1, isRead: true });
    expect(fs.readdirSync(top)).toEqual(['files']);
  });
});

/** The mapping outlasts the file descriptor. */
function mapFile(path: string): Buffer {
  const READ_AND_WRITE = 3;
  const SHARED = 1;
  const ffi = process.getBuiltinModule('node:ffi') as typeof import('node:ffi');
  const { functions } = ffi.dlopen(null, {
    mmap: { arguments: ['pointer', 'uint64', 'int32', 'int32', 'int32', 'int64'], return: 'pointer' },
  });
  const fd = fs.openSync(path, 'r+');
  const address = functions.mmap(0n, 4_096n, READ_AND_WRITE, SHARED, fd, 0n);
  fs.closeSync(fd);
  return ffi.toBuffer(address, HARMLESS.length, false);
}
