/** A skip covers the copies that root saw. A later one with the same name may be a job that needs each new version. */
import type { Approval, Copy, Value } from '@rollcall/core/internal/managed-files';

type Skips = Pick<Approval, 'skipped' | 'kept'>;
type Values = ReadonlyMap<number, Value>;

/** Copies with one name and value cannot be told apart, so all of them count if there is one too many. */
export function findSurplus(found: readonly Copy[], skips: Skips, values: Values): Copy[] {
  return groupSkipped(found, skips, values).flatMap(({ alike, covered }) => (alike.length > covered ? alike : []));
}

/** Adds what is missing to cover each copy with a skipped name. */
export function coverCopies(found: readonly Copy[], skips: Skips, values: Values): NonNullable<Approval['kept']> {
  const added = groupSkipped(found, skips, values)
    .flatMap(({ alike, covered }) => alike.slice(covered))
    .flatMap(({ name, value }) => {
      const version = [...values].find(([, { secret }]) => secret === value.secret)?.[0];
      return version === undefined ? [] : [{ name, version }];
    });
  return [...(skips.kept ?? []), ...added];
}

function groupSkipped(
  found: readonly Copy[],
  { skipped, kept = [] }: Skips,
  values: Values,
): { readonly alike: Copy[]; readonly covered: number }[] {
  const keyOf = (name: string, value: Value | undefined): string => JSON.stringify([name, value?.secret]);
  const copies = found.filter(({ name, isComment, opening }) => skipped.includes(name) && !isComment && !opening);
  return [...Map.groupBy(copies, ({ name, value }) => keyOf(name, value))].map(([key, alike]) => ({
    alike,
    covered: kept.filter(({ name, version }) => keyOf(name, values.get(version)) === key).length,
  }));
}
