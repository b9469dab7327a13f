/**
 * Decides which files a scan for copies of tokens need not read again. A file is clean if a search has read all of it,
 * and has found neither a token nor a possible hash of one. Its record contains only the device, inode, size and change
 * time, so it reveals nothing about a token or the content.
 *
 * A record is valid only if every write gives the file a new change time. Each rule below excludes one case in which a
 * write might not.
 */
import { hash } from 'node:crypto';
import { isHeld, type SearchedToken } from './search.ts';

export interface FileVersion {
  readonly dev: number;
  readonly ino: number;
  readonly size: number;
  readonly ctimeMs: number;
}

/** How many numbers make up one record. They are in the order of the fields of `FileVersion`. */
export const RECORD_FIELDS = 4;

/**
 * How old a file's last change must be before it gets a record, because a write within the same tick of the kernel's
 * clock keeps the change time. This is far longer than a tick plus `CLOCK_TOLERANCE_MS`.
 */
export const SETTLED_MS = 5_000;
const CLOCK_TOLERANCE_MS = 2_000;

/**
 * The file systems whose change times are reliable. On others, a server or an image sets the times, a write through a
 * memory mapping leaves them unchanged, or the device is not listed in `mountinfo`.
 */
const RELIABLE_TYPES = ['ext3', 'ext4', 'xfs'];

/** Returns the numbers of the devices whose change times are reliable, as `stat` reports them. */
export function listReliableDevices(mountinfo: string): ReadonlySet<number> {
  const devices = mountinfo.split('\n').flatMap((line) => {
    const fields = line.split(' ');
    const [major = 0, minor = 0] = (fields[2] ?? '').split(':').map(Number);
    const type = fields[fields.indexOf('-') + 1] ?? '';
    return RELIABLE_TYPES.includes(type) ? (minor % 256) + major * 256 + Math.floor(minor / 256) * 2 ** 20 : [];
  });
  return new Set(devices);
}

/**
 * Returns whether a write after `nowMs` would give the file a new change time, provided that nobody has it open for
 * writing yet. `devices` comes from `listReliableDevices`.
 */
export function showsNextWrite(
  { dev, ino, ctimeMs }: FileVersion,
  devices: ReadonlySet<number>,
  nowMs: number,
): boolean {
  // Small inodes store whole seconds, and so do images that are built with a fixed time.
  const isPrecise = ctimeMs % 1_000 !== 0 && Number.isSafeInteger(ino);
  return isPrecise && devices.has(dev) && ctimeMs < nowMs - SETTLED_MS;
}

/** What the records of a search depend on. The agent keeps this in its memory, and never beside the records. */
export interface Conditions {
  /** The result of `identifyTokens`. */
  readonly tokens: string;
  /** The time of day minus the time since the boot. It falls when the clock is set back. */
  readonly bootedAtMs: number;
}

/**
 * Returns a digest of the search terms, which differs whenever a search could find something else. The order of the
 * tokens does not matter, nor whether they are sent, accepted or disabled.
 */
export function identifyTokens(tokens: readonly SearchedToken[]): string {
  const terms = tokens.map((token) =>
    JSON.stringify(
      isHeld(token) ? [token.text, token.isLogin === true] : [token.key, token.digest, token.bytes, token.checksum],
    ),
  );
  return hash('sha256', terms.sort().join('\n'));
}

/**
 * Returns whether a search may use the records of an earlier one: the tokens must be the same, and the clock must not
 * have been set back, which could repeat a change time.
 */
export function mayReuse(earlier: Conditions, now: Conditions): boolean {
  return earlier.tokens === now.tokens && now.bootedAtMs > earlier.bootedAtMs - CLOCK_TOLERANCE_MS;
}

/** Returns a function that tells whether `records` contain this version of a file. */
export function indexRecords(records: Float64Array): (file: FileVersion) => boolean {
  const count = Math.floor(records.length / RECORD_FIELDS);
  // A hash table with at least twice as many slots as records. A slot has the position of a record plus one, or zero.
  const bits = 33 - Math.clz32(count);
  const slots = new Uint32Array(2 ** bits);
  const findSlot = (dev: number, ino: number): number => {
    for (let slot = Math.imul(ino ^ dev, 0x9e3779b1) >>> (32 - bits); ; slot = (slot + 1) % slots.length) {
      const at = (slots[slot] as number) - 1;
      if (at === -1 || (records[at] === dev && records[at + 1] === ino)) return slot;
    }
  };
  for (let at = 0; at < count * RECORD_FIELDS; at += RECORD_FIELDS)
    slots[findSlot(records[at] as number, records[at + 1] as number)] = at + 1;
  return ({ dev, ino, size, ctimeMs }) => {
    const at = (slots[findSlot(dev, ino)] as number) - 1;
    return at !== -1 && records[at + 2] === size && records[at + 3] === ctimeMs;
  };
}
