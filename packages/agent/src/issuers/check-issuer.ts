/** Tries an issuer for `rollcall doctor`, with the operations that change nothing. */
import { type IssuerOrder, secretOf } from '@rollcall/core/issuers';
import { limits } from '@rollcall/core/limits';
import { createRedactor } from '@rollcall/core/search';
import { describeError } from '@rollcall/platforms/internal/error-text';
import type { PlatformCheck } from '@rollcall/protocol/internal/platform-checks';
import { tidy } from './collect-usage.ts';
import { type OrderPorts, type Reached, soleValue, valuesInUse } from './follow-order.ts';
import { courseOf } from './foresee.ts';
import { listHeldValues } from './journal.ts';

export type IssuerCheck = Omit<PlatformCheck, 'platform'>;

type Situation = Pick<OrderPorts, 'issuer' | 'journal' | 'alternates'> & {
  readonly order: IssuerOrder;
  readonly reached: Reached;
};

const PREPARE = 'prepare a rotation';

/** Never rejects. `problem` is that of the last pass over the order, which may have tried more than a check can. */
export async function checkIssuer(
  situation: Situation | undefined,
  problem: string | undefined,
): Promise<IssuerCheck[]> {
  const [current] = situation === undefined ? [] : valuesInUse(situation);
  const checks =
    situation === undefined || current === undefined
      ? [unchecked('access', 'the issuer has not received a credential from the hub yet')]
      : await tryIssuer(situation, current);
  return problem === undefined ? checks : [...checks, failed('finish its last run', problem)];
}

async function tryIssuer(situation: Situation, current: string): Promise<IssuerCheck[]> {
  const { issuer, journal } = situation;
  const redact = createRedactor(listHeldValues(journal).map(secretOf));
  const attempt = (action: string, act: () => Promise<void>): Promise<IssuerCheck> =>
    act().then(
      () => ({ action, result: 'passed' }),
      (error: unknown) => failed(action, tidy(redact(describeError(error)), limits.issuerWarningCharacters)),
    );
  const login = await attempt('use the current credential', async () => {
    if (!(await issuer.test(current))) throw new Error('it is refused');
  });
  if (issuer.changes === undefined) return [login];
  const changes = unchecked('create, disable and destroy', 'only a rotation can test this');
  // A check may log in again, which could count toward a lockout.
  if (issuer.check === undefined || login.result === 'failed' || issuer.hasCheck?.() === false) return [login, changes];
  if (soleValue(situation) === undefined)
    return [login, unchecked(PREPARE, 'another version is still in use'), changes];
  return [login, await attempt(PREPARE, async () => issuer.check?.(current, courseOf(situation))), changes];
}

function unchecked(action: string, reason: string): IssuerCheck {
  return { action, result: 'unchecked', reason };
}

function failed(action: string, reason: string): IssuerCheck {
  return { action, result: 'failed', code: 'issuer_failed', reason };
}
