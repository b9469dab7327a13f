/**
 * Points a 64-bit little-endian executable at the loader and libraries in its own directory; see elf(5). Both paths take
 * the place of the loader's old path, so nothing moves. `LD_LIBRARY_PATH` would also reach the wrapped program.
 */
import { RollcallError } from '@rollcall/core/errors';

export interface Relocation {
  /** The path of the present loader. */
  readonly loader: string;
  readonly patches: readonly { readonly at: number; readonly bytes: Buffer }[];
}

/** Short, because the room is. Unlike `ld`, it is the name of no common program. */
export const LOADER_FILE = '.l';

/** Byte offsets of fields in the file header and in a program header. */
const FILE = { phoff: 0x20, phnum: 0x38, bytes: 0x40 } as const;
const SEGMENT = { offset: 0x08, address: 0x10, size: 0x20, bytes: 0x38 } as const;
const ENTRY_BYTES = 16;
const PT_DYNAMIC = 2;
const PT_INTERP = 3;
const DT_STRTAB = 5n;
const DT_RPATH = 15n;
const DT_DEBUG = 21n;

/** Throws `run_install_failed`. */
export function planRelocation(directory: string, read: (at: number, length: number) => Buffer): Relocation {
  const header = read(0, FILE.bytes);
  const segments = split(
    read(numberAt(header, FILE.phoff), header.readUInt16LE(FILE.phnum) * SEGMENT.bytes),
    SEGMENT.bytes,
  );
  const segmentOf = (type: number): { at: number; address: number; content: Buffer } => {
    const found = segments.find((one) => one.readUInt32LE() === type) ?? refuse('the executable is statically linked');
    const at = numberAt(found, SEGMENT.offset);
    return { at, address: numberAt(found, SEGMENT.address), content: read(at, numberAt(found, SEGMENT.size)) };
  };
  const interpreter = segmentOf(PT_INTERP);
  const dynamic = segmentOf(PT_DYNAMIC);
  const entryOf = (tag: bigint): Buffer =>
    split(dynamic.content, ENTRY_BYTES).find((one) => one.readBigUInt64LE() === tag) ??
    refuse('the executable is a copy');

  const paths = Buffer.from(`${directory}/${LOADER_FILE}\0$ORIGIN\0`);
  const excess = paths.length - interpreter.content.length;
  if (excess > 0) refuse(`the path can have at most ${Buffer.byteLength(directory) - excess} bytes`);
  // Only debuggers read this entry.
  const searchPath = entryOf(DT_DEBUG);
  searchPath.writeBigUInt64LE(DT_RPATH);
  searchPath.writeBigInt64LE(BigInt(interpreter.address + paths.indexOf(0) + 1 - numberAt(entryOf(DT_STRTAB), 8)), 8);
  return {
    loader: interpreter.content.toString('utf8', 0, interpreter.content.indexOf(0)),
    patches: [
      { at: interpreter.at, bytes: paths },
      { at: dynamic.at, bytes: dynamic.content },
    ],
  };
}

function split(table: Buffer, size: number): Buffer[] {
  return Array.from({ length: table.length / size }, (_, index) => table.subarray(index * size, (index + 1) * size));
}

function numberAt(bytes: Buffer, offset: number): number {
  return Number(bytes.readBigUInt64LE(offset));
}

function refuse(cause: string): never {
  throw new RollcallError('run_install_failed', { cause });
}
