/** The port through which commands find and change configuration files. */

export interface ConfigFile {
  readonly path: string;
  readonly text: string;
  /** Set for a file with a secret: only these accounts and the writer can read it. */
  readonly readers?: { readonly owner?: string | undefined; readonly group?: string | undefined };
}

export interface ConfigFiles {
  /** The user that this process runs as. */
  readonly uid: number;
  /** The names in a directory; none if it does not exist. */
  list(directory: string): Promise<readonly string[]>;
  /** The file with its readers, so that `put` can bring it back. `undefined` if it does not exist. */
  read(path: string): Promise<ConfigFile | undefined>;
  /** Replaces a file atomically, and creates its directory. Resolves to whether content or permissions differed. */
  put(file: ConfigFile): Promise<boolean>;
  /** Refuses a file whose content is not `before`. Resolves to an undo, which does the same. */
  append(path: string, before: Buffer, text: string): Promise<() => Promise<void>>;
  /** Creates an empty file that other users cannot read, unless the path exists. */
  touch(path: string): Promise<void>;
  realPath(path: string): Promise<string>;
  makeDirectory(path: string): Promise<void>;
  remove(path: string): Promise<void>;
  /** Follows no link. */
  removeTree(path: string): Promise<void>;
  removeIfEmpty(directory: string): Promise<void>;
}
