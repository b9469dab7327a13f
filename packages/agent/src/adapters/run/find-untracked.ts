/** Keeps the scan from listing what `rollcall run` gave to a process, as long as an agent tracks that process. */
import { readFileSync } from 'node:fs';
import { marksIn, verifyMark } from '@rollcall/run/internal/credentials';
import { attempt, readClaims } from '@rollcall/run/internal/run-files';
import { isHeld, type SearchedToken } from '../../scan/search.ts';

/** Any other version in the process is still a stray copy. */
export function findUntracked(pid: number, search: () => ReadonlySet<SearchedToken>): ReadonlySet<SearchedToken> {
  const readMarks = (): readonly string[] =>
    marksIn(attempt(() => readFileSync(`/proc/${pid}/environ`, 'latin1')) ?? '');
  // Before and after, because the process may start its program or end meanwhile.
  const before = readMarks();
  const found = search();
  if (found.size === 0) return found;
  const marks = [...before, ...readMarks()];
  const isGiven = (token: SearchedToken): boolean =>
    isHeld(token) && marks.some((mark) => isTracked(verifyMark(mark, token.text)));
  return new Set([...found].filter((token) => !isGiven(token)));
}

function isTracked(path: string | undefined): boolean {
  return path !== undefined && attempt(() => readClaims(path).some(({ kind }) => kind === 'tracks')) === true;
}
