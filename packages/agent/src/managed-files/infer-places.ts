/** The places of a file without an approval: 0.5.0 has connected it, or someone has written its `in_place` by hand. */
import {
  type Copy,
  findDoubt,
  isDistinct,
  isNamedAsCredential,
  type Place,
  placeOf,
} from '@rollcall/core/internal/managed-files';
import type { Learned } from './learned.ts';

const GENERATED = /^rc[a-z]_[\w-]{48,}$/;
const PATH_OR_ADDRESS = /^\/[a-z]+\/|:\/\//;

/** `doubted` are the copies that keep the first inference from being complete. */
export function inferPlaces(
  found: readonly Copy[],
  { earlier, escapes, inferred }: Learned,
  isKnown: (copy: Copy) => boolean,
  isKey: boolean | undefined,
): { readonly places: readonly Place[]; readonly doubted: readonly Copy[] } {
  const placesOf = (name: string): Place[] => inferred?.filter((place) => place.name === name) ?? [];
  // The record has one entry for each copy that the agent wrote last.
  const isAsWritten = found.every(isKnown) && escapes.length === found.filter(({ opening }) => !opening).length;
  const isOriginal = inferred === undefined && (earlier.length === 0 || isAsWritten);

  /** The hub could make a version equal to a command or address that the file gets later. */
  const isChosenOnHost = (copy: Copy): boolean =>
    copy.digests[0]?.digest === earlier[0]?.digest ||
    GENERATED.test(copy.value.secret) ||
    ((isNamedAsCredential(copy) || placesOf(copy.name).length > 0) && !PATH_OR_ADDRESS.test(copy.value.secret));
  const isCertain = (copy: Copy): boolean => {
    // The hub names the variable of a list, so one with other keys needs an approval.
    if (copy.opening) return !/[, ]$/.test(copy.opening.close);
    if (findDoubt(copy, found, isKey, isKnown(copy)) !== undefined) return false;
    return isOriginal || (isKnown(copy) && isDistinct(copy.value) && isChosenOnHost(copy));
  };
  const certain = [...Map.groupBy(found, ({ name }) => name).values()].filter((same) => same.every(isCertain)).flat();
  const kept = inferred?.filter(({ name }) => certain.every((copy) => copy.name !== name)) ?? [];
  return {
    places: [...kept, ...certain.map(placeOf)],
    doubted: inferred ? [] : found.filter((copy) => !certain.includes(copy) && !copy.isComment && !copy.opening),
  };
}
