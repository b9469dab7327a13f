/** The port through which the kernel reports changes of a file, so that an idle agent need not read it again and again. */

/** One change ends a watch. It can miss a change, such as a new mount, so its user also reads the file once a minute. */
export interface FileWatch {
  /** Call this before reading the file. Resolves to whether the kernel reports the next change. Never rejects. */
  start(): Promise<boolean>;
  /** False from the first change until the next `start`. */
  isWatching(): boolean;
  stop(): void;
}

/** A change includes the file's replacement, and that of a folder or link in its path. */
export type WatchFile = (path: string, onChange?: () => void) => FileWatch;
