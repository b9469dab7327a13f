/** Each line must be read exactly once despite log rotation, truncation, partial lines, and agent restarts. */
import {
  appendFileSync,
  copyFileSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  renameSync,
  rmSync,
  symlinkSync,
  truncateSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gzipSync, zstdCompressSync } from 'node:zlib';
import { limits } from '@rollcall/core/limits';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { systemLogFiles } from '../adapters/logs/log-files.ts';
import { createLogFollower, type LogFollower, type LogPosition, ROTATED_LOG_QUIET_MS } from './follow-log.ts';

let dir: string;
let log: string;
let lines: string[];
let gaps: number;
let truncations: number;
let follower: LogFollower;
let number: number;

const nextLine = () => {
  number += 1;
  return `line ${number}`;
};
const write = (count: number) => {
  const written = Array.from({ length: count }, nextLine);
  appendFileSync(log, `${written.join('\n')}\n`);
};
const follow = (from?: LogPosition) => {
  const onLine = (line: string) => {
    lines.push(line);
  };
  const onGap = () => {
    gaps += 1;
  };
  const onTruncated = () => {
    truncations += 1;
  };
  // Every file counts as quiet. The margin is needed because a file's timestamp is finer than `Date.now()` and can be ahead of it.
  const now = () => Date.now() + 2 * ROTATED_LOG_QUIET_MS;
  follower = createLogFollower(systemLogFiles, { path: log, from, now, onLine, onGap, onTruncated });
};
const restart = async () => {
  const position = follower.position();
  await follower.close();
  follow(position);
};
/** Backdates a file, so that rotated files are ordered no matter how fast the test runs. */
const age = (path: string, seconds: number) =>
  utimesSync(path, Date.now() / 1_000 - seconds, Date.now() / 1_000 - seconds);
const all = () => Array.from({ length: number }, (_, index) => `line ${index + 1}`);

beforeEach(async () => {
  dir = mkdtempSync(join(tmpdir(), 'rollcall-log-'));
  log = join(dir, 'access.log');
  [lines, gaps, truncations, number] = [[], 0, 0, 0];
  follow();
  await expect(follower.read()).rejects.toMatchObject({ code: 'ENOENT' });
});
afterEach(async () => {
  await follower.close();
  rmSync(dir, { recursive: true });
});

const rename = (to: string) => renameSync(log, join(dir, to));
const copyTruncate = (to: string) => {
  copyFileSync(log, join(dir, to));
  truncateSync(log);
};

describe('each line is read once', () => {
  it('from a log that appears, grows and has a partial last line', async () => {
    write(3);
    const torn = nextLine();
    appendFileSync(log, torn.slice(0, 4));
    await follower.read();
    expect(lines).toEqual(all().slice(0, 3));
    appendFileSync(log, `${torn.slice(4)}\n`);
    await follower.read();
    await follower.read();
    expect(lines).toEqual(all());
  });

  for (const [name, rotate] of [
    ['renamed', rename],
    ['copied and truncated', copyTruncate],
  ] as const) {
    it.each([
      ['while the agent runs', async () => undefined],
      ['while no agent runs', restart],
    ])(`from a log that is ${name} %s`, async (_, meanwhile) => {
      write(50);
      await follower.read();
      write(7);
      rotate('access.log.1');
      age(join(dir, 'access.log.1'), 10);
      write(2);
      await meanwhile();
      await follower.read();
      expect(lines).toEqual(all());
      write(60);
      await follower.read();
      expect(lines).toEqual(all());
      expect(gaps).toBe(0);
      expect(truncations).toBe(rotate === copyTruncate ? 1 : 0);
    });

    it(`from a log that is ${name} several times while no agent runs`, async () => {
      write(40);
      await follower.read();
      write(5);
      rotate('access.log-20260101');
      age(join(dir, 'access.log-20260101'), 30);
      write(90);
      rotate('access.log-20260102');
      age(join(dir, 'access.log-20260102'), 20);
      write(1);
      await restart();
      await follower.read();
      expect(lines).toEqual(all());
    });
  }

  it('from a renamed log that is still being written', async () => {
    write(4);
    await follower.read();
    rename('access.log.1');
    appendFileSync(join(dir, 'access.log.1'), `${nextLine()}\n`);
    await follower.read();
    write(1);
    await follower.read();
    expect(lines).toEqual(all());
  });
});

describe('lines that the agent reads between the copy and the truncation', () => {
  const readPastCopy = async (copied: number, meanwhile?: () => Promise<void>) => {
    write(copied);
    await follower.read();
    await meanwhile?.();
    copyFileSync(log, `${log}.1`);
    age(`${log}.1`, 10);
    write(3);
    await follower.read();
    truncateSync(log);
  };

  it.each([
    ['a short log', 1, undefined],
    ['a long log', 100, undefined],
    ['a log that the agent resumed after a restart', 100, restart],
  ])('cause no gap in %s', async (_, copied, meanwhile) => {
    for (let day = 0; day < 3; day += 1) {
      await readPastCopy(copied, meanwhile);
      write(2);
      await follower.read();
      expect([lines, gaps]).toEqual([all(), 0]);
    }
  });

  it('do not hide a later copy', async () => {
    await readPastCopy(100);
    renameSync(`${log}.1`, `${log}.2`);
    write(5);
    copyTruncate('access.log.1');
    age(`${log}.1`, 5);
    write(2);
    await follower.read();
    expect([lines, gaps]).toEqual([all(), 0]);
  });

  it.each([
    ['is gone', () => rmSync(`${log}.1`)],
    ['is empty', () => truncateSync(`${log}.1`)],
    ['is from another day', () => writeFileSync(`${log}.1`, 'line 0\n')],
    ['differs after its start', () => appendFileSync(`${log}.1`, 'other\n'.repeat(50))],
  ])('cause a gap if the copy %s', async (_, change) => {
    await readPastCopy(100);
    change();
    write(2);
    await follower.read();
    expect(gaps).toBe(1);
  });
});

describe('compressed logs', () => {
  const roll = (name: string, secondsAgo: number, bytes?: number) => {
    const compress = name.endsWith('.gz') ? gzipSync : zstdCompressSync;
    writeFileSync(join(dir, name), compress(readFileSync(log)).subarray(0, bytes));
    age(join(dir, name), secondsAgo);
    rmSync(log);
  };

  describe.each([
    ['logrotate', (at: number) => roll(`access.log.${4 - at}.gz`, 40 - at)],
    ['logrotate with dates and zstd', (at: number) => roll(`access.log-2026-01-0${at}.zst`, 40 - at)],
    ['Caddy 2.6', (at: number) => roll(`access-2026-01-31T14-00-0${at}.000.log.gz`, at)],
    ['Caddy 2.11', (at: number) => roll(`access-2026-01-31T14-00-0${at}.000-size.log.gz`, at)],
  ])('of %s', (_, rotate) => {
    it.each([
      ['while the agent runs', async () => undefined],
      ['while no agent runs', restart],
    ])('are read once %s', async (_when, meanwhile) => {
      write(30_000);
      await follower.read();
      for (const at of [1, 2, 3]) {
        write(at === 1 ? 30_000 : 5);
        rotate(at);
      }
      write(1);
      await meanwhile();
      expect(await follower.read()).toBe(true);
      expect([lines.join() === all().join(), gaps, truncations]).toEqual([true, 0, 0]);
    });
  });

  it.each([
    ['is still being compressed', true, 0],
    ['is damaged', false, 1],
  ])('cause a gap only if lines are lost, when one %s', async (_, hasOriginal, expected) => {
    write(5);
    await follower.read();
    roll('access.log.2.gz', 20);
    write(500);
    if (hasOriginal) copyFileSync(log, `${log}.1`);
    roll('access.log.1.gz', 10, 100);
    write(1);
    await restart();
    await follower.read();
    expect([lines.at(-1), lines.length === number, gaps]).toEqual(['line 506', hasOriginal, expected]);
  });
});

it('says when it has not reached the end of the log', async () => {
  writeFileSync(log, `${'x'.repeat(9_999)}\n`.repeat(2_000));
  expect([await follower.read(), await follower.read(), lines.length]).toEqual([false, true, 2_000]);
});

it('passes on a line past the limit in pieces', async () => {
  writeFileSync(log, `${'x'.repeat(9_000_000)}\n`);
  write(1);
  await follower.read();
  expect([lines.length, lines.at(-1)]).toEqual([3, 'line 1']);
});

it('skips lines written before the service was configured', async () => {
  await follower.close();
  write(5);
  follow();
  await follower.read();
  write(1);
  await follower.read();
  expect(lines).toEqual(['line 6']);
});

it('detects missing lines', async () => {
  write(5);
  await follower.read();
  writeFileSync(log, 'line 6\n');
  await follower.read();
  expect([lines.at(-1), gaps]).toEqual(['line 6', 1]);
});

it('keeps reading after an overlong line', async () => {
  write(1);
  await follower.read();
  appendFileSync(log, 'x'.repeat(3 * limits.accessLogLineBytes));
  await follower.read();
  appendFileSync(log, 'x\n');
  write(1);
  await follower.read();
  expect(lines.at(-1)).toBe('line 2');
});

it('closes unreadable files, because a leaked handle would terminate the agent', async () => {
  write(1);
  await follower.read();
  // Any user who can write to the log directory can create these.
  mkdirSync(join(dir, 'access.log.1'));
  symlinkSync('access.log.2', join(dir, 'access.log.2'));
  await restart();
  for (let time = 0; time < 3; time += 1) await follower.read().catch(() => undefined);
  await follower.close();
  const open = readdirSync('/proc/self/fd').filter((fd) => {
    try {
      return readlinkSync(`/proc/self/fd/${fd}`).startsWith(dir);
    } catch {
      return false;
    }
  });
  expect(open).toEqual([]);
});

it('ignores a directory that is named like a rotated log', async () => {
  write(1);
  await follower.read();
  mkdirSync(join(dir, 'access.log.1'));
  await restart();
  write(1);
  await follower.read();
  expect(lines).toEqual(all());
});

it('records when lines appeared if reading them had to wait for a rotated log', async () => {
  const startMs = Date.now();
  const times: (number | undefined)[] = [];
  let nowMs = startMs;
  const readAt = async (ms: number): Promise<boolean> => {
    nowMs = startMs + ms;
    return follower.read();
  };
  const onLine = (_line: string, atMs?: number) => void times.push(atMs && atMs - startMs);
  follower = createLogFollower(systemLogFiles, {
    path: log,
    from: undefined,
    now: () => nowMs,
    onLine,
    onGap: () => undefined,
  });
  write(1);
  await readAt(0);
  rename('access.log.1');
  write(2);
  expect(await readAt(1_000)).toBe(false);
  write(1);
  await readAt(2_000);
  write(1);
  expect(await readAt(3_600_000)).toBe(true);
  expect(times).toEqual([1_000, 1_000, 2_000, undefined]);
});
