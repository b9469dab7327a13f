/** Shows a managed file by its path. Its name, such as `file-app-env-adbdc948`, is generated, and only commands need it. */

/** A managed file in the `managedFiles` of a plan or a status. */
export interface NamedPath {
  readonly name: string;
  readonly path: string;
}

/** Returns a name, or `HOST/NAME`, with the path in place of the name if it is that of a managed file. Use it only for display. */
export function withPathOf(id: string, managedFiles: readonly NamedPath[] = []): string {
  const nameAt = id.indexOf('/') + 1;
  const file = managedFiles.find(({ name }) => name === id.slice(nameAt));
  return file === undefined ? id : id.slice(0, nameAt) + file.path;
}
