/** With real files and the kernel's inotify. */
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { setImmediate as settle } from 'node:timers/promises';
import { FakeClock } from '@rollcall/core/testing';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { createFileWatches, MOST_EVENTS, systemWatchCalls, type WatchCalls } from './watch-file.ts';

function prepare(calls: Partial<WatchCalls> = {}) {
  const root = fs.realpathSync(fs.mkdtempSync(`${tmpdir()}/rollcall-watch-`));
  const clock = new FakeClock();
  const ending = new AbortController();
  onTestFinished(() => {
    ending.abort();
    fs.rmSync(root, { recursive: true });
  });
  // Other tests keep the folders above busy.
  const watch: WatchCalls['watch'] = (path, onEvent) =>
    (calls.watch ?? systemWatchCalls.watch)(path, path.startsWith(root) ? onEvent : () => undefined);
  const watchFile = createFileWatches(clock, ending.signal, { ...systemWatchCalls, ...calls, watch });
  const add = (name: string) => {
    const path = `${root}/${name}`;
    fs.mkdirSync(path.slice(0, path.lastIndexOf('/')), { recursive: true });
    fs.writeFileSync(path, 'first');
    const onChange = vi.fn();
    const changed = (times = 1) => vi.waitFor(() => expect(onChange).toHaveBeenCalledTimes(times), 10_000);
    return { path, changed, onChange, ...watchFile(path, onChange) };
  };
  return { root, clock, add };
}

// Runs only on Linux, which has inotify.
describe.skipIf(process.platform !== 'linux')('a watched file', { timeout: 30_000 }, () => {
  const changes: Record<string, (path: string, root: string) => void> = {
    'an edit': (path) => fs.appendFileSync(path, 'more'),
    'a new mode': (path) => fs.chmodSync(path, 0o400),
    'a second name': (path, root) => fs.linkSync(path, `${root}/second`),
    'its removal': (path) => fs.rmSync(path),
    'a rename over it': (path) => {
      fs.writeFileSync(`${path}.new`, 'second');
      fs.renameSync(`${path}.new`, path);
    },
    'the removal of its folder': (_path, root) => fs.rmSync(`${root}/app/conf`, { recursive: true }),
    'a rename of a folder further up': (_path, root) => fs.renameSync(`${root}/app`, `${root}/old`),
  };

  it.each(Object.keys(changes))('reports %s, and then a change of the new file at the same path', async (change) => {
    const { root, add } = prepare();
    const file = add('app/conf/.env');
    expect([await file.start(), file.isWatching()]).toEqual([true, true]);
    changes[change]?.(file.path, root);
    await file.changed();
    expect(file.isWatching()).toBe(false);
    fs.rmSync(file.path, { force: true });
    add('app/conf/.env');
    expect(await file.start()).toBe(true);
    fs.appendFileSync(file.path, 'more');
    await file.changed(2);
  });

  it('reports that a link in its path has a new target', async () => {
    const { root, add } = prepare();
    for (const release of ['1', '2']) add(`${release}/.env`);
    fs.symlinkSync('1', `${root}/current`);
    fs.symlinkSync('2', `${root}/next`);
    const file = add('current/.env');
    expect(await file.start()).toBe(true);
    fs.renameSync(`${root}/next`, `${root}/current`);
    await file.changed();
  });

  it('reports neither a read nor a change of another file in its folder', async () => {
    const { add } = prepare();
    const file = add('app/.env');
    const neighbor = add('app/other');
    expect([await file.start(), await neighbor.start()]).toEqual([true, true]);
    fs.readFileSync(file.path);
    fs.appendFileSync(neighbor.path, 'more');
    await neighbor.changed();
    expect(file.isWatching()).toBe(true);
    fs.appendFileSync(file.path, 'more');
    await file.changed();
  });

  it('reports a change whose event was lost in a queue overflow', async () => {
    const { root, add } = prepare();
    const file = add('app/.env');
    const noisy = add('logs/.env');
    expect([await file.start(), await noisy.start()]).toEqual([true, true]);
    const room = Number(fs.readFileSync('/proc/sys/fs/inotify/max_queued_events', 'utf8'));
    // The kernel merges equal events that follow each other.
    const logs = ['a', 'b'].map((name) => fs.openSync(`${root}/logs/${name}`, 'w'));
    for (let event = 0; event <= room; event += 2) for (const log of logs) fs.writeSync(log, '.');
    for (const log of logs) fs.closeSync(log);
    fs.appendFileSync(file.path, 'more');
    await file.changed();
  });

  async function makeBusy(folder: string, file: ReturnType<ReturnType<typeof prepare>['add']>): Promise<void> {
    expect(await file.start()).toBe(true);
    file.onChange.mockClear();
    for (let event = 0; event <= MOST_EVENTS; event += 1) fs.rmdirSync(fs.mkdtempSync(`${folder}/`));
    await file.changed();
  }

  it.each(Object.keys(changes))('reports %s without a watch on its busy folder', async (change) => {
    const { root, add } = prepare();
    const file = add('app/conf/.env');
    await makeBusy(`${root}/app/conf`, file);
    expect(await file.start()).toBe(true);
    changes[change]?.(file.path, root);
    await file.changed(2);
  });

  it('reports the rename of a folder whose parent is too busy to watch', async () => {
    const { root, add } = prepare();
    const file = add('app/conf/.env');
    await makeBusy(root, file);
    expect(await file.start()).toBe(true);
    fs.renameSync(`${root}/app`, `${root}/old`);
    await file.changed(2);
  });

  it('is not watched for a minute if busy folders could hide a change', async () => {
    const { root, clock, add } = prepare();
    const file = add('app/conf/.env');
    fs.symlinkSync('conf', `${root}/app/link`);
    const linked = add('app/link/other');
    await makeBusy(`${root}/app`, file);
    expect(await linked.start()).toBe(false);
    // The first burst ends early, at the regular check for an overflow.
    for (let burst = 0; burst < 2; burst += 1) await makeBusy(`${root}/app/conf`, file);
    expect(await file.start()).toBe(false);
    await clock.advance(60_000);
    expect([await file.start(), await linked.start()]).toEqual([true, true]);
  });

  it('detects at its next start that the file was replaced without an event', async () => {
    let isSilent = true;
    const { add } = prepare({
      watch: (path, onEvent) => systemWatchCalls.watch(path, (name) => isSilent || onEvent(name)),
    });
    const file = add('app/.env');
    expect(await file.start()).toBe(true);
    changes['a rename over it']?.(file.path, '');
    await settle();
    expect([await file.start(), file.onChange.mock.calls.length]).toEqual([true, 1]);
    isSilent = false;
    fs.appendFileSync(file.path, 'more');
    await file.changed(2);
  });

  it.each(['the kernel has no watches left', 'it is on NFS'])('is not watched while %s', async (obstacle) => {
    let isPresent = true;
    const { clock, add } = prepare({
      watch(path, onEvent) {
        if (isPresent && path.endsWith('.env') && obstacle.includes('watches'))
          throw Object.assign(new Error('no watches'), { code: 'ENOSPC' });
        return systemWatchCalls.watch(path, onEvent);
      },
      typeOf: async (path) => (isPresent && obstacle.includes('NFS') ? 0x6969 : systemWatchCalls.typeOf(path)),
    });
    const file = add('app/.env');
    expect([await file.start(), file.isWatching()]).toEqual([false, false]);
    isPresent = false;
    await clock.advance(60_000);
    expect(await file.start()).toBe(true);
  });

  it('is not watched while it is missing', async () => {
    const file = prepare().add('app/.env');
    fs.rmSync(file.path);
    expect(await file.start()).toBe(false);
    fs.writeFileSync(file.path, 'second');
    expect(await file.start()).toBe(true);
  });
});
