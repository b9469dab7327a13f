/** Restarts and outages of a service, from what its programs have said about themselves. Rollcall's reports play no part. */

export interface ProgramEvent {
  readonly atMs: number;
  readonly host: string;
  readonly pid: number;
  /** Present when the program is ready: for each secret, a word that changes with its version. Absent when it begins to stop. */
  readonly versions?: readonly string[];
}

export interface Restarts {
  readonly restarts: number;
  /** Those that changed more than one secret. */
  readonly shared: number;
  /** The most hosts that had no ready program at one time. A host counts from its first start. */
  readonly mostDown: number;
}

/** Earlier events than `sinceMs` only say what was running then. */
export function countRestarts(events: readonly ProgramEvent[], sinceMs = 0): Restarts {
  const hosts = new Map<string, { ready: Set<number>; versions: readonly string[] }>();
  let restarts = 0;
  let shared = 0;
  let mostDown = 0;
  for (const { atMs, host, pid, versions } of events.toSorted((a, b) => a.atMs - b.atMs)) {
    const before = hosts.get(host);
    if (versions === undefined) before?.ready.delete(pid);
    else if (!before?.ready.has(pid)) {
      hosts.set(host, { ready: new Set(before?.ready).add(pid), versions });
      if (before !== undefined && atMs >= sinceMs) {
        restarts += 1;
        if (versions.filter((version, at) => version !== before.versions[at]).length > 1) shared += 1;
      }
    }
    const down = [...hosts.values()].filter(({ ready }) => ready.size === 0).length;
    if (atMs >= sinceMs) mostDown = Math.max(mostDown, down);
  }
  return { restarts, shared, mostDown };
}
