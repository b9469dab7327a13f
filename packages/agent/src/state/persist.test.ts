/** Injects power loss and disk errors at every operation, and checks every disk state that can result. */
import { describe, expect, it } from 'vitest';
import { durableState } from '../fleet.fixture.ts';
import { encodeDurableState } from './durable-state.ts';
import { loadState, type StateDirectory } from './load.ts';
import { createPersist, type InForce, type Persist } from './persist.ts';
import { DIRECTORY, type Fault, PowerLossFiles, UID } from './power-loss-disk.fixture.ts';
import { encodeSlot } from './slot.ts';

/** The incarnation identifies each state. */
function stateOf(incarnation: number) {
  return encodeDurableState(durableState({ incarnation }));
}

async function incarnationOn(disk: ReadonlyMap<string, Uint8Array>): Promise<number | undefined> {
  return (await loadState(at(new PowerLossFiles(disk))))?.state.incarnation;
}

function at(files: PowerLossFiles): StateDirectory {
  return { files, directory: DIRECTORY, uid: UID };
}

/** A disk after `writes` successful writes. */
async function diskWith(
  writes: number,
): Promise<{ disk: ReadonlyMap<string, Uint8Array>; inForce: InForce | undefined }> {
  const files = new PowerLossFiles();
  const persist = createPersist(files, DIRECTORY, undefined);
  for (let incarnation = 1; incarnation <= writes; incarnation += 1) await persist(stateOf(incarnation));
  return { disk: files.contents(), inForce: (await loadState(at(files)))?.inForce };
}

type MakePersist = typeof createPersist;

/** Interrupts the next write at each operation, and collects the incarnation from every possible disk state. */
async function incarnationsAfterPowerCuts(
  writes: number,
  makePersist: MakePersist,
): Promise<{ before: Set<number | undefined | 'refused'>; after: Set<number | undefined | 'refused'>; cuts: number }> {
  const { disk, inForce } = await diskWith(writes);
  const before = new Set<number | undefined | 'refused'>();
  const after = new Set<number | undefined | 'refused'>();
  for (let cuts = 0; ; cuts += 1) {
    const files = new PowerLossFiles(disk);
    files.fault = (index) => (index === cuts ? 'power_cut' : undefined);
    const persist = makePersist(files, DIRECTORY, inForce);
    const isCut = await persist(stateOf(writes + 1)).then(
      () => false,
      () => true,
    );
    for (const left of files.disksAfterPowerCut()) {
      (isCut ? before : after).add(await incarnationOn(left).catch(() => 'refused' as const));
    }
    if (!isCut) return { before, after, cuts };
  }
}

describe('a write of the state', () => {
  it('leaves the old or the new state after a power loss at any operation', async () => {
    for (const writes of [1, 2, 3]) {
      const { before, after, cuts } = await incarnationsAfterPowerCuts(writes, createPersist);
      expect(before).toEqual(new Set([writes, writes + 1]));
      expect([...after]).toEqual([writes + 1]);
      expect(cuts).toBeGreaterThan(5);
    }
  });

  it('leaves no state or the complete state after a power loss during the first write', async () => {
    const { before, after } = await incarnationsAfterPowerCuts(0, createPersist);
    expect(before).toEqual(new Set([undefined, 1]));
    expect([...after]).toEqual([1]);
  });

  it('fails the same power loss test when implemented incorrectly', async () => {
    const unsyncedFile = await incarnationsAfterPowerCuts(1, withoutFileSync);
    expect(unsyncedFile.after).toContain(1);
    const unsyncedDirectory = await incarnationsAfterPowerCuts(1, withoutDirectorySync);
    expect(unsyncedDirectory.after).toContain(1);
    const inPlace = await incarnationsAfterPowerCuts(2, overwritingActiveSlot);
    expect([...inPlace.before].some((incarnation) => incarnation !== 2 && incarnation !== 3)).toBe(true);
  });

  it.each<readonly [string, Fault]>([
    ['an I/O error', { code: 'EIO' }],
    ['a full disk', { code: 'ENOSPC' }],
    ['an exceeded quota', { code: 'EDQUOT' }],
    ['a disk turned read-only', { code: 'EROFS' }],
  ])('leaves the old or the new state, and can be retried, after %s at any operation', async (_what, fault) => {
    const { disk, inForce } = await diskWith(2);
    const failed: string[] = [];
    for (let index = 0; ; index += 1) {
      const files = new PowerLossFiles(disk);
      files.fault = (at) => (at === index ? fault : undefined);
      const persist = createPersist(files, DIRECTORY, inForce);
      const error = await persist(stateOf(3)).catch((thrown: unknown) => thrown);
      files.fault = () => undefined;
      if (error === undefined) break;
      failed.push(files.operations[index] as string);
      const isFull = typeof fault === 'object' && 'code' in fault && ['ENOSPC', 'EDQUOT'].includes(fault.code);
      expect(error).toMatchObject({ code: isFull ? 'disk_full' : 'state_unwritable' });
      expect(await incarnationOn(files.contents())).toBeOneOf([2, 3]);
      for (const left of files.disksAfterPowerCut()) expect(await incarnationOn(left)).toBeOneOf([2, 3]);
      // A failed write must not override the next one.
      await persist(stateOf(4));
      for (const left of files.disksAfterPowerCut()) expect(await incarnationOn(left)).toBe(4);
      expect(files.retriedSyncs).toBe(0);
      expect([...files.contents().keys()].sort()).toEqual(['state-a', 'state-b']);
    }
    expect(new Set(failed)).toEqual(new Set(['create', 'write', 'sync', 'close', 'rename', 'sync directory', 'read']));
  });

  it('continues after short writes, and fails if a write makes no progress', async () => {
    const short = new PowerLossFiles();
    short.fault = (_index, operation) => (operation === 'write' ? { shortWrite: 100 } : undefined);
    await createPersist(short, DIRECTORY, undefined)(stateOf(1));
    expect(short.operations.filter((operation) => operation === 'write').length).toBeGreaterThan(2);
    expect(await incarnationOn(short.contents())).toBe(1);
    const stuck = new PowerLossFiles();
    stuck.fault = (_index, operation) => (operation === 'write' ? { shortWrite: 0 } : undefined);
    await expect(createPersist(stuck, DIRECTORY, undefined)(stateOf(1))).rejects.toMatchObject({
      code: 'state_unwritable',
    });
  });

  it('fails if different bytes are read back', async () => {
    const { disk, inForce } = await diskWith(1);
    const files = new PowerLossFiles(disk);
    const read = files.read.bind(files);
    files.read = async (path) => (await read(path)).map((byte, index) => (index === 70 ? byte ^ 1 : byte));
    const persist = createPersist(files, DIRECTORY, inForce);
    await expect(persist(stateOf(2))).rejects.toMatchObject({ code: 'state_unwritable' });
    files.read = read;
    await persist(stateOf(3));
    expect(await incarnationOn(files.contents())).toBe(3);
  });

  it('removes a leftover temporary file instead of writing into it', async () => {
    const { disk, inForce } = await diskWith(1);
    const files = new PowerLossFiles(new Map([...disk, ['state.tmp', new Uint8Array(9)]]));
    await createPersist(files, DIRECTORY, inForce)(stateOf(2));
    expect([...files.contents().keys()].sort()).toEqual(['state-a', 'state-b']);
    expect(await incarnationOn(files.contents())).toBe(2);
  });

  it('rejects concurrent calls', async () => {
    const persist = createPersist(new PowerLossFiles(), DIRECTORY, undefined);
    const first = persist(stateOf(1));
    await expect(persist(stateOf(2))).rejects.toThrow('one write at a time');
    await first;
  });
});

describe('loading the state', () => {
  it('syncs a state file to disk before using it, in case a killed agent had only renamed it', async () => {
    const seen = new Set<number | undefined>();
    for (const writes of [0, 1, 2]) {
      const { disk, inForce } = await diskWith(writes);
      for (let kill = 0; kill < 10; kill += 1) {
        const files = new PowerLossFiles(disk);
        files.fault = (index) => (index >= kill ? 'power_cut' : undefined);
        await createPersist(files, DIRECTORY, inForce)(stateOf(writes + 1)).catch(() => undefined);
        files.fault = () => undefined;
        // The next process sees the previous one's changes, whether or not they were synced.
        const incarnation = (await loadState(at(files)))?.state.incarnation;
        for (const left of files.disksAfterPowerCut()) expect(await incarnationOn(left)).toBe(incarnation);
        seen.add(incarnation);
      }
    }
    expect(seen).toEqual(new Set([undefined, 1, 2, 3]));
  });

  it('uses the intact slot, ignores the temporary file, and reports the torn slot', async () => {
    const { disk } = await diskWith(3);
    for (const torn of ['state-a', 'state-b']) {
      const good = encodeSlot({ counter: 99, state: stateOf(9) });
      const files = new PowerLossFiles(new Map([...cut(disk, torn), ['state.tmp', good]]));
      const loaded = await loadState(at(files));
      // Three writes: a holds 1 and then 3, b holds 2.
      expect(loaded).toMatchObject({
        state: { incarnation: torn === 'state-a' ? 2 : 3 },
        damaged: `${DIRECTORY}/${torn}`,
      });
      const untorn = await loadState(at(new PowerLossFiles(disk)));
      expect(untorn?.state.incarnation).toBe(3);
      expect(untorn).not.toHaveProperty('damaged');
    }
  });

  it('repairs the torn slot with the next write', async () => {
    const { disk } = await diskWith(3);
    const files = new PowerLossFiles(cut(disk, 'state-a'));
    const loaded = await loadState(at(files));
    await createPersist(files, DIRECTORY, loaded?.inForce)(stateOf(4));
    expect(await loadState(at(new PowerLossFiles(files.contents())))).toMatchObject({ state: { incarnation: 4 } });
    expect(await loadState(at(new PowerLossFiles(files.contents())))).not.toHaveProperty('damaged');
  });

  it('fails without changing anything if every existing slot is torn', async () => {
    const { disk } = await diskWith(2);
    for (const names of [['state-a', 'state-b'], ['state-a']]) {
      const torn = new Map([...names.reduce(cut, disk)].filter(([name]) => names.includes(name)));
      const files = new PowerLossFiles(torn);
      await expect(loadState(at(files))).rejects.toMatchObject({
        code: 'state_torn',
        details: { files: names.map((name) => `${DIRECTORY}/${name}`) },
      });
      expect(files.contents()).toEqual(torn);
    }
  });

  it('fails on every read error other than a missing file', async () => {
    const { disk } = await diskWith(2);
    const operations = ['stat', 'read', 'sync directory'];
    for (const operation of operations) {
      for (const code of ['EIO', 'EACCES', 'ELOOP', 'EMFILE']) {
        for (const which of [0, 1, 2]) {
          const files = new PowerLossFiles(disk);
          let met = -1;
          files.fault = (_index, performed) => {
            if (performed !== operation) return undefined;
            met += 1;
            return met === which ? { code } : undefined;
          };
          const error = await loadState(at(files)).catch((thrown: unknown) => thrown);
          if (met >= which) expect(error).toMatchObject({ code: 'state_unreadable' });
        }
      }
    }
  });

  it('reports a first start only if no slot exists', async () => {
    expect(await loadState(at(new PowerLossFiles()))).toBeUndefined();
    expect(await loadState(at(new PowerLossFiles(new Map([['state.tmp', new Uint8Array(3)]]))))).toBeUndefined();
  });

  it('fails on an intact slot with invalid content instead of using the older slot', async () => {
    const { disk } = await diskWith(2);
    const strange = new Map([...disk, ['state-a', encodeSlot({ counter: 9, state: { host: 'agent-7' } })]]);
    await expect(loadState(at(new PowerLossFiles(strange)))).rejects.toMatchObject({
      code: 'state_unreadable',
      details: { file: `${DIRECTORY}/state-a` },
    });
  });
});

function cut(disk: ReadonlyMap<string, Uint8Array>, name: string): ReadonlyMap<string, Uint8Array> {
  const bytes = disk.get(name) as Uint8Array;
  return new Map([...disk, [name, bytes.subarray(0, bytes.length - 20)]]);
}

// Deliberately wrong implementations, which show that the power loss test can fail.

function withoutFileSync(...[files, directory, inForce]: Parameters<MakePersist>): Persist {
  const lazy = wrapFiles(files as PowerLossFiles, {
    create: async (path, mode) => ({ ...(await files.create(path, mode)), sync: async () => undefined }),
  });
  return createPersist(lazy, directory, inForce);
}

function withoutDirectorySync(...[files, directory, inForce]: Parameters<MakePersist>): Persist {
  return createPersist(
    wrapFiles(files as PowerLossFiles, { syncDirectory: async () => undefined }),
    directory,
    inForce,
  );
}

function overwritingActiveSlot(...[files, directory, inForce]: Parameters<MakePersist>): Persist {
  return async (state) => {
    const path = `${directory}/${inForce?.slot === 0 ? 'state-a' : 'state-b'}`;
    await files.remove(path);
    const file = await files.create(path, 0o600);
    await file.write(encodeSlot({ counter: (inForce?.counter ?? 0) + 1, state }));
    await file.sync();
    await files.syncDirectory(directory);
  };
}

function wrapFiles(files: PowerLossFiles, changes: Partial<PowerLossFiles>) {
  return {
    read: files.read.bind(files),
    stat: files.stat.bind(files),
    list: files.list.bind(files),
    create: files.create.bind(files),
    makeDirectory: files.makeDirectory.bind(files),
    rename: files.rename.bind(files),
    remove: files.remove.bind(files),
    syncDirectory: files.syncDirectory.bind(files),
    ...changes,
  };
}
