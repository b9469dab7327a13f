/** A managed file that the agent has opened, and the replacement of several such files at the same moment. */
import type { Reads } from './file-reads.ts';
import type { FileContent } from './secondary.ts';

export interface OpenFile extends FileContent {
  /** Resolves to whether another process had read the file since its last change when the agent opened it. */
  findReads?(): Promise<Reads>;
  /** Throws if `replace` would fail with this many bytes. The file stays untouched. */
  assertReplaceable(bytes: number): Promise<void>;
  /**
   * Replaces the file atomically. Resolves to false, and changes nothing, if someone else has changed the file meanwhile,
   * or if `confirm` resolves to false. `confirm` runs when only the rename is left.
   */
  replace(content: Uint8Array, confirm?: () => Promise<boolean>): Promise<boolean>;
}

/**
 * Replaces all the files, and resolves to whether all of them now have their content. It prepares
 * every file before it renames the first one. A server that read a swapped pair of tokens halfway would lose one of them.
 */
export async function replaceTogether(
  changes: readonly { readonly file: OpenFile; readonly content: Uint8Array }[],
): Promise<boolean> {
  const { promise: allPrepared, resolve: decide } = Promise.withResolvers<boolean>();
  let unprepared = changes.length;
  const confirm = (): Promise<boolean> => {
    unprepared -= 1;
    if (unprepared === 0) decide(true);
    return allPrepared;
  };
  // A replacement that finishes before the others are prepared has failed, and cancels them.
  const replacing = changes.map(({ file, content }) => file.replace(content, confirm).finally(() => decide(false)));
  await Promise.allSettled(replacing);
  return (await Promise.all(replacing)).every(Boolean);
}
