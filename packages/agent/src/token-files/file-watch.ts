/**
 * The interface through which the kernel reports changes to a file, so that an idle agent does not have to read the
 * file repeatedly. An adapter implements it.
 */

/**
 * A one-shot watch on a file: it stops at the first change, until `start` is called again. It can miss a change, such
 * as a new mount, so its user also reads the file once a minute.
 */
export interface FileWatch {
  /**
   * Starts watching. Call it before reading the file, so that no change is missed in between. Resolves to whether the
   * kernel will report the next change, and never rejects.
   */
  start(): Promise<boolean>;
  /** Whether the watch is active. False from the first change until the next `start`. */
  isWatching(): boolean;
  stop(): void;
}

/**
 * Creates a watch for `path`, which calls `onChange` at a change. Replacing the file, or a directory or link in its
 * path, also counts as a change.
 */
export type WatchFile = (path: string, onChange?: () => void) => FileWatch;
