/** A sweep repeats a slow test at many points. It takes a fixed sample of them, or all with `ROLLCALL_SWEEP=all`. */

export const sweepsAll: boolean = process.env['ROLLCALL_SWEEP'] === 'all';

/** Returns `size` evenly spread points, always the same ones. */
export function sample<T>(points: readonly T[], size: number): readonly T[] {
  if (sweepsAll || points.length <= size) return points;
  return Array.from({ length: size }, (_, n) => points[Math.floor(((n + 0.5) * points.length) / size)] as T);
}

/** For variants of one story, where the first `size` are the most important. */
export function firstOf<T>(variants: readonly T[], size = 1): readonly T[] {
  return sweepsAll ? variants : variants.slice(0, size);
}
