/**
 * Limits a list of recent items fairly. It keeps the newest item of each group, then the second of each, and so on, so
 * that one group cannot displace the others.
 */

/** Returns at most `room` items in their original order. After `share` items of each group, only that order counts. */
export function keepFairly<T>(
  newestFirst: readonly T[],
  room: number,
  groupOf: (item: T) => string,
  share: number = room,
): readonly T[] {
  if (newestFirst.length <= room) return newestFirst;
  const sizes = new Map<string, number>();
  const ranks = newestFirst.map((item) => {
    const group = groupOf(item);
    const rank = sizes.get(group) ?? 0;
    sizes.set(group, rank + 1);
    return Math.min(rank, share);
  });
  // The usual case needs no sorting.
  if (ranks.length === room + 1)
    return newestFirst.toSpliced(ranks.lastIndexOf(ranks.reduce((a, b) => Math.max(a, b))), 1);
  return newestFirst
    .map((item, place) => ({ item, rank: ranks[place] as number, place }))
    .sort((a, b) => a.rank - b.rank || a.place - b.place)
    .slice(0, room)
    .sort((a, b) => a.place - b.place)
    .map(({ item }) => item);
}
