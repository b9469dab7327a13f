/**
 * The simulated disk of a host, which contains the agent's state directory. It models a page cache, so that the
 * simulator can detect a missing sync.
 *
 * A file's content is durable only after a sync of the file, and its name only after a sync of the directory. A power
 * loss keeps a random part of all other changes. Each operation is suspended in the scheduler before it takes effect,
 * so the agent can crash between any two operations.
 */
import type { FileStat, Files, WritableFile } from '@rollcall/core/ports';
import type { Dice } from '../engine/dice.ts';
import type { Scheduler } from '../engine/scheduler.ts';

interface Inode {
  bytes: Uint8Array;
  /** The synced content; `undefined` if the file was never synced. */
  durable: Uint8Array | undefined;
  /** A sync has failed. Linux then marks the pages as clean, so later syncs succeed without writing them. */
  isPoisoned: boolean;
  /** The file has bad blocks. It can be replaced, but not read. */
  isUnreadable?: boolean;
}

/** A creation, removal or rename in the directory. A power loss keeps or discards it as a whole. */
interface NameChange {
  readonly removed?: string;
  readonly set?: readonly [string, Inode];
}

export const DIRECTORY = '/state';
export const UID = 1_000;

export interface DiskFaults {
  /** Returns an error code if this operation should fail. */
  fail(operation: DiskOperation): string | undefined;
  /** Returns how many of `bytes` a write accepts, to simulate short writes. */
  takes(bytes: number): number;
  delayMs(): number;
}

export type DiskOperation = 'read' | 'stat' | 'create' | 'write' | 'sync' | 'rename' | 'remove' | 'syncDirectory';

export class Disk {
  #names: Map<string, Inode>;
  #durableNames: Map<string, Inode>;
  /** The changes to the directory since its last sync. */
  #changes: NameChange[] = [];
  #isRenamed = false;
  /** How often a state file was renamed and the directory then synced. */
  completedWrites = 0;
  /** Whether any operation has failed. */
  hasFailed = false;
  /** The number of flipped bits. */
  damages = 0;

  constructor(contents: ReadonlyMap<string, Uint8Array> = new Map()) {
    this.#names = new Map([...contents].map(([name, bytes]) => [name, { bytes, durable: bytes, isPoisoned: false }]));
    this.#durableNames = new Map(this.#names);
  }

  get isEmpty(): boolean {
    return this.#names.size === 0;
  }

  /** Returns the files by name as a running process sees them, including changes that were not synced. */
  contents(): ReadonlyMap<string, Uint8Array> {
    return new Map([...this.#names].map(([name, { bytes }]) => [name, bytes]));
  }

  /** Returns the files by name as of their last syncs. A file whose content was never synced is empty. */
  durableContents(): ReadonlyMap<string, Uint8Array> {
    return new Map([...this.#durableNames].map(([name, { durable }]) => [name, durable ?? new Uint8Array()]));
  }

  /** Returns the disk after a power loss, with a random part of the unsynced changes. */
  cutPower(dice: Dice): Disk {
    const names = new Map(this.#durableNames);
    for (const { removed, set } of this.#changes) {
      if (dice.chance(0.5)) continue;
      if (removed !== undefined) names.delete(removed);
      if (set !== undefined) names.set(set[0], set[1]);
    }
    return new Disk(
      new Map(
        [...names].map(([name, { bytes, durable }]) => [
          name,
          durable ?? bytes.subarray(0, dice.between(0, bytes.length)),
        ]),
      ),
    );
  }

  /** Flips one random bit of this file, in both its cached and its synced content. Ignores a missing or empty file. */
  damage(name: string, dice: Dice): void {
    const inode = this.#names.get(name);
    if (inode === undefined || inode.bytes.length === 0) return;
    const bytes = Uint8Array.from(inode.bytes);
    const at = dice.below(bytes.length);
    bytes[at] = (bytes[at] as number) ^ (1 << dice.below(8));
    inode.bytes = bytes;
    inode.durable = bytes;
    this.damages += 1;
  }

  /** Makes reading these files fail with `EIO`. A file that later replaces one of them is readable. */
  makeUnreadable(names: readonly string[]): void {
    for (const name of names) {
      const inode = this.#names.get(name);
      if (inode !== undefined) inode.isUnreadable = true;
    }
  }

  /** Undoes `makeUnreadable` for all files. */
  makeReadable(): void {
    for (const inode of this.#names.values()) inode.isUnreadable = false;
  }

  /** Returns the file system interface through which one process uses this disk, with `faults` applied. */
  open(scheduler: Scheduler, faults: DiskFaults): Files {
    const perform = async <T>(operation: DiskOperation, act: () => T): Promise<T> => {
      await scheduler.park(operation, faults.delayMs());
      const code = faults.fail(operation);
      if (code !== undefined) {
        this.hasFailed = true;
        throw systemError(code);
      }
      return act();
    };
    return {
      read: (path) => perform('read', () => Uint8Array.from(this.#readable(path).bytes)),
      stat: (path) => perform('stat', () => this.#stat(path)),
      list: () => perform('read', () => [...this.#names.keys()]),
      create: (path) =>
        perform('create', () => {
          if (this.#names.has(nameOf(path))) throw systemError('EEXIST');
          const inode: Inode = { bytes: new Uint8Array(), durable: undefined, isPoisoned: false };
          this.#change({ set: [nameOf(path), inode] });
          return this.#writable(inode, perform, faults);
        }),
      makeDirectory: () => Promise.reject(systemError('EEXIST')),
      rename: (from, to) =>
        perform('rename', () => {
          this.#change({ removed: nameOf(from), set: [nameOf(to), this.#inode(from)] });
          this.#isRenamed ||= nameOf(to).startsWith('state-');
        }),
      remove: (path) =>
        perform('remove', () => {
          this.#inode(path);
          this.#change({ removed: nameOf(path) });
        }),
      syncDirectory: (path) =>
        perform('syncDirectory', () => {
          if (path !== DIRECTORY) return;
          this.#durableNames = new Map(this.#names);
          this.#changes = [];
          if (this.#isRenamed) this.completedWrites += 1;
          this.#isRenamed = false;
        }),
    };
  }

  #writable(
    inode: Inode,
    perform: <T>(operation: DiskOperation, act: () => T) => Promise<T>,
    faults: DiskFaults,
  ): WritableFile {
    return {
      write: (bytes) =>
        perform('write', () => {
          const taken = bytes.subarray(0, faults.takes(bytes.length));
          const joined = new Uint8Array(inode.bytes.length + taken.length);
          joined.set(inode.bytes);
          joined.set(taken, inode.bytes.length);
          inode.bytes = joined;
          return taken.length;
        }),
      sync: async () => {
        try {
          await perform('sync', () => {
            if (!inode.isPoisoned) inode.durable = inode.bytes;
          });
        } catch (error) {
          inode.isPoisoned = true;
          throw error;
        }
      },
      close: async () => undefined,
    };
  }

  #stat(path: string): FileStat {
    if (path === DIRECTORY) return { kind: 'directory', mode: 0o700, uid: UID, size: 0 };
    return { kind: 'file', mode: 0o600, uid: UID, size: this.#readable(path).bytes.length };
  }

  #readable(path: string): Inode {
    const inode = this.#inode(path);
    if (inode.isUnreadable !== true) return inode;
    this.hasFailed = true;
    throw systemError('EIO');
  }

  #inode(path: string): Inode {
    const inode = this.#names.get(nameOf(path));
    if (inode === undefined) throw systemError('ENOENT');
    return inode;
  }

  #change(change: NameChange): void {
    if (change.removed !== undefined) this.#names.delete(change.removed);
    if (change.set !== undefined) this.#names.set(...change.set);
    this.#changes.push(change);
  }
}

function nameOf(path: string): string {
  return path.slice(DIRECTORY.length + 1);
}

function systemError(code: string): Error {
  return Object.assign(new Error(code), { code });
}
