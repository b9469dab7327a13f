/**
 * The returned function resolves once the event loop has read from every socket that is ready, or `groupSize` callers
 * are waiting. They then continue together, so a busy hub runs each step for many requests in a row
 * (docs/decisions/034).
 */
export function createAfterReads(groupSize = Number.POSITIVE_INFINITY): () => Promise<void> {
  let waiting: (() => void)[] = [];
  const release = () => {
    for (const resolve of waiting) resolve();
    waiting = [];
  };
  return () =>
    new Promise((resolve) => {
      if (waiting.length === 0) setImmediate(release);
      if (waiting.push(resolve) >= groupSize) release();
    });
}
