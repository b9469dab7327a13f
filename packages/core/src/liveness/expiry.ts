/** Decides which silent hosts of an ephemeral pool expire. */

export interface PoolHost {
  readonly id: string;
  readonly joinedAtMs: number;
  /** Its last heartbeat, or when it joined or returned. */
  readonly lastSeenAtMs: number;
  /** For how long the hub could have received a heartbeat, and got none. */
  readonly silentForMs: number;
}

export interface Expiry {
  readonly silent: readonly string[];
  /** While `isPaused`, only those that were `replaced`. */
  readonly expired: readonly string[];
  /** Hosts that went silent together, and that newer hosts replaced long ago. */
  readonly replaced?: readonly string[];
  /** Much of the pool fell silent at once, which may be a partition. */
  readonly isPaused: boolean;
}

/** Below a third, so that the loss of one of three zones counts. */
const PARTITION_SHARE = 0.3;
const PARTITION_MIN_HOSTS = 3;
/** Hosts that were replaced at once get this many periods to show that they are alive. */
const REPLACED_PERIODS = 3;
const LATE_MS = 3_000;

/** `mayShrink`: fewer hosts can replace a whole pool. One join during a partition looks the same. */
export function decideExpiry(
  hosts: readonly PoolHost[],
  expireAfterMs: number,
  heartbeatMs: number,
  mayShrink: boolean = false,
): Expiry {
  // The last heartbeats before a partition are at most this far apart.
  const atOnceMs = 2 * heartbeatMs + LATE_MS;
  const silent = hosts.filter(({ silentForMs }) => silentForMs > atOnceMs);
  const live = hosts.filter(({ silentForMs }) => silentForMs <= atOnceMs);
  // The first host of a partition must not expire before the last one counts as silent.
  const periodMs = Math.max(expireAfterMs, 2 * atOnceMs);
  const groups = findSilentAtOnce(hosts, silent, atOnceMs);
  const gone = groups.filter((group) => isReplaced(group, live, REPLACED_PERIODS * periodMs, mayShrink));
  const isPaused = gone.length < groups.length;
  const replaced = idsOf(gone.flat());
  const expired = isPaused ? replaced : idsOf(silent.filter(({ silentForMs }) => silentForMs > periodMs));
  return { silent: idsOf(silent), expired, replaced, isPaused };
}

function idsOf(hosts: readonly PoolHost[]): string[] {
  return hosts.map(({ id }) => id);
}

/** New hosts are all that is left of the pool, or as many as were lost. A deployment may start them first. */
function isReplaced(lost: readonly PoolHost[], live: readonly PoolHost[], waitMs: number, mayShrink: boolean): boolean {
  if (lost.some(({ silentForMs }) => silentForMs <= waitMs)) return false;
  const newAfterMs = lost.reduce((ms, host) => Math.max(ms, host.joinedAtMs, host.lastSeenAtMs - waitMs), 0);
  const newer = live.filter(({ joinedAtMs }) => joinedAtMs > newAfterMs).length;
  return newer >= lost.length || (mayShrink && newer > 0 && newer === live.length);
}

/** Compares with the hosts that were alive at that time, so that neither replacements nor earlier losses hide a partition. */
function findSilentAtOnce(hosts: readonly PoolHost[], silent: readonly PoolHost[], atOnceMs: number): PoolHost[][] {
  const sorted = silent.toSorted((a, b) => a.lastSeenAtMs - b.lastSeenAtMs);
  const ends = Float64Array.from(sorted, ({ lastSeenAtMs }) => lastSeenAtMs);
  const starts = Float64Array.from(hosts, ({ joinedAtMs }) => joinedAtMs).sort();
  const ranges: { from: number; to: number }[] = [];
  let ended = 0;
  let started = 0;
  for (const [endedBefore, fromMs] of ends.entries()) {
    while ((ends[ended] ?? Infinity) <= fromMs + atOnceMs) ended += 1;
    while ((starts[started] ?? Infinity) <= (ends[ended - 1] ?? fromMs)) started += 1;
    const lost = ended - endedBefore;
    const alive = started - endedBefore;
    const isMany = lost >= PARTITION_MIN_HOSTS ? lost >= PARTITION_SHARE * alive : lost > 1 && lost >= alive;
    if (!isMany) continue;
    const last = ranges.at(-1);
    if (last !== undefined && endedBefore < last.to) last.to = ended;
    else ranges.push({ from: endedBefore, to: ended });
  }
  return ranges.map(({ from, to }) => sorted.slice(from, to));
}
