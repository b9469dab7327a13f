/** What follows if the other system may not admit the new login from everywhere that callers come from. */
import type { IssuerOrder, IssuerReport } from '@rollcall/core/issuers';
import type { Clock } from '@rollcall/core/ports';
import { describeError } from '@rollcall/platforms/internal/error-text';
import type { Issuer } from './issuer.ts';

type Outcome = Omit<IssuerReport, 'ageMs'>;

interface Pass {
  readonly issuer: Pick<Issuer, 'admits' | 'test'>;
  readonly order: IssuerOrder;
  readonly clock: Pick<Clock, 'monotonic'>;
}

/** Wait for the hosts' login tests to reach the log before asking an operator. */
const HOST_TESTS_MS = 20_000;
const doubtedSince = new WeakMap<IssuerOrder, number>();

/** Call after the usage was read. `clean` redacts and shortens. */
export async function withAdmission(
  { issuer, order, clock }: Pass,
  outcome: Outcome,
  clean: (text: string) => string | undefined,
): Promise<Outcome> {
  const { phase, versions } = order;
  const { usage, accepts, refuses } = outcome;
  const [next, old] = ['working', 'retiring'].map((wanted) => versions.find(({ goal }) => goal === wanted));
  if (issuer.admits === undefined || (phase !== 'accept' && phase !== 'switch' && phase !== 'observe')) return outcome;
  if (usage === undefined || next?.value === undefined || old?.value === undefined) return outcome;
  const { refused, unproven } = await issuer
    .admits(next.value, old.value)
    .catch((error: unknown) => ({ refused: undefined, unproven: describeError(error) }));

  // A problem would outlast a deadline, and so keep a leaked login alive.
  if (refused !== undefined && phase !== 'accept' && !old.isUrgent) {
    const canReturn = await issuer.test(old.value).catch(() => false);
    return {
      ...outcome,
      accepts: accepts.filter((version) => version !== next.version),
      refuses: canReturn ? [...new Set([...refuses, next.version])] : refuses,
      problem: clean(refused),
    };
  }
  const doubt = refused ?? (phase === 'accept' ? unproven : undefined);
  if (doubt === undefined) return outcome;
  const sinceMs = doubtedSince.get(order) ?? clock.monotonic();
  doubtedSince.set(order, sinceMs);
  if (!old.isUrgent && clock.monotonic() - sinceMs < HOST_TESTS_MS + (order.testSpreadMs ?? 0))
    return { ...outcome, waitsFor: outcome.waitsFor ?? 'hosts are testing the new login' };
  return {
    ...outcome,
    usage: { ...usage, gaps: [{ code: 'login_unproven', place: clean(doubt) ?? '' }, ...usage.gaps] },
  };
}
