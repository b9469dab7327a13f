/**
 * Sets and reads claims. A claim is a short statement, such as "this process uses version 3", that wrappers (`rollcall
 * run`), fronts and the agent publish to each other. Each claim is a one-byte lock on the run file beside a token file,
 * at an offset that encodes the claim. These are open file description locks, so the kernel removes them when their
 * last holder exits, and they work across containers and on read-only mounts.
 */
import { closeSync, constants, openSync } from 'node:fs';
import { RollcallError } from '@rollcall/core/errors';
import { CLAIMS_END, type Claim, decodeClaim, encodeClaim } from '@rollcall/core/internal/run';
import { RUN_FILE_SUFFIX, type RunSecret } from '../../plan.ts';
import { F_DUPFD, F_OFD_GETLK, F_OFD_SETLK, F_SETFD, FIRST_OWN_FD, libc } from '../system/libc.ts';

const READ_LOCK = 0;
const WRITE_LOCK = 1;
const NO_LOCK = 2;
const MAX_CLAIMS = 2_000;

/** The claims that this process holds on one run file. */
export class Claims {
  readonly #fd: number;
  readonly #offsets = new Set<bigint>();

  /** Opens the run file of the token file at `path`. Throws if that file cannot be opened. */
  constructor(path: string) {
    const fd = openRunFile(path);
    const moved = libc().fcntl(fd, F_DUPFD, FIRST_OWN_FD);
    if (moved >= 0) closeSync(fd);
    this.#fd = moved >= 0 ? moved : fd;
    this.setInherited(false);
  }

  /** Sets whether programs that start from now on inherit these claims, and so keep them alive. */
  setInherited(isInherited: boolean): void {
    libc().fcntl(this.#fd, F_SETFD, isInherited ? 0n : 1n);
  }

  /**
   * Replaces the held claims. It adds the new ones before it removes the old ones. Throws `run_processes_unknown` if a
   * lock cannot be changed, and the next call then completes the change.
   */
  set(claims: readonly Claim[]): void {
    const next = new Set(claims.map(encodeClaim));
    for (const offset of next) {
      if (!this.#offsets.has(offset)) lock(this.#fd, F_OFD_SETLK, READ_LOCK, offset, 1n);
      this.#offsets.add(offset);
    }
    for (const offset of this.#offsets) {
      if (next.has(offset)) continue;
      lock(this.#fd, F_OFD_SETLK, NO_LOCK, offset, 1n);
      this.#offsets.delete(offset);
    }
  }

  /**
   * Returns a function that says whether the claims of other holders are still those in `all`, a result of `readClaims`
   * for the same path. That function costs one system call if there are no such claims. Returns `undefined` if `all`
   * lacks one of this object's own claims, which means that the path referred to another file.
   */
  compareOthers(all: readonly Claim[]): (() => boolean) | undefined {
    const others = new Set(all.map(encodeClaim));
    if (![...this.#offsets].every((offset) => others.delete(offset))) return undefined;
    if (others.size === 0) return () => isUnlocked(this.#fd);
    return () => {
      const offsets = listOffsets(this.#fd);
      return offsets.length === others.size && offsets.every((offset) => others.has(offset));
    };
  }

  /** Closes the file, which releases the claims unless a program has inherited them. */
  close(): void {
    closeSync(this.#fd);
  }
}

export type HeldClaims = Pick<Claims, 'set' | 'setInherited' | 'close'>;

const ignore = (): void => undefined;
export const NO_CLAIMS: HeldClaims = { set: ignore, setInherited: ignore, close: ignore };

/**
 * Returns the object with which to hold claims for a secret. For a mounted Kubernetes Secret, that object does nothing,
 * because no agent sees the locks there. The agent queries the proxy instead.
 */
export function openClaims({ path, acceptPath }: RunSecret): HeldClaims {
  return acceptPath === undefined ? new Claims(path) : NO_CLAIMS;
}

/**
 * Returns all claims of known kinds for the token file at `path`. It never returns a partial list, and throws
 * `run_processes_unknown` if the locks cannot be listed. Also throws if the run file cannot be opened.
 */
export function readClaims(path: string): readonly Claim[] {
  const fd = openRunFile(path);
  try {
    return listOffsets(fd).flatMap((offset) => decodeClaim(offset) ?? []);
  } finally {
    closeSync(fd);
  }
}

/** Returns the offsets of all locks on the file, except for those of `fd` itself. */
function listOffsets(fd: number): readonly bigint[] {
  const offsets: bigint[] = [];
  const ranges: (readonly [bigint, bigint])[] = [[0n, CLAIMS_END]];
  // The kernel reports only one lock in a range, so the search continues on both sides of it.
  for (const [start, end] of ranges) {
    const found = start < end ? lock(fd, F_OFD_GETLK, WRITE_LOCK, start, end - start) : undefined;
    if (found === undefined || found.readInt16LE(0) === NO_LOCK) continue;
    // A longer lock is not ours, and could hide claims.
    if (found.readBigInt64LE(16) !== 1n || offsets.length >= MAX_CLAIMS)
      throw new RollcallError('run_processes_unknown');
    const offset = found.readBigInt64LE(8);
    offsets.push(offset);
    ranges.push([start, offset], [offset + 1n, end]);
  }
  return offsets;
}

/** A start and a length of 0 mean the whole file. The kernel changes only the type if it finds no lock. */
const wholeFile = Buffer.alloc(32);

function isUnlocked(fd: number): boolean {
  wholeFile[0] = WRITE_LOCK;
  if (libc().fcntl(fd, F_OFD_GETLK, wholeFile) === 0 && wholeFile[0] === NO_LOCK) return true;
  wholeFile.fill(0);
  return false;
}

function openRunFile(path: string): number {
  return openSync(path + RUN_FILE_SUFFIX, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK);
}

/** Runs a lock command of `fcntl`, and returns the resulting `struct flock`. Throws `run_processes_unknown`. */
function lock(fd: number, command: number, type: number, start: bigint, length: bigint): Buffer {
  const flock = Buffer.alloc(32);
  flock.writeInt16LE(type, 0);
  flock.writeBigInt64LE(start, 8);
  flock.writeBigInt64LE(length, 16);
  if (libc().fcntl(fd, command, flock) !== 0) throw new RollcallError('run_processes_unknown');
  return flock;
}
