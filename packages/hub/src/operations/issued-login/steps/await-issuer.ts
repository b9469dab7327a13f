/** Delays the response to an operator until the issuer has answered. No rotation depends on these waits. */
import { RollcallError } from '@rollcall/core/errors';
import { awaitsValue, hasAnsweredCheck, whyNoValue } from '@rollcall/core/internal/awaited-value';
import { isSilent } from '@rollcall/core/issuers';
import { isEnabled } from '@rollcall/core/rotation';
import { transact } from '../../../database/transaction.ts';
import type { Using } from '../../../hub.ts';
import {
  describeGoneIssuer,
  findIssuer,
  type IssuerRecord,
  isIssuerGone,
  writeIssuer,
} from '../../../secrets/issued-login/issuer-record.ts';
import { findRotation, findRunning } from '../../../secrets/rotation/rotations.ts';
import { catchUp } from '../../../transactions/refresh.ts';
import { withNewCheck } from './obtain-value.ts';

type Deps = Using<'wakeups'>;

/** Both are shorter than the time that the command line waits for a response. */
const VALUE_WAIT_MS = 45_000;
const REPORT_WAIT_MS = 15_000;
const LOOK_MS = 200;

export async function wakeIssuer(hub: Deps, secret: string): Promise<void> {
  const issuer = await findIssuer(hub, hub.db, secret);
  if (issuer !== undefined) hub.wakeups.wake(issuer.host);
}

/** Scripts expect the accept phase after a start. Throws `issuer_pending` with the cause, and leaves the rotation running. */
export async function awaitValue(hub: Deps, secret: string, id: string): Promise<void> {
  // A recall can take as long as a quiet window.
  if (hub.secrets.versions(secret).some((version) => isEnabled(version, hub.clock.now())))
    return wakeIssuer(hub, secret);
  const repeat = { hint: 'Fix the cause, and repeat the command.' };
  const hasValue = await awaitIssuer(hub, secret, VALUE_WAIT_MS, async (issuer) => {
    const rotation = await findRotation(hub.db, hub.vault, id);
    if (rotation?.lacksValue !== true) return true;
    if (!awaitsValue(rotation))
      throw new RollcallError('issuer_pending', { cause: 'the rotation was canceled', ...repeat });
    if (isIssuerGone(hub, issuer)) {
      const gone = describeGoneIssuer(secret, issuer);
      throw new RollcallError('issuer_pending', {
        ...gone,
        hint: `${gone.hint} The hub has saved the rotation, which continues once you have done that.`,
      });
    }
    const { code, place: cause } = whyNoValue(rotation, issuer);
    if (cause === undefined) return false;
    throw new RollcallError('issuer_pending', { cause, ...(code === 'issued_value_unusable' && repeat) });
  });
  if (!hasValue) throw new RollcallError('issuer_pending', { cause: 'the issuer has not answered' });
  await catchUp(hub);
}

/** Has the issuer check whether it could create a version now. */
export async function awaitCheck(hub: Deps, secret: string): Promise<void> {
  const seen = await findIssuer(hub, hub.db, secret);
  if (seen === undefined || hub.trust.problem !== null || isIssuerGone(hub, seen)) return;
  if (seen.evidence !== undefined && isSilent(seen.evidence, hub.clock.now())) return;
  await transact(hub.db, async (tx) => {
    const issuer = await findIssuer(hub, tx, secret);
    // A new order voids the report that is under way, so plans must not be able to keep an issuer from answering.
    if (issuer !== undefined && hasAnsweredCheck(issuer) && (await findRunning(tx, hub.vault, secret)) === undefined)
      await writeIssuer(tx, hub.vault, secret, withNewCheck(hub, issuer));
  });
  await awaitIssuer(hub, secret, REPORT_WAIT_MS, hasAnsweredCheck);
}

/** Only a report says whether the issuer creates versions, or a person does. */
export async function awaitFirstReport(hub: Deps, secret: string): Promise<void> {
  await awaitIssuer(hub, secret, REPORT_WAIT_MS, ({ evidence }) => evidence !== undefined);
}

/** Returns `false` after the timeout. Reads the database, because the issuer may report to another replica. */
async function awaitIssuer(
  hub: Deps,
  secret: string,
  timeoutMs: number,
  isAnswered: (issuer: IssuerRecord) => boolean | Promise<boolean>,
): Promise<boolean> {
  await wakeIssuer(hub, secret);
  for (const endMs = hub.clock.monotonic() + timeoutMs; hub.clock.monotonic() < endMs; await hub.clock.sleep(LOOK_MS)) {
    const issuer = await findIssuer(hub, hub.db, secret);
    if (issuer === undefined || (await isAnswered(issuer))) return true;
  }
  return false;
}
