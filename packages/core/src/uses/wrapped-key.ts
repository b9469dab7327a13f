/**
 * A key behind `rollcall run --listen`. The wrapper verifies signatures of each accepted version and reports who sends
 * them. So its program needs no list, and a forgotten signer shows as a caller.
 */
import type { Caller } from '../rotation/evidence/callers.ts';
import type { Unverified } from '../rotation/evidence/unverified.ts';
import type { Blocker } from '../rotation/model/blocker.ts';

interface Uses {
  readonly blockers: readonly Blocker[];
  readonly unverified: readonly Unverified[];
  readonly callersBehind: readonly Caller[];
}

/** Until `expiryMs`, a caller may only carry an old signature, as a browser does. Its use still restarts the quiet window. */
export function excuseValidSignatures({ blockers, unverified, callersBehind }: Uses, expiryMs: number): Uses {
  const isLate = ({ atMs = Infinity }: Pick<Blocker, 'atMs'>): boolean => atMs > expiryMs;
  return {
    blockers: blockers.map((blocker) => {
      const { who, code, sinceMs, untilMs } = blocker;
      if (code !== 'old_version_used' || isLate(blocker)) return blocker;
      return { who, code: 'quiet_window', sinceMs, ...(untilMs !== undefined && { untilMs }) };
    }),
    unverified: unverified.filter((item) => item.address === undefined || isLate(item)),
    callersBehind: callersBehind.filter(isLate),
  };
}
