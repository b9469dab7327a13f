/** Splits test files by their measured time, so that `npm test` stays quick while the tests grow. */
import type { FileTime } from './file-times.ts';

/** A share instead of seconds, so that the split does not depend on the machine that measured the times. */
const QUICK_SHARE = 0.11;

/** Returns all files but the quickest, which together take `QUICK_SHARE` of the time. A file without a time is quick. */
export function findSlowFiles(files: readonly string[], times: ReadonlyMap<string, FileTime>): string[] {
  const secondsOf = (file: string): number => times.get(file)?.processorSeconds ?? 0;
  let leftSeconds = QUICK_SHARE * files.reduce((sum, file) => sum + secondsOf(file), 0);
  const slow: string[] = [];
  for (const file of files.toSorted().sort((a, b) => secondsOf(a) - secondsOf(b))) {
    leftSeconds -= secondsOf(file);
    if (leftSeconds < 0) slow.push(file);
  }
  return slow;
}
