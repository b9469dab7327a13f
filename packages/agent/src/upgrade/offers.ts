/** Decides when the agent acts on the hub's offer of an upgrade, and what it reports about it. */
import { type ErrorCode, isRollcallError } from '@rollcall/core/errors';
import { backoffMs } from '@rollcall/core/liveness';
import type { Clock, Log, Random } from '@rollcall/core/ports';
import type { HeartbeatBody, UpgradeOffer } from '@rollcall/protocol';
import { causeOf } from '../state/files-on-disk.ts';

export interface Offers {
  /** Whether to work on this offer now. */
  isDue(offer: UpgradeOffer): boolean;
  fail(offer: UpgradeOffer, error: unknown): void;
  /** Whether only a new rollout leads to another attempt. */
  hasGivenUp(): boolean;
  report(): Pick<HeartbeatBody, 'upgrade'>;
}

const permanent: ReadonlySet<ErrorCode> = new Set<ErrorCode>([
  'release_invalid',
  'release_key_missing',
  'release_not_newer',
  'release_untrusted',
  'upgrade_rolled_back',
]);

/** `tried`: a rollout whose trial failed before this start. */
export function createOffers(
  { clock, random, log }: { readonly clock: Clock; readonly random: Random; readonly log: Log },
  tried: string | undefined,
): Offers {
  let last: { rollout: string; problem: ErrorCode } | undefined =
    tried === undefined ? undefined : { rollout: tried, problem: 'upgrade_rolled_back' };
  let failures = 0;
  let retryAtMs = 0;
  const hasGivenUp = () => last !== undefined && permanent.has(last.problem);
  return {
    hasGivenUp,
    isDue: ({ rollout }) => rollout !== last?.rollout || (!hasGivenUp() && clock.monotonic() >= retryAtMs),
    fail: ({ rollout, version }, error) => {
      const { code, details } = isRollcallError(error)
        ? error
        : { code: 'internal' as const, details: { cause: causeOf(error) } };
      failures = rollout === last?.rollout && code === last.problem ? failures + 1 : 0;
      if (failures === 0)
        log.warn('the agent cannot upgrade; look up the code in docs/reference/errors.md', {
          ...details,
          code,
          version,
        });
      retryAtMs = clock.monotonic() + backoffMs(failures, random);
      last = { rollout, problem: code };
    },
    // Waiting for a download slot needs no operator.
    report: () => (last === undefined || last.problem === 'too_many_requests' ? {} : { upgrade: last }),
  };
}
