/** Marks the copies in files that a program may keep its data in, so that no command proposes to rewrite them. */
import { findCopies, mayBeData } from '@rollcall/core/internal/managed-files';
import { attempt } from '@rollcall/run/internal/run-files';
import { isCronFile } from './launchers.ts';
import { isHeld, type SearchedToken, type TokenCopy } from './search.ts';

/** Returns the copies, with `mayBeData` where it applies. `copies` must have their readers. */
export function markData(
  copies: readonly TokenCopy[],
  tokens: readonly SearchedToken[],
  readText: (path: string) => string,
): TokenCopy[] {
  return copies.map((copy) => {
    const { place, pid, fileKind, readers = [] } = copy;
    const isOpened = readers.length > 0 && readers.every(({ source }) => source === 'file');
    if (!isOpened || pid !== undefined || fileKind !== undefined || !place.startsWith('/') || isCronFile(place))
      return copy;
    // `service connect` has seen the mounted folders of this service, and has left the file out.
    const wasLeftOut = readers.every(({ hasFiles, clue }) => hasFiles && clue === 'directory');
    const values = tokens
      .filter(isHeld)
      .flatMap(({ secret, text }) => (secret === copy.secret ? { secret: text, user: '' } : []));
    // `findCopies` throws for a file that Rollcall cannot manage.
    const isData = attempt(() => mayBeData(place, findCopies(Buffer.from(readText(place)), { values }))) ?? true;
    return wasLeftOut || isData ? { ...copy, mayBeData: true } : copy;
  });
}
