/** Finds the files from which systemd copies the credentials of a unit, with `LoadCredential=` and `ImportCredential=`. */

type Setting = readonly [key: string, value: string];

/** One place in which systemd looks for credentials. */
export interface CredentialSource {
  /** The name of the credential, or the start of the names of several. */
  readonly id: string;
  /** A file, a folder, or the start of the names in a store followed by `*`. */
  readonly pattern: string;
}

export interface Credential {
  readonly id: string;
  readonly path: string;
}

/** In systemd's order. */
const STORES = ['/etc', '/run', '/usr/local/lib', '/usr/lib'].map((top) => `${top}/credstore`);

/** Returns the sources in these lines of `[Service]`, whose specifiers must be expanded. An earlier source takes precedence. */
export function credentialSourcesOf(settings: readonly Setting[]): CredentialSource[] {
  const valuesOf = (name: string): string[][] => {
    const values = settings.flatMap(([key, value]) => (key === name ? value : []));
    return values.slice(values.lastIndexOf('') + 1).map((value) => value.split(/:(.*)/s));
  };
  const inStores = (id: string, name: string): CredentialSource[] =>
    STORES.map((store) => ({ id, pattern: `${store}/${name}` }));
  // A later line with the same name replaces an earlier one.
  const loaded = new Map(valuesOf('LoadCredential').map(([id = '', path]) => [id, path || id]));
  return [
    ...[...loaded].flatMap(([id, path]) =>
      path.startsWith('/') ? { id, pattern: path.replace(/(?<=.)\/+$/, '') } : inStores(id, path),
    ),
    ...valuesOf('ImportCredential').flatMap(([glob = '', name]) => inStores(name || glob.replace(/\*$/, ''), glob)),
  ];
}

/** Returns the file or folder that contains all files of the source. */
export function rootOfSource({ pattern }: CredentialSource): string {
  return pattern.endsWith('*') ? pattern.slice(0, pattern.lastIndexOf('/')) : pattern;
}

/** Returns the credentials that the unit gets. `files` are the existing files at or below the roots of the sources. */
export function listCredentials(sources: readonly CredentialSource[], files: readonly string[]): Credential[] {
  const all = sources.flatMap((source) =>
    files.flatMap((path) => {
      const id = credentialIdOf(source, path);
      return id === undefined ? [] : { id, path };
    }),
  );
  return [...Map.groupBy(all, ({ id }) => id).values()].flatMap((same) => same.slice(0, 1));
}

function credentialIdOf({ id, pattern }: CredentialSource, path: string): string | undefined {
  if (path === pattern) return id;
  if (path.startsWith(`${pattern}/`)) return id + path.slice(pattern.length).replaceAll('/', '_');
  const start = pattern.slice(0, -1);
  const isMatch = pattern.endsWith('*') && path.startsWith(start) && !path.includes('/', start.length);
  return isMatch ? id + path.slice(start.length) : undefined;
}
