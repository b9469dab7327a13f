/**
 * Injects an error or a power loss at every file operation during first start, joining, applying a version, and
 * resetting the host key. The agent must restart with the same identity and the old or new state, never older than what
 * the hub has seen.
 */
import { canonicalJson } from '@rollcall/core/json';
import { describe, expect, it } from 'vitest';
import { assignment, durableState, random } from '../fleet.fixture.ts';
import { resetHostKey } from '../host-keys/reset-host-key.ts';
import { FakeHub } from '../hub/fake-hub.fixture.ts';
import { makeAuthority } from '../hub/tls-hub.fixture.ts';
import { type DurableState, encodeDurableState } from '../state/durable-state.ts';
import { loadState } from '../state/load.ts';
import { createPersist } from '../state/persist.ts';
import { DIRECTORY, type Fault, PowerLossFiles, UID } from '../state/power-loss-disk.fixture.ts';
import { encodeSlot } from '../state/slot.ts';
import { runMachine } from './virtual-machine.fixture.ts';

type Disk = ReadonlyMap<string, Uint8Array>;

const root = makeAuthority().certificateDer;
const nothing: Disk = new Map();
const codes = ['EIO', 'ENOSPC'] as const;

describe.each(codes)('an agent whose disk fails once with %s', (code) => {
  it('keeps one identity and gets the newest version, whichever operation of its first run fails', async () => {
    const failed = new Set<string>();
    for (let at = 0; ; at += 1) {
      const hub = new FakeHub(root);
      hub.wanted = assignment({ revision: 6, versions: [2, 1] });
      const first = await run(hub, nothing, at, code);
      if (first.failed === undefined) break;
      failed.add(first.failed);
      const { pin } = hub;
      await run(hub, first.disk);
      expect(hub.shown.size).toBe(1);
      if (pin !== undefined) expect(hub.pin?.fingerprint).toBe(pin.fingerprint);
      expect(hub.heartbeats.at(-1)).toMatchObject({ held: { master: { epoch: 1, revision: 6 } }, refused: [] });
    }
    expect([...failed].sort()).toEqual(
      ['close', 'create', 'read', 'rename', 'stat', 'sync', 'sync directory', 'write'].sort(),
    );
  });

  it('has the old or the new version, whichever operation of a restart and delivery fails', async () => {
    const joined = new FakeHub(root);
    const { disk } = await run(joined, nothing);
    let faults = 0;
    for (; ; faults += 1) {
      const hub = new FakeHub(root);
      Object.assign(hub, { pin: joined.pin, wanted: assignment({ revision: 7, versions: [2, 1] }) });
      const first = await run(hub, disk, faults, code);
      if (first.failed === undefined) break;
      const held = (await load(first.disk))?.assignments.get('master');
      expect([5, 7]).toContain(held?.revision);
      if (hub.provenBy.has(2)) expect(held?.revision).toBe(7);
      await run(hub, first.disk);
      expect([...hub.provenBy].at(-1)).toBe(2);
      expect(hub.shown.size).toBe(1);
    }
    expect(faults).toBeGreaterThan(12);
  });
});

describe('resetting the host key', () => {
  it('leaves the old key, or the new key and a backup, after a power loss at any point', async () => {
    const { before, after, cuts } = await keysAfterPowerCuts(resetHostKey);
    expect(before).toEqual(new Set(['former', 'new']));
    expect([...after]).toEqual(['new']);
    expect(cuts).toBeGreaterThan(15);
  });

  it('fails the same power loss test when implemented incorrectly', async () => {
    const unsynced = await keysAfterPowerCuts((place, at) => resetHostKey({ ...place, files: lazy(place.files) }, at));
    expect(unsynced.after.size).toBeGreaterThan(1);
    const inPlace = await keysAfterPowerCuts(writeInPlace);
    expect(inPlace.before).toContain('lost');
  });

  it.each(codes)('is atomic and can be retried after %s at any operation', async (code) => {
    for (let at = 0; ; at += 1) {
      const files = await diskWithAState();
      const from = files.operations.length;
      files.fault = (index) => (index === from + at ? { code } : undefined);
      const error = await resetHostKey(placeOf(files), { random, nowMs: 0 }).catch((thrown: unknown) => thrown);
      files.fault = () => undefined;
      if (files.operations.length <= from + at) break;
      const state = await load(files.contents());
      expect(restOf(state)).toBe(restOf(durableState({})));
      if (error instanceof Error)
        expect(error).toMatchObject({ code: expect.stringMatching(/^(disk_full|state_unwritable|state_unreadable)$/) });
      const again = await resetHostKey(placeOf(files), { random, nowMs: 60_000 });
      expect((await load(files.contents()))?.hostKeys[0]?.public.fingerprint).toBe(again.fingerprint);
    }
  });
});

/** Runs the agent once, until it has caught up or exited. Operation number `failsAt` fails once. */
async function run(
  hub: FakeHub,
  disk: Disk,
  failsAt?: number,
  code = 'EIO',
): Promise<{ readonly disk: Disk; readonly failed: string | undefined }> {
  const fault: Fault = { code };
  const { files, error } = await runMachine({
    disk,
    hub,
    given: { joining: hub.token },
    untilMs: 5_000,
    seed: 'fails once',
    prepare: (prepared) => {
      prepared.fault = (index) => (index === failsAt ? fault : undefined);
    },
  });
  const failed = failsAt === undefined ? undefined : files.operations[failsAt];
  // With a fault the agent may refuse to start with a specific error. Without one it must keep running.
  if (failed === undefined) expect(error).toBeUndefined();
  else if (error !== undefined) expect(error).toMatchObject({ code: 'state_unreadable' });
  return { disk: files.contents(), failed };
}

type Change = typeof resetHostKey;
type Place = Parameters<Change>[0];

const at = { random, nowMs: Date.UTC(2026, 10, 29, 12, 0, 7) };

function placeOf(files: PowerLossFiles): Place {
  return { files, directory: DIRECTORY, uid: UID };
}

async function load(disk: Disk): Promise<DurableState | undefined> {
  return (await loadState(placeOf(new PowerLossFiles(disk))))?.state;
}

/** Writes twice, so that both slots exist. */
async function diskWithAState(): Promise<PowerLossFiles> {
  const files = new PowerLossFiles();
  const persist = createPersist(files, DIRECTORY, undefined);
  await persist(encodeDurableState(durableState({ incarnation: 1 })));
  await persist(encodeDurableState(durableState({})));
  return new PowerLossFiles(files.contents());
}

type Key = 'former' | 'new' | 'lost';

async function keysAfterPowerCuts(change: Change): Promise<{ before: Set<Key>; after: Set<Key>; cuts: number }> {
  const before = new Set<Key>();
  const after = new Set<Key>();
  for (let cuts = 0; ; cuts += 1) {
    const files = await diskWithAState();
    files.fault = (index) => (index >= cuts ? 'power_cut' : undefined);
    const isCut = await change(placeOf(files), at).then(
      () => false,
      () => true,
    );
    for (const disk of files.disksAfterPowerCut()) (isCut ? before : after).add(await keyOn(disk));
    if (!isCut) return { before, after, cuts };
  }
}

/** Also checks that the rest of the state is unchanged, and that a new key comes with a complete backup. */
async function keyOn(disk: Disk): Promise<Key> {
  const state = await load(disk).catch(() => undefined);
  if (state === undefined || restOf(state) !== restOf(durableState({}))) return 'lost';
  const former = durableState({}).hostKeys[0]?.public.fingerprint;
  if (state.hostKeys[0]?.public.fingerprint === former) return 'former';
  const copy = [...disk].find(([name]) => name.startsWith('state-before-'))?.[1];
  const kept = await load(new Map([['state-a', copy ?? new Uint8Array()]])).catch(() => undefined);
  return kept?.hostKeys[0]?.public.fingerprint === former ? 'new' : 'lost';
}

function restOf(state: DurableState | undefined): string {
  return canonicalJson({ ...(state && encodeDurableState(state)), hostKeys: [] });
}

// Deliberately wrong implementations, which show that the power loss test can fail.

/** Files that are never synced. */
function lazy(files: Place['files']): Place['files'] {
  return {
    read: (path, maxBytes) => files.read(path, maxBytes),
    stat: (path) => files.stat(path),
    list: (path) => files.list(path),
    create: async (path, mode) => ({ ...(await files.create(path, mode)), sync: async () => undefined }),
    makeDirectory: (path, mode) => files.makeDirectory(path, mode),
    rename: (from, to) => files.rename(from, to),
    remove: (path) => files.remove(path),
    syncDirectory: (path) => files.syncDirectory(path),
  };
}

/** Overwrites the active slot in place. */
const writeInPlace: Change = async (place) => {
  const { files, directory } = place;
  const loaded = await loadState(place);
  const slots = ['state-a', 'state-b'].map((name) => `${directory}/${name}`);
  const state = { ...(loaded as NonNullable<typeof loaded>).state, hostKeys: durableState({}).hostKeys };
  for (const path of slots) {
    await files.remove(path);
    const file = await files.create(path, 0o600);
    await file.write(encodeSlot({ counter: 9, state: encodeDurableState(state) }));
    await file.sync();
  }
  await files.syncDirectory(directory);
  return { host: state.host, former: '', fingerprint: '', keptAs: '' };
};
