/** Decides which programs use each copy of a token, and how they get it. */
import { limits } from '@rollcall/core/limits';
import { describePlace, type SearchedToken, type TokenCopy } from './search.ts';

export type Reader = NonNullable<TokenCopy['readers']>[number];
export type Source = 'environment' | 'arguments' | 'file';

/** A unit, a cron line, or a process that belongs to neither. */
export interface Program extends Omit<Reader, 'source' | 'secrets'> {
  readonly kind: 'unit' | 'unwrappable' | 'wrapped' | 'cron' | 'process';
  /** `undefined` if nothing shows that the program uses this copy. */
  readonly sourceOf: (copy: TokenCopy) => Source | undefined;
}

export function attributeCopies(
  copies: readonly TokenCopy[],
  programs: readonly Program[],
  tokens: readonly SearchedToken[],
): TokenCopy[] {
  const readers = new Map<TokenCopy, Reader[]>(copies.map((copy) => [copy, []]));
  for (const { sourceOf, ...program } of programs) {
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
