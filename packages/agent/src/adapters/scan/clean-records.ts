/** Reads the records of clean files that the last search has left, and writes those for the next one. `scan/clean-files.ts` has the rules. */
import { fstatSync, lstatSync, readFileSync, readSync, writeSync } from 'node:fs';
import { attempt, isUnwritten } from '@rollcall/run/internal/run-files';
import {
  type FileVersion,
  indexRecords,
  listReliableDevices,
  RECORD_FIELDS,
  showsNextWrite,
} from '../../scan/clean-files.ts';

/** File descriptors. */
export interface RecordFiles {
  readonly previous?: number | undefined;
  readonly next: number;
}

export interface CleanRecords {
  /** Returns whether the file is unchanged since a search found it clean, and keeps its record if so. */
  isStillClean(path: string | Buffer): boolean;
  /** Returns whether any later write to this open file will show. Call it before reading the file. */
  mayRecord(fd: number, file: FileVersion): boolean;
  record(file: FileVersion): void;
  flush(): void;
}

/** Bounds the memory and the disk space at 32 MB for each list. Further files are read every time. */
const MAX_RECORDS = 1_000_000;
const RECORDS_PER_WRITE = 2_048;

/** Never throws. Without usable records, the search reads every file. */
export function openCleanRecords({ previous, next }: RecordFiles, nowMs: number): CleanRecords {
  const devices = listReliableDevices(attempt(() => readFileSync('/proc/self/mountinfo', 'utf8')) ?? '');
  const records = previous === undefined ? undefined : attempt(() => readRecords(previous));
  const isRecorded = records?.length ? indexRecords(records) : undefined;
  const unwritten = new Float64Array(RECORDS_PER_WRITE * RECORD_FIELDS);
  let fields = 0;
  let room = MAX_RECORDS;

  const flush = (): void => {
    const bytes = fields * unwritten.BYTES_PER_ELEMENT;
    // After a partial write, further records would be out of step.
    if (attempt(() => writeSync(next, unwritten, 0, bytes)) !== bytes) room = 0;
    fields = 0;
  };
  const record = ({ dev, ino, size, ctimeMs }: FileVersion): void => {
    if (room === 0) return;
    room -= 1;
    unwritten.set([dev, ino, size, ctimeMs], fields);
    fields += RECORD_FIELDS;
    if (fields === unwritten.length) flush();
  };
  return {
    isStillClean(path) {
      if (isRecorded === undefined) return false;
      const stat = attempt(() => lstatSync(path));
      if (!stat?.isFile() || !showsNextWrite(stat, devices, nowMs) || !isRecorded(stat)) return false;
      record(stat);
      return true;
    },
    // A writer that is already there may be in the middle of a write, or have a mapping, whose changes set no time.
    mayRecord: (fd, file) => showsNextWrite(file, devices, nowMs) && attempt(() => isUnwritten(fd)) === true,
    record,
    flush,
  };
}

function readRecords(fd: number): Float64Array {
  const records = new Float64Array(Math.floor(fstatSync(fd).size / Float64Array.BYTES_PER_ELEMENT));
  return records.subarray(0, Math.floor(readSync(fd, records, 0, records.byteLength, 0) / records.BYTES_PER_ELEMENT));
}
