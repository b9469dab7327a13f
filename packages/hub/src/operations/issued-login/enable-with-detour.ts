import { isRollcallError } from '@rollcall/core/errors';
import { findWaiting, isSecondPass } from '@rollcall/core/internal/passes';
import type { EnableRequest } from '@rollcall/core/rotation';
import type { SecretRow } from '@rollcall/protocol';
import type { Actor } from '../../audit/audit.ts';
import type { Using } from '../../hub.ts';
import { findLogins } from '../../secrets/issued-login/old-passwords.ts';
import { commitChange } from '../../transactions/refresh.ts';
import { enableVersion } from '../manage-secrets/disabled-versions.ts';
import { showSecret } from '../manage-secrets/show-secret.ts';
import { rollBackRotation } from '../rotate/rotation.ts';
import { wakeIssuer } from './steps/await-issuer.ts';
import { continueDetour } from './steps/second-pass.ts';

/**
 * `secret enable`, and the first step of the detour that it may need. If the hub stops in between, the issuer's reports
 * continue the detour.
 */
export async function enableWithDetour(
  hub: Using<'evidence' | 'replicas' | 'wakeups'>,
  secret: string,
  request: EnableRequest,
  actor: Actor,
): Promise<SecretRow> {
  const row = await enableVersion(hub, secret, request, actor);
  const logins = await findLogins(hub, hub.db, secret);
  if (logins?.newest === undefined || findWaiting(logins) === undefined) return row;
  if (isSecondPass(logins.newest)) {
    await rollBackRotation(hub, logins.newest.id, `to enable version ${request.version}`, actor).catch(
      (error: unknown) => {
        // The way back then ends first, and programs move again.
        if (!isRollcallError(error) || error.row.status >= 500) throw error;
      },
    );
  }
  await commitChange(hub, (tx) => continueDetour(hub, tx, secret));
  hub.nudgeRotation();
  await wakeIssuer(hub, secret);
  return showSecret(hub, hub.db, secret);
}
