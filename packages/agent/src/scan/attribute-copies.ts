/** Decides which programs use each copy of a token, and how they get it. */
import { limits } from '@rollcall/core/limits';
import { describePlace, type SearchedToken, type SearchRequest, type TokenCopy } from './search.ts';

export type Reader = NonNullable<TokenCopy['readers']>[number];
export type Source = 'environment' | 'arguments' | 'file';

/** A unit, a cron line, or a process that belongs to neither. */
export interface Program extends Omit<Reader, 'source' | 'secrets'> {
  readonly kind: 'unit' | 'unwrappable' | 'wrapped' | 'cron' | 'process';
  /** Its first process, if it is a running service of systemd, or listens. */
  readonly daemon?: number | undefined;
  /** `undefined` if nothing shows that the program uses this copy. */
  readonly sourceOf: (copy: TokenCopy) => Source | undefined;
}

export function attributeCopies(
  copies: readonly TokenCopy[],
  programs: readonly Program[],
  tokens: readonly SearchedToken[],
): TokenCopy[] {
  const readers = new Map<TokenCopy, Reader[]>(copies.map((copy) => [copy, []]));
  for (const { sourceOf, daemon: _daemon, ...program } of programs) {
    const used = copies.flatMap((copy) => {
      const source = sourceOf(copy);
      return source === undefined ? [] : { copy, source };
    });
    const secrets = [...new Set(used.map(({ copy }) => copy.secret))].sort().slice(0, limits.namedSecrets);
    for (const { copy, source } of used) {
      const name = describePlace(program.name, tokens);
      readers.get(copy)?.push({ ...program, name, source, ...(secrets.length > 1 && { secrets }) });
    }
  }
  return [...readers].map(([copy, all]) => ({ ...copy, readers: all.slice(0, limits.readersPerCopy) }));
}

/**
 * A daemon that has read a managed file keeps that version, unless something restarts or reloads it. So it counts as a copy.
 * `isStale`: the file has changed since the process started, which then probably has the oldest accepted version.
 */
export function findUnconnected(
  inManagedFiles: readonly TokenCopy[],
  programs: readonly Program[],
  { tokens, managed = [] }: SearchRequest,
  isStale: (pid: number, path: string) => boolean,
): TokenCopy[] {
  return programs.flatMap((program) => {
    const { kind, name, daemon: pid } = program;
    if (pid === undefined || kind === 'wrapped') return [];
    return attributeCopies(inManagedFiles, [program], tokens).flatMap(
      ({ place: file, readers: [reader] = [], ...copy }) => {
        const { reloads } = managed.find(({ path, secret }) => path === file && secret === copy.secret) ?? {};
        if (reader?.source !== 'file' || reloads === 'any' || [reloads, `${reloads}.service`].includes(name)) return [];
        const accepted = tokens.filter(({ secret, use }) => secret === copy.secret && use !== 'disabled');
        const version = Math.min(copy.version, ...(isStale(pid, file) ? accepted.map((one) => one.version) : []));
        return { ...copy, version, place: reader.name, pid, readers: [{ ...reader, file }] };
      },
    );
  });
}
