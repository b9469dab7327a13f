import { setImmediate as endOfReads } from 'node:timers/promises';

/**
 * The returned function resolves once the event loop has read from every socket that is ready. Its callers then
 * continue together, in groups of at most `groupSize`, so a busy hub runs each step for many requests in a row
 * (docs/decisions/034).
 */
export function createAfterReads(groupSize = Number.POSITIVE_INFINITY): () => Promise<void> {
  let group: { size: number; readonly turn: Promise<void> } | undefined;
  const close = () => {
    group = undefined;
  };
  return () => {
    if (group === undefined || group.size >= groupSize) group = { size: 0, turn: endOfReads().then(close) };
    group.size += 1;
    return group.turn;
  };
}
